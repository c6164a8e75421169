use std::fmt::Write as _;
use std::sync::Arc;

use quorate_protocols::workload::{ColumnRole, DEFAULT_CODE, RealTarget, WeightBounds};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::*;
use crate::learn::evaluate::wanted::GroupingRule;
use crate::learn::metrics::average_precision;
use crate::learn::plaintext_reference::alone;
use crate::learn::reasons::Reasons;
use crate::schema_file::inference::infer::infer_schema;

/// Payments whose fraud depends on the shared columns, and on `device`, which the joint model lacks.
pub(super) fn payments(seed: u64, rows: usize) -> String {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut draw = || f64::from(rng.next_u32() % 10_000) / 10_000.0;
    let mut text = "device,amount,age,channel,fraud\n".to_owned();
    for _ in 0..rows {
        let [device, amount, age, channel, luck] = [(); 5].map(|()| draw());
        let odds = -6.0 + 5.0 * amount * age + 4.0 * device + f64::from(channel < 0.3);
        let age = if age < 0.05 { String::new() } else { age.to_string() };
        let channel = if channel < 0.3 { "web" } else { "shop" };
        let fraud = u8::from(luck < 1.0 / (1.0 + libm::exp(-odds)));
        writeln!(text, "{device},{amount},{age},{channel},{fraud}").unwrap();
    }
    text
}

fn origin(text: String) -> TableOrigin {
    TableOrigin::Program(Arc::new(move |options| Table::parse_with(text.as_bytes(), options)))
}

pub(super) fn read(text: &str, workload: &Workload) -> Dataset {
    Fitted::new(&Table::parse(text.as_bytes()).unwrap(), workload, "").unwrap().rows
}

pub(super) fn train_joint(change: impl FnOnce(BoostSpec) -> BoostSpec) -> ModelFile {
    let text = payments(1, 6000);
    let hints = Hints { ignored: vec!["device".into()], ..Hints::default() };
    let schema = infer_schema(&Table::parse(text.as_bytes()).unwrap(), "fraud", &hints).unwrap();
    let spec = BoostSpec { trees: 12, learning_rate: 0.2, ..BoostSpec::default_for(schema) };
    let workload = Workload::Boost(change(spec));
    ModelFile {
        format: FORMAT,
        job: Hex32([1; 32]),
        title: "joint".into(),
        state: alone(&workload, &DEFAULT_CODE, &read(&text, &workload)).unwrap(),
        workload,
        code: DEFAULT_CODE,
        history: Vec::new(),
        authorities: Vec::new(),
        held_out: Vec::new(),
        noise: None,
    }
}

pub(super) type Outcome = Result<(ModelDocument, AdaptReport), LearnError>;

fn run(joint: &ModelFile, rows: usize, validation: Option<String>) -> (Outcome, Vec<String>) {
    adapt_to(&joint.clone().into(), payments(1, rows), validation)
}

pub(super) fn adapt_to(
    joint: &ModelDocument,
    table: String,
    validation: Option<String>,
) -> (Outcome, Vec<String>) {
    let input = AdaptInput {
        table: origin(table),
        validation: validation.map(origin),
        options: ReadOptions::default(),
        schema: SchemaDocument::default(),
        hints: Hints::default(),
        kept: Vec::new(),
        keeps_own_trees: false,
    };
    let mut warnings = Vec::new();
    let outcome = adapt(joint, &input, &mut |event| match event {
        AdaptEvent::Warning(text) => warnings.push(text),
        AdaptEvent::Step(_) => {}
    });
    (outcome, warnings)
}

pub(super) fn score(model: &ModelFile, text: &str) -> Vec<f64> {
    let scores = model.scores(&read(text, &model.workload)).unwrap();
    scores.iter().map(|own| own[own.len() - 1]).collect()
}

#[test]
fn trees_keep_their_scores_on_the_bins_of_another_training() {
    let later = payments(2, 2000);
    for edition in 1..=4 {
        let joint = train_joint(|spec| BoostSpec { edition, ..spec });
        let other = train_joint(|spec| BoostSpec { bins: 7, seed: 1, ..spec });
        let [(spec, first), (_, second)] = [&joint, &other].map(|model| match &model.workload {
            Workload::Boost(spec) => (spec, Ensemble::new(spec, trees(&model.state).unwrap())),
            _ => unreachable!("boosted trees"),
        });
        let spec = own_settings::choose_settings(spec, spec.schema.clone(), 2000);
        let score_trees = |ensemble: Ensemble| {
            let (workload, state) = ensemble.to_model(&spec);
            score(&ModelFile { workload, state, ..joint.clone() }, &later)
        };
        assert_eq!(score_trees(first.align(&spec, &second)), score(&joint, &later));
        let odds = |share: f64| libm::log(share / (1.0 - share));
        let both = score(&joint, &later).into_iter().zip(score(&other, &later));
        for (mean, (one, other)) in
            score_trees(first.mix(&spec, &second, 0.5)).into_iter().zip(both)
        {
            assert!((2.0 * odds(mean) - odds(one) - odds(other)).abs() < 1e-7);
        }
    }
}

#[test]
fn an_adapted_model_beats_the_joint_one_and_stays_at_the_party() {
    let joint = train_joint(|spec| BoostSpec { held_out_permille: 200, ..spec });
    let (outcome, warnings) = run(&joint, 2000, None);
    let (model, report) = outcome.unwrap();
    assert!(report.unseen && !warnings.contains(&SEEN_ROWS.to_owned()), "{warnings:?}");
    assert_eq!(report.own_columns, ["device"]);
    let later = payments(2, 4000);
    let rows = read(&later, &model.workload);
    let frauds = Vec::from_iter(rows.labels.iter().map(|label| *label == 1));
    let [before, after] =
        [&joint, &model].map(|own| average_precision(&score(own, &later), &frauds));
    assert!(after > before + 0.05, "{before} {after}");

    let file: ModelDocument = serde_json::from_value(model.document(None).unwrap().into()).unwrap();
    assert_eq!(file, model);
    assert!(file.evaluation().is_some_and(|known| !known.alerts.is_empty()));
    GroupingRule::default().of_document(&file).unwrap().check().unwrap();
    let row = rows.select(&[0]);
    let odds: f64 = Reasons::new(&file, &row).unwrap().rows[0].iter().sum();
    assert!((1.0 / (1.0 + libm::exp(-odds)) - file.scores(&row).unwrap()[0][1]).abs() < 1e-9);
    assert!(joint.check_shareable().is_ok() && file.check_shareable().is_err());
    assert!(crate::learn::continued::continued(&file, None).is_err());
}

#[test]
fn the_report_says_whether_the_joint_model_may_have_seen_the_rows() {
    let joint = train_joint(|spec| spec);
    let (outcome, warnings) = run(&joint, 1500, None);
    let (model, report) = outcome.unwrap();
    assert!(
        warnings.contains(&SEEN_ROWS.to_owned()) && report.to_string().contains("MAY HAVE SEEN")
    );
    assert_eq!((model.evaluation(), report.rows_chosen.as_str()), (None, "drawn at random"));
    let (model, report) = run(&joint, 1500, Some(payments(2, 700))).0.unwrap();
    assert_eq!((report.unseen, model.evaluation().map(|known| known.rows)), (true, Some(700)));
    let (outcome, warnings) = run(&joint, 1500, Some(payments(2, 20)));
    assert_eq!(outcome.unwrap().1.kept, Candidate::Mixed);
    assert!(warnings.iter().any(|text| text.starts_with("your own columns are not used")));
    let error = run(&joint, 1500, Some(payments(1, 700))).0.unwrap_err().to_string();
    assert!(error.starts_with("700 of the 700 validation rows are also training rows"), "{error}");
}

#[test]
fn later_rows_judge_and_the_schema_file_decides_the_own_columns() {
    let joint = train_joint(|spec| spec);
    let text = payments(1, 1500);
    let more = |at: usize| match at {
        0 => "day,card,secret,branch".to_owned(),
        _ => format!("2026-05-{:02},{},{},{}", 1 + (at - 1) / 50, at / 3, at % 11, at % 4),
    };
    let text =
        text.lines().enumerate().map(|(at, line)| format!("{},{line}\n", more(at))).collect();
    let schema = "customer = 'card'\nignore.secret = true\ncolumns = [{ name = 'branch', kind.category.levels = ['0', '1'] }]";
    let input = AdaptInput {
        table: origin(text),
        validation: None,
        options: ReadOptions::default(),
        schema: SchemaDocument::parse(schema, "schema").unwrap(),
        hints: Hints::default(),
        kept: Vec::new(),
        keeps_own_trees: false,
    };
    let (model, report) = adapt(&joint.into(), &input, &mut drop).unwrap();
    assert_eq!(report.rows_chosen, "dated from 2026-05-22, of new customers");
    assert_eq!(report.own_columns, ["branch", "device"]);
    assert_eq!(model.schema().unwrap().category("branch").unwrap().1.as_ref(), ["0", "1"]);
}

#[test]
fn a_declared_weight_is_no_input() {
    let joint = train_joint(|spec| spec).into();
    let weigh = |line: &str| match line.rsplit_once(',').unwrap().1 {
        "fraud" => format!("w,{line}\n"),
        label => format!("{},{line}\n", if label == "1" { 1 } else { 10 }),
    };
    let mut schema = SchemaDocument::default();
    let kind = ColumnKind::Role(ColumnRole::Weight(WeightBounds::new(10.0, Some(1.0))));
    schema.file.columns.push(Column { name: "w".into(), kind });
    let input = AdaptInput {
        table: origin(payments(1, 600).lines().map(weigh).collect()),
        validation: None,
        options: ReadOptions::default(),
        schema,
        hints: Hints::default(),
        kept: Vec::new(),
        keeps_own_trees: false,
    };
    assert_eq!(adapt(&joint, &input, &mut drop).unwrap().1.own_columns, ["device"]);
}

#[test]
fn a_numeric_target_and_a_monotone_column_keep_their_meaning() {
    let joint = train_joint(|mut spec| {
        spec.schema.classes.clear();
        let kind = ColumnKind::Role(ColumnRole::Decreasing);
        spec.schema.columns.push(Column { name: "amount".into(), kind });
        BoostSpec { real: Some(RealTarget { offset: 0.5, scale_log2: 0 }), ..spec }
    });
    let (model, report) = run(&joint, 1500, Some(payments(2, 1500))).0.unwrap();
    assert!(report.kept != Candidate::Joint && report.to_string().contains("RMSE"));
    let error = run(&joint, 1500, Some(payments(2, 9))).0.unwrap_err().to_string();
    assert!(error.starts_with("the 9 validation rows are too few"), "{error}");
    let rows = (0..100).map(|step| format!("0.9,{},0.9,web,0\n", f64::from(step) / 100.0));
    let scores =
        score(&model, &format!("device,amount,age,channel,fraud\n{}", String::from_iter(rows)));
    assert!(scores.is_sorted_by(|a, b| a >= b), "{scores:?}");
}
