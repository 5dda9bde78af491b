apiVersion: v2
name: nomad-exporter
description: Prometheus exporter and health bridge for HashiCorp Nomad agents
type: application
# `make version` writes both versions from nomad_exporter/__init__.py. appVersion is the default tag of the image.
version: "2.1.0"
appVersion: "2.1.0"
# The first version that knows the disruption budget's unhealthyPodEvictionPolicy by default; -0 admits versions such as
# 1.29.4-eks-1.
kubeVersion: ">=1.27.0-0"
keywords: [nomad, prometheus, exporter, monitoring]
