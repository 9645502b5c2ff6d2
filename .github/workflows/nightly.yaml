name: Nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v6
      - run: pipx run pip-audit --no-deps --disable-pip --requirement requirements.lock
      - run: npm audit --omit dev
        working-directory: orchestrator/ui/web

  full:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    runs-on: ubuntu-24.04
    timeout-minutes: 360 # The limit of GitHub's runners.
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # Compatibility tests use the commits of earlier releases.
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - uses: mamba-org/setup-micromamba@v2
      - uses: ./.github/actions/prepare-runner
      - run: .ci/run --full --shard ${{ matrix.shard }}/${{ strategy.job-total }}
      - uses: actions/upload-artifact@v6
        if: ${{ !cancelled() }}
        with:
          name: logs-${{ matrix.shard }}
          path: .cache/steps/full
          include-hidden-files: true
