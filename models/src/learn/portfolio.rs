//! A credit portfolio drawn from a seed, for demos where no data set is at hand.
//!
//! It describes nobody. The same seed gives the same bytes on every machine, and a longer table begins
//! with the rows of a shorter one. Customers under strain use more of their limit, ask for more loans and
//! pay late; these habits, and to a lesser degree income, say who stops paying. About one customer in five
//! does, and logistic regression on all columns reaches an AUC of about 0.76.

use crate::draw::{DrawWeights, RandomDraws};

/// The data set's name.
pub const NAME: &str = "credit_portfolio";

/// The column to predict: 1 for a customer who stops paying.
pub const TARGET: &str = "default";

/// Rows of the usual table.
pub const ROWS: usize = 24_000;

/// Months of history, the last one first.
const MONTHS: usize = 6;

/// A customer is at most so many months late: then the account is closed.
const MOST_LATE: u32 = 4;

/// Income of a year in the middle of the portfolio.
const MIDDLE_INCOME: f64 = 30_000.0;

/// Names of a category's levels, how frequent they are, and what they do to the logarithm of income.
type LevelProfile<const N: usize> = [(&'static str, f64, f64); N];

const EDUCATION: LevelProfile<4> = [
    ("school", 0.22, -0.2),
    ("vocational", 0.36, 0.0),
    ("college", 0.27, 0.12),
    ("university", 0.15, 0.35),
];
const EMPLOYMENT: LevelProfile<3> =
    [("employed", 0.79, 0.0), ("self_employed", 0.14, 0.1), ("unemployed", 0.07, -0.7)];
const REGION: LevelProfile<5> = [
    ("capital", 0.28, 0.15),
    ("east", 0.17, -0.05),
    ("north", 0.2, 0.0),
    ("south", 0.21, -0.05),
    ("west", 0.14, 0.0),
];

/// One customer's months, the last one first.
#[derive(Default)]
struct Month {
    late: u32,
    bill: f64,
    paid: f64,
}

/// The first `rows` customers of the portfolio of `seed`, as CSV text with a header line.
///
/// Amounts are whole numbers of one currency. `late_1` is how many months the customer was behind in the
/// last month, `late_2` in the month before, and so on; `bill_*` and `paid_*` likewise.
#[must_use]
pub fn generate(seed: u64, rows: usize) -> String {
    let months =
        |name: &str| (1..=MONTHS).map(|month| format!(",{name}_{month}")).collect::<String>();
    let mut text = format!(
        "id,age,education,employment,region,income,limit,inquiries{}{}{},{TARGET}\n",
        months("late"),
        months("bill"),
        months("paid")
    );
    let mut draw = RandomDraws::new(seed, "credit portfolio", 0);
    let weights = (weights(&EDUCATION), weights(&EMPLOYMENT), weights(&REGION));
    for row in 1..=rows {
        text.push_str(&format!("c{row:07}"));
        customer(&mut draw, &weights, &mut text);
    }
    text
}

/// Whether this column tells of a month before the last one.
#[must_use]
pub fn is_older(column: &str) -> bool {
    let month = column.rsplit_once('_').and_then(|(_, month)| month.parse::<usize>().ok());
    month.is_some_and(|month| month > 1)
}

fn weights<const N: usize>(levels: &LevelProfile<N>) -> DrawWeights {
    DrawWeights::new(levels.iter().map(|(_, weight, _)| *weight))
}

/// Draws one customer and writes all columns but the first.
fn customer(
    draw: &mut RandomDraws,
    (by_education, by_employment, by_region): &(DrawWeights, DrawWeights, DrawWeights),
    text: &mut String,
) {
    let age = (21.0_f64 + libm::exp(draw.normal(2.9, 0.5))).min(84.0);
    let (education, _, learned) = EDUCATION[draw.weighted(by_education)];
    let (employment, _, earned) = match EMPLOYMENT[draw.weighted(by_employment)] {
        _ if age >= 66.0 => ("retired", 0.0, -0.3),
        drawn => drawn,
    };
    let (region, _, local) = REGION[draw.weighted(by_region)];
    let wealth = draw.normal(0.0, 0.35) + learned + earned + local;
    let income = round_to(100.0, MIDDLE_INCOME * libm::exp(wealth));
    let limit = round_to(500.0, income * libm::exp(draw.normal(-1.2, 0.4))).max(500.0);

    let strain = draw.normal(0.0, 1.0) - 0.4 * wealth;
    let inquiries = (0..6).filter(|_| draw.chance(logistic(0.6 * strain - 2.0))).count();
    let usage = logistic(0.9 * strain + draw.normal(-0.5, 0.6));
    let months = history(draw, strain, usage, limit);

    let late = months.first().map_or(0, |month| month.late);
    let months_late = months.iter().filter(|month| month.late > 0).count();
    let score = -2.47
        + if late > 0 { 1.2 } else { 0.0 }
        + 0.35 * f64::from(late)
        + 0.2 * months_late as f64
        + 0.9 * usage
        + 0.2 * inquiries as f64
        - 0.4 * wealth;
    let defaults = draw.chance(logistic(score));

    text.push_str(&format!(
        ",{:.0},{education},{employment},{region},{income:.0},{limit:.0},{inquiries}",
        round_to(1.0, age)
    ));
    months.iter().for_each(|month| text.push_str(&format!(",{}", month.late)));
    months.iter().for_each(|month| text.push_str(&format!(",{:.0}", month.bill)));
    months.iter().for_each(|month| text.push_str(&format!(",{:.0}", month.paid)));
    text.push_str(if defaults { ",1\n" } else { ",0\n" });
}

/// The months of a customer who uses about the share `usage` of `limit`.
fn history(draw: &mut RandomDraws, strain: f64, usage: f64, limit: f64) -> [Month; MONTHS] {
    let slips = logistic(1.1 * strain - 3.4);
    let pays_all = draw.chance(0.35);
    let mut months: [Month; MONTHS] = Default::default();
    let mut late = 0;
    for month in months.iter_mut().rev() {
        late = match late {
            0 => u32::from(draw.chance(slips)),
            _ if draw.chance(0.3) => 0,
            _ => (late + 1).min(MOST_LATE),
        };
        let bill = round_to(1.0, limit * usage * draw.uniform(0.8, 1.2));
        let paid = match late {
            0 if pays_all => bill,
            0 => round_to(1.0, bill * draw.uniform(0.04, 0.4)),
            _ => 0.0,
        };
        *month = Month { late, bill, paid };
    }
    months
}

fn logistic(x: f64) -> f64 {
    1.0 / (1.0 + libm::exp(-x))
}

fn round_to(unit: f64, x: f64) -> f64 {
    libm::rint(x / unit) * unit
}

#[cfg(test)]
mod tests {
    use sha2::{Digest as _, Sha256};

    use super::*;
    use crate::learn::pooled::pooled_logistic;
    use crate::rows::data::Dataset;
    use crate::rows::split::hold_out;
    use crate::schema_file::inference::infer::{Hints, infer_schema};
    use crate::table::{Table, number};

    #[test]
    fn a_seed_gives_the_same_bytes_everywhere() {
        let small = generate(1, 500);
        let frozen = "d45bc6faa978f95f88a68b5430634d74027daf427d412b5e109e97be8e13e6d6";
        assert_eq!(hex::encode(Sha256::digest(&small)), frozen);
        assert!(generate(1, 600).starts_with(&small));
        assert_ne!(generate(2, 500), small);
    }

    #[test]
    fn one_in_five_stops_paying_and_the_columns_say_who() {
        for seed in 0..3 {
            let table = Table::parse(generate(seed, 8000).as_bytes()).unwrap();
            let schema = infer_schema(&table, TARGET, &Hints::default()).unwrap();
            assert_eq!((schema.columns.len(), schema.numeric_columns()), (25, 22));
            let (train, test) = hold_out(&table, 0).unwrap();
            let part = |rows: &[usize]| Dataset::new(&table, &schema, rows).unwrap();
            let (train, test) = (part(&train), part(&test));
            let rate = train.labels.iter().sum::<u32>() as f64 / train.rows as f64;
            assert!((0.18..0.22).contains(&rate), "{rate}");
            let area = pooled_logistic(&schema, &train, &test).unwrap().auc;
            assert!((0.72..0.80).contains(&area), "seed {seed}: {area}");
        }
    }

    #[test]
    fn amounts_fit_together() {
        let table = Table::parse(generate(3, 2000).as_bytes()).unwrap();
        let column = |name: &str| table.position(name).unwrap();
        for row in 0..table.rows() {
            let value = |name: &str| number(table.text(row, column(name))).unwrap();
            assert!((21.0..=84.0).contains(&value("age")) && value("limit") >= 500.0);
            for month in 1..=MONTHS {
                let of = |name: &str| value(&format!("{name}_{month}"));
                assert!(of("paid") <= of("bill") && of("bill") <= 1.2 * value("limit") + 1.0);
                assert!(of("late") == 0.0 || of("paid") == 0.0);
            }
        }
    }
}
