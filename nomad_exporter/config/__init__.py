"""The configuration. One table of settings defines the flags, the variables, the keys of the file and the help.

``load`` is the entry point. It combines the command line (``raw``) with the configuration ``file``, and returns the
``model.Config`` that the exporter runs with.

These terms are used throughout the package:

- A *field* is the name of a setting in the code, such as ``max_age``. It is an attribute of ``settings.Settings``.
- The *default agent* is the one agent that the flags and variables describe, such as ``--nomad.address``.
- A *listed agent* is an item of ``agents`` in the file. Its *entries* are its keys, each with its YAML value.
- A *seed* is an agent from which discovery finds the other agents of a region.
"""
