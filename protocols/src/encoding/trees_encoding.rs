//! The bytes of boosted trees' settings in manifests: jobs of released versions keep theirs.

use serde::de::{Error as _, SeqAccess, Visitor};
use serde::ser::SerializeTuple as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::workload::boost::rules::{FIRST_EDITION, LAST_EDITION, SEALED_EDITION};
use crate::workload::{BoostSpec, RealTarget, Schema, Splits};

/// The fields that jobs of the first edition have, in their order.
#[derive(Serialize, Deserialize)]
struct FirstEditionFields<S> {
    schema: S,
    real: Option<RealTarget>,
    trees: u32,
    depth: u32,
    splits: Splits,
    bins: u32,
    /// Whether there is a sketch; in later editions 2 more. Sealed trees have 4 more, so that an
    /// earlier version cannot read their jobs, and never releases the pads of their histograms.
    sketch: u8,
    learning_rate: f64,
    l2: f64,
    gamma: f64,
    min_rows: u32,
    row_share: f64,
    column_share: f64,
    held_out_permille: u16,
    patience: u32,
    max_rows: u64,
    seed: u64,
}

/// What follows them in later editions.
#[derive(Serialize, Deserialize)]
struct Later {
    edition: u8,
    max_step: f64,
    class_weights: Vec<f64>,
    pair_bits: u8,
}

/// For people all fields by name; in manifests those of its edition, so that released jobs keep
/// their bytes.
impl Serialize for BoostSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            return Self::serialize(self, serializer);
        }
        let is_later = self.edition > FIRST_EDITION;
        let released = FirstEditionFields {
            schema: &self.schema,
            real: self.real,
            trees: self.trees,
            depth: self.depth,
            splits: self.splits,
            bins: self.bins,
            sketch: u8::from(self.sketch) + 2 * (u8::from(is_later) + u8::from(self.is_sealed())),
            learning_rate: self.learning_rate,
            l2: self.l2,
            gamma: self.gamma,
            min_rows: self.min_rows,
            row_share: self.row_share,
            column_share: self.column_share,
            held_out_permille: self.held_out_permille,
            patience: self.patience,
            max_rows: self.max_rows,
            seed: self.seed,
        };
        let mut parts = serializer.serialize_tuple(1 + usize::from(is_later))?;
        parts.serialize_element(&released)?;
        if is_later {
            parts.serialize_element(&Later {
                edition: self.edition,
                max_step: self.max_step,
                class_weights: self.class_weights.clone(),
                pair_bits: self.pair_bits,
            })?;
        }
        parts.end()
    }
}

impl<'de> Deserialize<'de> for BoostSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return Self::deserialize(deserializer);
        }
        deserializer.deserialize_tuple(2, Editions)
    }
}

/// Reads the fields of a manifest.
struct Editions;

impl<'de> Visitor<'de> for Editions {
    type Value = BoostSpec;

    fn expecting(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str("boosted trees")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<BoostSpec, A::Error> {
        let missing = || A::Error::custom("a setting is missing");
        let first: FirstEditionFields<Schema> = parts.next_element()?.ok_or_else(missing)?;
        let later = match first.sketch {
            0 | 1 => Later {
                edition: FIRST_EDITION,
                max_step: 0.0,
                class_weights: Vec::new(),
                pair_bits: 0,
            },
            2..=5 => parts.next_element()?.ok_or_else(missing)?,
            _ => return Err(A::Error::custom("unknown rules")),
        };
        let is_sealed = (SEALED_EDITION..=LAST_EDITION).contains(&later.edition);
        if (later.edition > FIRST_EDITION, is_sealed) != (first.sketch > 1, first.sketch > 3) {
            return Err(A::Error::custom("unknown rules"));
        }
        Ok(BoostSpec {
            schema: first.schema,
            real: first.real,
            trees: first.trees,
            depth: first.depth,
            splits: first.splits,
            bins: first.bins,
            sketch: first.sketch % 2 == 1,
            learning_rate: first.learning_rate,
            l2: first.l2,
            gamma: first.gamma,
            min_rows: first.min_rows,
            row_share: first.row_share,
            column_share: first.column_share,
            held_out_permille: first.held_out_permille,
            patience: first.patience,
            max_rows: first.max_rows,
            seed: first.seed,
            edition: later.edition,
            max_step: later.max_step,
            class_weights: later.class_weights,
            pair_bits: later.pair_bits,
        })
    }
}
