# The deb and the rpm. build/packages is made by `make dist`, which also sets the variables.
name: nomad-exporter
version: ${VERSION}
arch: ${ARCH}
maintainer: nomad-exporter authors
description: |
  Prometheus exporter and health bridge for HashiCorp Nomad agents
  It polls the agents' own API, serves metrics, and answers health probes.
license: Apache-2.0
section: net

contents:
  - {src: deploy/packages/nomad-exporter, dst: /usr/bin/nomad-exporter, file_info: {mode: 0755}}
  - {src: "${LIBRARY}", dst: /usr/lib/nomad-exporter, type: tree, expand: true}
  - {src: deploy/systemd/nomad-exporter.service, dst: /usr/lib/systemd/system/nomad-exporter.service}
  - {src: deploy/systemd/nomad-exporter.default, dst: /etc/default/nomad-exporter, type: config|noreplace}
  - {src: build/packages/help/bash, dst: /usr/share/bash-completion/completions/nomad-exporter}
  - {src: build/packages/help/fish, dst: /usr/share/fish/vendor_completions.d/nomad-exporter.fish}
  - {src: build/packages/help/zsh, dst: /usr/share/zsh/vendor-completions/_nomad-exporter, packager: deb}
  - {src: build/packages/help/zsh, dst: /usr/share/zsh/site-functions/_nomad-exporter, packager: rpm}
  - {dst: /usr/share/doc/nomad-exporter, type: dir}
  - {src: LICENSE, dst: /usr/share/doc/nomad-exporter/copyright}
  # The runbooks, alerting rules and dashboards are of use where no checkout is.
  - {src: README.md, dst: /usr/share/doc/nomad-exporter/README.md}
  - {src: docs, dst: /usr/share/doc/nomad-exporter/docs, type: tree}
  - {src: examples, dst: /usr/share/doc/nomad-exporter/examples, type: tree}
  - {src: grafana, dst: /usr/share/doc/nomad-exporter/grafana, type: tree}
  - {src: prometheus, dst: /usr/share/doc/nomad-exporter/prometheus, type: tree}

scripts:
  preinstall: deploy/packages/preinstall.sh
  postinstall: deploy/packages/postinstall.sh
  preremove: deploy/packages/preremove.sh
  postremove: deploy/packages/postremove.sh

overrides:
  deb:
    depends: ["python3 (>= 3.11)", "python3 (<< 3.15)", procps]
  rpm:
    depends: ["python3 >= 3.11", "python3 < 3.15"]
