# The settings of nomad-exporter init for this directory. They contain no token and no password.
# After an edit or an upgrade, run: nomad-exporter init THIS_DIRECTORY --update
# That renews the rules and the dashboards. To renew prometheus.yml or the Nomad job as well, first delete that file.
# The key version is the format of this file. The key routes says which of our Alertmanager routes you have merged.
# Each other key is a flag of init. Relative paths start at this directory. The exporter does not read this file.
version: 1
routes: a3f13ad0af1a
alerts-file: alerts.yml
exporter-address: exporter.example.org:9441
nomad.address: https://127.0.0.1:4646
nomad.cluster: production
nomad.token-file: /etc/nomad-exporter/nomad-token
nomad.jobs-token-file: /etc/nomad-exporter/nomad-jobs-token
nomad.ca-file: /etc/nomad-exporter/nomad-agent-ca.pem
nomad.cert-file: /etc/nomad-exporter/global-cli-nomad.pem
nomad.key-file: /etc/nomad-exporter/global-cli-nomad-key.pem
nomad.discover: true
verdict.ephemeral-pools: [spot]
web.external-url: https://ops.example.org/nomad
