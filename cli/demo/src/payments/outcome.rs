//! How a payments demo ended: its files, the comparison with the same in the clear, and whether all held.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use quorate_client::api::Hex32;
use quorate_client::learn::data::Table;
use quorate_client::learn::metrics::average_precision;
use quorate_protocols::pv4fad::{CARD, DEFAULT_ALERT_AT, QueryAnswer};
use quorate_protocols::workload::PaymentsJobSpec;
use serde_json::{Value, json};

use super::course::PaymentsProgress;
use super::figures::{DELTA, PaymentsFigures, RegimeScores, curve};
use super::{ANOMALY_RATE, DemoParty, PaymentsOptions, SCORED};
use crate::folder::write_reports;
use crate::report::{
    AreaRow, HandledRow, PaymentsReport, list_roles, number, render_payments_html,
};
use crate::rounds::plain;

/// The outcome of a finished job.
pub(super) struct PaymentsDemoOutcome<'a> {
    options: &'a PaymentsOptions,
    spec: &'a PaymentsJobSpec,
    members: &'a [DemoParty],
    course: PaymentsProgress,
    handled: Vec<HandledRow>,
    figures: PaymentsFigures,
    /// Payments that were scored, by their place in the table, and their scores.
    rows: Vec<usize>,
    scores: Vec<f64>,
    result_hash: String,
    plain_result_hash: String,
}

impl<'a> PaymentsDemoOutcome<'a> {
    /// Reads the network's scores.
    ///
    /// # Errors
    /// When they are no scores of payments, each once.
    pub(super) fn new(
        options: &'a PaymentsOptions,
        spec: &'a PaymentsJobSpec,
        members: &'a [DemoParty],
        (course, handled): (PaymentsProgress, Vec<HandledRow>),
        figures: PaymentsFigures,
        state: Hex32,
    ) -> anyhow::Result<Self> {
        let network = members.first().context("no network")?;
        let (rows, scores) = read_scores(&network.scores())?;
        Ok(Self {
            options,
            spec,
            members,
            course,
            handled,
            figures,
            rows,
            scores,
            result_hash: state.to_string(),
            plain_result_hash: String::new(),
        })
    }

    /// Lets a separate process train and score in the clear.
    ///
    /// # Errors
    /// When it fails.
    pub(super) async fn repeat_in_the_clear(
        &mut self,
        program: &Path,
        out: &Path,
    ) -> anyhow::Result<()> {
        let manifest = self.course.followed.manifest();
        let parties =
            self.members.iter().map(|party| (&party.name, party.name == self.spec.network));
        self.plain_result_hash =
            plain::repeat_from_folders(program, out, manifest, parties.collect()).await?;
        Ok(())
    }

    fn area(&self, scores: &[f64]) -> f64 {
        average_precision(scores, &self.figures.labels(&self.rows))
    }

    fn simulated(&self, regime: &RegimeScores) -> AreaRow {
        let area = self.area(&PaymentsFigures::scores(regime, &self.rows));
        AreaRow { name: regime.name.clone(), area, simulated: true }
    }

    /// Returns the area of the default answers, which this exact job's scores imply.
    fn simulate_alerts(&self) -> AreaRow {
        let alone = PaymentsFigures::scores(&self.figures.alone, &self.rows);
        let rank = |(score, alone): (&f64, f64)| QueryAnswer::default().to_entry(*score) + alone;
        let ranks = Vec::from_iter(self.scores.iter().zip(alone).map(rank));
        let name = format!("with its banks, only alerts at {DEFAULT_ALERT_AT}");
        AreaRow { name, area: self.area(&ranks), simulated: true }
    }

    fn report(&self) -> PaymentsReport {
        let labels = self.figures.labels(&self.rows);
        let drawn = |regime: &RegimeScores| {
            curve(&regime.name, &PaymentsFigures::scores(regime, &self.rows), &labels)
        };
        let figures = &self.figures;
        let with_banks = curve("with banks", &self.scores, &labels);
        let mut areas = vec![self.simulated(&figures.alone)];
        areas.push(AreaRow {
            name: "with its banks, through the services".to_owned(),
            area: self.area(&self.scores),
            simulated: false,
        });
        areas.extend([&figures.private].into_iter().chain(&figures.noisy).map(|regime| {
            let row = self.simulated(regime);
            AreaRow { name: format!("with all banks, {}", row.name), ..row }
        }));
        areas.push(self.simulate_alerts());
        areas.push(self.simulated(&figures.pooled));
        let setting = |name: &str, value: String| (name.to_owned(), value);
        PaymentsReport {
            title: "A payment network and its banks".to_owned(),
            data: format!(
                "{} generated payments of {} banks, seed {}, {} % anomalous; trained on 21 days, {} \
                 later payments scored, {} of them anomalous",
                self.options.rows,
                self.options.banks,
                self.options.seed,
                100.0 * ANOMALY_RATE,
                self.rows.len(),
                labels.iter().filter(|label| **label).count(),
            ),
            areas,
            together: vec![drawn(&figures.alone), with_banks, drawn(&figures.pooled)],
            noise: [&figures.private].into_iter().chain(&figures.noisy).map(drawn).collect(),
            delta: DELTA,
            result_hash: self.result_hash.clone(),
            plain_result_hash: self.plain_result_hash.clone(),
            lost: self.course.lost.clone(),
            phases: self.course.phases(),
            wire: self.course.wire(),
            handled: self.handled.clone(),
            roles: list_roles(&CARD),
            faults: self.course.happened.clone(),
            settings: vec![
                setting(
                    "trees x leaves",
                    format!("{} x {}", self.spec.trees, 1 << self.spec.depth),
                ),
                setting(
                    "decrypted counts",
                    (2 * u32::from(self.spec.trees) * u32::from(self.spec.cells())).to_string(),
                ),
                setting("rows per part", self.spec.part_rows.to_string()),
                setting(
                    "noise in the real run",
                    "off, so that the counts can be compared exactly".to_owned(),
                ),
                setting("answer to a query", "the score, because the job is exact".to_owned()),
                setting("maximum number of payments scored", SCORED.to_string()),
            ],
        }
    }

    /// Writes `report.html` and `demo.json`.
    ///
    /// # Errors
    /// When files cannot be written.
    pub(super) fn write(&self, out: &Path, elapsed: Duration) -> anyhow::Result<()> {
        let report = self.report();
        let page = render_payments_html(&report);
        let mut summary: Value = serde_json::to_value(&report)?;
        if let Some(fields) = summary.as_object_mut() {
            fields.insert("protocol".to_owned(), json!("pv4fad"));
            fields.insert("seconds".to_owned(), json!(elapsed.as_secs_f64()));
            fields.insert("equal".to_owned(), json!(self.result_hash == self.plain_result_hash));
        }
        write_reports(out, &page, &summary, self.options.json.as_deref())
    }

    /// Prints the figures and checks what the demo promises.
    ///
    /// # Errors
    /// When counts or scores are not those in the clear, nothing was scored, or a bank was lost that was
    /// not to be.
    pub(super) fn judge(&self, out: &Path) -> anyhow::Result<()> {
        println!("\naverage precision on {} later payments:", self.rows.len());
        for row in &self.report().areas {
            let simulated = if row.simulated { " (simulated)" } else { "" };
            println!("  {:<44} {}{simulated}", row.name, number(Some(row.area)));
        }
        println!("counts and scores  {}  network, encrypted", self.result_hash);
        println!("counts and scores  {}  separate process, plaintext", self.plain_result_hash);
        println!("report: {}", out.join("report.html").display());
        if self.result_hash != self.plain_result_hash {
            bail!(
                "counts or scores differ: run `quorate plain --config {}` again and see each process's log.txt",
                out.join("plain.json").display()
            );
        }
        ensure!(
            !self.rows.is_empty() && self.rows.len() as u64 == self.course.scored(),
            "{} payments have a score, but {} were reported",
            self.rows.len(),
            self.course.scored()
        );
        let wanted = usize::from(self.options.faults && self.options.banks > 3);
        ensure!(
            self.course.lost.len() == wanted,
            "the banks {:?} dropped out; expected {wanted} to drop out; see each bank's log.txt",
            self.course.lost
        );
        println!("all counts and scores bit-for-bit equal to the plaintext reference: yes");
        Ok(())
    }
}

/// Payments, from 0, and their scores.
fn read_scores(path: &Path) -> anyhow::Result<(Vec<usize>, Vec<f64>)> {
    let table = Table::read(path)
        .with_context(|| format!("cannot read the scores in {}", path.display()))?;
    let (mut rows, mut scores) = (Vec::new(), Vec::new());
    for line in 0..table.rows() {
        let row: usize =
            table.text(line, 0).parse().context("a row number is not a valid integer")?;
        rows.push(row.checked_sub(1).context("row numbers must start at 1")?);
        scores.push(table.text(line, 1).parse().context("a score is not a valid number")?);
    }
    ensure!(rows.is_sorted_by(|a, b| a < b), "a payment has two scores");
    Ok((rows, scores))
}
