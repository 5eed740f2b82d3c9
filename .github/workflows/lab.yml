# Runs one command of the repository as root on Debian 12, where it may make namespaces, control groups and loop devices.
name: lab

on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
      minutes:
        type: number
        required: true
      artifact:
        description: an artifact of this run, which the command finds in target/NAME
        type: string
        default: ""

permissions: {}

jobs:
  run:
    runs-on: ubuntu-24.04
    container:
      image: rust:1-bookworm
      # containerd can't keep its layers on the container's own overlay file system.
      options: --privileged --init --cgroupns=host --volume /dev:/dev --volume /tmp --volume /var/lib/docker
    timeout-minutes: ${{ inputs.minutes }}
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          # Tests build the daemons of earlier releases.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - if: inputs.artifact != ''
        uses: actions/download-artifact@v7
        with:
          name: ${{ inputs.artifact }}
          path: target/${{ inputs.artifact }}
      # The checkout belongs to the runner's user, not to the container's.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && rustup component add clippy rustfmt
      - run: ${{ inputs.command }}
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs-${{ github.run_attempt }}-${{ job.check_run_id }}
          path: target/lab/logs
