#!/bin/sh
# Runs before a removal or an upgrade.
# In a removal, $1 is "remove" (deb) or 0 (rpm). In an upgrade, $1 is "upgrade" (deb) or 1 (rpm).
set -e
if [ "$1" = remove ] || [ "$1" = 0 ]; then
  [ ! -d /run/systemd/system ] || systemctl disable --now nomad-exporter.service
fi
