//! Starts of uploads, leaf lists and their stored records.
#![no_main]
use libfuzzer_sys::fuzz_target;
use quorate_client::blob::{Blob, BlobInfo, UploadStart};
use quorate_crypto::merkle::{Hash, root};

fuzz_target!(|data: &[u8]| {
    if let Ok(opening) = UploadStart::decode(data) {
        assert_eq!(opening.encode().expect("short"), data);
        let leaves: Vec<Hash> =
            opening.leaves.as_chunks::<32>().0.iter().copied().map(Hash).collect();
        let info = BlobInfo { len: (leaves.len() as u64) << 20, root: root(&leaves) };
        if let Ok(bulk) = Blob::parse(info, info.len, &opening.leaves) {
            assert_eq!(bulk.leaf_bytes(), opening.leaves);
        }
    }
    if let Ok(bulk) = Blob::from_record(data) {
        assert_eq!(bulk.to_record(), data);
    }
});
