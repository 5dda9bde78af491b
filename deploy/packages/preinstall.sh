#!/bin/sh
# Before an installation or an upgrade. Bytecode belongs to no package, and would keep folders that the upgrade removes.
set -e
[ ! -d /usr/lib/nomad-exporter ] || find /usr/lib/nomad-exporter -name __pycache__ -prune -exec rm -r {} +
