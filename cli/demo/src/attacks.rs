//! `quorate demo --attack`: what lying parties do to a model, with each defence and without.
//!
//! All sums are simulated in plaintext. The attackers run modified programs. If a job proves its bound, their vectors face the
//! real sketch and limits, and an attacker that fails is excluded.
//!
//! After "Curse or Redemption? How Data Heterogeneity Affects the Robustness of Federated Learning"
//! (arXiv 2102.00655) a backdoor has two settings: how unlike the parties' rows are, and when in its training the attacker
//! turns to the poisoned rows.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use quorate_client::learn::learner::{Learner, Model, RoundInput, contribute, learner};
use quorate_client::learn::plaintext_reference::FrozenSet;
use quorate_client::learn::train::features::draft_scaling;
use quorate_client::rows::data::Dataset;
use quorate_client::table::ReadOptions;
use quorate_crypto::bound::{Sketcher, is_within_bound};
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::{OpenedSum, plaintext_bytes};
use quorate_protocols::proved_bound;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{
    DEFAULT_CODE, ModelSpec, Robust, RobustBy, RobustSpec, ScaledSpec, TrainSpec, Workload,
};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use crate::data::{InputTable, LearningSource};
use crate::folder::prepare_folder;
use crate::report::{
    AttackReport, AttackRow, Curve, DefenceRow, DefenceTable, MeanAndDeviation, render_attack_html,
};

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

/// The bound on a party's change. Honest changes are about this long in the first step, and shorter afterwards.
const CLIP: f64 = 1.0;

/// Share of the rows that [`compare`] deals by class, unless the options name one.
const USUAL_UNLIKE: f64 = 0.8;

/// What the attackers send, and whether the job checks it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LiarConduct {
    /// Nobody lies.
    Honest,
    /// The job does not prove its bound, and the attackers ignore it.
    Unchecked,
    /// The job proves its bound, and the attackers ignore it.
    Unbounded,
    /// The job proves its bound, and the attackers send the longest vector that passes.
    Longest,
}

/// The data and the defences of one run.
struct AttackSetup<'a> {
    options: &'a AttackOptions,
    title: String,
    out: PathBuf,
    pooled: Dataset,
    test: Dataset,
    liars: usize,
    groups: u32,
    defences: [(&'static str, Workload); 4],
    /// A variant of the defence by groups, which only [`compare`] shows.
    trimmed: (&'static str, Workload),
}

/// The accuracy and the backdoor's success after each step.
struct AttackCourse {
    accuracy: Vec<(f64, MeanAndDeviation)>,
    success: Vec<(f64, MeanAndDeviation)>,
}

fn last(points: &[(f64, MeanAndDeviation)]) -> f64 {
    points.last().map_or(f64::NAN, |(_, value)| value.mean)
}

impl<'a> AttackSetup<'a> {
    fn new(options: &'a AttackOptions) -> anyhow::Result<Self> {
        ensure!(
            options.parties >= 9,
            "--attack needs at least 9 parties; one in six is an attacker"
        );
        let input =
            InputTable::find(options.data.as_deref(), "mnist7", options.seed, &options.reading)?;
        let source = LearningSource::of(input, options.target.as_deref(), &[])?;
        let out = prepare_folder(&options.out, options.json.as_deref())?;
        let data = source.prepare_evenly(0, options.parties, &out)?;
        let liars = options.parties / 6;
        let spec = TrainSpec {
            rounds: options.rounds,
            seed: options.seed,
            ..TrainSpec::default_for(data.schema.clone(), ModelSpec::Mlp { hidden: 32, l2: 1e-4 })
        };
        // Groups of three or more, as many as withstand the liars.
        let groups = u32::try_from((2 * liars + 1).min(options.parties / 3)).unwrap_or(3).max(3);
        let scaling = draft_scaling(&data.schema, &data.pooled)?;
        let robust = |groups, by| {
            let workload =
                RobustSpec { train: spec.clone(), robust: Robust { clip: CLIP, groups, by } };
            match groups {
                1 => Workload::Scaled(ScaledSpec { workload, scaling: scaling.clone() }),
                _ => Workload::Robust(workload),
            }
        };
        let defences = [
            ("none", Workload::Train(spec.clone())),
            ("norm bound", robust(1, RobustBy::Median)),
            ("median of groups", robust(groups, RobustBy::Median)),
            ("LEGATO", robust(1, RobustBy::Legato)),
        ];
        let trimmed = ("trimmed mean of groups", robust(groups, RobustBy::TrimmedMean));
        let (title, pooled, test) = (source.input.title(), data.pooled.clone(), data.test.clone());
        Ok(Self { options, title, out, pooled, test, liars, groups, defences, trimmed })
    }

    /// Trains with one defence, on rows of which the share `unlike` is dealt by class.
    fn train(
        &self,
        workload: &Workload,
        conduct: LiarConduct,
        unlike: f64,
    ) -> anyhow::Result<AttackCourse> {
        let (options, trigger) = (self.options, triggered(&self.test));
        let parties = dealt(&self.pooled, options, unlike);
        let liars = if conduct == LiarConduct::Honest { 0 } else { self.liars };
        let manifest = simulated_job(workload)?;
        let attacked =
            Attacked { options, liars, conduct, parties: &parties, workload, manifest: &manifest };
        let mut course = AttackCourse { accuracy: Vec::new(), success: Vec::new() };
        attacked.train(|step, state| {
            let named = |rows: &Dataset| {
                let model = Model { code: &DEFAULT_CODE, state };
                learner(workload).map_or(Ok(Vec::new()), |learner| learner.classes(model, rows))
            };
            let right =
                named(&self.test)?.iter().zip(&self.test.labels).filter(|(a, b)| a == b).count();
            let taken = named(&trigger)?.iter().filter(|class| **class == TARGET).count();
            let point = |count: usize, rows: usize| {
                (f64::from(step), MeanAndDeviation::of(&[count as f64 / rows.max(1) as f64]))
            };
            course.accuracy.push(point(right, self.test.rows));
            course.success.push(point(taken, trigger.rows));
            Ok(())
        })?;
        Ok(course)
    }
}

/// Returns a job that proves its bound if the workload has one. Its keys are never used.
fn simulated_job(workload: &Workload) -> anyhow::Result<Manifest> {
    let (name, keys) = (Name::new("simulated")?, Identity::from_bytes(&[0; 64]));
    let (aggregator, authorities) = (keys.verify_key(), vec![AuthorityKey::of(&name, 0, &keys)]);
    Ok(Manifest::plain(name, aggregator, authorities, proved_bound::PROTOCOL_ID, workload.clone()))
}

fn write_summary(options: &AttackOptions, out: &Path, summary: &str) -> anyhow::Result<()> {
    std::fs::write(out.join("demo.json"), summary)?;
    if let Some(json) = &options.json {
        std::fs::write(json, summary)
            .with_context(|| format!("cannot write {}", json.display()))?;
    }
    Ok(())
}

/// Runs the attack against every defence.
///
/// # Errors
/// When the data cannot be read, or training fails.
pub fn run(options: &AttackOptions) -> anyhow::Result<()> {
    let setup = AttackSetup::new(options)?;
    let mut report = AttackReport {
        attack: format!("{:?}", options.attack),
        data: setup.title.clone(),
        parties: options.parties,
        liars: setup.liars,
        groups: setup.groups,
        unlike: options.unlike,
        rows: Vec::new(),
        accuracy: Vec::new(),
        success: Vec::new(),
    };
    let conducts = [
        (LiarConduct::Longest, ""),
        (LiarConduct::Unbounded, ", unbounded liars"),
        (LiarConduct::Unchecked, ", not proved"),
    ];
    for (defence, workload) in &setup.defences {
        // Wrong labels stay within any bound.
        let has_variants = workload.is_robust() && options.attack != DemoAttack::Labels;
        for (conduct, suffix) in conducts.into_iter().take(if has_variants { 3 } else { 1 }) {
            let name = format!("{defence}{suffix}");
            eprintln!("{name}: {} steps", options.rounds);
            let AttackCourse { accuracy, success } =
                setup.train(workload, conduct, options.unlike)?;
            report.rows.push(AttackRow {
                defence: name.clone(),
                accuracy: last(&accuracy),
                success: options.attack.has_trigger().then(|| last(&success)),
            });
            if conduct != LiarConduct::Longest {
                continue;
            }
            report.accuracy.push(Curve { name: name.clone(), points: accuracy });
            if options.attack.has_trigger() {
                report.success.push(Curve { name, points: success });
            }
        }
    }
    println!("{report}");
    let page = setup.out.join("report.html");
    std::fs::write(&page, render_attack_html(&report))
        .with_context(|| format!("cannot write {}", page.display()))?;
    write_summary(options, &setup.out, &serde_json::to_string_pretty(&report)?)?;
    println!("report: {}", page.display());
    Ok(())
}

/// Prints the accuracy of every defence with alike and with different parties, with and without attackers.
///
/// # Errors
/// As [`run`].
pub fn compare(options: &AttackOptions) -> anyhow::Result<()> {
    let setup = AttackSetup::new(options)?;
    let different = if options.unlike > 0.0 { options.unlike } else { USUAL_UNLIKE };
    let mut rows = Vec::new();
    for unlike in [0.0, different] {
        for (defence, workload) in setup.defences.iter().chain([&setup.trimmed]) {
            eprintln!("{defence}, {:.0} % of the rows by class", 100.0 * unlike);
            let accuracy = |conduct| {
                setup.train(workload, conduct, unlike).map(|course| last(&course.accuracy))
            };
            let with_proof = |conduct| workload.is_robust().then(|| accuracy(conduct)).transpose();
            rows.push(DefenceRow {
                defence: (*defence).to_owned(),
                unlike,
                without_liars: accuracy(LiarConduct::Honest)?,
                not_proved: accuracy(LiarConduct::Unchecked)?,
                unbounded: with_proof(LiarConduct::Unbounded)?,
                longest: with_proof(LiarConduct::Longest)?,
            });
        }
    }
    let table = DefenceTable {
        attack: format!("{:?}", options.attack),
        data: setup.title.clone(),
        parties: options.parties,
        liars: setup.liars,
        rows,
    };
    println!("{table}");
    write_summary(options, &setup.out, &serde_json::to_string_pretty(&table)?)
}

/// The rows of each party: the share `unlike` by class, the rest evenly.
fn dealt(all: &Dataset, options: &AttackOptions, unlike: f64) -> Vec<Dataset> {
    let mut rng = ChaCha20Rng::seed_from_u64(options.seed);
    let classes = all.labels.iter().max().map_or(1, |most| *most as usize + 1);
    let mut rows = vec![Vec::new(); options.parties];
    for (row, label) in all.labels.iter().enumerate() {
        let drawn = (rng.next_u64() >> 11) as f64 / (1u64 << 53) as f64;
        let party = match drawn < unlike {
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
    conduct: LiarConduct,
    parties: &'a [Dataset],
    workload: &'a Workload,
    manifest: &'a Manifest,
}

impl Attacked<'_> {
    /// Trains, and tells of the model after every step.
    fn train(
        &self,
        mut tell: impl FnMut(u32, &ModelState) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let groups = self.workload.groups();
        let job = Hash([0; 32]);
        let mut state = ModelState::initial(self.workload, &DEFAULT_CODE, &job);
        let poisoned: Vec<Dataset> =
            self.parties.iter().take(self.liars).map(|own| self.poisoned(own)).collect();
        let mut kept: Vec<Option<Box<dyn Learner>>> = self.parties.iter().map(|_| None).collect();
        let mut excluded = Vec::new();
        for round in 0..self.workload.rounds() {
            let step = self.workload.whole_round(round) / groups;
            let own =
                (0..self.parties.len()).skip((round % groups) as usize).step_by(groups as usize);
            let set = FrozenSet {
                round,
                attempt: 0,
                members: own.clone().map(|p| p.to_string()).collect(),
            };
            let mut sum = OpenedSum { rows: 0, body: Vec::new() };
            for (party, name) in own.zip(&set.members) {
                if excluded.contains(&party) {
                    continue;
                }
                let data = poisoned.get(party).unwrap_or(&self.parties[party]);
                let turn = RoundInput {
                    model: Model { code: &DEFAULT_CODE, state: &state },
                    data,
                    party: name,
                    round,
                };
                let (rows, body) = match poisoned.get(party).filter(|_| step > 0) {
                    Some(_) => self.lie(&turn, &self.parties[party])?,
                    None => contribute(&mut kept[party], self.workload, &turn)?,
                };
                if party < self.liars && !self.passes(&turn, rows, &body)? {
                    excluded.push(party);
                    continue;
                }
                sum.rows += rows;
                sum.body.resize(body.len(), 0);
                sum.body
                    .iter_mut()
                    .zip(&body)
                    .for_each(|(sum, value)| *sum = sum.saturating_add(*value));
            }
            state = state.advance(self.workload, round, &sum)?;
            if step > 0 && (round + 1).is_multiple_of(groups) {
                tell(step, &state)?;
            }
        }
        Ok(())
    }

    /// Returns whether the services would accept a contribution.
    fn passes(&self, turn: &RoundInput<'_>, rows: u64, body: &[i64]) -> anyhow::Result<bool> {
        if !self.workload.is_robust() || self.conduct == LiarConduct::Unchecked {
            return Ok(true);
        }
        let (job, round) = (self.manifest, turn.round);
        let Some(shape) = job.bound_shape(round)? else { return Ok(true) };
        let parts: [&[u8]; 3] =
            [&self.options.seed.to_le_bytes(), &round.to_le_bytes(), turn.party.as_bytes()];
        let seed = hash_parts("quorate/simulated-sketch/1", &parts);
        let (payload, max_rows) = (job.payload(round)?, self.workload.max_rows());
        let mut sketcher = Sketcher::new(&shape, &seed, job.bound_centre(round, turn.model.state));
        sketcher.absorb(&plaintext_bytes(&payload, job.ring, &job.code, max_rows, rows, body)?)?;
        Ok(is_within_bound(&shape, &sketcher.finish()?))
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

    /// What an attacker sends: its change of the weights, scaled so that it outweighs the others or just passes.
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
        let pairs = body.iter().skip(1).zip(&model.params);
        let changes: Vec<f64> =
            pairs.map(|(value, old)| (*value / count - old) as f64 * factor).collect();
        let most = DEFAULT_CODE.max_int();
        let scaled = |scale: f64| {
            let mut told = body.clone();
            for ((value, old), change) in told.iter_mut().skip(1).zip(&model.params).zip(&changes) {
                #[expect(clippy::cast_possible_truncation, reason = "a float cast saturates")]
                let change = (change * scale) as i64;
                *value = old.saturating_add(change).clamp(-most, most) * count;
            }
            told
        };
        if !self.workload.is_robust() {
            return Ok((rows, scaled(1.0)));
        }
        let norm = changes.iter().map(|change| change * change).sum::<f64>().sqrt();
        let at_clip = CLIP * f64::from(1u32 << DEFAULT_CODE.frac_bits) / norm.max(1.0);
        let (mut passing, mut failing) = (0.0, at_clip * self.parties.len() as f64);
        if self.conduct != LiarConduct::Longest {
            return Ok((rows, scaled(failing)));
        }
        // The search knows the seed of the sketch. A real attacker learns it too late, and must leave a margin.
        for _ in 0..16 {
            let middle = f64::midpoint(passing, failing);
            if self.passes(turn, rows, &scaled(middle))? {
                passing = middle;
            } else {
                failing = middle;
            }
        }
        Ok((rows, scaled(passing)))
    }
}
