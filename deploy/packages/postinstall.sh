#!/bin/sh
# Runs after an installation or an upgrade.
set -e
/usr/bin/python3 -m compileall -q /usr/lib/nomad-exporter
# systemd runs the service as this user instead of a temporary one, so that the user can own the credentials.
# Without the variable, the temporary user of a running service would count as existing.
if command -v systemd-sysusers > /dev/null; then
  SYSTEMD_NSS_DYNAMIC_BYPASS=1 systemd-sysusers --inline 'u nomad-exporter - "Exporter for Nomad"'
fi
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  systemctl try-restart nomad-exporter.service
fi
