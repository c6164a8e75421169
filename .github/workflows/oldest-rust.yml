name: Oldest Rust

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # The `rust-version` of Cargo.toml.
    container: rust:1.94-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: make setup
      - run: cargo check --workspace --all-targets --locked
