//! Chooses the bins of skewed numbers for ID3 and naive Bayes.
//!
//! The choice reads only ranges and typical sizes, which the parties have published in their schema files. So it costs no
//! privacy budget.

use quorate_protocols::workload::{BinnedSigns, ColumnPart, ColumnRole, SkewedBins, Workload};

use crate::schema_file::SchemaDocument;

/// Ratio of a range's end to the typical size from which equal bins would put half of the rows into one.
const LEAST_SKEW: f64 = 8.0;
/// The ratio that is assumed for a column whose values are too scattered or too often 0 for a typical size.
const UNKNOWN_SKEW: f64 = 128.0;

impl SchemaDocument {
    /// Gives the role `skewed` to the numbers that need it, if the workload is ID3 or naive Bayes.
    #[doc(hidden)]
    pub fn mark_skewed_numbers(&self, workload: &mut Workload) {
        let schema = match workload {
            Workload::Tree(spec) => &mut spec.table.schema,
            Workload::Bayes(spec) => &mut spec.table.schema,
            _ => return,
        };
        for (column, traits) in self.adapt_inputs() {
            let Some(ColumnPart::Number { offset: 0.0, scale_log2 }) = column.kind.parts().next()
            else {
                continue;
            };
            let end = 2f64.powi(scale_log2.into());
            let unknown_skew = if end > UNKNOWN_SKEW { UNKNOWN_SKEW } else { 1.0 };
            let skew = traits.typical.map_or(unknown_skew, |typical| end / typical);
            let has_role = schema.roles().any(|(name, _)| name == column.name);
            if skew < LEAST_SKEW || has_role {
                continue;
            }
            // The wider the numbers scatter above the typical size, the wider they scatter below it.
            let knee = (end / skew / skew.sqrt().sqrt()).max(2.0 * end * SkewedBins::LEAST_KNEE);
            let knee = format!("{knee:.0e}").parse().unwrap_or(knee);
            let signs = match (traits.starts_at_0, traits.ends_at_0) {
                (true, _) => BinnedSigns::Positive,
                (_, true) => BinnedSigns::Negative,
                _ => BinnedSigns::Both,
            };
            let bins = SkewedBins::new(knee, signs);
            schema.add_role(&column.name, ColumnRole::Skewed(bins));
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_protocols::workload::BayesSpec;

    use super::*;

    #[test]
    fn only_numbers_that_reach_far_beyond_their_typical_size_are_skewed() {
        let text = r#"
            target = "fraud"
            classes = ["0", "1"]
            columns = [
                { name = "amount", kind = { numeric = { min = 0, max = 16384 } }, typical = 60 },
                { name = "balance", kind = { numeric = { min = -4096, max = 4096 } }, typical = 256 },
                { name = "refund", kind = { numeric = { min = 0, max = 4096 } } },
                { name = "debit", kind = { numeric = { min = -15360, max = 0 } }, typical = 60 },
                { name = "age", kind = { numeric = { min = 0, max = 128 } }, typical = 50 },
                { name = "children", kind = { numeric = { min = 0, max = 8 } } },
                { name = "year", kind = { numeric = { min = 2000, max = 2032 } } },
            ]"#;
        let document = SchemaDocument::parse(text, "schema.toml").unwrap();
        let (schema, _) = document.file.to_schema().unwrap();
        let mut workload = Workload::Bayes(BayesSpec::default_for(schema));
        document.mark_skewed_numbers(&mut workload);
        assert_eq!(workload.check(), Ok(()));
        let skewed = |knee, signs| ColumnRole::Skewed(SkewedBins::new(knee, signs));
        assert_eq!(
            Vec::from_iter(workload.schema().unwrap().roles()),
            [
                ("amount", &skewed(10.0, BinnedSigns::Positive)),
                ("balance", &skewed(100.0, BinnedSigns::Both)),
                ("refund", &skewed(10.0, BinnedSigns::Positive)),
                ("debit", &skewed(10.0, BinnedSigns::Negative))
            ]
        );
    }
}
