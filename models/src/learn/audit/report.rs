//! Implements the result of an audit: lower bounds on epsilon, and the rates from which they follow.

use quorate_protocols::workload::{ATTACKS, AuditSpec, FALSE_ALARMS, FullAuditSpec, Workload};
use serde::{Deserialize, Serialize};

use super::super::LearnError;
use super::super::model_file::ModelFile;
use super::bound::{self, Guesses};

/// Chance that any bound of an audit is above the truth.
const DOUBT: f64 = 0.05;
/// Share of [`DOUBT`] that the loss of the last model gets if there are several models. The other attacks share the rest.
const LOSS_SHARE: f64 = 0.75;
/// Minimum number of guesses of a test. Fewer guesses cannot show a leak at this confidence.
const LEAST_GUESSES: u64 = 8;

/// What attacks on the models of a training found. It is no proof that others would find no more.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PrivacyAudit {
    /// Number of attacked rows that were not in the training.
    pub rows: u64,
    /// Whoever trains with a smaller epsilon would hardly ever (once in 20 audits) have been found out so well; 0 where nothing
    /// was found. It holds if it was drawn by lot which rows were in the training, with the same chance at all parties.
    pub epsilon: f64,
    /// The epsilon that the training claims.
    pub claimed: Option<f64>,
    /// Whether the training gives away more than it claims: its noise is not what it should be.
    pub alarm: bool,
    /// By model.
    pub models: Vec<AuditedModel>,
}

/// What attacks on one model found.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AuditedModel {
    /// The round that made it.
    pub round: u32,
    /// As [`PrivacyAudit::epsilon`], for this model.
    pub epsilon: f64,
    /// By attack.
    pub attacks: Vec<MembershipAttack>,
}

/// How well an attack tells members from others.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MembershipAttack {
    /// Its name.
    pub attack: String,
    /// As [`PrivacyAudit::epsilon`], for this attack.
    pub epsilon: f64,
    /// Share of the others that it took for members, and share of the members that it found.
    pub points: Vec<(f64, f64)>,
}

impl PrivacyAudit {
    /// What an audit has opened; `None` for the file of another job.
    #[must_use]
    pub fn of(file: &ModelFile) -> Option<Self> {
        let report = match &file.workload {
            Workload::Audit(spec) => AuditReport::of_fixed_thresholds(spec, &file.state.params),
            Workload::FullAudit(spec) => AuditReport::of_histograms(spec, &file.state.params),
            _ => return None,
        };
        report.ok().map(|report| report.audit)
    }

    /// What the opened sum tells.
    ///
    /// # Errors
    /// [`LearnError::State`] when it is of another job.
    pub fn new(spec: &AuditSpec, sum: &[i64]) -> Result<Self, LearnError> {
        Ok(AuditReport::of_fixed_thresholds(spec, sum)?.audit)
    }
}

/// The result of an audit, with the rates behind each epsilon.
#[derive(Debug, Serialize)]
pub(super) struct AuditReport {
    #[serde(flatten)]
    pub(super) audit: PrivacyAudit,
    /// One entry for each model and each attack that ran.
    pub(super) rates: Vec<AttackRates>,
}

/// How many rows an attack flags as training rows, at the threshold that proves the largest epsilon.
#[derive(Debug, Serialize)]
pub(super) struct AttackRates {
    round: u32,
    pub(super) attack: &'static str,
    pub(super) epsilon: f64,
    pub(super) training_rows: u64,
    pub(super) flagged_training_rows: u64,
    pub(super) other_rows: u64,
    pub(super) flagged_other_rows: u64,
    true_positive_rate: f64,
    false_positive_rate: f64,
}

/// The counts of one attack on one model. Each pair holds training rows first, and then other rows.
struct AttackCurve {
    attacked: [u64; 2],
    /// The flagged rows at each threshold from the strictest one, with the epsilon that they prove.
    thresholds: Vec<([u64; 2], f64)>,
}

impl AttackCurve {
    /// Tests the thresholds of two histograms, with a chance of `doubt` that any bound is too high.
    ///
    /// A threshold gives two tests: the rows above it are guessed to be training rows, and the rows below it to be other rows.
    /// Neighbouring thresholds give nearly the same test, so a test counts only if it has a quarter more guesses than the previous
    /// one. This choice depends on the scores, but not on which rows were in the training. Bonferroni's correction therefore
    /// covers only the chosen tests.
    fn of_histograms(members: &[u64], others: &[u64], delta: f64, doubt: f64) -> Self {
        let (mut attacked, mut thresholds) = ([0u64; 2], Vec::new());
        for (members, others) in members.iter().zip(others).rev() {
            if *members > 0 || *others > 0 {
                attacked =
                    [attacked[0].saturating_add(*members), attacked[1].saturating_add(*others)];
                thresholds.push((attacked, 0.0));
            }
        }
        let prior = libm::log(attacked[0].max(1) as f64 / attacked[1].max(1) as f64);
        let mut tests: Vec<(usize, Guesses, f64)> = Vec::new();
        // The last threshold flags all rows.
        let places = 0..thresholds.len().saturating_sub(1);
        let above = places.clone().map(|place| {
            let [right, wrong] = thresholds[place].0;
            (place, Guesses { right, wrong }, prior)
        });
        tests.extend(thin(above));
        let below = places.rev().map(|place| {
            let [members, others] = thresholds[place].0;
            (place, Guesses { right: attacked[1] - others, wrong: attacked[0] - members }, -prior)
        });
        tests.extend(thin(below));
        // The theorem assumes equal numbers. Counting both kinds as the larger one errs towards a lower bound.
        let lost = 4.0 * delta * attacked[0].max(attacked[1]) as f64;
        for (place, guesses, prior) in &tests {
            let epsilon = guesses.epsilon(*prior, lost, doubt / tests.len() as f64);
            thresholds[*place].1 = epsilon.max(thresholds[*place].1);
        }
        Self { attacked, thresholds }
    }

    /// Returns the shares of other rows and of training rows that are flagged.
    fn shares(&self, flagged: [u64; 2]) -> (f64, f64) {
        let share = |side: usize| flagged[side] as f64 / self.attacked[side].max(1) as f64;
        (share(1), share(0))
    }

    /// Returns the rates at the threshold that proves most. If none proves a leak, it is the one whose rates differ most.
    fn find_best(&self, round: u32, attack: &'static str) -> Option<AttackRates> {
        let lead = |flagged: [u64; 2]| {
            let (others, members) = self.shares(flagged);
            members - others
        };
        let all = self.thresholds.iter().copied();
        let (flagged, epsilon) =
            all.max_by(|a, b| a.1.total_cmp(&b.1).then(lead(a.0).total_cmp(&lead(b.0))))?;
        let (false_positive_rate, true_positive_rate) = self.shares(flagged);
        Some(AttackRates {
            round,
            attack,
            epsilon,
            training_rows: self.attacked[0],
            flagged_training_rows: flagged[0],
            other_rows: self.attacked[1],
            flagged_other_rows: flagged[1],
            true_positive_rate,
            false_positive_rate,
        })
    }
}

/// Keeps the tests that have at least a quarter more guesses than the previous kept test.
fn thin(
    tests: impl Iterator<Item = (usize, Guesses, f64)>,
) -> impl Iterator<Item = (usize, Guesses, f64)> {
    let mut least = LEAST_GUESSES;
    tests.filter(move |(_, guesses, _)| {
        let count = guesses.right.saturating_add(guesses.wrong);
        let is_kept = count >= least;
        if is_kept {
            least = count.saturating_add(count / 4);
        }
        is_kept
    })
}

/// Returns the counts of a sum that must have `cells` values. A lying party can make a count negative or absurdly large.
fn read_counts(sum: &[i64], cells: u64) -> Result<Vec<u64>, LearnError> {
    if sum.len() as u64 != cells {
        return Err(LearnError::State);
    }
    Ok(sum.iter().map(|count| (*count).clamp(0, 1 << 48).unsigned_abs()).collect())
}

fn claimed_delta(spec: &AuditSpec) -> f64 {
    spec.training.0.claimed.map_or(0.0, |(_, delta)| delta)
}

impl AuditReport {
    /// Reads the sum of an [`AuditSpec`].
    pub(super) fn of_fixed_thresholds(spec: &AuditSpec, sum: &[i64]) -> Result<Self, LearnError> {
        let counts = read_counts(sum, spec.cells())?;
        let [rows, tests @ ..] = counts.as_slice() else { return Err(LearnError::State) };
        // Each test has two sides, and all share the doubt.
        let doubt = DOUBT / tests.len() as f64;
        let test = |flagged: &[u64; 2]| {
            (*flagged, bound::epsilon((flagged[0], flagged[1]), *rows, claimed_delta(spec), doubt))
        };
        let (of_attacks, _) = tests.as_chunks::<2>().0.as_chunks::<{ FALSE_ALARMS.len() }>();
        let curves = of_attacks.iter().map(|counts| AttackCurve {
            attacked: [*rows; 2],
            thresholds: counts.iter().map(test).collect(),
        });
        Ok(Self::new(spec, &ATTACKS, &curves.collect::<Vec<_>>()))
    }

    /// Reads the sum of a [`FullAuditSpec`].
    pub(super) fn of_histograms(spec: &FullAuditSpec, sum: &[i64]) -> Result<Self, LearnError> {
        let counts = read_counts(sum, spec.cells())?;
        let names = FullAuditSpec::ATTACKS;
        let (of_attacks, _) = counts.as_chunks::<{ 2 * FullAuditSpec::BINS }>();
        let attacks = of_attacks.len();
        // The first model has no earlier model, so one attack is empty.
        let further = attacks.saturating_sub(2);
        let curve = |place: usize| {
            let share = if further == 0 {
                1.0
            } else if place + names.len() == attacks {
                LOSS_SHARE
            } else {
                (1.0 - LOSS_SHARE) / further as f64
            };
            let (members, others) = of_attacks[place].split_at(FullAuditSpec::BINS);
            let delta = claimed_delta(&spec.workload);
            AttackCurve::of_histograms(members, others, delta, share * DOUBT)
        };
        let curves = Vec::from_fn(attacks, curve);
        Ok(Self::new(&spec.workload, &names, &curves))
    }

    /// Summarises one curve for each model and each attack in `names`.
    fn new(spec: &AuditSpec, names: &[&'static str], curves: &[AttackCurve]) -> Self {
        let (mut models, mut rates) = (Vec::new(), Vec::new());
        for ((round, _), curves) in spec.training.0.models.iter().zip(curves.chunks(names.len())) {
            let mut attacks = Vec::new();
            for (attack, curve) in names.iter().copied().zip(curves) {
                let best = curve.find_best(*round, attack);
                let epsilon = best.as_ref().map_or(0.0, |best| best.epsilon);
                let points = curve.thresholds.iter().map(|(own, _)| curve.shares(*own)).collect();
                attacks.push(MembershipAttack { attack: attack.to_owned(), epsilon, points });
                rates.extend(best);
            }
            let epsilon = attacks.iter().map(|attack| attack.epsilon).fold(0.0, f64::max);
            models.push(AuditedModel { round: *round, epsilon, attacks });
        }
        let epsilon = models.iter().map(|model| model.epsilon).fold(0.0, f64::max);
        let claimed = spec.training.0.claimed.map(|(epsilon, _)| epsilon);
        let alarm = claimed.is_some_and(|claimed| epsilon > claimed);
        let rows = curves.first().map_or(0, |loss| loss.attacked[1]);
        Self { audit: PrivacyAudit { rows, epsilon, claimed, alarm, models }, rates }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let PrivacyAudit { rows, epsilon, claimed, alarm, .. } = &self.audit;
        let members = self.rates.first().map_or(0, |loss| loss.training_rows);
        let mut lines = vec![format!(
            "attacks with {members} training rows and {rows} other rows: epsilon is at least {epsilon:.2}, with 95 % \
             confidence over all attacks and thresholds"
        )];
        lines.push(match claimed {
            Some(claimed) if *alarm => format!(
                "ALARM: the training claims epsilon {claimed:.2}, but it reveals more than that. Check how its \
                 noise is generated"
            ),
            Some(claimed) => {
                format!("the training claims epsilon {claimed:.2}, which these attacks do not contradict")
            }
            None => "the training adds no noise and has no privacy guarantee".to_owned(),
        });
        lines.extend(self.rates.iter().map(|rates| {
            format!(
                "round {}, {}: flags {} of {} training rows ({:.2} %) and {} of {} other rows ({:.2} %); \
                 epsilon at least {:.2}",
                rates.round, rates.attack,
                rates.flagged_training_rows, rates.training_rows, 100.0 * rates.true_positive_rate,
                rates.flagged_other_rows, rates.other_rows, 100.0 * rates.false_positive_rate,
                rates.epsilon
            )
        }));
        lines.push("other attacks may reveal more, so this is no proof of privacy".to_owned());
        lines.push(
            "each party can list its own exposed rows with `quorate party exposed-rows`".to_owned(),
        );
        lines
    }
}
