# A sample of version 1 of init.yml. Every later release must read it, so never change this file.
version: 1
routes: d70a042069e5
alerts-file: alerts.yml
alertmanager-file: alertmanager/alertmanager.yml
exporter-address: monitor.example.org:9441
config.file: ../exporter.yml
nomad.address: http://10.0.0.1:4646
nomad.cluster: '007'
nomad.token-file: /etc/nomad-exporter/nomad-token
nomad.discover: true
nomad.discover-allow: [10.0.0.0/16, 'fd00::/8']
poll.interval: 1m30s
poll.jobs: false
verdict.failure-threshold: 5
web.socket-mode: '0600'
web.external-url: https://ops.example.org/nomad
web.route-prefix: /
