# CI tests the versions that constraints.txt pins, but without that file pip installs any that pyproject.toml allows.
# tools/libraries.py explains the three choices, and what to do when one of them fails.
name: Libraries

on:
  schedule:
    - cron: "17 5 * * 1" # Mondays
  pull_request:
    paths: [pyproject.toml, tools/libraries.py, .github/workflows/libraries.yml]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash # with pipefail

jobs:
  test:
    name: ${{ matrix.versions }}
    runs-on: ubuntu-latest
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        include:
          - { versions: lowest, python: "3.11" } # old releases have no wheels for newer Pythons
          - { versions: allowed, python: "3.14" }
          - { versions: newest, python: "3.14" }
    container:
      image: python:${{ matrix.python }}-bookworm
      options: --privileged # A test calls unshare.
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # A bound that can be raised becomes a warning on the page of the run.
      - run: make libraries VERSIONS=${{ matrix.versions }} | sed --unbuffered 's/^An upper bound can be raised/::warning::&/'
