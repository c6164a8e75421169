//! From which score on a row is an alert: chosen by precision, by number or by share of the rows.
//!
//! A precision picks one of the model file's thresholds, which are at least 10 validation rows apart, and comes with the range
//! to expect on new rows. Sealed trees count validation rows in 32 score bins and with noise, which widens that range. An alert
//! always gets the positive class, even if the other one is more likely. An expected loss uses the absolute amount.

use std::fmt;
use std::str::FromStr;

use quorate_protocols::internal::CountNoise;
use quorate_protocols::workload::Workload;

use crate::error::LearnError;
use crate::learn::held_out::{AlertBin, Evaluation};

/// Standard deviations on each side of a 95 % interval.
const Z: f64 = 1.96;
/// How far the precision of held-out rows may be from the one that was asked for.
const NEAR: f64 = 0.05;
/// About so many bins add their noise to a sealed job's count of one class above a threshold.
const NOISY_BINS: u64 = 8;

/// How somebody chooses alerts.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum AlertChoice {
    /// All rows from this probability on.
    Score(f64),
    /// As many rows with the highest scores as leave this share of the alerts right.
    Precision(f64),
    /// So many rows with the highest scores.
    Count(u64),
    /// This share of the rows, those with the highest scores.
    Share(f64),
}

/// A threshold, and what alerts from it on were worth on held-out rows.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct AlertThreshold {
    /// The least probability of an alert.
    pub probability: f64,
    /// Held-out rows from it on.
    pub rows: u64,
    /// Share of them that are of the class to find.
    pub precision: f64,
    /// Share of the rows of that class that are among them.
    pub recall: f64,
    /// Whether it lies between two scores that were counted, so that the figures are estimates.
    pub is_between: bool,
}

impl FromStr for AlertChoice {
    type Err = String;

    /// Reads `0.2` as a probability, `precision=0.5`, `100` as a number of rows, and `1%` as a share of them.
    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || {
            format!(
                "{text:?} is not a valid threshold; use a probability (0.2), a precision (precision=0.5), a number of alerts \
                 (100) or a share of the rows (1%)"
            )
        };
        let text = text.trim();
        let percent =
            |text: &str| Some(text.strip_suffix('%')?.trim().parse::<f64>().ok()? / 100.0);
        if let Some(precision) = text.strip_prefix("precision=") {
            let share = percent(precision).or_else(|| precision.trim().parse().ok());
            let share = share.filter(|share| (0.0..=1.0).contains(share));
            return share.map(Self::Precision).ok_or_else(wrong);
        }
        if let Some(share) = percent(text) {
            let share = Some(share).filter(|share| *share > 0.0 && *share <= 1.0);
            return share.map(Self::Share).ok_or_else(wrong);
        }
        match text.parse() {
            Ok(count) if count > 0 => Ok(Self::Count(count)),
            _ => {
                let score = text.parse().ok().filter(|score| *score > 0.0 && *score < 1.0);
                score.map(Self::Score).ok_or_else(wrong)
            }
        }
    }
}

impl AlertThreshold {
    /// Returns the 95 % confidence interval of the precision: Wilson's score interval (1927).
    #[must_use]
    pub fn precision_interval(&self) -> [f64; 2] {
        self.find_interval([1.0; 2], 0.0)
    }

    /// Returns the sentences of [`fmt::Display`], with an interval that allows for the weights and the noise of this training.
    #[doc(hidden)]
    #[must_use]
    pub fn describe(&self, training: &Workload) -> String {
        fmt::from_fn(|f| self.write(f, self.find_range(training))).to_string()
    }

    /// Returns the 95 % interval of the precision, which allows for the weights and the noise of this training.
    #[doc(hidden)]
    #[must_use]
    pub fn find_range(&self, training: &Workload) -> [f64; 2] {
        let weigh = |label| training.schema().map_or(1.0, |schema| schema.most_weight_of(label));
        let noise = (NOISY_BINS * CountNoise::of(training).validation) as f64;
        self.find_interval([0, 1].map(weigh), noise)
    }

    /// Returns the interval if the rows of each class have these weights, which make them worth fewer rows, and if their counts
    /// carry noise of this `variance`, in units of the weight.
    fn find_interval(&self, [other, own]: [f64; 2], variance: f64) -> [f64; 2] {
        let share = self.precision;
        let rows = self.rows.max(1) as f64 / (own + share * (other - own));
        let middle = share + Z * Z / (2.0 * rows);
        let half = Z * (share * (1.0 - share) / rows + Z * Z / (4.0 * rows * rows)).sqrt();
        let [middle, half] = [middle, half].map(|own| own / (1.0 + Z * Z / rows));
        // `f64::hypot` would need glibc 2.35.
        let spread = libm::hypot(own * (1.0 - share), other * share);
        let noise = variance.sqrt() * spread / self.rows.max(1) as f64;
        let half = libm::hypot(half, Z * noise);
        [middle - half, middle + half].map(|end| end.clamp(0.0, 1.0))
    }

    fn write(&self, f: &mut fmt::Formatter<'_>, interval: [f64; 2]) -> fmt::Result {
        let Self { probability, rows, precision, recall, is_between } = self;
        let about = if *is_between { "about " } else { "" };
        write!(
            f,
            "In the held-out data, {about}{rows} rows had a score of at least {probability:.4}. {:.0} % of these \
             alerts were right, and they covered {:.0} % of all cases",
            100.0 * precision,
            100.0 * recall
        )?;
        let [low, high] = interval.map(|end| 100.0 * end);
        write!(
            f,
            ". On new rows of the same kind expect between {low:.0} and {high:.0} % to be right (95 % interval)"
        )?;
        if *is_between {
            f.write_str(". These figures are interpolated")?;
        }
        Ok(())
    }
}

/// As people read it.
impl fmt::Display for AlertThreshold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f, self.precision_interval())
    }
}

impl AlertChoice {
    /// The threshold that this choice has on the rows that were held out of a model's training.
    ///
    /// # Errors
    /// [`LearnError::Data`] with what can be reached, or how to get a model that tells.
    pub fn find_threshold(self, known: Option<&Evaluation>) -> Result<AlertThreshold, LearnError> {
        let curve = known.map_or(&[][..], |known| &known.alerts);
        let (Some(known), [first, ..]) = (known, curve) else {
            return Err(LearnError::Data(
                "the model's precision is unknown, because it had no validation rows or too few positive ones. Train it with \
                 `--validation-fraction 0.2`, unless its trees are private. Without such rows, `quorate predict` chooses alerts by number (`--alerts 100`), \
                 and an evaluation by their score (`--alert-at 0.2`)"
                    .to_owned(),
            ));
        };
        match self {
            Self::Precision(wanted) => find_by_precision(curve, wanted),
            Self::Score(probability) => {
                let next = curve.iter().position(|bin| bin.probability <= probability);
                Ok(match next {
                    Some(0) => first.into(),
                    None => curve.last().unwrap_or(first).into(),
                    Some(next) => interpolate(&curve[next - 1], &curve[next], |one, other| {
                        let part = log_odds(one.probability) - log_odds(probability);
                        part / (log_odds(one.probability) - log_odds(other.probability))
                    }),
                })
            }
            Self::Count(count) if count > known.rows => Err(LearnError::Data(format!(
                "only {} rows were held out; choose fewer alerts, or a share of the rows such as 1%",
                known.rows
            ))),
            Self::Count(count) => Ok(find_by_rows(curve, count as f64)),
            Self::Share(share) => Ok(find_by_rows(curve, share * known.rows as f64)),
        }
    }
}

impl Evaluation {
    /// Returns a range for the average precision on new rows. It combines the mean interval of the thresholds' precisions with the
    /// binomial error of the recall (Boyd, Eng and Page, ECML 2013).
    #[doc(hidden)]
    #[must_use]
    pub fn find_precision_range(&self, training: &Workload) -> Option<[f64; 2]> {
        let (mean, cases) = (self.average_precision?, self.cases()?.max(1) as f64);
        let (mut half, mut found) = (0.0, 0.0);
        for bin in &self.alerts {
            let [low, high] = AlertThreshold::from(bin).find_range(training);
            half += (bin.recall - core::mem::replace(&mut found, bin.recall)) * (high - low) / 2.0;
        }
        let half = libm::hypot(half, Z * (mean * (1.0 - mean) / cases).sqrt());
        Some([mean - half, mean + half].map(|end| end.clamp(0.0, 1.0)))
    }
}

impl From<&AlertBin> for AlertThreshold {
    fn from(bin: &AlertBin) -> Self {
        let AlertBin { probability, rows, precision, recall } = *bin;
        Self { probability, rows, precision, recall, is_between: false }
    }
}

/// The most alerts of which this share is right.
fn find_by_precision(curve: &[AlertBin], wanted: f64) -> Result<AlertThreshold, LearnError> {
    let Some(at) = curve.iter().rposition(|bin| bin.precision >= wanted) else {
        let best = curve.iter().max_by(|a, b| a.precision.total_cmp(&b.precision));
        return match best {
            Some(best) if best.precision >= wanted - NEAR => Ok(best.into()),
            best => Err(LearnError::Data(format!(
                "no threshold reaches that precision; the precision on held-out rows was at most {0:.2}. Use `--precision \
                 {0:.2}` or less, or choose a number of alerts",
                best.map_or(0.0, |best| (100.0 * best.precision).floor() / 100.0)
            ))),
        };
    };
    let (bin, next) = (&curve[at], curve.get(at + 1));
    Ok(match next {
        // Many rows tell a smaller difference from chance.
        Some(next) if bin.precision > wanted + NEAR.min((bin.rows as f64).sqrt().recip()) => {
            // Where the rows between the two are right as often everywhere.
            let right = |bin: &AlertBin| bin.precision * bin.rows as f64;
            let more = (next.rows - bin.rows) as f64;
            let share = (right(next) - right(bin)) / more;
            let rows = (right(bin) - share * bin.rows as f64) / (wanted - share);
            find_by_rows(curve, rows)
        }
        _ => bin.into(),
    })
}

/// The threshold above which so many held-out rows are.
fn find_by_rows(curve: &[AlertBin], rows: f64) -> AlertThreshold {
    let next = curve.iter().position(|bin| bin.rows as f64 >= rows);
    match next {
        Some(0) => (&curve[0]).into(),
        None => curve.last().map_or_else(|| (&AlertBin::default()).into(), Into::into),
        Some(next) if curve[next].rows as f64 == rows => (&curve[next]).into(),
        // There are the more rows the lower the score is.
        Some(next) => interpolate(&curve[next - 1], &curve[next], |one, other| {
            let grown = |to: f64| libm::log(to / one.rows as f64);
            grown(rows) / grown(other.rows as f64)
        }),
    }
}

/// A threshold between two that were counted, at the part of the way that `part` says.
fn interpolate(
    one: &AlertBin,
    other: &AlertBin,
    part: impl Fn(&AlertBin, &AlertBin) -> f64,
) -> AlertThreshold {
    let part = part(one, other).clamp(0.0, 1.0);
    let mix = |one: f64, other: f64| one + part * (other - one);
    let rows = one.rows as f64 * libm::pow(other.rows as f64 / one.rows as f64, part);
    let right = |bin: &AlertBin| bin.precision * bin.rows as f64;
    let of_rows = (rows - one.rows as f64) / (other.rows - one.rows).max(1) as f64;
    let score = mix(log_odds(one.probability), log_odds(other.probability));
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a count")]
    let count = rows.round() as u64;
    AlertThreshold {
        probability: 1.0 / (1.0 + libm::exp(-score)),
        rows: count,
        precision: (right(one) + of_rows * (right(other) - right(one))) / rows,
        recall: one.recall + of_rows * (other.recall - one.recall),
        is_between: true,
    }
}

/// The lowest bin begins at 0, which has none.
fn log_odds(probability: f64) -> f64 {
    let inner = probability.clamp(1e-9, 1.0 - 1e-9);
    libm::log(inner / (1.0 - inner))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Scores of which one is right as often as it says, in the resolution of held-out rows.
    fn known(rows: u32) -> (Evaluation, Vec<(f64, bool)>) {
        let mut truth = Vec::new();
        for row in 0..rows {
            let u = f64::from(row * 7919 % rows) / f64::from(rows);
            let chance = 0.6 * libm::exp(-7.0 * u);
            truth.push((chance, f64::from(row * 104_729 % 1009) / 1009.0 < chance));
        }
        let bins = crate::learn::held_out::Bins::HELD_OUT;
        let mut cells = vec![0; 2 * quorate_protocols::workload::SCORE_BINS];
        for (chance, is_case) in &truth {
            bins.tally(&mut cells, &[log_odds(*chance)], (usize::from(*is_case), 1));
        }
        (Evaluation::of_rows(bins, &cells, false), truth)
    }

    fn precision(truth: &[(f64, bool)], from: f64) -> f64 {
        let alerts: Vec<bool> =
            truth.iter().filter(|(chance, _)| *chance >= from).map(|(_, is)| *is).collect();
        alerts.iter().filter(|is| **is).count() as f64 / alerts.len() as f64
    }

    #[test]
    fn alerts_are_as_precise_as_was_asked_for() {
        let (known, truth) = known(20_000);
        for wanted in 15..=55 {
            let wanted = f64::from(wanted) / 100.0;
            let found = AlertChoice::Precision(wanted).find_threshold(Some(&known)).unwrap();
            let exact = precision(&truth, found.probability);
            assert!((exact - wanted).abs() <= NEAR, "{wanted}: {exact} {found:?}");
            assert!((exact - found.precision).abs() < 0.01, "{exact} {found:?}");
        }
        let refused = AlertChoice::Precision(0.99).find_threshold(Some(&known)).unwrap_err();
        assert!(refused.to_string().contains("at most 0."), "{refused}");
        for (choice, rows) in [("1%", 200), ("100", 100), ("50 %", 10_000)] {
            let choice: AlertChoice = choice.parse().unwrap();
            let found = choice.find_threshold(Some(&known)).unwrap();
            let exact = truth.iter().filter(|(chance, _)| *chance >= found.probability).count();
            assert!(exact.abs_diff(rows) <= rows / 20 + 3, "{rows}: {exact} {found:?}");
        }
    }

    #[test]
    fn few_alerts_have_a_wide_interval() {
        let found = AlertThreshold {
            probability: 0.3,
            rows: 20,
            precision: 0.5,
            recall: 0.1,
            is_between: false,
        };
        assert!(found.to_string().contains("between 30 and 70 %"), "{found}");
        let percent = |found: AlertThreshold| {
            found.find_interval([1.0; 2], 64.0).map(|end| (100.0 * end).round())
        };
        assert_eq!(
            [found, AlertThreshold { rows: 200, ..found }].map(percent),
            [[0.0, 100.0], [41.0, 59.0]]
        );
        assert!(AlertThreshold { rows: 2000, ..found }.to_string().contains("between 48 and 52 %"));
    }

    /// Files of earlier versions have ten thresholds.
    #[test]
    fn a_coarse_table_is_interpolated_and_says_so() {
        let (known, truth) = known(20_000);
        let old = Evaluation { alerts: known.coarse_alerts(), ..known };
        assert_eq!(old.alerts.len(), 10);
        for wanted in [0.2, 0.3, 0.4, 0.5] {
            let found = AlertChoice::Precision(wanted).find_threshold(Some(&old)).unwrap();
            let exact = precision(&truth, found.probability);
            assert!((exact - wanted).abs() <= NEAR, "{wanted}: {exact} {found:?}");
            assert_eq!(found.to_string().contains("interpolated"), found.is_between);
        }
        let none = AlertChoice::Precision(0.5).find_threshold(None).unwrap_err().to_string();
        assert!(none.contains("--validation-fraction 0.2"), "{none}");
    }

    /// Whoever reads the curve learns no more of a single row than from ten.
    #[test]
    fn each_step_of_the_curve_has_ten_rows() {
        let (known, _) = known(3000);
        let rows: Vec<u64> = known.alerts.iter().map(|bin| bin.rows).collect();
        assert!(rows.len() > 30 && rows[0] >= 10, "{rows:?}");
        assert!(rows.windows(2).all(|pair| pair[1] >= pair[0] + 10), "{rows:?}");
    }

    #[test]
    fn a_choice_is_written_in_four_ways() {
        use AlertChoice::{Count, Precision, Score, Share};
        for (text, choice) in [
            ("0.2", Score(0.2)),
            ("precision=0.5", Precision(0.5)),
            ("precision=50%", Precision(0.5)),
            ("100", Count(100)),
            ("1 %", Share(0.01)),
        ] {
            assert_eq!(text.parse(), Ok(choice), "{text}");
        }
        for text in ["", "0", "-1", "1.5", "101%", "precision=2", "0%", "half", "NaN"] {
            assert!(text.parse::<AlertChoice>().is_err(), "{text}");
        }
    }
}
