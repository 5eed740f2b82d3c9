# Builds a release when its tag is pushed, tries its files in QEMU, and publishes them.
# image/README.md#releases has the steps before and after.
#
# The jobs are separate so that the libraries' build scripts never see the signing key, and only gh may write to the repository.
name: release

on:
  push:
    tags: ["v[0-9]*"]
  # weekly.yml starts it for its own tags, as a workflow's push starts no other workflow.
  workflow_dispatch:

permissions: {}

jobs:
  daemon:
    runs-on: ubuntu-24.04
    # cross/setup and image/build need Debian 12.
    container: rust:1-bookworm
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: cross/build
      - uses: actions/upload-artifact@v6
        with:
          name: daemon
          path: target/cross/build/aarch64-unknown-linux-gnu/release/bramble
          if-no-files-found: error

  amd64:
    runs-on: ubuntu-24.04
    # The package needs the C library that it is built with, or a newer one: Debian 12's.
    container: rust:1-bookworm
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: apt-get update && apt-get install --yes protobuf-compiler libprotobuf-dev
      - run: cargo build --release --locked --package bramble
      - uses: actions/upload-artifact@v6
        with:
          name: amd64
          path: target/release/bramble
          if-no-files-found: error

  files:
    needs: [daemon, amd64]
    runs-on: ubuntu-24.04
    container: rust:1-bookworm
    timeout-minutes: 60
    environment: release
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: daemon
          path: target/daemon
      - uses: actions/download-artifact@v7
        with:
          name: amd64
          path: target/amd64
      - run: image/build --install-tools
      - name: Run image/release
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
        run: |
          # The checkout belongs to the runner's user, not to the container's.
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          (umask 077 && printf %s "$RELEASE_KEY" >"$RUNNER_TEMP/release.key")
          unset RELEASE_KEY
          image/release --tag "$GITHUB_REF_NAME" --key "$RUNNER_TEMP/release.key" --daemon target/daemon/bramble --amd64 target/amd64/bramble \
            --releases "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/latest/download/bramble.raucb" \
            --publish "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME" --output target/files
      - uses: actions/upload-artifact@v6
        with:
          name: files
          path: target/files
          compression-level: 0
          if-no-files-found: error

  # Adds the image of the latest published release, if there is one.
  last:
    needs: files
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: files
          path: to-try/files
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          published=$(gh release list --exclude-drafts --exclude-pre-releases --limit 1)
          # Earlier releases have one image, with Debian's kernel.
          [ -z "$published" ] || gh release download --pattern 'bramble-*-debian.img.xz' --output to-try/last.img.xz ||
            gh release download --pattern 'bramble-*.img.xz' --output to-try/last.img.xz
      - uses: actions/upload-artifact@v6
        with:
          name: to-try
          path: to-try
          compression-level: 0

  try:
    needs: last
    uses: ./.github/workflows/lab.yml
    permissions:
      contents: read
    with:
      artifact: to-try
      command: cargo lab release target/to-try/files $(find target/to-try -name last.img.xz -printf '--last %p')
      minutes: 90

  publish:
    needs: try
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: files
          path: files
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: |
          gh release create "$GITHUB_REF_NAME" files/* --verify-tag --prerelease="$PRERELEASE" \
            --title "Bramble ${GITHUB_REF_NAME#v}" --generate-notes
