use std::sync::Arc;

use quorate_client::api::{Hex32, JobSpec, JobStatus};
use quorate_client::learn::audit::{self, wanted};
use quorate_client::learn::evaluate::wanted::GroupingRule;
use quorate_client::learn::evaluate::{self, Assessment};
use quorate_client::learn::model_file::{ModelFile, OpenedRound};
use quorate_client::learn::plaintext_reference::alone;
use quorate_client::rows::data::Dataset;
use quorate_client::schema_file::infer::{Hints, infer_schema};
use quorate_client::table::Table;
use quorate_crypto::keys::{ExchangeKey, VerifyKey};
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::model::ModelState;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{BoostSpec, DEFAULT_CODE, Workload};

use super::*;

fn manifest(workload: Workload) -> Manifest {
    let name = |text| Name::new(text).unwrap();
    let (verify, exchange) = (VerifyKey([1; 32]), ExchangeKey([1; 32]));
    let authority = AuthorityKey { name: name("notary"), epoch: 2, verify, exchange };
    let spec = JobSpec { exact: Some(true), ..JobSpec::of_workload("card <fraud>", 3, workload) };
    spec.into_manifest(name("t"), VerifyKey([9; 32]), vec![authority], [7; 16]).unwrap()
}

fn file(manifest: &Manifest, state: ModelState) -> ModelFile {
    let members: Vec<Name> = ["north", "south", "west"].map(|name| Name::new(name).unwrap()).into();
    let opened = |round| OpenedRound { round, attempt: 0, members: members.clone() };
    ModelFile::new(manifest, state, (0..3).map(opened).collect())
}

/// What a supervisor asks, and words that must stand in the answer.
const QUESTIONS: [(&str, &str); 31] = [
    ("What does it predict?", "late (0, 1)"),
    ("What kind of model is it?", "boosted trees"),
    ("What is it for?", "refunds &amp; claims"),
    ("Who answers for it?", "the model office"),
    ("How do I tell it from another one?", "<th scope=\"row\">Model</th>"),
    ("Which job made it?", "the hash of its manifest"),
    ("When was it trained?", "2026-"),
    ("What did it learn from?", "Source and period of the data"),
    ("Which columns does it see?", "<td>amount</td>"),
    ("In which range?", "number, -"),
    ("From how many rows?", "<th scope=\"row\">Rows supplied by the parties</th><td>900"),
    ("Did rows leave the banks?", "services see encrypted sums only"),
    ("Who took part?", "<td>north</td>"),
    ("In how much of it?", "3 of 3"),
    ("Who left, and why?", "Parties that left the job"),
    ("How few can stand behind a sum?", "Fewest contributors to any opened sum"),
    ("What if some collude?", "may collude"),
    ("Who approved it?", "notary"),
    ("What did the banks agree to?", "Consent of the parties"),
    ("How is it encrypted?", "<th scope=\"row\">Encryption</th>"),
    ("With which settings?", "boost.learning_rate"),
    ("How good was it in training?", "On the validation rows"),
    ("How good is it on other rows?", "On the rows that the parties supplied to"),
    ("Are these rows new?", "nothing proves that the rows are new"),
    ("And in each region?", "region south"),
    ("Has anything changed?", "Changed since the first time"),
    ("Does it treat groups alike?", "disparate impact"),
    ("What do the opened sums tell?", "The opened sums reveal"),
    ("Was noise added?", "none: the sums are exact"),
    ("Does it tell who was in the training?", "epsilon is at least"),
    ("Whose keys and software?", "signature key"),
];

/// Returns a training with two evaluations by the column `group`, which has these `levels`, and an audit.
fn make_sources(group: &str, levels: [&str; 2]) -> Sources {
    let mut text = format!("amount,{group},late\n");
    for row in 0..900u32 {
        let (amount, region) = (row * 7919 % 1000, levels[row as usize % 2]);
        text += &format!("{amount},{region},{}\n", u8::from(amount + row % 300 > 800));
    }
    let table = Table::parse(text.as_bytes()).unwrap();
    let schema = infer_schema(&table, "late", &Hints::default()).unwrap();
    let rows: Vec<usize> = (0..table.rows()).collect();
    let read = |workload: &Workload| Dataset::of_job(&table, workload, &rows).unwrap().0;

    let trees =
        BoostSpec { trees: 3, depth: 2, held_out_permille: 300, ..BoostSpec::default_for(schema) };
    let training = manifest(Workload::Boost(trees));
    let workload = &training.workload;
    let model = file(&training, alone(workload, &DEFAULT_CODE, &read(workload)).unwrap());
    let counted = |workload: Workload, count: &dyn Fn(&Dataset) -> Vec<i64>| {
        let params = count(&read(&workload));
        file(
            &Manifest { workload, ..training.clone() },
            ModelState { params, ..ModelState::default() },
        )
    };
    let apart = GroupingRule { by: vec![group.into()], groups: vec![group.into()] };
    let asked = apart.of_model(&model).unwrap();
    assert!(asked.looks_at(workload, &model.state));
    let Workload::Evaluate(spec) = asked.clone() else { panic!() };
    let evaluation = counted(asked, &|rows| evaluate::counts(&spec, rows).unwrap());
    let asked = wanted(std::slice::from_ref(&model), None).unwrap();
    assert!(asked.looks_at(workload, &model.state));
    assert!(!asked.looks_at(workload, &ModelState::default()));
    let Workload::Audit(spec) = asked.clone() else { panic!() };
    let audit = counted(asked, &|rows| audit::counts(&spec, rows, "north").unwrap());
    let held_out = Assessment::new(&evaluation).unwrap().all;

    let status = serde_json::json!({
        "job": Hex32::from(training.hash()), "title": training.title, "workload": "boost", "scheme": "pad",
        "phase": "Finished", "round": 3, "attempt": 0, "opened": 3, "rounds": 3, "floor": 3, "joined": [],
        "submitted": [], "outcome": null, "created_ms": 1_790_000_000_000u64, "ended_ms": 1_790_000_100_000u64,
    });
    let status: JobStatus = serde_json::from_value(status).unwrap();
    let job = |model: ModelFile, held_out| CheckedJob {
        status: status.clone(),
        manifest: Arc::new(training.clone()),
        model: model.into(),
        held_out,
        rows: Some(900),
        is_erased: false,
    };
    Sources {
        training: job(model, Some((held_out, true))),
        earlier: Vec::new(),
        earlier_checks: Vec::new(),
        lost: None,
        checks: vec![job(evaluation.clone(), None), job(audit, None), job(evaluation, None)],
    }
}

#[test]
fn hostile_text_in_a_title_a_name_or_a_level_stays_text() {
    let mut from = make_sources("<i>group", ["<b>north", "</td>&south"]);
    from.training.model.file.title = "</title><script>\u{202e}".to_owned();
    let said = StatedClaims { owner: Some("\"><u>".into()), ..StatedClaims::default() };
    let page = Dossier::new(&from, &said).unwrap().to_html();
    let title = "<h1>&lt;/title&gt;&lt;script&gt;\u{fffd}</h1>";
    for shown in
        [title, "&lt;i&gt;group &lt;b&gt;north", "&lt;/td&gt;&amp;south", "&quot;&gt;&lt;u&gt;"]
    {
        assert!(page.contains(shown), "{shown}: {page}");
    }
    for raw in ["<script>", "<i>", "<b>", "<u>", "&south", "\u{202e}"] {
        assert!(!page.contains(raw), "{raw}: {page}");
    }
}

#[test]
fn a_reader_with_nothing_else_finds_the_answers() {
    let mut from = make_sources("region", ["north", "south"]);
    let said = StatedClaims {
        purpose: Some("refunds & claims".into()),
        owner: Some("the model office".into()),
        data: None,
    };
    let page = Dossier::new(&from, &said).unwrap().to_html();
    for (question, answer) in QUESTIONS {
        assert!(page.contains(answer), "{question} {answer:?}\n{page}");
    }
    assert!(page.contains("card &lt;fraud&gt;") && !page.contains("<fraud>"));
    // What nobody looked at is not known, and says how to. Figures of an earlier model are no figures of this one.
    from.earlier_checks.push((from.training.status.job, from.checks.swap_remove(0)));
    from.checks.clear();
    let page = Dossier::new(&from, &StatedClaims::default()).unwrap().to_html();
    assert!(page.contains("The earlier model of job"));
    // The earlier model's fairness figures are shown, but never as those of this model.
    let title = "Decisions by group, compared with the largest group";
    let is_attributed = |(at, _): (usize, &str)| page[..at].ends_with(": ");
    assert!(page.contains(title) && page.match_indices(title).all(is_attributed));
    for how in ["add it with --purpose", "with --group", "create --audit", "in each month"] {
        assert!(page.contains(how), "{how}");
    }
}

#[test]
fn settings_have_their_standard_names() {
    let workload = serde_json::json!({ "boost": { "column_share": 0.8, "row_share": 0.5 } });
    let mut rows = Vec::new();
    super::flat("", &workload, &mut rows);
    assert_eq!(rows, [["boost.colsample", "0.8"], ["boost.subsample", "0.5"]]);
}
