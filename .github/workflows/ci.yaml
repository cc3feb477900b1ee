name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  # What a newcomer runs first: without root, and with nothing installed but Node.js.
  quick:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    container:
      image: node:26-slim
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
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: times
          path: .cache/times
          include-hidden-files: true
  # The client library alone, without the server's packages.
  client:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Build and pack, in the system's own shell
        run: npm run package:client
      - name: Install and load the package
        shell: bash
        run: |
          mkdir ../consumer
          cp holdfast-client-*.tgz ../consumer
          cd ../consumer
          npm init --yes
          npm install --no-audit --no-fund ./holdfast-client-*.tgz
          use='connect({ endpoints: "127.0.0.1:2379" }).close()'
          node --eval "require('holdfast-client').$use"
          node --input-type=module --eval "import { connect } from 'holdfast-client'; $use"
      - name: Run the tests that need neither the server nor its packages
        shell: bash
        run: |
          git ls-files 'src/clients/client/*.test.ts' |
            grep -v -e '/guard\.test\.ts$' -e '/node\.test\.ts$' |
            xargs node --test
