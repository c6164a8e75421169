name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: rust:1.100-bookworm
      # Tests create network namespaces, build images and leave orphans to be reaped.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          # A pull request is compared with its base.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
        env:
          PASSED_COMMIT: ${{ github.event.pull_request.base.sha }}
