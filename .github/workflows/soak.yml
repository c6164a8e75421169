name: Soak

# What takes too long for CI. The sweeps get a new seed each week.
on:
  schedule:
    - cron: "43 1 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: rust:1.100-bookworm
      # Tests create network namespaces, build images and leave orphans to be reaped.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      # Without micromamba, PyTorch takes several gigabytes.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: make soak
