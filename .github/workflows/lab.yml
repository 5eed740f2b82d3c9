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
      cache:
        description: none, restore, or save for a command that compiles the libraries of all tests
        type: string
        default: restore
      cross:
        description: whether the command runs cross/build, whose libraries have a cache of their own
        type: boolean
        default: false
      keep-logs:
        description: whether the logs and the machines' consoles are kept after a success too
        type: boolean
        default: false

permissions: {}

jobs:
  run:
    runs-on: ubuntu-24.04
    container:
      image: rust:1.100.1-bookworm
      # containerd can't keep its layers on the container's own overlay file system.
      options: --privileged --init --cgroupns=host --volume /dev:/dev --volume /tmp --volume /var/lib/docker
      volumes:
        - /usr/local/lib/android:/unused/android
        - /usr/share/dotnet:/unused/dotnet
        - /usr/local/.ghcup:/unused/haskell
        - /usr/share/swift:/unused/swift
    timeout-minutes: ${{ inputs.minutes }}
    permissions:
      contents: read
    env:
      CROSS_RUST: own
    steps:
      # GitHub promises only 14 GB. Deleting is slow, and the space is needed much later.
      - name: Delete the runner's unused SDKs in the background
        run: nohup find /unused -mindepth 2 -delete >/dev/null 2>&1 &
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          # Tests build the daemons of earlier releases.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # The checkout belongs to the runner's user, not to the container's.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt && rustup target add aarch64-unknown-linux-gnu
      # Only main saves caches: every branch can read those, and copies for each branch would exceed the repository's 10 GB.
      - if: inputs.cache != 'none'
        uses: Swatinem/rust-cache@v2
        with:
          shared-key: lab
          # The action deletes the other files in target but keeps their folders, which the lab would take for installed tools.
          cache-targets: false
          cache-directories: target/debug
          save-if: ${{ inputs.cache == 'save' && github.ref == 'refs/heads/main' }}
      - if: inputs.cache != 'none' && inputs.cross
        id: cross
        run: |
          cross/setup
          echo "rustc=$(target/cross/toolchain/bin/rustc --version | cut -d ' ' -f 2)" >>"$GITHUB_OUTPUT"
      # Caches are saved in reverse order, and saving the first one empties target/cross.
      - if: inputs.cache != 'none' && inputs.cross
        uses: Swatinem/rust-cache@v2
        with:
          shared-key: lab-cross-${{ steps.cross.outputs.rustc }}
          workspaces: . -> target/cross/build
          save-if: ${{ github.ref == 'refs/heads/main' }}
      # After the caches, as restoring an outdated one empties target.
      - if: inputs.artifact != ''
        uses: actions/download-artifact@v7
        with:
          name: ${{ inputs.artifact }}
          path: target/${{ inputs.artifact }}
      - run: ${{ inputs.command }}
      - name: Show the free disk space
        if: ${{ !cancelled() }}
        run: df --human-readable . /tmp
      - if: failure() || inputs.keep-logs
        uses: actions/upload-artifact@v6
        with:
          name: logs-${{ github.run_attempt }}-${{ job.check_run_id }}
          path: target/lab/logs
