#!/bin/sh
# After removal, with $1 as in preremove.sh. Bytecode is left, and folders that belong to no package.
set -e
if [ "$1" = remove ] || [ "$1" = 0 ]; then
  rm -rf /usr/lib/nomad-exporter
fi
