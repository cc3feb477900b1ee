name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  # What a newcomer runs first: without root, and with nothing installed but the oldest Node.js.
  quick:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    container:
      image: node:20-slim
      options: --init --user 1001
    steps:
      - uses: actions/checkout@v7
      - run: npm test
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      image: debian:12
      # The tests make network namespaces, cgroups and small file systems.
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install --yes git ca-certificates curl bzip2
      - uses: actions/checkout@v7
        with:
          # The upgrade tests run earlier releases from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/run
