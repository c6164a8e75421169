name: Advisories

# Apart from CI, so that a new advisory does not block unrelated changes.
on:
  schedule:
    - cron: "17 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: cargo install cargo-deny --version 0.22.3 --locked --debug
      - run: cargo deny --workspace --locked check advisories
      - if: ${{ !cancelled() }}
        run: cargo deny --manifest-path tfhe/Cargo.toml --locked check advisories
