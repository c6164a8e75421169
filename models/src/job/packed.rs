//! Implements the key `next`, which carries a workload that has no table, such as a continued training with its model.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire;
use quorate_protocols::workload::Workload;

/// The tables that a program's workload goes into.
const TABLES: [&str; 13] = [
    "sum", "train", "tree", "bayes", "vertical", "payments", "average", "stats", "boost", "tune",
    "evaluate", "audit", "compare",
];

/// Returns the value of `next` for a workload.
pub(crate) fn pack_workload(workload: &Workload) -> String {
    URL_SAFE_NO_PAD.encode(wire::encode(workload))
}

/// Returns the workload in `next`. One that [`JobSpec::of_workload`](super::JobSpec::of_workload) puts into a table must not
/// come this way, because it would escape the defaults.
pub(crate) fn unpack_workload(packed: &str) -> Result<Workload, Rejection> {
    let lacks_table = |workload: &Workload| {
        workload.continued().is_some()
            || workload.matches_names()
            || workload.scaling().is_some()
            || matches!(workload, Workload::FullAudit(_))
            || workload.table_key().is_some_and(|key| !TABLES.contains(&key))
    };
    let bytes = URL_SAFE_NO_PAD.decode(packed).ok();
    bytes.and_then(|bytes| wire::decode(&bytes).ok()).filter(lacks_table).ok_or_else(|| {
        let why = "next is not a packed workload that this version supports, or it exceeds 4 MiB; \
                   create it with `quorate job create --from MODEL.json`";
        Rejection::new(Code::BadManifest, why)
    })
}
