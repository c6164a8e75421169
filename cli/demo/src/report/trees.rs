//! What boosted trees rest on, and how far their probabilities can be believed.

use quorate_pages::{Html, HtmlTable, Plot, figure, make_curve};

use super::page::arrange;

/// Groups of rows with similar predictions.
const GROUPS: usize = 10;
/// Columns that are shown.
const COLUMNS: usize = 15;

/// What the page of boosted trees shows beside the others.
#[derive(Clone, Debug)]
pub struct TreeFigures {
    /// Columns and their shares of the contributions.
    importance: Vec<(String, f64)>,
    /// Mean predicted probability and observed share of the second of two classes.
    calibration: Vec<(f64, f64)>,
    /// The name of each bank, and the AUC of its own trees.
    own_aucs: Vec<(String, f64)>,
    joint_auc: f64,
}

impl TreeFigures {
    /// Columns by importance; and of held-out rows the probability of the second of two classes, and whether they are of
    /// it.
    #[must_use]
    pub fn new(importance: Vec<(String, f64)>, mut rows: Vec<(f64, bool)>) -> Self {
        rows.sort_by(|a, b| a.0.total_cmp(&b.0));
        let group = |rows: &[(f64, bool)]| {
            let count = rows.len() as f64;
            let predicted: f64 = rows.iter().map(|(chance, _)| chance).sum();
            let observed = rows.iter().filter(|(_, own)| *own).count() as f64;
            (predicted / count, observed / count)
        };
        let calibration = rows.chunks(rows.len().div_ceil(GROUPS).max(1)).map(group).collect();
        Self { importance, calibration, own_aucs: Vec::new(), joint_auc: f64::NAN }
    }

    pub(crate) fn with_own_aucs(self, own_aucs: Vec<(String, f64)>, joint_auc: f64) -> Self {
        Self { own_aucs, joint_auc, ..self }
    }

    pub(super) fn render(&self) -> String {
        let round = |predicted: f64| (predicted * 100.0).round() / 100.0;
        let observed =
            self.calibration.iter().map(|(predicted, share)| (round(*predicted), *share));
        let ideal = self.calibration.iter().map(|(predicted, _)| (round(*predicted), *predicted));
        let calibration = Plot {
            id: "calibration",
            title: "Calibration on held-out rows",
            description: "Observed share of the positive class by predicted probability, in ten groups of rows.",
            x_name: "predicted probability",
            logarithmic: false,
            curves: &[make_curve("observed", observed), make_curve("ideal", ideal)],
        };
        let importance = HtmlTable::new(self.importance.iter().take(COLUMNS))
            .heading("column", |(column, _)| column)
            .markup("share of the contributions on held-out rows", |(_, share)| {
                Html::from_already_escaped(format!(
                    "<meter value=\"{share:.4}\"></meter> {:.1} %",
                    100.0 * share
                ))
            });
        let mut figures = vec![figure(|f| calibration.draw(f))];
        figures.push(figure(|f| write!(f, "<h3>Importance</h3>{importance}")));
        if !self.own_aucs.is_empty() {
            let table = HtmlTable::new(&self.own_aucs)
                .heading("bank", |(bank, _)| bank)
                .number("alone", |(_, auc)| format!("{auc:.4}"))
                .number("joint", |_| format!("{:.4}", self.joint_auc));
            figures.push(figure(|f| write!(f, "<h3>AUC on held-out rows</h3>{table}")));
        }
        arrange("Trees", &figures)
    }
}
