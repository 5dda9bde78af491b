#!/bin/sh
# The life of the service under the systemd of this machine: run as root, where the package may be installed and purged.
set -eux
cd "$(dirname "$0")/../.."
override=/run/systemd/system/nomad-exporter.service.d

show() {
  systemctl show --property "$1" --value nomad-exporter
}

eventually() {
  timeout 60 sh -c "until $1; do sleep 1; done"
}

apt-get install --yes ./dist/nomad-exporter_*.deb
mkdir -p "$override"
printf '[Service]\nWatchdogSec=3s\nRestartSec=100ms\n' > "$override/drill.conf"
# The service starts only if it can read this token, which belongs to the user that the package has created.
install --mode=400 --owner=nomad-exporter /proc/sys/kernel/random/uuid "$override/token"
echo "Environment=NOMAD_EXPORTER_NOMAD_TOKEN_FILE=$override/token" >> "$override/drill.conf"
systemctl daemon-reload

systemctl start nomad-exporter
curl --fail --silent --show-error localhost:9441/-/ready
systemctl reload nomad-exporter
eventually 'journalctl --unit nomad-exporter --since=-1min --grep msg=reloaded'

# A process that hangs is restarted.
kill -STOP "$(show MainPID)"
eventually 'systemctl show --property NRestarts nomad-exporter | grep =1'
eventually 'systemctl is-active nomad-exporter'

systemctl stop nomad-exporter
[ "$(show Result)" = success ]
rm -r "$override"
apt-get purge --yes nomad-exporter
[ ! -e /usr/lib/nomad-exporter ]
