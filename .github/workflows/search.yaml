name: Search
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  search:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container:
      image: debian:12
      # The tests make network namespaces, cgroups and small file systems.
      options: --privileged --init
      # They also mount overlays, whose writable layer cannot be on the container's own overlay.
      volumes:
        - tmp:/tmp
    steps:
      # The cache is found only with the compressor that saved it.
      - run: apt-get update && apt-get install --yes git ca-certificates curl bzip2 zstd
      - uses: actions/checkout@v7
        with:
          # The upgrade tests run earlier releases from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v3
      # Each night continues with the rows that the nights before have left.
      - uses: actions/cache/restore@v5
        with:
          key: search-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: search-
          path: .cache/search/coverage
      - run: .ci/search --minutes 300
      - if: always()
        uses: actions/cache/save@v5
        with:
          key: search-${{ github.run_id }}-${{ github.run_attempt }}
          path: .cache/search/coverage
      - if: always()
        run: cat .cache/search/report.md >>"$GITHUB_STEP_SUMMARY"
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: search
          path: |
            .cache/search
            .cache/sim
            .cache/one-failure
            .cache/fuzz/*
            !.cache/fuzz/glibc
          include-hidden-files: true
