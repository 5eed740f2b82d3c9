# The first tier of the tests, for every change.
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
