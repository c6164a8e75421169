//! Tests what operators see when a setting, a file or a store is wrong.

use super::{ProcessDeployment, fetch};

#[test]
fn a_service_warns_about_an_ambiguous_retention_period() {
    let world = ProcessDeployment::start_with(&["--retain", "3m"]);
    let log = world.log("agg");
    assert!(log.contains("is ambiguous") && log.contains("`3min` or `3months`"), "{log}");
}
