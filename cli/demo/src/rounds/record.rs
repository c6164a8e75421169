//! What happened in a demo, round by round.

use std::collections::BTreeMap;

use quorate_client::api::{JobStatus, RoundReport};
use quorate_client::learn::metrics::{Metrics, judge};
use quorate_launcher::fleet::Fleet;
use quorate_launcher::job::WatchedRound;
use quorate_protocols::job::Manifest;
use quorate_protocols::round::messages::RoundOpen;
use quorate_protocols::sealed::PrivateStep;
use quorate_protocols::workload::{BoostStep, Purpose, Workload};

use crate::data::PreparedData;
use crate::report::{AttemptMillis, RoundRow, render_table, table_header};
use crate::watch::Chronicle;

/// The rounds so far.
#[derive(Debug)]
pub(super) struct RoundsProgress<'a> {
    prepared: &'a PreparedData,
    /// Names of the invited by round and attempt.
    invited: BTreeMap<(u32, u16), Vec<String>>,
    pub(super) rows: Vec<RoundRow>,
    /// The newest model on held-out rows.
    pub(super) last: Option<Metrics>,
    /// All happenings.
    pub(super) happened: Vec<String>,
    /// Happenings that no row shows yet.
    new: Vec<String>,
}

impl<'a> RoundsProgress<'a> {
    pub(super) const fn new(prepared: &'a PreparedData) -> Self {
        Self {
            prepared,
            invited: BTreeMap::new(),
            rows: Vec::new(),
            last: None,
            happened: Vec::new(),
            new: Vec::new(),
        }
    }
}

impl Chronicle for RoundsProgress<'_> {
    fn header(&self) -> String {
        table_header("AUC")
    }

    fn rounds(&self) -> u32 {
        u32::try_from(self.rows.len()).unwrap_or(u32::MAX)
    }

    /// Notes who is invited to the open attempt.
    fn saw(&mut self, _: &JobStatus, open: Option<&RoundOpen>) {
        if let Some(open) = open {
            let names = open.roster.iter().map(|entry| entry.party.to_string()).collect();
            self.invited.insert((open.fields.round, open.fields.attempt), names);
        }
    }

    /// The next row shows it.
    fn happened(&mut self, sentence: String) {
        self.new.push(sentence.clone());
        self.happened.push(sentence);
    }

    /// Scores an opened round on held-out rows.
    fn add(
        &mut self,
        manifest: &Manifest,
        opened: &WatchedRound,
        report: &[RoundReport],
        fleet: &Fleet,
    ) -> anyhow::Result<String> {
        let record = &opened.record;
        let (round, attempt) = (record.round, record.attempt);
        let (train, send) = fleet.spent(round);
        let (purpose, scored) = summed(&manifest.workload, round);
        let metrics = scored
            .then(|| judge(&manifest.workload, &manifest.code, &opened.state, &self.prepared.test))
            .transpose()?;
        self.last = metrics.or(self.last);
        let banks: Vec<String> = record.members.iter().map(ToString::to_string).collect();
        let invited = self.invited.get(&(round, attempt)).cloned().unwrap_or_default();
        let missing = invited.into_iter().filter(|name| !banks.contains(name)).collect();
        let mut events = std::mem::take(&mut self.new);
        if attempt > 0 {
            events.push(format!("abandoned attempts in this round: {attempt}"));
        }
        let cost = report.iter().find(|cost| cost.round == round);
        let row = RoundRow {
            round,
            purpose,
            attempt: u32::from(attempt),
            banks,
            missing,
            loss: metrics.map(|m| m.log_loss),
            metric: metrics.map(|m| m.auc),
            bytes_up: cost.map_or(0, |cost| cost.bytes_up),
            bytes_down: cost.map_or(0, |cost| cost.bytes_down),
            ms: cost.map(|cost| phases(cost, train, send)).unwrap_or_default(),
            events,
        };
        let line = render_table(&row);
        self.rows.push(row);
        Ok(line)
    }
}

fn phases(cost: &RoundReport, train: f64, encrypt_upload: f64) -> AttemptMillis {
    let ms = |value: u64| value as f64;
    let phases = &cost.ms;
    AttemptMillis {
        train,
        encrypt_upload,
        freeze: ms(phases.freeze),
        promise: ms(phases.promise),
        key: ms(phases.key),
        open: ms(phases.open),
        total: ms(phases.collect + phases.freeze + phases.promise + phases.key + phases.open),
    }
}

/// What a round sums, and whether the model is another one after it.
fn summed(workload: &Workload, round: u32) -> (String, bool) {
    let Workload::Boost(spec) = workload else {
        let scored = workload.purpose(round) == Some(Purpose::Train);
        return (if scored { "weights" } else { "moments" }.to_owned(), scored);
    };
    if spec.has_rules() {
        let tracks = spec.count_tracks();
        let complete = ((round + 1).saturating_sub(spec.first_round(0) + spec.depth) * tracks)
            .min(spec.count_rules());
        return match complete {
            0 if spec.find_private_step(round) == PrivateStep::Counts => ("bins".to_owned(), false),
            0 => ("splits".to_owned(), false),
            rule => (format!("rule {rule}"), true),
        };
    }
    match spec.step(round) {
        (BoostStep::Level(level), tree) => (format!("tree {}", tree + 1), level + 1 == spec.depth),
        _ => ("sketch".to_owned(), false),
    }
}
