name: Qualification
on:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  qualify:
    runs-on: ubuntu-24.04
    timeout-minutes: 200
    container:
      image: debian:12
      # The tests make network namespaces, cgroups and small file systems.
      options: --privileged --init
      # They also mount overlays, whose writable layer cannot be on the container's own overlay.
      volumes:
        - tmp:/tmp
    steps:
      - run: apt-get update && apt-get install --yes git ca-certificates curl bzip2
      - uses: actions/checkout@v7
        with:
          # The upgrade tests run earlier releases from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/qualify
      - if: always()
        run: cat .cache/qualify/report.md >>"$GITHUB_STEP_SUMMARY"
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: qualification
          path: |
            .cache/qualify
            .cache/times
            .cache/sim
            .cache/conformance/*/go.log
          include-hidden-files: true
