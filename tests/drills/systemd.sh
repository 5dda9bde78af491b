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
systemctl daemon-reload

# The service runs as the user that the package has created, who owns the credentials.
user=$(id -u nomad-exporter)
systemctl start nomad-exporter
[ "$(show UID)" = "$user" ]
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
