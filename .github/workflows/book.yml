# Builds the manual into the artifact `manual`. It is a job of its own, so that mdBook never runs beside a key or a token that can write.
name: book

on:
  workflow_call:

permissions: {}

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: image/manual --output target/manual
      - uses: actions/upload-artifact@v6
        with:
          name: manual
          path: target/manual
          overwrite: true
          if-no-files-found: error
