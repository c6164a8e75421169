//! Deployments on several hosts, with several aggregators, and from the image and the chart. `make test-rest` runs this program.

mod authorities;
mod maintenance;
mod network;
mod packages;
mod replicas;

use std::sync::LazyLock;

use quorate_tests::testbed::link_test_program;

/// Returns the path of the `quorate` that obeys the test switches.
fn test_program() -> &'static str {
    static PATH: LazyLock<String> =
        LazyLock::new(|| link_test_program(env!("CARGO_BIN_EXE_quorate-test")));
    &PATH
}
