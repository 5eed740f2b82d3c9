# Builds a release when its tag is pushed, tries its files in QEMU, and publishes them.
# A manual run on a branch is a rehearsal: it has a throwaway key and no environment, and publishes nothing.
# image/README.md#releases has the steps before and after.
#
# The jobs are separate so that the libraries' build scripts never see the signing key, and only gh may write to the repository.
# Only rehearsals use caches: any job on main can write a cache, and what it wrote would be signed.
name: release

on:
  push:
    tags: ["v[0-9]*"]
  # For rehearsals. weekly.yml also starts it for its own tags, as a workflow's push starts no other workflow.
  workflow_dispatch:

permissions: {}

jobs:
  # It compiles nothing and needs no container, so a wrong key or tag is reported at once.
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    environment: ${{ github.ref_type == 'tag' && 'release' || '' }}
    permissions:
      contents: read
    outputs:
      is-rebuild: ${{ steps.rebuild.outputs.is-rebuild }}
      last-kernel: ${{ steps.kernel.outputs.artifact-id }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - env:
          RELEASE_KEY: ${{ github.ref_type == 'tag' && secrets.RELEASE_KEY || '' }}
          IS_PRIVATE: ${{ github.event.repository.private }}
        run: .github/scripts/build-release --check
      - id: rebuild
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          if [[ $GITHUB_REF =~ ^refs/tags/v[0-9]+(\.[0-9]+){3}$ ]]; then
            echo is-rebuild=true >>"$GITHUB_OUTPUT"
            .github/scripts/last-kernel kernel.tar
          fi
      - id: kernel
        uses: actions/upload-artifact@v6
        with:
          name: last-kernel
          path: kernel.tar
          overwrite: true
          if-no-files-found: ignore

  daemon:
    needs: check
    runs-on: ubuntu-24.04
    # cross/setup and image/build need Debian 12.
    container: rust:1.100.1-bookworm
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - if: github.ref_type == 'branch'
        uses: Swatinem/rust-cache@v2
        with:
          workspaces: . -> target/cross/build
      - run: rustup target add aarch64-unknown-linux-gnu && CROSS_RUST=own cross/build
      - uses: actions/upload-artifact@v6
        with:
          name: daemon
          path: target/cross/build/aarch64-unknown-linux-gnu/release/bramble
          if-no-files-found: error

  amd64:
    needs: check
    runs-on: ubuntu-24.04
    # The package needs the C library that it is built with, or a newer one: Debian 12's.
    container: rust:1.100.1-bookworm
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: apt-get update && apt-get install --yes protobuf-compiler libprotobuf-dev
      - if: github.ref_type == 'branch'
        uses: Swatinem/rust-cache@v2
      - run: cargo build --release --locked --package bramble
      - uses: actions/upload-artifact@v6
        with:
          name: amd64
          path: target/release/bramble
          if-no-files-found: error

  # The command alone, for laptops.
  command:
    needs: check
    strategy:
      matrix:
        include:
          # Static glibc could not look up .local names. Debian 11's library is old enough for most laptops.
          # The image only provides that library and rustup: a step installs the pinned Rust.
          - { target: x86_64-unknown-linux-gnu, runner: ubuntu-24.04, container: "rust:1.95.0-bullseye" }
          - { target: aarch64-unknown-linux-gnu, runner: ubuntu-24.04-arm, container: "rust:1.95.0-bullseye" }
          - { target: aarch64-apple-darwin, runner: macos-15 }
          - { target: x86_64-apple-darwin, runner: macos-15-intel }
          - { target: x86_64-pc-windows-msvc, runner: windows-2025 }
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    timeout-minutes: 45
    permissions:
      contents: read
    defaults:
      run:
        shell: bash
    env:
      TARGET: ${{ matrix.target }}
      RUSTUP_TOOLCHAIN: 1.100.1
    steps:
      # The program contains the ready apps' files, which must keep their line ends.
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - run: cargo build --release --locked --package bramble-cli --target "$TARGET"
      - run: |
          program=target/$TARGET/release/bramble-cli
          [[ $TARGET != *windows* ]] || program+=.exe
          "$program" app deploy --help
          mkdir -p "commands/$TARGET"
          cp "$program" "commands/$TARGET/"
      - uses: actions/upload-artifact@v6
        with:
          name: command-${{ matrix.target }}
          path: commands
          overwrite: true
          if-no-files-found: error

  manual:
    needs: check
    uses: ./.github/workflows/book.yml
    permissions:
      contents: read

  files:
    needs: [check, daemon, amd64, command, manual]
    runs-on: ubuntu-24.04
    container: rust:1.100.1-bookworm
    timeout-minutes: 60
    environment: ${{ github.ref_type == 'tag' && 'release' || '' }}
    permissions:
      contents: read
    outputs:
      artifact: ${{ steps.upload.outputs.artifact-id }}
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
      - uses: actions/download-artifact@v7
        with:
          pattern: command-*
          merge-multiple: true
          path: target/commands
      - uses: actions/download-artifact@v7
        with:
          name: manual
          path: target/manual
      - if: needs.check.outputs.last-kernel != ''
        uses: actions/download-artifact@v7
        with:
          artifact-ids: ${{ needs.check.outputs.last-kernel }}
          path: target/last
      - run: image/build --install-tools
      - name: Run image/release
        env:
          RELEASE_KEY: ${{ github.ref_type == 'tag' && secrets.RELEASE_KEY || '' }}
          LAST_KERNEL: ${{ needs.check.outputs.last-kernel != '' && 'target/last/kernel.tar' || '' }}
        run: |
          # The checkout belongs to the runner's user, not to the container's.
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          export BRAMBLE_MANUAL=$PWD/target/manual
          exec .github/scripts/build-release --daemon target/daemon/bramble --amd64 target/amd64/bramble \
            --commands target/commands --last-kernel "$LAST_KERNEL" --output target/files
      # A release that fails image/test may contain a secret, so only a rehearsal's files are kept then.
      - id: upload
        if: success() || (failure() && github.ref_type == 'branch')
        uses: actions/upload-artifact@v6
        with:
          name: files
          path: target/files
          overwrite: true
          compression-level: 0
          if-no-files-found: error
      - if: ${{ !cancelled() && github.ref_type == 'branch' }}
        uses: actions/upload-artifact@v6
        with:
          name: build-logs-${{ github.run_attempt }}
          path: target/image.release*/build.log

  # Adds the image of the latest published release, if there is one, and compares the kernels.
  last:
    needs: files
    if: ${{ !cancelled() && needs.files.outputs.artifact != '' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
    outputs:
      prerelease-reason: ${{ steps.prerelease.outputs.reason }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          artifact-ids: ${{ needs.files.outputs.artifact }}
          path: to-try/files
      - id: prerelease
        if: github.ref_type == 'tag'
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          reason=$(.github/scripts/prerelease-reason "$GITHUB_REF_NAME" to-try/files/*.packages.txt)
          echo "reason=$reason" >>"$GITHUB_OUTPUT"
      # A published image refuses a rehearsal's bundle. Without an image, `cargo lab release` builds one that accepts it.
      - if: github.ref_type == 'tag'
        env:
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
          overwrite: true
          retention-days: 7

  try:
    needs: last
    if: ${{ !cancelled() && needs.last.result == 'success' }}
    uses: ./.github/workflows/lab.yml
    permissions:
      contents: read
    with:
      artifact: to-try
      command: cargo lab release target/to-try/files $(find target/to-try -name last.img.xz -printf '--last %p')
      minutes: 240
      cache: ${{ github.ref_type == 'branch' && 'restore' || 'none' }}
      keep-logs: true

  # After `files`, so that its tools can't replace a daemon before the signing.
  advisories:
    needs: [check, files]
    uses: ./.github/workflows/advisories.yml
    permissions:
      contents: read
    with:
      # A weekly rebuild has the crates that boards already run, and must still bring them Debian's fixes.
      only-warn: ${{ needs.check.outputs.is-rebuild == 'true' || (github.ref_type == 'tag' && github.event_name == 'workflow_dispatch') }}

  publish:
    needs: [files, last, try, advisories]
    if: github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          # By its ID, as any later job could replace an artifact of that name.
          artifact-ids: ${{ needs.files.outputs.artifact }}
          path: files
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PRERELEASE: ${{ needs.last.outputs.prerelease-reason != '' }}
          NOTES: ${{ needs.last.outputs.prerelease-reason }}
        run: |
          notes=daemon/docs/releases.md
          page=$GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/$notes
          gh release create "$GITHUB_REF_NAME" files/* --verify-tag --prerelease="$PRERELEASE" \
            --title "Bramble ${GITHUB_REF_NAME#v}" --notes "$NOTES Read [what is new, and how to update]($page)." --generate-notes
      # Boards that have missed releases install the last one of each protocol in turn, from this fixed address
      # (daemon/docs/reference/updates.md). It is a pre-release, so that it never becomes the latest release.
      - name: Publish the bundle as the last one of its protocol
        if: needs.last.outputs.prerelease-reason == ''
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          # The manifest is plain text in the signature, at the bundle's end.
          tag=$(tail --bytes 65544 files/bramble.raucb | grep -aoE '^build=protocol-[0-9]+' | cut -d= -f2)
          [[ $tag =~ ^protocol-[0-9]+$ ]] || { echo "::error::bramble.raucb names no protocol."; exit 1; }
          gh release view "$tag" >/dev/null 2>&1 ||
            gh release create "$tag" --target "$GITHUB_SHA" --prerelease --latest=false --title "The last release of $tag" \
              --notes "Boards that have missed releases install this bundle on their way to the latest one. Never delete it."
          gh release upload "$tag" files/bramble.raucb --clobber
