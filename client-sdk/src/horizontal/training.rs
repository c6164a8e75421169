//! Computes a round's plaintext on a thread of its own, with this party's share of the noise.

use std::sync::{Arc, Once};
use std::time::Instant;

use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::plaintext_bytes;
use quorate_protocols::policy::noise::{NoiseError, noised};
use quorate_protocols::policy::{Mechanism, Unit};
use rand_core::CryptoRng;
use tokio::task::JoinHandle;
use zeroize::Zeroizing;

use super::job::JoinedJob;
use crate::clock::{noise_rng, now_ms};
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::input::judging::judge_model;
use crate::input::trainer::LocalTraining;
use crate::learn::progress::observe;
use crate::numbers::{VectorDigest, plaintext_root};
use crate::pace::Pace;
use crate::policy::table_memory::{ChangedRows, TableMemory};
use crate::values::{Unfit, ValueError, VectorValues, unlimited_root};
use crate::vectors::make_void;

/// The trainer: at rest, or at work on a thread of its own.
pub(super) struct TrainerSlot {
    idle: Option<Box<dyn LocalTraining>>,
    task: Option<TrainingTask>,
    clipping_warning: Arc<Once>,
}

/// The trainer comes back with the plaintext.
type TrainingResult = anyhow::Result<(Box<dyn LocalTraining>, Plaintext)>;

/// A round's plaintext as a trainer leaves it.
pub(super) struct Plaintext {
    pub(crate) bytes: Zeroizing<Vec<u8>>,
    /// The name of the vector in it, if the party has to recognise it.
    pub(super) numbers: Option<VectorDigest>,
    /// Set if the plaintext voids the sum.
    pub(super) void: Option<Void>,
    /// A warning for the owner, if clipping has removed most of the vector.
    clipping: Option<String>,
}

/// What a void plaintext stands for.
pub(super) struct Void {
    pub(crate) why: String,
    /// The root of the plaintext in a job with wider limits.
    root: Option<Hash>,
}

impl Plaintext {
    /// Returns the root and the name by which the party recognises what is contributed, whether it fits or not.
    pub(crate) fn identify(&self) -> (Hash, Option<VectorDigest>) {
        (self.unlimited_root().unwrap_or_else(|| plaintext_root(&self.bytes)), self.numbers)
    }

    /// Returns the root of what a void plaintext stands for.
    pub(super) fn unlimited_root(&self) -> Option<Hash> {
        self.void.as_ref()?.root
    }
}

struct TrainingTask {
    round: u32,
    start: Instant,
    thread: JoinHandle<TrainingResult>,
}

/// A round's plaintext.
pub(super) struct RoundPlaintext {
    pub(crate) round: u32,
    pub(crate) start: Instant,
    pub(super) plaintext: Plaintext,
}

impl TrainerSlot {
    pub(crate) fn new(mut trainer: Box<dyn LocalTraining>, memory: Option<TableMemory>) -> Self {
        if let Some(memory) = memory {
            trainer.remember(memory);
        }
        Self { idle: Some(trainer), task: None, clipping_warning: Arc::new(Once::new()) }
    }

    /// Begins to train for a round, if the trainer is at rest and the round can be paid for. The
    /// noise is drawn with it, once: retries encrypt the stored bytes.
    ///
    /// # Errors
    /// `BUDGET_SPENT` when it cannot.
    pub(crate) async fn train(
        &mut self,
        job: &JoinedJob<'_>,
        model: &Arc<ModelState>,
        round: u32,
    ) -> Result<(), PartyError> {
        if self.idle.is_none() {
            return Ok(());
        }
        if let Some(charge) = job.manifest.charge(round) {
            job.policy.ledger.require_room((&job.id, Some(round)), &charge).await?;
        }
        let Some(mut trainer) = self.idle.take() else {
            return Ok(());
        };
        let start = Instant::now();
        let (manifest, model) = (Arc::clone(&job.manifest), Arc::clone(model));
        let (seed, hash) = (job.policy.insecure.noise_seed.as_ref(), Hash::from(job.hash));
        let mut rng = noise_rng(seed, &hash, round, job.machine.name());
        let steps = report_steps(job, round);
        let (events, once) = (Arc::clone(&job.peers.events), Arc::clone(&self.clipping_warning));
        let thread = crate::ports::compute(move || {
            let work = || plaintext(trainer.as_mut(), (&manifest, round), &model, &mut rng);
            let mut made = observe(steps, work)?;
            if let Some(detail) = made.clipping.take() {
                once.call_once(|| events.say(&PartyEvent::DataNote { detail }));
            }
            anyhow::Ok((trainer, made))
        });
        self.task = Some(TrainingTask { round, start, thread });
        Ok(())
    }

    /// Checks that the trainer has the rows that the job has counted. Stored plaintexts and results would hide other rows.
    pub(crate) async fn check_rows(&mut self, manifest: &Arc<Manifest>) -> Result<(), PartyError> {
        let (Some(mut trainer), manifest) = (self.idle.take(), Arc::clone(manifest)) else {
            return Ok(());
        };
        let checked = crate::ports::compute(move || trainer.share_rows(&manifest).map(|_| trainer));
        let checked = checked.await.map_err(|e| PartyError::Training(e.into()))?;
        self.idle = Some(checked.map_err(explain)?);
        Ok(())
    }

    pub(super) const fn is_under_way(&self) -> bool {
        self.task.is_some()
    }

    /// Lets the trainer go, and [judges](judge_model) a job's final model on its rows, if it has any.
    pub(super) async fn judge(
        self,
        job: &JoinedJob<'_>,
        model: &Arc<ModelState>,
    ) -> Vec<PartyEvent> {
        let Some(mut trainer) = self.idle else { return Vec::new() };
        let party = job.peers.name.clone();
        let manifest = Arc::clone(&job.manifest);
        let model = Arc::clone(model);
        let judged = crate::ports::compute(move || {
            let rows = trainer.share_rows(&manifest);
            // The comparisons need the learner's memory.
            drop(trainer);
            let rows = rows.inspect_err(
                |error| tracing::warn!(%error, "the joint model was not judged on our rows"),
            );
            Some(judge_model(&*rows.ok()??, &party, &manifest, &model))
        });
        judged.await.ok().flatten().unwrap_or_default()
    }

    /// The end of the training under way; never, if there is none. Dropped, it goes on.
    pub(super) async fn done(&mut self) -> Result<RoundPlaintext, PartyError> {
        let Some(task) = &mut self.task else {
            return std::future::pending().await;
        };
        let done = (&mut task.thread).await;
        let (round, start) = (task.round, task.start);
        self.task = None;
        let done = done.map_err(|e| PartyError::Training(e.into()))?;
        let (trainer, plaintext) = done.map_err(explain)?;
        self.idle = Some(trainer);
        Ok(RoundPlaintext { round, start, plaintext })
    }
}

/// Returns the party's error for a trainer's.
fn explain(error: anyhow::Error) -> PartyError {
    match error.downcast::<ChangedRows>() {
        Ok(changed) => PartyError::Config(changed.to_string()),
        Err(error) => error.downcast().unwrap_or_else(PartyError::Training),
    }
}

/// Returns a listener that reports how far the computation of a round is, every few seconds.
fn report_steps(job: &JoinedJob<'_>, round: u32) -> impl FnMut(usize, usize) + use<> {
    let (events, rounds) = (Arc::clone(&job.peers.events), job.manifest.workload.rounds());
    let mut pace = Pace::default();
    pace.look(now_ms(), 0, 1);
    move |done, all| {
        let [done, all] = [done, all].map(|steps| u32::try_from(steps).unwrap_or(u32::MAX));
        if let Some(left) = pace.look(now_ms(), done, all) {
            let detail = format!("round {round}: {done} of {all} models trained, {left}");
            let seconds_left = left.0.as_secs();
            events.say(&PartyEvent::Progress { round, rounds, seconds_left, detail });
        }
    }
}

/// The plaintext of a round, with this party's share of the noise where the job has any.
///
/// # Security
/// Numbers that do not fit an exact job of vectors void the sum. A party that stayed away would show to whoever chose the
/// limits what its numbers are.
pub(super) fn plaintext(
    trainer: &mut dyn LocalTraining,
    (job, round): (&Manifest, u32),
    model: &ModelState,
    rng: &mut impl CryptoRng,
) -> anyhow::Result<Plaintext> {
    let is_exact = job.privacy.noise().is_none() && job.workload.vector_len().is_some();
    let error = match numbers(trainer, (job, round), model, rng) {
        Err(error) if is_exact => error,
        made => {
            let mut made = made?;
            job.trim(round, model, &mut made.bytes);
            return Ok(made);
        }
    };
    let (numbers, root) = match error.downcast_ref::<Unfit>() {
        Some(unfit) => (Some(unfit.numbers), unfit.root),
        None if error.is::<ValueError>() || error.is::<NoiseError>() => (None, None),
        None => return Err(error),
    };
    let void = Some(Void { why: error.to_string(), root });
    Ok(Plaintext { bytes: make_void(rng), numbers, void, clipping: None })
}

/// As [`plaintext`], if the numbers fit.
fn numbers(
    trainer: &mut dyn LocalTraining,
    (job, round): (&Manifest, u32),
    model: &ModelState,
    rng: &mut impl CryptoRng,
) -> anyhow::Result<Plaintext> {
    let is_exact = job.privacy.noise().is_none();
    // What a trainer lays out itself has no noise in it.
    if is_exact && let Some(bytes) = trainer.plaintext(job, round, model)? {
        return Ok(Plaintext { bytes, numbers: trainer.numbers(), void: None, clipping: None });
    }
    let mut given = trainer.contribution(job, round, model)?;
    // Weak noise hides no vector that is given twice.
    let is_named = job.workload.vector_len().is_some() && !job.hides_records();
    let numbers = is_named.then(|| {
        trainer.numbers().unwrap_or_else(|| VectorDigest::of(&VectorValues::Integers(&given.body)))
    });
    if let Some(numbers) = numbers.filter(|_| is_exact) {
        if job.workload.layout_words() > 0
            && job.workload.vector_len() == Some(given.body.len() as u64)
        {
            // The layout of a plain vector has the hash 0.
            let layout = vec![0; usize::try_from(job.workload.layout_words())?];
            given = crate::trainer::Contribution {
                rows: given.rows,
                body: [given.body.as_slice(), &layout].concat(),
            };
        }
        let (spec, most) = (job.payload(round)?, job.workload.max_rows());
        let (rows, body) = (given.rows, given.body.as_slice());
        let made = plaintext_bytes(&spec, job.ring, &job.code, most, rows, body);
        let bytes = made.map_err(|error| {
            let root = unlimited_root(job, rows, body);
            Unfit { why: error.into(), numbers, root }
        })?;
        let (bytes, numbers) = (bytes.into(), Some(numbers));
        return Ok(Plaintext { bytes, numbers, void: None, clipping: None });
    }
    let clipping = describe_clipping(job, &given.body);
    Ok(Plaintext { bytes: noised(job, round, given, rng)?, numbers, void: None, clipping })
}

/// Returns a warning if a job that hides parties shortens this vector to less than half of its norm.
fn describe_clipping(job: &Manifest, body: &[i64]) -> Option<String> {
    job.workload.vector_len()?;
    let noise = job.privacy.noise().filter(|noise| noise.unit == Unit::Party)?;
    let sizes = body.iter().map(|value| value.unsigned_abs() as f64);
    let norm = match noise.mechanism {
        Mechanism::Gaussian => sizes.map(|size| size * size).sum::<f64>().sqrt(),
        Mechanism::Laplace => sizes.sum(),
    };
    (norm > 2.0 * noise.clip).then(|| {
        format!(
            "this party's vector is {:.1} times as long as privacy.clip, and is shortened to that norm. Send changes of weights \
             instead of weights, or ask for a job with a larger privacy.clip",
            norm / noise.clip
        )
    })
}

#[cfg(test)]
mod tests {
    use quorate_protocols::job::Privacy;
    use quorate_protocols::payload::Contribution;
    use quorate_protocols::policy::{Mechanism, NoiseSpec, Unit};
    use quorate_protocols::workload::{AverageSpec, Workload};
    use rand_chacha::ChaCha20Rng;
    use rand_core::SeedableRng as _;

    use super::*;
    use crate::sample_jobs::{exact, name};
    use crate::trainer::{VectorFileTrainer, VectorTrainer};

    /// A trainer that lays out its plaintexts itself.
    struct RawTrainer;

    impl LocalTraining for RawTrainer {
        fn contribution(
            &mut self,
            _: &Manifest,
            _: u32,
            _: &ModelState,
        ) -> anyhow::Result<Contribution> {
            Ok(Contribution { rows: 1, body: vec![7; 64] })
        }

        fn plaintext(
            &mut self,
            _: &Manifest,
            _: u32,
            _: &ModelState,
        ) -> anyhow::Result<Option<Zeroizing<Vec<u8>>>> {
            Ok(Some(vec![1, 2, 3].into()))
        }
    }

    /// A job that sums `dim` values.
    fn sums(dim: u64, max_abs: u64) -> Manifest {
        let mut job = exact(Workload::Sum { dim, rounds: 1, max_abs });
        (job.max_parties, job.quorum) = (3, 3);
        job
    }

    fn noise(multiplier: f64) -> Privacy {
        Privacy::Noise(NoiseSpec {
            unit: Unit::Party,
            mechanism: Mechanism::Gaussian,
            multiplier,
            clip: 9.0,
            epsilon: 9.0,
            delta: 1e-6,
            data_set: name("d"),
        })
    }

    #[test]
    fn a_vector_that_loses_most_of_its_norm_causes_a_warning() {
        let mut job = sums(2, 100);
        assert_eq!(describe_clipping(&job, &[30, -40]), None);
        job.privacy = noise(1.0);
        assert_eq!(describe_clipping(&job, &[0, 18]), None);
        assert!(describe_clipping(&job, &[27, -36]).unwrap().contains("is 5.0 times as long"));
    }

    #[test]
    fn a_party_recognises_its_numbers_whatever_the_limits_are() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("vector.csv");
        std::fs::write(&path, "1,41,0\n").unwrap();
        let trainers = || -> [Box<dyn LocalTraining>; 2] {
            let file = VectorFileTrainer::new(path.clone());
            [Box::new(file), Box::new(VectorTrainer(|_| Ok(vec![1, 41, 0])))]
        };
        let mut known = Vec::new();
        for most in [500, 41, 40, 1] {
            for mut trainer in trainers() {
                let (job, mut rng) = (sums(3, most), ChaCha20Rng::from_seed([1; 32]));
                let model = ModelState::of_job(&job);
                let made = plaintext(trainer.as_mut(), (&job, 0), &model, &mut rng).unwrap();
                assert_eq!(made.void.is_some(), most < 41);
                known.push(made.identify());
            }
        }
        assert!(known.iter().all(|other| *other == known[0] && other.1.is_some()), "{known:?}");
    }

    /// Noise that hides no record replaces no rule for exact sums.
    #[test]
    fn weak_noise_does_not_keep_a_party_from_recognising_its_numbers() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("vector.csv");
        std::fs::write(&path, "1,41,0\n").unwrap();
        let named = |mut job: Manifest, multiplier| {
            job.privacy = noise(multiplier);
            assert_eq!(job.hides_records(), multiplier > 1.0);
            let (model, mut rng) = (ModelState::of_job(&job), ChaCha20Rng::from_seed([1; 32]));
            let mut trainer = VectorFileTrainer::new(path.clone());
            plaintext(&mut trainer, (&job, 0), &model, &mut rng).unwrap().numbers
        };
        let average = Workload::Average(AverageSpec { dim: 3, rounds: 1, max_rows: 1 });
        let original = Some(VectorDigest::of(&VectorValues::Integers(&[1, 41, 0])));
        assert_eq!(named(sums(3, 500), 0.1), original);
        assert_eq!(named(sums(3, 40), 0.1), original);
        assert_eq!(named(Manifest { workload: average, ..sums(3, 1) }, 0.1), original);
        assert_eq!(named(sums(3, 500), 5.0), None);
    }

    #[test]
    fn no_plaintext_of_a_job_with_noise_lacks_this_partys_share() {
        let mut job = sums(64, 9);
        let model = ModelState::of_job(&job);
        let made = |job: &Manifest, seed| {
            let mut rng = ChaCha20Rng::from_seed([seed; 32]);
            plaintext(&mut RawTrainer, (job, 0), &model, &mut rng).unwrap().bytes
        };
        assert_eq!(*made(&job, 1), [1, 2, 3]);
        job.privacy = noise(5.0);
        let (one, other) = (made(&job, 1), made(&job, 2));
        assert!(one.len() > 64 * 8 && one != other);
    }
}
