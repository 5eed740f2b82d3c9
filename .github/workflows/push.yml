# The first tier of the tests for every change, and all other stories for a pull request.
name: push

on:
  push:
    branches: ["**"]
  pull_request:

permissions: {}

concurrency:
  group: push-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    uses: ./.github/workflows/lab.yml
    permissions:
      contents: read
    with:
      command: cargo lab test
      minutes: 90
      cache: save

  stories:
    name: ${{ matrix.piece }}
    if: github.event_name == 'pull_request'
    strategy:
      fail-fast: false
      matrix:
        piece: [stories-1, stories-2, stories-3, stories-4]
    uses: ./.github/workflows/lab.yml
    permissions:
      contents: read
    with:
      command: cargo lab test --only ${{ matrix.piece }}
      minutes: 90
