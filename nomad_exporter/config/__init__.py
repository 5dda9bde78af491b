"""The configuration. One table of settings defines the flags, the variables, the keys of the file and the help.

``load`` is the entry point. It combines the command line (``raw``) with the configuration ``file``, and returns the
``model.Config`` that the exporter runs with.
"""
