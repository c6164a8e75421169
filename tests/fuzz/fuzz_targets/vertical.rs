//! Messages, views and stored states of vertical jobs, and the messages of both alignments, at live machines of all roles.
#![no_main]
use libfuzzer_sys::fuzz_target;
use quorate_crypto::psi::check_tags;
use quorate_simulation::vertical::fuzz;

fuzz_target!(|data: &[u8]| {
    let Some((kind, rest)) = data.split_first() else {
        return;
    };
    match kind % 5 {
        0 => fuzz::fuzz_message(rest),
        1 => {
            if let Some((which, rest)) = rest.split_first() {
                fuzz::fuzz_signed_as(*which, rest);
            }
        }
        2 => fuzz::fuzz_view(rest),
        3 => fuzz::fuzz_state(rest),
        _ if *kind == 9 => quorate_simulation::vertical::trees::attacks::fuzz_leaves(rest),
        _ if *kind == 14 => quorate_crypto::psi::transfer::fuzz::fuzz_message(rest),
        _ => {
            let _ = check_tags(rest);
        }
    }
});
