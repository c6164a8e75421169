//! Implements the bytes of a payments job in manifests. Jobs of released versions keep theirs.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::wire::Name;
use crate::workload::{PaymentsJobSpec, QueryLimits};

/// The fields of a manifest, in their order.
#[derive(Serialize, Deserialize)]
struct ManifestFields {
    network: Name,
    banks: Vec<Name>,
    class_bits: u16,
    trees: u16,
    depth: u16,
    part_rows: u16,
    rows_per_account: u32,
    max_rows: u64,
    versions: u32,
    queries: QueryLimits,
    opened: OpenedValue,
}

/// What a query opens. The first two have the bytes of the boolean `strict` of released versions.
/// Those versions cannot read the third, so their networks never fill its tables with scores.
#[derive(Serialize, Deserialize)]
enum OpenedValue {
    Score,
    PooledCounts,
    Alert(f64),
}

impl Serialize for PaymentsJobSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            return Self::serialize(self, serializer);
        }
        // `check` rejects a strict job with a threshold.
        let opened = match self.alert_at {
            _ if self.strict => OpenedValue::PooledCounts,
            Some(threshold) => OpenedValue::Alert(threshold),
            None => OpenedValue::Score,
        };
        let fields = ManifestFields {
            network: self.network.clone(),
            banks: self.banks.clone(),
            class_bits: self.class_bits,
            trees: self.trees,
            depth: self.depth,
            part_rows: self.part_rows,
            rows_per_account: self.rows_per_account,
            max_rows: self.max_rows,
            versions: self.versions,
            queries: self.queries,
            opened,
        };
        fields.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for PaymentsJobSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return Self::deserialize(deserializer);
        }
        let fields = ManifestFields::deserialize(deserializer)?;
        let alert_at = match fields.opened {
            OpenedValue::Alert(threshold) => Some(threshold),
            OpenedValue::Score | OpenedValue::PooledCounts => None,
        };
        Ok(Self {
            network: fields.network,
            banks: fields.banks,
            class_bits: fields.class_bits,
            trees: fields.trees,
            depth: fields.depth,
            part_rows: fields.part_rows,
            rows_per_account: fields.rows_per_account,
            max_rows: fields.max_rows,
            versions: fields.versions,
            queries: fields.queries,
            strict: matches!(fields.opened, OpenedValue::PooledCounts),
            alert_at,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{decode_own, encode};

    #[test]
    fn a_released_payments_job_keeps_its_bytes_and_its_scores() {
        let queries = QueryLimits { total: 9, per_window: 8, window_ms: 7, per_account: 6 };
        let parties = ("network", vec!["a", "b"]);
        let forest = (2u16, 50u16, 6u16, 1024u16, 2u32, 1000u64, 1u32);
        for strict in [false, true] {
            let released = encode(&(&parties, forest, queries, strict));
            let spec: PaymentsJobSpec = decode_own(&released).unwrap();
            assert_eq!((spec.strict, spec.alert_at), (strict, None));
            assert_eq!(encode(&spec), released);
        }

        let released = encode(&(&parties, forest, queries, false));
        let alerting = PaymentsJobSpec { alert_at: Some(0.2), ..decode_own(&released).unwrap() };
        let bytes = encode(&alerting);
        assert_eq!(decode_own::<PaymentsJobSpec>(&bytes).unwrap(), alerting);
        let released_strict = &bytes[released.len() - 1..released.len()];
        assert!(decode_own::<bool>(released_strict).is_err());
    }
}
