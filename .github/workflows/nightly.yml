# All tests, and those of `cargo test` on aarch64.
name: nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions: {}

jobs:
  all:
    uses: ./.github/workflows/lab.yml
    permissions:
      contents: read
    with:
      command: cargo lab test --all
      minutes: 360

  # cross needs only Docker and rustup, which the runner has.
  cross:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: cargo install cross --locked
      - run: cross test --target aarch64-unknown-linux-gnu
