# What is slow and rarely breaks. release.yml calls this workflow before it publishes anything.
name: Full

on:
  schedule:
    - cron: "43 3 * * *" # daily
  workflow_dispatch:
  workflow_call:
    inputs:
      skip-searches:
        description: Whether to leave out the long outage, and the searches with new random histories, network faults and changes of servers
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  # Coverage, all packages and the live incidents, on the oldest supported Python.
  full:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: python:3.11-bookworm # Debian, whose packages .ci/full installs
      options: --privileged # Some tests call unshare.
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # A test installs from this clone, and pip takes minutes to clone a shallow one.
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3 # for Helm
        with:
          init-shell: none
      - run: .ci/full

  # What depends on the version of Python: the unit and contract tests.
  python:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        python: ["3.12", "3.13", "3.14", "3.15"]
    container:
      image: python:${{ matrix.python }}-bookworm
      options: --privileged # A test calls unshare.
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: make test PROFILE=ci ARGS="tests/contract tests/unit"

  # New random histories against the simulator, about agents, jobs and alerts. They run only on demand, because
  # a failure is often a gap in an oracle, and a workflow that is red on most days would hide the drills.
  simulate:
    if: ${{ github.event_name == 'workflow_dispatch' && !inputs.skip-searches }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: python:3.11-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: make simulate
      - if: ${{ !cancelled() }}
        run: make simulate ARGS=--jobs
      - if: ${{ !cancelled() }}
        run: |
          apt-get update --quiet
          apt-get install --quiet --yes --no-install-recommends prometheus
          make simulate ARGS=--alerts

  # Incidents on real Nomad: the oldest release line whose jobs the exporter reads, and the two newest.
  nomad:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        nomad: ["1.4.14", "2.0.5", "2.1.1"]
        part: ${{ fromJSON(inputs.skip-searches && '["faults", "normal-work"]' || '["faults", "normal-work", "histories", "network", "servers", "long-outage"]') }}
        exclude:
          - { nomad: "1.4.14", part: servers } # It lacks force-leave -prune.
          - { nomad: "1.4.14", part: long-outage } # The job of init needs Nomad 1.6.
    container:
      image: python:3.11-bookworm
      options: --privileged --cgroupns=host # Nomad's clients create cgroups and mounts, and the drill namespaces.
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install Nomad
        env:
          VERSION: ${{ matrix.nomad }}
        run: |
          cd "$(mktemp --directory)"
          release="https://releases.hashicorp.com/nomad/$VERSION/nomad_$VERSION"
          curl --fail --silent --show-error --retry 3 --remote-name-all "${release}_linux_amd64.zip" "${release}_SHA256SUMS"
          sha256sum --check --ignore-missing "nomad_${VERSION}_SHA256SUMS"
          unzip "nomad_${VERSION}_linux_amd64.zip" nomad -d /usr/local/bin
      - name: Install Consul
        if: ${{ matrix.nomad == '1.4.14' }} # Later releases of Nomad demand a newer Consul.
        run: |
          cd "$(mktemp --directory)"
          release=https://releases.hashicorp.com/consul/1.7.3/consul_1.7.3
          curl --fail --silent --show-error --retry 3 --remote-name-all "${release}_linux_amd64.zip" "${release}_SHA256SUMS"
          sha256sum --check --ignore-missing consul_1.7.3_SHA256SUMS
          unzip consul_1.7.3_linux_amd64.zip consul -d /usr/local/bin
      - name: Install Prometheus, Alertmanager and the tools for network faults
        run: |
          apt-get update --quiet
          apt-get install --quiet --yes --no-install-recommends prometheus prometheus-alertmanager nftables iproute2
      - env:
          PART: ${{ matrix.part }}
        run: |
          case "$PART" in
            faults) arguments="" ;;
            # These minutes are enough to reboot every agent.
            normal-work) arguments="--scenarios normal-work checks-without-acls --work-minutes 35" ;;
            histories) arguments="--scenarios histories" ;;
            network) arguments="--scenarios network" ;;
            servers) arguments="--scenarios servers" ;;
            long-outage) arguments="--scenarios long-outage" ;;
          esac
          make drill-nomad ARGS="--save build/drill $arguments"
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with:
          name: drill-nomad-${{ matrix.nomad }}-${{ matrix.part }}
          path: build/drill
