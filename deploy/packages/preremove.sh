#!/bin/sh
# Before removal: $1 is "remove" (deb) or 0 (rpm); in an upgrade, $1 is "upgrade" or 1.
set -e
if [ "$1" = remove ] || [ "$1" = 0 ]; then
  [ ! -d /run/systemd/system ] || systemctl disable --now nomad-exporter.service
fi
