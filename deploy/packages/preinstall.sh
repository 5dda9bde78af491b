#!/bin/sh
# Runs before an installation or an upgrade.
# No package owns the compiled bytecode, so it would keep the package manager from deleting obsolete directories.
set -e
[ ! -d /usr/lib/nomad-exporter ] || find /usr/lib/nomad-exporter -name __pycache__ -prune -exec rm -r {} +
