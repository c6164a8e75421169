//! Turns a dossier into the page of `quorate train`, which begins with what the model is worth and ends with the hashes.

use quorate_client::api::Evaluation;

use super::{ClaimSection, ClaimSupport, Dossier, ITSELF, RUN_JOB, logs, quality};
use crate::gains::GainTable;

/// The claims whose value is a hash.
const HASHES: [&str; 3] = ["Model", "Scoring hash", "Job"];

/// What `quorate train` knows beyond its job.
pub(crate) struct LocalRun<'a> {
    pub(crate) caveat: &'a str,
    /// The job's protection, with its epsilon and what it reveals.
    pub(crate) protection: String,
    /// The terminal's warnings about the model's worth.
    pub(crate) warnings: Vec<String>,
    /// The model with which a bank should score.
    pub(crate) advice: Option<String>,
    pub(crate) gains: GainTable,
    /// The figures of all banks together, if a second training has measured them.
    pub(crate) validation: Option<&'a Evaluation>,
    /// Columns with their shares of the contributions on the banks' rows.
    pub(crate) contributions: Vec<(String, f64)>,
}

/// What the page shows before its claims, which then fold away.
#[derive(Debug)]
pub(in crate::dossier) struct PageOpening {
    pub(in crate::dossier) protection: String,
    pub(in crate::dossier) warnings: Vec<String>,
    pub(in crate::dossier) advice: Option<String>,
    pub(in crate::dossier) gains: GainTable,
}

impl Dossier {
    /// Returns the page of a demo with its `faults`. `hashes` are those of its result, and of the same in the clear.
    pub(crate) fn of_demo(title: &str, hashes: Option<[&str; 2]>, faults: &[String]) -> Self {
        let mut part = ClaimSection::new("Faults and checks");
        for fault in faults {
            part.stated("Fault", fault, ITSELF);
        }
        if let Some([encrypted, plain]) = hashes {
            part.stated("Model", encrypted, "the parties");
            let verdict = if encrypted == plain { "equal, bit for bit" } else { "DIFFERENT" };
            part.proved(
                "The same in plaintext",
                format!("{verdict}: {plain}"),
                "a separate process",
            );
        }
        Self { title: title.to_owned(), parts: vec![part], plots: None, opening: None }
    }

    pub(crate) fn add_local_run(&mut self, run: LocalRun<'_>) {
        let LocalRun { caveat, protection, warnings, advice, mut gains, validation, contributions } =
            run;
        let source = if validation.is_some() {
            "a second training with the same settings"
        } else {
            "this training"
        };
        let mut part = ClaimSection::new("Training on one machine");
        part.stated("Protection", caveat, ITSELF);
        let has_quality = !gains.rows.is_empty() || validation.is_some();
        let plots = self.plots.get_or_insert_default();
        (plots.measure, plots.banks) = (gains.measure, gains.pairs.clone());
        gains.notes.push(format!("The figures come from {source}."));
        self.opening = Some(PageOpening { protection, warnings, advice, gains });
        if !contributions.is_empty() {
            (plots.importance, plots.counts_contributions) = (contributions, true);
        }
        if let Some(known) = validation {
            let rows = vec![[vec!["all banks".to_owned()], quality::figures(known)].concat()];
            let title = format!("On the validation rows of {source}, as in the plots");
            part.table(&title, ClaimSupport::Stated, &quality::header("data"), rows);
            plots.evaluation = Some(known.clone());
        }
        // The services and their logs are deleted with the run.
        self.parts.retain(|part| part.title != logs::ENTRIES);
        let mut hashes = ClaimSection::new("Hashes");
        for ClaimSection { claims, .. } in &mut self.parts {
            hashes
                .claims
                .extend(claims.extract_if(.., |claim| HASHES.contains(&claim.name.as_str())));
            claims.retain(|claim| !has_quality || claim.name != quality::UNKNOWN);
            for claim in claims.iter_mut().filter(|claim| claim.by.starts_with(RUN_JOB)) {
                "this training has not measured it".clone_into(&mut claim.by);
            }
        }
        self.parts.insert(0, part);
        self.parts.push(hashes);
        self.parts.retain(|part| !part.claims.is_empty() || !part.tables.is_empty());
    }
}
