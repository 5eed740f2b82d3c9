# Every ready app with its makers' images, on the boards' architecture. The images change without a commit here.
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
      - run: tests/ready-apps/on-runner
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: daemon-log-${{ github.run_attempt }}
          path: target/ready-apps/daemon.log
