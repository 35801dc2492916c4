name: CI

on:
  push:
    branches: [main]
  pull_request:
  # The nightly run has all variants, and new seeds. It also has the jobs `audit` and `count`.
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  linux:
    name: linux (${{ matrix.stage }})
    strategy:
      fail-fast: false
      matrix:
        stage: [checks, quick, rest]
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ github.event_name == 'schedule' && 240 || 90 }}
    container:
      # .ci/install installs Debian 12's packages. The fault tests create namespaces and mount small file systems.
      image: node:26.15-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          # The compatibility check builds releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      # .ci/run installs no runtimes, and Debian's Go and Python are too old.
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: mamba-org/setup-micromamba@v3
        id: python
        with:
          init-shell: none
          environment-name: python
          create-args: python=3.15
      - run: ln -s "${{ steps.python.outputs.environment-path }}/bin/python3" /usr/local/bin/python3
      - run: .ci/run ${{ github.event_name == 'schedule' && '--all' || '' }} ${{ matrix.stage }}
      - name: Keep the time of each test file
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v6
        with:
          name: test-times-${{ matrix.stage }}
          path: test/times.json
          if-no-files-found: ignore

  audit:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: "^26.15"
      - run: .ci/audit

  count:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: "^26.15"
      - run: npm ci
      - name: Compare the work per call with the last release
        run: npm run compare -- --count "$(jq --raw-output '[.[]] | last' test/system/released/releases.json)"

  macos:
    runs-on: macos-15
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: "^26.15"
      - run: npm ci
      - run: npm test

  # The quick suite starts servers, which do not run on Windows. This job builds the project and runs its programs.
  windows:
    runs-on: windows-2025
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: "^26.15"
      - run: npm ci
      - run: node bin/kv_client cert ca
      - run: node bin/rpcgen-ts examples/calculator/calc.x -o calc.mts
