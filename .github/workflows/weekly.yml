# What changes without a commit here: the makers' images of ready apps, Raspberry Pi's kernel, and the packages of the latest release.
name: weekly

on:
  schedule:
    - cron: "43 3 * * 1"
  workflow_dispatch:

permissions: {}

jobs:
  ready-apps:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 360
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: rustup default 1.100.1
      - uses: Swatinem/rust-cache@v2
        with:
          save-if: ${{ github.ref == 'refs/heads/main' }}
          # One app that fails is no reason to compile everything again.
          cache-on-failure: true
      - run: tests/ready-apps/on-runner
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: daemon-log-${{ github.run_attempt }}
          path: target/ready-apps/daemon.log

  raspberrypi:
    uses: ./.github/workflows/lab.yml
    permissions:
      contents: read
    with:
      command: >-
        cross/build && image/build --base raspberrypi --version weekly --compress none --install-tools && image/test &&
        cargo lab image --only raspi3b
      minutes: 120
      cross: true
      keep-logs: true

  latest:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
    outputs:
      tag: ${{ steps.plan.outputs.last }}
      next: ${{ steps.plan.outputs.next }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - id: plan
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: .github/scripts/weekly-plan >>"$GITHUB_OUTPUT"
      - if: steps.plan.outputs.last != ''
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          TAG: ${{ steps.plan.outputs.last }}
        run: |
          gh release download "$TAG" --pattern '*.packages.txt' --pattern '*-aarch64' --dir latest
          .github/scripts/last-kernel latest/kernel.tar
      - uses: actions/upload-artifact@v6
        with:
          name: latest
          path: latest
          if-no-files-found: ignore

  packages:
    needs: latest
    if: needs.latest.outputs.tag != ''
    runs-on: ubuntu-24.04
    container: rust:1.100.1-bookworm
    timeout-minutes: 60
    permissions:
      contents: read
    outputs:
      changed: ${{ steps.compare.outputs.changed }}
    steps:
      - uses: actions/checkout@v6
        with:
          ref: ${{ needs.latest.outputs.tag }}
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: latest
          path: target/latest
      - id: compare
        run: |
          set -- --daemon target/latest/*-aarch64
          [ ! -e target/latest/kernel.tar ] || set -- "$@" --last-kernel target/latest/kernel.tar
          image/build --base raspberrypi --version today --compress none --install-tools "$@"
          diff target/latest/*.packages.txt target/image/work/packages.txt || echo changed=true >>"$GITHUB_OUTPUT"

  # The same commit under the tag vVERSION.DATE. release.yml tries its files before it publishes them, as a pre-release if the
  # kernel series has changed.
  rebuild:
    needs: [latest, packages]
    if: needs.packages.outputs.changed == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      actions: write
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          LATEST: ${{ needs.latest.outputs.tag }}
          NEXT: ${{ needs.latest.outputs.next }}
          REBUILD_TOKEN: ${{ secrets.REBUILD_TOKEN }}
        run: .github/scripts/start-rebuild "$LATEST" "$NEXT"
