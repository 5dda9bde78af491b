# The contents of the deb and rpm packages. `make dist` creates build/packages and sets the variables of this file.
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
  - {src: build/packages/help/man.gz, dst: /usr/share/man/man1/nomad-exporter.1.gz}
  - {src: build/packages/help/bash, dst: /usr/share/bash-completion/completions/nomad-exporter}
  - {src: build/packages/help/fish, dst: /usr/share/fish/vendor_completions.d/nomad-exporter.fish}
  - {src: build/packages/help/zsh, dst: /usr/share/zsh/vendor-completions/_nomad-exporter, packager: deb}
  - {src: build/packages/help/zsh, dst: /usr/share/zsh/site-functions/_nomad-exporter, packager: rpm}
  - {dst: /usr/share/doc/nomad-exporter, type: dir}
  - {src: LICENSE, dst: /usr/share/doc/nomad-exporter/copyright}
  # The manual and the files that it links, laid out as in a checkout so that the links work.
  # Keep this list in step with MANIFEST.in.
  - {src: CHANGELOG.md, dst: /usr/share/doc/nomad-exporter/CHANGELOG.md}
  - {src: CONTRIBUTING.md, dst: /usr/share/doc/nomad-exporter/CONTRIBUTING.md}
  - {src: Dockerfile, dst: /usr/share/doc/nomad-exporter/Dockerfile}
  - {src: LICENSE, dst: /usr/share/doc/nomad-exporter/LICENSE}
  - {src: README.md, dst: /usr/share/doc/nomad-exporter/README.md}
  - {src: SECURITY.md, dst: /usr/share/doc/nomad-exporter/SECURITY.md}
  - {src: deploy, dst: /usr/share/doc/nomad-exporter/deploy, type: tree}
  - {src: docs, dst: /usr/share/doc/nomad-exporter/docs, type: tree}
  - {src: examples, dst: /usr/share/doc/nomad-exporter/examples, type: tree}
  - {src: grafana, dst: /usr/share/doc/nomad-exporter/grafana, type: tree}
  - {src: helm, dst: /usr/share/doc/nomad-exporter/helm, type: tree}
  - {src: prometheus, dst: /usr/share/doc/nomad-exporter/prometheus, type: tree}

scripts:
  preinstall: deploy/packages/preinstall.sh
  postinstall: deploy/packages/postinstall.sh
  preremove: deploy/packages/preremove.sh
  postremove: deploy/packages/postremove.sh

overrides:
  deb:
    depends: ["python3 (>= 3.11)", "python3 (<< 3.16)", procps]
  rpm:
    depends: ["python3 >= 3.11", "python3 < 3.16"]
