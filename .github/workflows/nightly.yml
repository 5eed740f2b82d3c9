# All tests, and those of `cargo test` on aarch64.
name: nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions: {}

jobs:
  # `cargo lab test --all` takes longer than a job may, so the lab divides its pieces among several.
  plan:
    runs-on: ubuntu-24.04
    container: rust:1.100.1-bookworm
    timeout-minutes: 20
    permissions:
      contents: read
    outputs:
      jobs: ${{ steps.plan.outputs.jobs }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: Swatinem/rust-cache@v2
        with:
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - id: plan
        run: |
          jobs=$(cargo lab test --matrix)
          echo "jobs=$jobs" >>"$GITHUB_OUTPUT"

  pieces:
    name: ${{ matrix.job.name }}
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.plan.outputs.jobs) }}
    uses: ./.github/workflows/lab.yml
    permissions:
      contents: read
    with:
      command: cargo lab test --no-skips --only ${{ join(matrix.job.parts, ' --only ') }}
      minutes: 360
      cache: ${{ contains(matrix.job.parts, 'unit') && 'save' || 'restore' }}
      cross: ${{ contains(matrix.job.parts, 'image-build') }}

  # cross needs only Docker and rustup, which the runner has.
  cross:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # GitHub promises only 14 GB.
      - run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup /usr/share/swift
      - run: rustup default 1.100.1
      - uses: Swatinem/rust-cache@v2
        with:
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - run: cargo install cross --locked
      - run: cross test --target aarch64-unknown-linux-gnu
