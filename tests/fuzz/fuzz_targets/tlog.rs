//! The decoders of the verifiable log; the first byte picks the type.
#![no_main]
use libfuzzer_sys::fuzz_target;
use quorate_crypto::keys::Identity;
use quorate_protocols::tlog::cosigner::{KnownLog, cosign};
use quorate_protocols::tlog::entry::LogEntry;
use quorate_protocols::tlog::note::{CheckpointNote, NoteKey};
use quorate_protocols::tlog::policy::LogPolicy;
use quorate_protocols::tlog::receipt::EntryProof;
use quorate_protocols::tlog::tiles::{TilePath, decode_bundle};

fuzz_target!(|data: &[u8]| {
    let Some((kind, bytes)) = data.split_first() else {
        return;
    };
    let text = String::from_utf8_lossy(bytes);
    match kind % 7 {
        0 => assert!(LogEntry::parse(bytes).is_none_or(|entry| entry.to_bytes() == bytes)),
        1 => drop(decode_bundle(bytes)),
        2 => assert!(TilePath::parse(&text).is_none_or(|tile| !tile.positions().is_empty())),
        3 => {
            assert!(text.parse::<CheckpointNote>().ok().is_none_or(|note| note.to_string() == text))
        }
        4 => drop(text.parse::<EntryProof>().map(|proof| proof.is_valid())),
        5 => drop(text.parse::<LogPolicy>()),
        _ => {
            let identity = Identity::from_bytes(&[1; 64]);
            let key = NoteKey::of_log("cosigner", &identity.verify_key());
            let log = KnownLog { keys: vec![identity.verify_key()], last: None };
            assert!(cosign(&text, |_| Some(log), (&key, &identity), 1).is_err());
        }
    }
});
