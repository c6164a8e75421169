//! Implements the settings that a released request carries in other keys: the proof of a bound and the
//! edition of a vertical job in `scheme`, and a newer workload in `next`. Earlier aggregators reject them.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire;
use quorate_protocols::workload::Workload;

/// The value of `scheme` that stands for `pad` with `prove_bound`.
const BOUNDED_SCHEME: &str = "pad-bounded";

/// The values of `scheme` that stand for `pad` with a `vertical_edition`.
const VERTICAL_SCHEMES: [(u8, &str); 3] =
    [(2, "pad-vertical-2"), (3, "pad-vertical-3"), (4, "pad-vertical-4")];

/// The workload tables that a released request has a key for.
const RELEASED_TABLES: [&str; 12] = [
    "sum", "train", "tree", "bayes", "vertical", "payments", "average", "stats", "boost", "tune",
    "evaluate", "audit",
];

/// The settings that the key `scheme` of a request stands for.
pub(crate) struct CarriedByScheme {
    pub(crate) scheme: String,
    pub(crate) proves_bound: bool,
    pub(crate) vertical_edition: u8,
}

/// Returns the real scheme of a request, and the settings in its name.
pub(crate) fn split_scheme(written: String) -> CarriedByScheme {
    let proves_bound = written == BOUNDED_SCHEME;
    let vertical = VERTICAL_SCHEMES.iter().find(|(_, name)| *name == written);
    let vertical_edition = vertical.map_or(1, |(edition, _)| *edition);
    let scheme = if proves_bound || vertical.is_some() { "pad".to_owned() } else { written };
    CarriedByScheme { scheme, proves_bound, vertical_edition }
}

/// Reverses [`split_scheme`].
pub(crate) fn join_scheme(scheme: String, proves_bound: bool, vertical_edition: u8) -> String {
    if proves_bound {
        return BOUNDED_SCHEME.to_owned();
    }
    let vertical = VERTICAL_SCHEMES.iter().find(|(edition, _)| *edition == vertical_edition);
    vertical.map_or(scheme, |(_, name)| (*name).to_owned())
}

/// Returns whether a released request lacks the key of this workload table.
pub(crate) fn is_newer_table(key: &str) -> bool {
    !RELEASED_TABLES.contains(&key)
}

/// Returns the value of `next` for a workload.
pub(crate) fn pack_workload(workload: &Workload) -> String {
    URL_SAFE_NO_PAD.encode(wire::encode(workload))
}

/// Returns the workload in `next`. One that a released table can hold must not come this way.
pub(crate) fn unpack_workload(packed: &str) -> Result<Workload, Rejection> {
    let is_newer = |workload: &Workload| {
        workload.continued().is_some()
            || workload.matches_names()
            || workload.scaling().is_some()
            || matches!(workload, Workload::FullAudit(_))
            || workload.table_key().is_some_and(is_newer_table)
    };
    let bytes = URL_SAFE_NO_PAD.decode(packed).ok();
    bytes.and_then(|bytes| wire::decode(&bytes).ok()).filter(is_newer).ok_or_else(|| {
        let why = "next is not a packed workload that this version supports, or it exceeds 4 MiB; \
                   create it with `quorate job create --from MODEL.json`";
        Rejection::new(Code::BadManifest, why)
    })
}
