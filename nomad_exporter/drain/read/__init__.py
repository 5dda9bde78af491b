"""The requests of ``check drain``, and the parts of their answers that decide where an allocation can run."""
