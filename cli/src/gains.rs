//! The table that ends every training: each bank's own result beside the joint one.

use quorate_client::internal::{BankScores, Gain, GainFigures, PairedScores, Verdict};
use quorate_client::judge::compare::JointAndOwn;
use serde_json::{Value, json};
use unicode_width::UnicodeWidthStr as _;

/// Stands for a figure that too few rows support.
const NO_FIGURE: &str = "-";

/// Smaller numbers are rounding errors.
const MOST_DECIMALS: usize = 15;

/// The name of the line for all banks together.
pub(crate) const ALL: &str = "all";

const WITHIN_BANKS: &str = "The line `all` ranks all rows in one list, which also rewards a model for knowing each bank's rate. \
    The verdict compares the models within each bank.";

const ADAPTED: &str = "AP adapted is that of the joint model mixed with a bank's own trees, as by `quorate model adapt`.";

/// The gain of each bank that has enough rows, and of all together.
#[derive(Default)]
pub(crate) struct Gains {
    pub(crate) banks: Vec<Option<Gain>>,
    pub(crate) all: Option<Gain>,
    /// The same for each bank's adapted model in place of the joint one.
    pub(crate) adapted: Option<Box<Self>>,
}

/// Returns the gain of an adapted model as JSON, with its figures under the key `adapted`.
pub(crate) fn describe_adapted(gain: Option<Gain>) -> Value {
    let mut value = json!(gain);
    if let Some(keys) = value.as_object_mut()
        && let Some(figures) = keys.remove("joint")
    {
        keys.insert("adapted".to_owned(), figures);
    }
    value
}

impl Gains {
    pub(crate) fn judge(banks: Vec<PairedScores>) -> Self {
        let own = Vec::from_iter(
            banks.iter().map(|scores| scores.has_enough().then(|| scores.judge()).flatten()),
        );
        let all =
            if let [Some(only)] = own[..] { Some(only) } else { PairedScores::join(banks).judge() };
        Self { banks: own, all, adapted: None }
    }

    /// As [`Self::judge`], with the adapted models if all banks have one.
    pub(crate) fn judge_adapted(banks: Vec<BankScores>) -> Self {
        let mut joint = Vec::new();
        let mut adapted = Vec::new();
        for scores in banks {
            joint.push(scores.joint);
            adapted.push(scores.adapted);
        }
        let adapted = Option::from_iter(adapted).map(Self::judge).map(Box::new);
        Self { adapted, ..Self::judge(joint) }
    }

    /// Lists the gain of each bank, and then that of all.
    fn list_lines(&self) -> impl Iterator<Item = Option<Gain>> {
        self.banks.iter().copied().chain([self.all])
    }

    /// Returns for whom a model is better or worse than the model alone.
    fn describe_verdicts(&self, names: &[&str], within_chance: &str) -> String {
        // With one party, the line for all banks would repeat its verdict.
        let names = names.iter().copied().chain((names.len() > 1).then_some("all together"));
        let lines = Vec::from_iter(names.zip(self.list_lines()));
        let list = |(words, verdict): (&str, Verdict)| {
            let has_verdict =
                |gain: &Option<Gain>| gain.is_some_and(|gain| gain.verdict == verdict);
            let found = lines.iter().filter(|(_, gain)| has_verdict(gain));
            let names = Vec::from_iter(found.map(|(name, _)| *name));
            (!names.is_empty()).then(|| format!("{words} for {}", names.join(", ")))
        };
        let parts = [
            ("better", Verdict::Better),
            (within_chance, Verdict::WithinChance),
            ("worse", Verdict::Worse),
        ];
        Vec::from_iter(parts.into_iter().filter_map(list)).join("; ")
    }

    /// Returns which model a bank should score with, given the `file` of the joint one.
    pub(crate) fn recommend(&self, file: &str) -> Option<String> {
        let all = self.all?;
        let adapted = self.adapted.as_ref().and_then(|gains| gains.all);
        let adapted = adapted.filter(|own| !own.loses() && own.compared[1] > all.compared[1]);
        Some(match (adapted, all.loses()) {
            (Some(_), _) => format!(
                "Each bank should score with its adapted model, which did best here: `quorate model adapt {file} TABLE` writes it."
            ),
            (None, true) => {
                "Each bank should keep its own model, because the joint one did no better here."
                    .to_owned()
            }
            (None, false) => format!("Score with the joint model, {file}, which did best here."),
        })
    }

    /// Returns a warning if the joint model loses to the banks' own on average.
    pub(crate) fn warn_of_loss(&self) -> Option<String> {
        let all = self.all.filter(|all| all.loses())?;
        let ((measure, _), _) = all.figures.find_main();
        let [alone, joint] = all.compared.map(|value| show_digits(value, 3));
        let chance =
            if all.verdict == Verdict::WithinChance { ", which can be chance" } else { "" };
        Some(format!(
            "the joint model does no better than the model alone: its mean {measure} within the banks is {joint} instead of \
             {alone}{chance}. Try more rows or another --model; a higher --epsilon helps too, but reveals more about each row"
        ))
    }
}

/// A further column, with the average precision that each bank and then all get from another model.
pub(crate) struct OtherModel<'a> {
    pub(crate) heading: &'static str,
    pub(crate) name: &'static str,
    pub(crate) precisions: &'a [Option<f64>],
}

/// Returns a number with at least so many `decimals`, and with more if it would otherwise show fewer than three digits.
fn show_digits(value: f64, decimals: usize) -> String {
    let shows_enough = |decimals: &usize| {
        let text = format!("{value:.decimals$}");
        text.trim_start_matches(['-', '0', '.']).len() >= 3
    };
    let decimals = (decimals..=MOST_DECIMALS).find(shows_enough).unwrap_or(decimals);
    format!("{value:.decimals$}")
}

/// Returns the heading and the text of each cell. Scripts may read them by position, so new ones come last.
fn list_cells(
    gain: &Gain,
    others: impl Iterator<Item = (&'static str, Option<f64>)>,
) -> Vec<(&'static str, String)> {
    let figure = |value: f64| format!("{value:.3}");
    let mut cells = match gain.figures {
        GainFigures::Classes(JointAndOwn { rows, positives, joint, own }) => {
            let cells = [
                ("rows", Some(rows.to_string())),
                ("cases", positives.map(|cases| cases.to_string())),
                ("AP alone", own.average_precision.map(figure)),
                ("AP joint", joint.average_precision.map(figure)),
                ("AUC alone", Some(figure(own.auc))),
                ("AUC joint", Some(figure(joint.auc))),
            ];
            cells.into_iter().filter_map(|(heading, cell)| Some((heading, cell?))).collect()
        }
        GainFigures::Number(errors) => vec![
            ("rows", errors.rows.to_string()),
            ("RMSE alone", show_digits(errors.own_rmse, 4)),
            ("RMSE joint", show_digits(errors.joint_rmse, 4)),
        ],
    };
    cells.extend(
        others.map(|(heading, value)| (heading, value.map_or(NO_FIGURE.to_owned(), figure))),
    );
    let show_mean = |value: f64| match gain.figures {
        GainFigures::Classes(_) => format!("{value:.4}"),
        GainFigures::Number(_) => show_digits(value, 4),
    };
    let heading = if gain.has_margins { "mean margin" } else { "mean score" };
    cells.push((heading, show_mean(gain.mean_score)));
    cells.push(("true rate", show_mean(gain.true_rate)));
    cells
}

#[derive(Debug, Default)]
pub(crate) struct GainTable {
    pub(crate) header: Vec<&'static str>,
    pub(crate) rows: Vec<Vec<String>>,
    /// The main measure, and whether less is better.
    pub(crate) measure: (&'static str, bool),
    /// Each line's name, with that measure of the own and of the joint model.
    pub(crate) pairs: Vec<(String, [f64; 2])>,
    /// One sentence on who gains.
    pub(crate) verdict: String,
    /// How to read the table.
    pub(crate) notes: Vec<String>,
}

impl GainTable {
    pub(crate) const TITLE: &str = "On each bank's rows that neither model has seen";

    /// Returns the table of the named banks, unless all together have no figures. `choices` say how their rows were chosen.
    pub(crate) fn new(
        names: &[&str],
        gains: &Gains,
        others: &[OtherModel<'_>],
        choices: &[String],
    ) -> Option<Self> {
        let (all, others) =
            (gains.all?, || others.iter().filter(|other| !other.precisions.is_empty()));
        let lines =
            names.iter().copied().zip(gains.banks.iter().copied()).chain([(ALL, Some(all))]);
        let mut table = Self { measure: all.figures.find_main().0, ..Self::default() };
        let mut small = Vec::new();
        for (at, (name, gain)) in lines.enumerate() {
            let Some(gain) = gain else {
                small.push(name);
                continue;
            };
            let mut cells = list_cells(
                &gain,
                others().map(|other| (other.heading, other.precisions.get(at).copied().flatten())),
            );
            if let Some(adapted) = &gains.adapted {
                let figures = adapted.list_lines().nth(at).flatten().map(|gain| gain.figures);
                let precision = figures.map(|figures| format!("{:.3}", figures.find_main().1[1]));
                cells.push(("AP adapted", precision.unwrap_or_else(|| NO_FIGURE.to_owned())));
            }
            table.header =
                ["bank"].into_iter().chain(cells.iter().map(|(heading, _)| *heading)).collect();
            table.rows.push(
                [name.to_owned()]
                    .into_iter()
                    .chain(cells.into_iter().map(|(_, cell)| cell))
                    .collect(),
            );
            table.pairs.push((name.to_owned(), gain.figures.find_main().1));
        }
        let verdicts = gains.describe_verdicts(names, "within chance of the model alone");
        table.verdict = format!("In {}, the joint model is {verdicts}.", table.measure.0);
        if let Some(adapted) = &gains.adapted {
            table.verdict += &format!(
                " Against the model alone, the adapted one is {}.",
                adapted.describe_verdicts(names, "within chance")
            );
        }
        table.notes.extend(describe_choices(names, choices));
        let [alone, joint] = all.figures.find_main().1;
        if (joint > alone) != (all.compared[1] > all.compared[0]) {
            table.notes.push(WITHIN_BANKS.to_owned());
        }
        table.notes.extend((!small.is_empty()).then(|| {
            format!(
                "Only the line `{ALL}` counts {}, because a line needs 10 rows of each class.",
                small.join(", ")
            )
        }));
        table
            .notes
            .extend(others().map(|other| format!("{} is that of {}.", other.heading, other.name)));
        table.notes.extend(gains.adapted.is_some().then(|| ADAPTED.to_owned()));
        Some(table)
    }

    /// Returns the table of a party that knows only its own rows, if it has enough.
    pub(crate) fn of_one_bank(name: &str, gains: &Gains, choice: &str) -> Option<Self> {
        gains.banks.first()?.as_ref()?;
        let mut table = Self::new(&[name], gains, &[], &[choice.to_owned()])?;
        // The line for all banks would repeat the first.
        table.rows.truncate(1);
        Some(table)
    }

    pub(crate) fn to_text(&self) -> String {
        let header: Vec<String> = self.header.iter().map(ToString::to_string).collect();
        let lines = || std::iter::once(&header).chain(&self.rows);
        let mut text = format!("{}:", Self::TITLE);
        for line in lines() {
            for (column, cell) in line.iter().enumerate() {
                let width = lines().map(|line| line[column].width()).max().unwrap_or(0);
                let padding = " ".repeat(width - cell.width());
                text += &if column == 0 {
                    format!("\n{cell}{padding}")
                } else {
                    format!("  {padding}{cell}")
                };
            }
        }
        text
    }
}

fn describe_choices(names: &[&str], choices: &[String]) -> Option<String> {
    let (first, each) = (
        choices.first()?,
        names.iter().zip(choices).map(|(name, choice)| format!("{choice} at {name}")),
    );
    let choice = if choices.iter().all(|own| own == first) {
        first.clone()
    } else {
        Vec::from_iter(each).join("; ")
    };
    Some(format!("These are the rows {choice}."))
}

#[cfg(test)]
mod tests {
    use quorate_client::judge::compare::ModelQuality;

    use super::*;

    #[test]
    fn small_errors_keep_their_digits() {
        let shown = [5.123e-6, 0.0, 0.0123, 812.5, -0.00104].map(|value| show_digits(value, 4));
        assert_eq!(shown, ["0.00000512", "0.0000", "0.0123", "812.5000", "-0.00104"]);
    }

    #[test]
    fn a_bank_with_too_few_cases_counts_only_in_the_line_of_all() {
        let quality = |auc| ModelQuality {
            average_precision: Some(auc / 2.0),
            recall: None,
            auc,
            log_loss: 0.0,
        };
        let gain = |rows, joint, verdict| {
            let figures = GainFigures::Classes(JointAndOwn {
                rows,
                positives: Some(31),
                joint: quality(joint),
                own: quality(0.8),
            });
            let compared = figures.find_main().1;
            Some(Gain {
                figures,
                mean_score: 0.05,
                true_rate: 0.0625,
                verdict,
                compared,
                has_margins: false,
            })
        };
        let gains = Gains {
            banks: vec![None, gain(600, 0.9, Verdict::Better)],
            all: gain(700, 0.7, Verdict::WithinChance),
            adapted: None,
        };
        let table = GainTable::new(&["small", "large"], &gains, &[], &[]).unwrap();
        let lines = [
            "bank   rows  cases  AP alone  AP joint  AUC alone  AUC joint  mean score  true rate",
            "large   600     31     0.400     0.450      0.800      0.900      0.0500     0.0625",
            "all     700     31     0.400     0.350      0.800      0.700      0.0500     0.0625",
        ];
        assert_eq!(table.to_text().lines().skip(1).collect::<Vec<_>>(), lines);
        assert_eq!(
            table.verdict,
            "In average precision, the joint model is better for large; within chance of the model alone for all together."
        );
        assert_eq!(
            table.notes,
            ["Only the line `all` counts small, because a line needs 10 rows of each class."]
        );
        assert!(
            gains.warn_of_loss().unwrap().contains("0.350 instead of 0.400, which can be chance")
        );
        assert!(gains.recommend("m.json").unwrap().contains("keep its own model"));
        let mut gains = Gains { all: gains.banks[1], ..gains };
        assert_eq!(gains.warn_of_loss(), None);
        for (auc, advice) in [(0.85, "the joint model, m.json"), (0.95, "model adapt m.json")] {
            let all = gain(600, auc, Verdict::Better);
            gains.adapted = Some(Box::new(Gains { all, ..Gains::default() }));
            assert!(gains.recommend("m.json").unwrap().contains(advice));
        }
    }
}
