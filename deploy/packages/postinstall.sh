#!/bin/sh
# Runs after an installation or an upgrade.
set -e
/usr/bin/python3 -m compileall -q /usr/lib/nomad-exporter
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  systemctl try-restart nomad-exporter.service
fi
