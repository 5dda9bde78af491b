name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  # Linters, packages and all tests, on the oldest supported Python.
  all:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: python:3.11-bookworm # Debian, whose packages .ci/run installs
      options: --privileged # Some tests call unshare.
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # A test installs from this clone, and pip takes minutes to clone a shallow one.
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3 # for make actionlint
        with:
          init-shell: none
      - run: .ci/run

  # What depends on the version of Python: the unit and contract tests.
  python:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        python: ["3.12", "3.13", "3.14"]
    container:
      image: python:${{ matrix.python }}-bookworm
      options: --privileged # A test calls unshare.
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: make test
