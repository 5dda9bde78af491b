name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  # The linters and the tests, on the oldest supported Python and on that of the image. full.yml has the rest.
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        part: [quick, unit, alerts, system]
    container:
      image: python:3.11-bookworm # Debian, whose packages .ci/run installs
      options: --privileged # Some tests call unshare.
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3 # for actionlint, Helm, Nomad and the Python of the image
        with:
          init-shell: none
      - run: .ci/run ${{ matrix.part }}
