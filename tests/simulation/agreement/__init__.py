"""Histories about jobs, in which a running exporter and ``check jobs`` must agree within two reads."""
