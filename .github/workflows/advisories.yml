# Checks the crates of Cargo.lock against RustSec's advisories. image/README.md#third-party-code says what to do about a finding.
name: advisories

on:
  schedule:
    - cron: "29 5 * * *"
  push:
    branches: ["**"]
    paths: [Cargo.lock, .cargo/deny.toml]
  pull_request:
    paths: [Cargo.lock, .cargo/deny.toml]
  workflow_dispatch:
  workflow_call:
    inputs:
      only-warn:
        description: whether the run continues after a finding
        type: boolean
        default: false

permissions: {}

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: rustup default 1.100.1
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # The newest cargo-deny, as an old one may fail to read the database.
      - run: micromamba create --yes --quiet --override-channels --channel conda-forge --prefix "$RUNNER_TEMP/deny" cargo-deny
      - run: |
          "$RUNNER_TEMP/deny/bin/cargo-deny" --locked --workspace check advisories
        continue-on-error: ${{ inputs.only-warn == true }}
