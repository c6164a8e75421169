//! The program `quorate`.

fn main() -> std::process::ExitCode {
    quorate_server::commands::internal::main()
}
