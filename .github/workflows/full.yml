# What is slow and rarely breaks. release.yml calls this workflow before it publishes anything.
name: Full

on:
  schedule:
    - cron: "43 3 * * *" # daily
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  # Coverage, all packages and the live incidents, on the oldest supported Python.
  full:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: python:3.11-bookworm # Debian, whose packages .ci/full installs
      options: --privileged # Some tests call unshare.
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # A test installs from this clone, and pip takes minutes to clone a shallow one.
          persist-credentials: false
      - run: .ci/full

  # What depends on the version of Python: the unit and contract tests.
  python:
    runs-on: ubuntu-latest
    timeout-minutes: 40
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
      - run: make test PROFILE=ci ARGS="tests/contract tests/unit"
