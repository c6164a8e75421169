//! The programs `quorate` and `quorate-authority` with the test switches. The name of the call selects one of them.

use std::path::Path;
use std::process::ExitCode;

#[path = "../../authority/src/main.rs"]
mod authority;
#[path = "../../../tests/switches.rs"]
mod switches;

fn main() -> ExitCode {
    switches::obey();
    let name = std::env::args_os().next().unwrap_or_default();
    if Path::new(&name).ends_with("quorate-authority") {
        authority::main()
    } else {
        quorate_server::commands::internal::main()
    }
}
