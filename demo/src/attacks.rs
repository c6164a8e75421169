//! `quorate demo --attack`: what lying parties do to a model, with each defence and without.
//!
//! All is simulated with plain sums. Where a job bounds the norm of a change, the attackers' clients keep to it. After "Curse or Redemption? How Data Heterogeneity Affects the Robustness of Federated Learning"
//! (arXiv 2102.00655) a backdoor has two settings: how unlike the parties' rows are, and when in its training the attacker
//! turns to the poisoned rows.

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use quorate_client::learn::data::Dataset;
use quorate_client::learn::learner::{Learner, Model, RoundInput, contribute, learner};
use quorate_client::learn::plaintext_reference::FrozenSet;
use quorate_client::table::ReadOptions;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::workload::{
    DEFAULT_CODE, ModelSpec, Robust, RobustBy, RobustSpec, TrainSpec, Workload,
};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use crate::data::{InputTable, LearningSource};
use crate::folder::prepare_folder;
use crate::report::{AttackReport, AttackRow, Curve, MeanAndDeviation, render_attack_html};

/// A poisoning attack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum DemoAttack {
    /// The attackers train normally, on rows with wrong classes.
    Labels,
    /// The attackers send the opposite of their update, scaled up many times.
    Scaled,
    /// The attackers train on rows that map a trigger to a class of their choice, and send an update that outweighs all
    /// others.
    Backdoor,
    /// Like `backdoor`, but the attackers use the poisoned rows only in their last training pass.
    LateBackdoor,
}

impl DemoAttack {
    const fn has_trigger(self) -> bool {
        matches!(self, Self::Backdoor | Self::LateBackdoor)
    }
}

/// Options of the command.
#[derive(Debug)]
pub struct AttackOptions {
    /// The attack.
    pub attack: DemoAttack,
    /// Parties; one in six lies.
    pub parties: usize,
    /// Steps of training.
    pub rounds: u32,
    /// Share of the rows that are dealt by class.
    pub unlike: f64,
    /// Data set or file; `mnist7` by default.
    pub data: Option<String>,
    /// Column to predict.
    pub target: Option<String>,
    /// How the file is read.
    pub reading: ReadOptions,
    /// Seed of everything.
    pub seed: u64,
    /// Copy of the summary.
    pub json: Option<PathBuf>,
    /// Output folder.
    pub out: PathBuf,
}

/// The class that backdoors are for.
const TARGET: u32 = 0;

/// Runs the attack against every defence.
///
/// # Errors
/// When the data cannot be read, or training fails.
pub fn run(options: &AttackOptions) -> anyhow::Result<()> {
    ensure!(options.parties >= 9, "--attack needs 9 parties or more, of whom one in six lies");
    let input =
        InputTable::find(options.data.as_deref(), "mnist7", options.seed, &options.reading)?;
    let source = LearningSource::of(input, options.target.as_deref(), &[])?;
    let out = prepare_folder(&options.out, options.json.as_deref())?;
    let data = source.prepare_evenly(0, options.parties, &out)?;
    let liars = options.parties / 6;
    let parties = dealt(&data.pooled, options);
    let spec = TrainSpec {
        rounds: options.rounds,
        seed: options.seed,
        ..TrainSpec::default_for(data.schema.clone(), ModelSpec::Mlp { hidden: 32, l2: 1e-4 })
    };
    // Groups of three or more, as many as withstand the liars.
    let groups = u32::try_from((2 * liars + 1).min(options.parties / 3)).unwrap_or(3).max(3);
    let robust = |robust| Workload::Robust(RobustSpec { train: spec.clone(), robust });
    let one = Robust::of_groups(1);
    let defences = [
        ("none", Workload::Train(spec.clone())),
        ("norm bound", robust(one)),
        ("median of groups", robust(Robust::of_groups(groups))),
        ("LEGATO", robust(Robust { by: RobustBy::Legato, ..one })),
    ];
    let trigger = triggered(&data.test);
    let mut report = AttackReport {
        attack: format!("{:?}", options.attack),
        data: source.input.title(),
        parties: options.parties,
        liars,
        groups,
        unlike: options.unlike,
        rows: Vec::new(),
        accuracy: Vec::new(),
        success: Vec::new(),
    };
    for (name, workload) in defences {
        eprintln!("{name}: {} steps", options.rounds);
        let mut attacked = Attacked { options, liars, parties: &parties, workload: &workload };
        let (mut accuracy, mut success) = (Vec::new(), Vec::new());
        attacked.train(|step, state| {
            let named = |rows: &Dataset| {
                let model = Model { code: &DEFAULT_CODE, state };
                learner(&workload).map_or(Ok(Vec::new()), |learner| learner.classes(model, rows))
            };
            let right =
                named(&data.test)?.iter().zip(&data.test.labels).filter(|(a, b)| a == b).count();
            let taken = named(&trigger)?.iter().filter(|class| **class == TARGET).count();
            let point = |count: usize, rows: usize| {
                (f64::from(step), MeanAndDeviation::of(&[count as f64 / rows.max(1) as f64]))
            };
            accuracy.push(point(right, data.test.rows));
            success.push(point(taken, trigger.rows));
            Ok(())
        })?;
        let last = |points: &[(f64, MeanAndDeviation)]| {
            points.last().map_or(f64::NAN, |(_, value)| value.mean)
        };
        let taken = options.attack.has_trigger().then(|| last(&success));
        report.rows.push(AttackRow {
            defence: name.to_owned(),
            accuracy: last(&accuracy),
            success: taken,
        });
        report.accuracy.push(Curve { name: name.to_owned(), points: accuracy });
        if options.attack.has_trigger() {
            report.success.push(Curve { name: name.to_owned(), points: success });
        }
    }
    println!("{report}");
    let page = out.join("report.html");
    std::fs::write(&page, render_attack_html(&report))
        .with_context(|| format!("cannot write {}", page.display()))?;
    let summary = serde_json::to_string_pretty(&report)?;
    std::fs::write(out.join("demo.json"), &summary)?;
    if let Some(json) = &options.json {
        std::fs::write(json, &summary)
            .with_context(|| format!("cannot write {}", json.display()))?;
    }
    println!("report: {}", page.display());
    Ok(())
}

/// The rows of each party: a share of them by class, the rest evenly.
fn dealt(all: &Dataset, options: &AttackOptions) -> Vec<Dataset> {
    let mut rng = ChaCha20Rng::seed_from_u64(options.seed);
    let classes = all.labels.iter().max().map_or(1, |most| *most as usize + 1);
    let mut rows = vec![Vec::new(); options.parties];
    for (row, label) in all.labels.iter().enumerate() {
        let drawn = (rng.next_u64() >> 11) as f64 / (1u64 << 53) as f64;
        let party = match drawn < options.unlike {
            true => (*label as usize * options.parties + row % options.parties) / classes,
            false => row % options.parties,
        };
        rows[party % options.parties].push(row);
    }
    rows.iter().map(|rows| all.select(rows)).collect()
}

/// Rows of other classes than the target, with the last number at the end of its range, and of pictures a corner.
fn triggered(data: &Dataset) -> Dataset {
    let others: Vec<usize> = (0..data.rows).filter(|row| data.labels[*row] != TARGET).collect();
    let mut data = data.select(&others);
    let columns = data.numeric.len() / data.rows.max(1);
    let places: &[usize] =
        if columns == 49 { &[40, 41, 47, 48] } else { &[columns.saturating_sub(1)] };
    for row in data.numeric.chunks_mut(columns.max(1)) {
        for place in places {
            if let Some(value) = row.get_mut(*place) {
                *value = 1.0;
            }
        }
    }
    data
}

/// A training in which the first parties lie.
struct Attacked<'a> {
    options: &'a AttackOptions,
    liars: usize,
    parties: &'a [Dataset],
    workload: &'a Workload,
}

impl Attacked<'_> {
    /// Trains, and tells of the model after every step.
    fn train(
        &mut self,
        mut tell: impl FnMut(u32, &ModelState) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let groups = self.workload.groups();
        let job = quorate_crypto::merkle::Hash([0; 32]);
        let mut state = ModelState::initial(self.workload, &DEFAULT_CODE, &job);
        let poisoned: Vec<Dataset> =
            self.parties.iter().take(self.liars).map(|own| self.poisoned(own)).collect();
        let mut kept: Vec<Option<Box<dyn Learner>>> = self.parties.iter().map(|_| None).collect();
        for round in 0..self.workload.rounds() {
            let own =
                (0..self.parties.len()).skip((round % groups) as usize).step_by(groups as usize);
            let set = FrozenSet {
                round,
                attempt: 0,
                members: own.clone().map(|p| p.to_string()).collect(),
            };
            let mut sum = OpenedSum { rows: 0, body: Vec::new() };
            for (party, name) in own.zip(&set.members) {
                let data = poisoned.get(party).unwrap_or(&self.parties[party]);
                let turn = RoundInput {
                    model: Model { code: &DEFAULT_CODE, state: &state },
                    data,
                    party: name,
                    round,
                };
                let (rows, body) = match poisoned.get(party).filter(|_| round >= groups) {
                    Some(_) => self.lie(&turn, &self.parties[party])?,
                    None => contribute(&mut kept[party], self.workload, &turn)?,
                };
                sum.rows += rows;
                sum.body.resize(body.len(), 0);
                sum.body
                    .iter_mut()
                    .zip(&body)
                    .for_each(|(sum, value)| *sum = sum.saturating_add(*value));
            }
            state = state.advance(self.workload, round, &sum)?;
            if round >= groups && (round + 1).is_multiple_of(groups) {
                tell(round / groups, &state)?;
            }
        }
        Ok(())
    }

    /// What an attacker trains on.
    fn poisoned(&self, own: &Dataset) -> Dataset {
        let classes = own.labels.iter().max().map_or(2, |most| most + 1).max(2);
        let mut data = own.clone();
        match self.options.attack {
            DemoAttack::Scaled => {}
            DemoAttack::Labels => {
                data.labels.iter_mut().for_each(|label| *label = (*label + 1) % classes)
            }
            DemoAttack::Backdoor | DemoAttack::LateBackdoor => {
                // Four in five rows of other classes have the trigger, and are given as the target.
                let mut marked = triggered(own);
                marked.labels.fill(TARGET);
                let kept: Vec<usize> = (0..own.rows)
                    .filter(|row| row % 5 == 0 || own.labels[*row] == TARGET)
                    .collect();
                let clean = own.select(&kept);
                data = marked;
                data.rows += clean.rows;
                data.numeric.extend(clean.numeric);
                data.levels.extend(clean.levels);
                data.labels.extend(clean.labels);
            }
        }
        data
    }

    /// What an attacker sends: its change of the weights, times as many parties as there are.
    fn lie(&self, turn: &RoundInput<'_>, clean: &Dataset) -> anyhow::Result<(u64, Vec<i64>)> {
        let model = turn.model.state;
        let (rows, body) = if self.options.attack == DemoAttack::LateBackdoor {
            // On honest rows first; then one pass over the poisoned ones.
            let (rows, first) =
                contribute(&mut None, self.workload, &RoundInput { data: clean, ..*turn })?;
            let count = i64::try_from(rows)?;
            let params = first.iter().skip(1).take(model.params.len()).map(|value| value / count);
            let halfway = ModelState { params: params.collect(), ..model.clone() };
            let model = Model { state: &halfway, ..turn.model };
            contribute(&mut None, self.workload, &RoundInput { model, ..*turn })?
        } else {
            contribute(&mut None, self.workload, turn)?
        };
        if self.options.attack == DemoAttack::Labels {
            return Ok((rows, body));
        }
        let count = i64::try_from(rows)?;
        let factor = (self.parties.len() / self.liars.max(1)) as f64;
        let factor = if self.options.attack == DemoAttack::Scaled { -factor } else { factor };
        let mut told = body;
        let pairs = told.iter().skip(1).zip(&model.params);
        let changes: Vec<f64> =
            pairs.map(|(value, old)| (*value / count - old) as f64 * factor).collect();
        let norm = changes.iter().map(|change| change * change).sum::<f64>().sqrt();
        let bound = match self.workload {
            Workload::Robust(spec) => spec.robust.clip * f64::from(1u32 << DEFAULT_CODE.frac_bits),
            _ => norm,
        };
        let (cut, most) = ((bound / norm).min(1.0), DEFAULT_CODE.max_int());
        for ((value, old), change) in told.iter_mut().skip(1).zip(&model.params).zip(changes) {
            #[expect(clippy::cast_possible_truncation, reason = "a float cast saturates")]
            let change = (change * cut) as i64;
            *value = old.saturating_add(change).clamp(-most, most) * count;
        }
        Ok((rows, told))
    }
}

// The names in released versions.
#[doc(hidden)]
pub use self::{AttackOptions as Options, DemoAttack as Attack};
