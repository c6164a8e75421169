//! The typed messages that `quorate train` and the Python package read from a child process.

use super::*;

#[test]
fn an_error_is_one_json_object_if_the_parent_asks() {
    let testbed = Testbed::new(test_program());
    for (arguments, status) in [("card lost.json", 1), ("card --no-such-flag", 2)] {
        let run = |flag| testbed.command(&format!("{flag}{arguments}")).output().unwrap();
        let (plain, typed) = (run(""), run("--json-messages "));
        assert_eq!([plain.status.code(), typed.status.code()], [Some(status); 2]);
        let message: Value = serde_json::from_slice(&typed.stderr).unwrap();
        assert_eq!(message["level"], "error");
        let said = format!("error: {}", message["text"].as_str().unwrap());
        assert_eq!(said.trim_end(), text(&plain.stderr).trim_end());
    }
}

#[test]
fn an_error_shows_the_controls_in_a_file_of_others_as_codes() {
    let testbed = Testbed::new(test_program());
    testbed.write("key.toml", "\"a\\u001B[2Jb\" = 1\r\n");
    testbed.write("table.csv", "a\u{202e}b,जून\n1,2\n");
    let said = testbed.fail("schema check key.toml key.toml");
    assert!(said.contains("a\\u{1b}[2Jb") && !said.contains('\u{1b}'), "{said}");
    let said = testbed.fail("schema infer table.csv --target lost");
    assert!(said.contains("a\\u{202e}b, जून") && !said.contains('\u{202e}'), "{said}");
}
