"""Random histories of jobs on real Nomad, in which the exporter's answers are compared with what the tasks did."""
