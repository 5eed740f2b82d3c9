# Publishes the manual of `main` on GitHub Pages. In the repository's settings, the source of Pages must be GitHub Actions.
name: manual

on:
  push:
    branches: [main]
    paths: ["daemon/docs/**", "image/book/**", image/manual, Cargo.toml]
  workflow_dispatch:

permissions: {}

concurrency:
  group: manual

jobs:
  build:
    uses: ./.github/workflows/book.yml
    permissions:
      contents: read

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: manual
          path: manual
      - uses: actions/upload-pages-artifact@v4
        with:
          path: manual
      - id: deploy
        uses: actions/deploy-pages@v4
