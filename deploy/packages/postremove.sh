#!/bin/sh
# Runs after a removal or an upgrade. preremove.sh explains $1.
# The package manager leaves the compiled bytecode and its directories behind, because no package owns them.
set -e
if [ "$1" = remove ] || [ "$1" = 0 ]; then
  rm -rf /usr/lib/nomad-exporter
fi
