//! Tests the rules one by one, without a store or a service.

mod defaults;
mod limit;

use std::sync::Arc;

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::{AuthorityKey, Manifest, Protection};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::workload::{ColumnKind, Workload};

use super::rules::{Approval, RULES, Rule, StoredFacts, apply};
use crate::api::JobSpec;
use crate::input::checks::reject_table_as_vectors;
use crate::party::{DataSource, PartyError};
use crate::policy::decision::Decision;
use crate::policy::owner_rules::OwnerRules;
use crate::sample_jobs::{counts, name, texts};
use crate::schema_file::SchemaDocument;
use crate::table::TableOrigin;

const TARGET: &str = "target = 'fraud'\nclasses = ['no', 'yes']";
const SCHEMA: &str = "target = 'fraud'\nclasses = ['no', 'yes']\ncolumns = [
    { name = 'amount', kind.numeric = { min = 0, max = 1024 } },
    { name = 'channel', kind.category.levels = ['shop', 'web'] }]";
const NOISE: &str = "privacy = { data_set = 'd', epsilon = 1.0 }";
const AMOUNTS: &str = "histogram = { column = 'amount', edges = [100, 500] }";
const SUM: &str = "privacy = { data_set = 'd', epsilon = 1.0, clip = 0.001 }
    sum = { dim = 3, max_abs = 1000 }";

const WEAKER: [Protection; 6] = [
    Protection::SharedNoise,
    Protection::Sealed,
    Protection::Exact,
    Protection::Vectors,
    Protection::Vertical,
    Protection::Payments,
];

fn create(job: JobSpec, authorities: u8) -> Result<Manifest, Rejection> {
    let keys = |byte| Identity::from_bytes(&[byte; 64]);
    let authority = |byte| AuthorityKey::of(&name(&format!("a{byte}")), 0, &keys(byte));
    job.into_manifest(
        name("t"),
        keys(9).verify_key(),
        (1..=authorities).map(authority).collect(),
        [0; 16],
    )
}

fn read_job(text: &str) -> Result<Manifest, Rejection> {
    create(JobSpec::read(text).unwrap_or_else(|error| panic!("{text}\n{error}")), 2)
}

fn make_job(keys: &str) -> Manifest {
    read_job(&format!("format = 2\ntitle = 't'\nmax_parties = 5\nquorum = 5\n{keys}")).unwrap()
}

fn make_trees(settings: &str, schema: &str) -> Manifest {
    make_job(&format!("sealed = true\n[boost]\n{settings}\n[boost.schema]\n{schema}"))
}

/// Returns sealed trees as an aggregator of an earlier release made them.
fn make_retired_trees(edition: u8) -> Manifest {
    let mut job = make_trees("", SCHEMA);
    let Workload::Boost(trees) = &mut job.workload else { panic!("no trees") };
    trees.edition = edition;
    job.protocol = quorate_protocols::sealed::find_protocol(&job.workload);
    job
}

fn read_example(file: &str) -> String {
    let path = format!("{}/../tests/jobs/files/{file}", env!("CARGO_MANIFEST_DIR"));
    std::fs::read_to_string(path).unwrap()
}

fn set_flags(edit: impl FnOnce(&mut OwnerRules)) -> OwnerRules {
    let mut owner = OwnerRules::default();
    edit(&mut owner);
    owner
}

fn parse_schema(text: &str) -> Option<Arc<SchemaDocument>> {
    Some(Arc::new(SchemaDocument::parse(text, "schema").unwrap()))
}

fn decide(consents: &[Protection]) -> OwnerRules {
    let consents = consents.iter().copied().collect();
    let decision = Decision { consents, schema: Some(SCHEMA.to_owned()), ..Decision::private(4.0) };
    OwnerRules::default().under(Some(decision)).unwrap()
}

fn allow_sealed() -> OwnerRules {
    decide(&[Protection::Sealed])
}

fn allow_any_job() -> OwnerRules {
    OwnerRules::default().under(Some(Decision::any_job())).unwrap()
}

fn describe_new(owner: &OwnerRules) -> StoredFacts {
    let (party, minima) = (name("bureau"), owner.to_policy());
    StoredFacts {
        party,
        minima,
        authorities: 1,
        approval: Approval::Missing,
        has_joined: false,
        is_new: true,
        has_unknown_start: false,
        beyond_limit: None,
        forest: None,
    }
}

fn find_objection(owner: &OwnerRules, job: &Manifest) -> String {
    let verdict = apply(RULES, owner, job, &describe_new(owner));
    verdict.err().map(|error| error.to_string()).unwrap_or_default()
}

fn keep_rules(is_kept: impl Fn(&str) -> bool) -> Vec<Rule> {
    RULES.iter().filter(|rule| is_kept(rule.name)).copied().collect()
}

#[test]
fn each_rule_is_alone_in_rejecting_some_job() {
    let lax = allow_any_job;
    let (trees, vertical) = (|keys| make_trees(keys, SCHEMA), read_example("vertical-trees.toml"));
    let lone = vertical.replace("[vertical]", "[vertical]\nlone_changes = true");
    let exact = make_job(&format!("exact = true\n[boost.schema]\n{SCHEMA}"));
    let customers = parse_schema(&format!("customer = 'card'\n{SCHEMA}"));
    let mails = ("mail", ColumnKind::Category { levels: texts(&["anna@example.com"]) });
    let named = Manifest {
        workload: counts([mails], "fraud", 1000),
        ..make_job(&format!("exact = true\n{AMOUNTS}"))
    };
    let pair = format!("title = 't'\nmax_parties = 2\nquorum = 2\nexact = true\n{AMOUNTS}");
    let score = |key_holder: Option<&str>| {
        let mut job =
            read_job(&read_example("payments.toml").replace("\"network\"", "\"bureau\"")).unwrap();
        let Workload::Payments(spec) = &mut job.workload else { panic!("no payments job") };
        *spec = spec.clone().keep_forest().to_scoring(Hash([1; 32]).into());
        key_holder
            .into_iter()
            .for_each(|party| *spec = spec.clone().add_key_holder(name(party), 1));
        job
    };
    let cases = [
        ("O1", lax(), read_job(&vertical.replace("bureau", "broker")).unwrap()),
        ("O3", allow_sealed(), make_trees("", &SCHEMA.replace("'shop'", "'rare'"))),
        ("O4", allow_sealed(), trees("min_rows = 1")),
        ("O5", set_flags(|owner| owner.minima.k_min = 3), make_job(AMOUNTS)),
        ("O8", set_flags(|own| own.schema = customers), make_job(&format!("{NOISE}\n{AMOUNTS}"))),
        ("O9", lax(), named),
        ("O10", lax(), make_retired_trees(6)),
        ("O11", allow_sealed(), trees("")),
        ("O12", lax(), read_job(&lone).unwrap()),
        ("O13", lax(), trees("")),
        ("O14", lax(), read_job(&pair).unwrap()),
        ("O15", lax(), score(Some("holder"))),
        ("O16", lax(), score(None)),
        ("O17", lax(), trees("")),
        (
            "O18",
            set_flags(|owner| owner.max_queries = Some(99_999))
                .under(Some(Decision::any_job()))
                .unwrap(),
            read_job(&read_example("payments.toml").replace("bank05", "bureau")).unwrap(),
        ),
        ("O2", allow_sealed(), exact),
    ];
    assert!(RULES.iter().map(|rule| rule.name).eq(cases.iter().map(|case| case.0)));
    for (rule, owner, job) in cases {
        let stored = StoredFacts {
            authorities: if rule == "O17" { 3 } else { 1 },
            has_unknown_start: rule == "O11",
            forest: (rule == "O16").then_some(None),
            beyond_limit: (rule == "O13").then(|| Rejection::new(Code::BudgetSpent, "")),
            ..describe_new(&owner)
        };
        assert!(apply(RULES, &owner, &job, &stored).is_err(), "{rule}");
        let verdict = apply(&keep_rules(|name| name != rule), &owner, &job, &stored);
        assert!(verdict.is_ok(), "{rule}: {verdict:?}");
    }
}

#[test]
fn only_a_running_threshold_or_payments_job_may_have_one_of_two_authorities() {
    let owner = OwnerRules::default();
    let is_accepted = |job: &Manifest, has_joined: bool, is_new: bool| {
        let stored = StoredFacts { authorities: 2, has_joined, is_new, ..describe_new(&owner) };
        apply(&keep_rules(|name| name == "O17"), &owner, job, &stored).is_ok()
    };
    for file in ["threshold.toml", "payments.toml", "sum.toml"] {
        let mut job = read_job(&read_example(file)).unwrap();
        assert!(is_accepted(&job, false, true), "{file}");
        job.authorities.truncate(1);
        assert!(!is_accepted(&job, false, true) && !is_accepted(&job, false, false), "{file}");
        assert_eq!(is_accepted(&job, true, false), file != "sum.toml", "{file}");
    }
}

#[test]
fn no_flag_loosens_a_decision() {
    for mut owner in [allow_sealed(), decide(&[])] {
        (owner.seen_alone, owner.allow_reuse) = (true, true);
        for job in [make_job(SUM), make_job(&format!("exact = true\n{AMOUNTS}"))] {
            assert!(find_objection(&owner, &job).contains("needs your consent"));
        }
        let mut other = owner.clone();
        other.schema = parse_schema(&SCHEMA.replace("1024", "2048"));
        assert!(owner.to_reading().is_ok());
        assert!(matches!(other.to_reading(), Err(PartyError::Config(_))));
    }
}

#[test]
fn a_consent_to_exact_scores_opens_no_table() {
    let consents = [Protection::Payments, Protection::Exact].into();
    let owner = OwnerRules::default().under(Some(Decision { consents, ..Decision::private(4.0) }));
    let counts = make_job(&format!("exact = true\n{AMOUNTS}"));
    assert!(find_objection(&owner.unwrap(), &counts).contains("needs your consent to exact"));
}

#[test]
fn only_noise_that_hides_a_party_lets_two_parties_add_vectors() {
    let privacy = |unit: &str| format!("privacy = {{ clip = 1.0, unit = '{unit}' }}");
    for (keys, quorum, is_admitted) in [
        (String::new(), 3, true),
        (String::new(), 2, false),
        (privacy("record"), 2, false),
        (privacy("party"), 2, true),
        (privacy("party").replace('}', ", epsilon = 9.0, delta = 1e-3 }"), 2, false),
    ] {
        let sum = "sum = { dim = 3, max_abs = 1000 }";
        let job =
            read_job(&format!("title = 't'\nmax_parties = 3\nquorum = {quorum}\n{keys}\n{sum}"))
                .unwrap();
        let said = find_objection(&OwnerRules::default(), &job);
        assert_eq!(
            (said.is_empty(), said.contains("--seen-alone")),
            (is_admitted, !is_admitted),
            "{keys}"
        );
        assert_eq!(find_objection(&set_flags(|owner| owner.seen_alone = true), &job), "");
    }
}

#[test]
fn no_setting_aims_sealed_trees_at_one_row() {
    let number = "kind.numeric = { offset = 0.0, scale_log2 = 10 }";
    let only = |columns: &str| format!("{TARGET}\ncolumns = [{{ {columns} }}]");
    let (same, other) = (SCHEMA.to_owned(), "\"amount\" twice, or not as");
    let twice = format!("name = 'amount', {number} }}, {{ name = 'aMount', {number}");
    assert_eq!(find_objection(&allow_sealed(), &make_trees("", SCHEMA)), "");
    for (settings, schema, reason) in [
        ("subsample = 0.5", same.clone(), "subsample is 0.5"),
        ("colsample = 0.01", same.clone(), "colsample is 0.01"),
        ("max_step = 0.001", same.clone(), "max_step is 0.001"),
        ("sketch = false", same.clone(), "sketch = true"),
        ("class_weights = [0.001, 1.0]", same, "magnify single rows"),
        ("", only(&twice), "\"aMount\" twice"),
        ("", only("name = 'amount', kind.category.levels = ['0..37']"), other),
        ("", only("name = 'amount', kind.numeric = { offset = 37.0, scale_log2 = -9 }"), other),
        ("", only("name = 'amount', kind = 'weekday'"), "or not as"),
        ("", only(&format!("name = 'amount', {number}")), "leaves out more than"),
        ("", only(&format!("name = 'Fraud', {number}")), "the column \"Fraud\""),
        ("", SCHEMA.replace("'shop'", "'rare'"), "\"channel\" twice, or not as"),
        ("", SCHEMA.replace("['no'", "['rare', 'no'"), "not the target and classes"),
        ("", SCHEMA.replace("'no'", "'never'"), "not the target and classes"),
    ] {
        let said = find_objection(&allow_sealed(), &make_trees(settings, &schema));
        assert!(said.contains("BELOW_MINIMA") && said.contains(reason), "{reason}: {said}");
    }
}

#[test]
fn noise_lets_no_job_past_the_schema_file() {
    let trees = |target: &str, range: &str| {
        let column = format!("{{ name = 'amount', kind.numeric = {{ {range} }} }}");
        format!("[boost.schema]\n{target}\ncolumns = [{column}]")
    };
    let (channel, whole) = ("target = 'channel'\nclasses = ['web', 'shop']", "min = 0, max = 1024");
    for (table, fault) in [
        (AMOUNTS.to_owned(), ""),
        ("histogram = { column = 'fraud', levels = ['yes'] }".to_owned(), ""),
        ("histogram = { column = 'name', levels = ['a'] }".to_owned(), "column \"name\""),
        (trees(TARGET, whole), ""),
        (trees(TARGET, "min = 6, max = 8"), "\"amount\" twice, or not as"),
        (trees(channel, whole), "not the target"),
    ] {
        let said = find_objection(&allow_sealed(), &make_job(&format!("{NOISE}\n{table}")));
        assert!(said.contains(fault) && said.is_empty() == fault.is_empty(), "{table}: {said}");
    }
}

#[tokio::test]
async fn no_party_sends_a_table_as_vectors() {
    let (folder, job) = (tempfile::tempdir().unwrap(), make_job(SUM));
    let is_rejected = async |owner: &OwnerRules, text: &str| {
        let file = folder.path().join("rows.csv");
        std::fs::write(&file, text).unwrap();
        let source = DataSource::from(TableOrigin::File(file));
        reject_table_as_vectors(owner, &job, &source).await.is_err()
    };
    let (table, vectors) = ("amount,channel,fraud\n1,2,0\n", "1,2,0\n");
    for mut owner in [OwnerRules::default(), decide(&[Protection::Vectors]), allow_any_job()] {
        assert!(is_rejected(&owner, table).await && !is_rejected(&owner, vectors).await);
        owner.schema = parse_schema(SCHEMA);
        assert!(is_rejected(&owner, vectors).await);
    }
}
