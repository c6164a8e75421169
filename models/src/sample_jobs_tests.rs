//! Small jobs for unit tests.

use quorate_crypto::keys::VerifyKey;
use quorate_protocols::job::{Manifest, Privacy};
use quorate_protocols::policy::{Mechanism, NoiseSpec, Unit};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{BayesSpec, Column, ColumnKind, Schema, TableSpec, Workload};

pub fn name(text: &str) -> Name {
    Name::new(text).unwrap()
}

/// A job without noise.
pub fn exact(workload: Workload) -> Manifest {
    Manifest::plain(name("t"), VerifyKey([0; 32]), Vec::new(), 1, workload)
}

/// A job whose noise hides a record.
pub fn noised(workload: Workload) -> Manifest {
    let noise = NoiseSpec {
        unit: Unit::Record,
        mechanism: Mechanism::Gaussian,
        multiplier: 1.0,
        clip: 1.0,
        epsilon: 1.0,
        delta: 1e-6,
        data_set: name("d"),
    };
    Manifest { privacy: Privacy::Noise(noise), ..exact(workload) }
}

pub fn texts(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

/// Counts rows with these columns. The target has the classes `no` and `yes`.
pub fn counts(
    columns: impl IntoIterator<Item = (&'static str, ColumnKind)>,
    target: &str,
    max_rows: u64,
) -> Workload {
    let column = |(name, kind): (&str, _)| Column { name: name.to_owned(), kind };
    let columns = columns.into_iter().map(column).collect();
    let schema = Schema { columns, target: target.to_owned(), classes: texts(&["no", "yes"]) };
    Workload::Bayes(BayesSpec { table: TableSpec { schema, bins: 2, max_rows }, smoothing: 1 })
}
