//! Invitations for several recipients, in files.

use std::os::unix::fs::PermissionsExt as _;

use super::*;

#[test]
fn one_command_writes_a_private_file_for_each_recipient() {
    let mut testbed = Testbed::new(test_program());
    testbed.authority("auth-1").serve();
    let invite = "invite --aggregator north south --store auth-1";
    assert!(testbed.fail(invite).contains("add --out DIR"));
    let files = ["aggregator", "north", "south"].map(|to| format!("out/auth-1-to-{to}.invite"));
    assert_eq!(testbed.run(&format!("{invite} --out out")).lines().collect::<Vec<_>>(), files);
    for file in &files {
        let file = testbed.path(file);
        assert_eq!(std::fs::read_to_string(&file).unwrap().lines().count(), 1);
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    }
    let [aggregator, north, south] = files;
    let mixed = testbed.fail(&format!("join --store north {north} {south}"));
    assert!(mixed.contains("different parties, north and south"), "{mixed}");
    let lost = testbed.fail(&format!("join --store north {north} lost.invite"));
    assert!(lost.contains("cannot read an invitation from lost.invite"), "{lost}");
    assert!(
        testbed
            .run(&format!("join --store north {north}"))
            .starts_with("north joined authority auth-1")
    );
    testbed.run(&format!("join --store agg {aggregator}"));
}
