//! The plots of one model, for its report page.

use core::fmt;

use maud::{Html, html};
use quorate_client::api::Evaluation;
use quorate_pages::{BarPart, HtmlTable, Plot, SvgChart, figure, make_curve};

/// The most columns that the page shows.
const COLUMNS: usize = 10;

/// What is known about a model. Each part that is known becomes one figure.
#[derive(Debug, Default)]
pub(super) struct ModelPlots {
    /// The name of a measure of quality, and whether less is better.
    pub(super) measure: (&'static str, bool),
    /// Each bank with that measure of its own and of the joint model.
    pub(super) banks: Vec<(String, [f64; 2])>,
    /// The figures of the validation rows.
    pub(super) evaluation: Option<Evaluation>,
    /// Columns with their shares, the most important first.
    pub(super) importance: Vec<(String, f64)>,
    /// Whether these are shares of the contributions on the banks' rows, and not of the gain.
    pub(super) counts_contributions: bool,
}

impl ModelPlots {
    pub(super) fn render(&self) -> Html {
        // A chart escapes its own labels.
        html! {
            div.plots {
                @if !self.banks.is_empty() { (Html::from_already_escaped(figure(|f| self.draw_gains(f)))) }
                @if let Some(known) = self.evaluation.as_ref().filter(|known| !known.alerts.is_empty()) {
                    (Html::from_already_escaped(figure(|f| draw_precision(f, known))))
                    (Html::from_already_escaped(figure(|f| draw_calibration(f, known))))
                }
                @if self.importance.iter().any(|(_, share)| *share > 0.0) { (self.render_importance()) }
            }
        }
    }

    fn draw_gains(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (measure, is_less_better) = self.measure;
        let part = |name, value: fn(f64, f64) -> f64| BarPart {
            name,
            values: self.banks.iter().map(|(_, [own, joint])| value(*own, *joint)).collect(),
        };
        let mut changes: [fn(f64, f64) -> f64; 2] =
            [|own, joint| own - joint, |own, joint| joint - own];
        if is_less_better {
            changes.reverse();
        }
        let chart = SvgChart {
            id: "gains",
            title: &format!("Each bank's gain, in {measure}"),
            description: "The table above has the same figures.".to_owned(),
            x_name: "bank",
            labels: &Vec::from_iter(self.banks.iter().map(|(name, _)| name.clone())),
            events: &[],
            show: |value| format!("{value:.2}"),
        };
        let parts = [
            part("both models", f64::min),
            part("the own model is better by", changes[0]),
            part("the joint model is better by", changes[1]),
        ];
        chart.bars(f, &parts)
    }

    fn render_importance(&self) -> Html {
        let basis =
            if self.counts_contributions { "contributions on the banks' rows" } else { "gain" };
        let most = self.importance.first().map_or(1.0, |(_, share)| *share);
        let table = HtmlTable::new(self.importance.iter().take(COLUMNS))
            .heading("", |(column, _)| column)
            .markup("", |(_, share)| {
                let percent = format!(" {:.0} %", 100.0 * share);
                html! { meter max=(format_args!("{most:.4}")) value=(format_args!("{share:.4}")) {} (percent) }
            });
        html! { figure { h3 { "The columns that matter, by their share of the " (basis) } (table) } }
    }
}

fn draw_precision(f: &mut fmt::Formatter<'_>, known: &Evaluation) -> fmt::Result {
    let share = known.cases().unwrap_or(0) as f64 / known.rows as f64;
    let points = known.alerts.iter().map(|bin| (bin.recall, bin.precision));
    Plot {
        id: "precision",
        title: "Precision against recall",
        description: "The share of right alerts, as the threshold falls and more cases are found.",
        x_name: "recall",
        logarithmic: false,
        curves: &[
            make_curve("guessing", [(0.0, share), (1.0, share)]),
            make_curve("model", points),
        ],
    }
    .draw_shares(f)
}

fn draw_calibration(f: &mut fmt::Formatter<'_>, known: &Evaluation) -> fmt::Result {
    let bins = || known.calibration.iter();
    let most = bins().map(|bin| bin.predicted.max(bin.observed)).fold(0.0, f64::max);
    Plot {
        id: "calibration",
        title: "Calibration: the observed share of cases",
        description: "Rows with similar scores, and the share of cases among them.",
        x_name: "predicted probability",
        logarithmic: false,
        curves: &[
            make_curve("ideal", [(0.0, 0.0), (most, most)]),
            make_curve("model", bins().map(|bin| (bin.predicted, bin.observed))),
        ],
    }
    .draw_shares(f)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_client::learn::held_out::CalibrationBin;

    #[test]
    fn calibration_has_round_ticks_and_a_straight_diagonal() {
        let bin = |(predicted, observed)| CalibrationBin { predicted, observed, rows: 50 };
        let calibration = [(0.0013, 0.0), (0.021, 0.017), (0.37, 0.4)].map(bin).into();
        let known = Evaluation { calibration, ..Evaluation::default() };
        let plot = fmt::from_fn(|f| draw_calibration(f, &known)).to_string();
        for anchor in ["middle", "end"] {
            let texts = plot
                .split("</text>")
                .filter_map(|text| text.rsplit_once(&format!("\"{anchor}\">")));
            assert_eq!(
                Vec::from_iter(texts.map(|text| text.1).take(5)),
                ["0", "0.1", "0.2", "0.3", "0.4"]
            );
        }
        assert!(plot.contains("d=\"M76.0 194.0L548.0 20.0\""), "{plot}");
    }
}
