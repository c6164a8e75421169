use quorate_crypto::keys::{ExchangeKey, VerifyKey};
use quorate_crypto::sum::Ring;
use quorate_protocols::job::{
    AcceptanceMinimums, AcceptancePolicy, AuthorityKey, Manifest, Outcome, ThresholdSpec,
};
use quorate_protocols::json::from_json;
use quorate_protocols::policy::{Mechanism, NoiseSpec, Unit};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{
    BayesSpec, BoostSpec, Column, ColumnKind, EvaluatedSpec, ModelSpec, PaymentsJobSpec,
    QueryLimits, Schema, StatsSpec, TrainSpec, TreeSpec, TreeTable, Workload,
};

use super::*;
use crate::encoding::validation::seed_validation_by_values;

fn spec() -> serde_json::Value {
    serde_json::json!({
        "title": "totals", "max_parties": 5, "quorum": 3,
        "sum": {"dim": 12, "max_abs": 1000}
    })
}

fn manifest(value: &serde_json::Value) -> Result<Manifest, Rejection> {
    let spec: JobSpec = from_json(value.to_string().as_bytes())?;
    let key = |name: &str, byte: u8| AuthorityKey {
        name: Name::new(name).unwrap(),
        epoch: 0,
        verify: VerifyKey([byte; 32]),
        exchange: ExchangeKey([byte; 32]),
    };
    let authorities = vec![key("b", 2), key("a", 1)];
    spec.into_manifest(Name::new("t").unwrap(), VerifyKey([9; 32]), authorities, [7; 16])
}

#[test]
fn a_short_spec_becomes_a_checked_manifest() {
    let manifest = manifest(&spec()).unwrap();
    assert_eq!(manifest.workload, Workload::Sum { dim: 12, rounds: 1, max_abs: 1000 });
    assert_eq!((manifest.scheme, manifest.ring, manifest.k_min), (1, Ring::Z64, 2));
    assert_eq!(manifest.authorities[0].name.as_str(), "a");
    assert_eq!(manifest.deadlines.grace_ms, 5000);
}

#[test]
fn a_job_that_names_a_customer_becomes_no_manifest() {
    let job = |level: &str| {
        serde_json::json!({
            "title": "statistics", "exact": true, "max_parties": 3, "quorum": 3,
            "stats": {"schema": {
                "target": "late", "classes": ["no", "yes"],
                "columns": [{"name": "payee", "kind": {"category": {"levels": ["web", level]}}}]
            }}
        })
    };
    assert!(manifest(&job("app")).is_ok());
    let named = job("anna@example.org");
    let rejection = manifest(&named).unwrap_err();
    assert_eq!(rejection.code, Code::BadManifest);
    let spec: JobSpec = from_json(named.to_string().as_bytes()).unwrap();
    assert_eq!(spec.check_values(), Err(rejection));
}

fn privacy(epsilon: f64, delta: f64) -> serde_json::Value {
    serde_json::json!({"epsilon": epsilon, "delta": delta, "clip": 10, "data_set": "d"})
}

#[test]
fn without_a_multiplier_the_least_that_fits_all_rounds_is_taken() {
    let mut value = spec();
    value["sum"]["rounds"] = 10.into();
    value["privacy"] = privacy(2.0, 1e-6);
    let noise = manifest(&value).unwrap().privacy.noise().unwrap().clone();
    assert!(noise.epsilon_of(10) <= 2.0 && noise.epsilon_of(10) > 2.0 - 1e-6);
    let less = NoiseSpec { multiplier: noise.multiplier * (1.0 - 1e-6), ..noise.clone() };
    assert!(less.epsilon_of(10) > 2.0);
    assert_eq!((noise.unit, noise.mechanism), (Unit::Record, Mechanism::Gaussian));
    // One that is given stands, and one that does not fit is refused.
    value["privacy"]["noise_multiplier"] = 50.0.into();
    assert_eq!(manifest(&value).unwrap().privacy.noise().unwrap().multiplier, 50.0);
    value["privacy"]["noise_multiplier"] = 1.0.into();
    assert!(manifest(&value).unwrap_err().detail.contains("but the job allows 2"));
}

/// Whoever creates a job chooses its epsilon. Noise hides sums, labels of vertical jobs and accounts of payments jobs only up to
/// an epsilon of 10.
#[test]
fn a_job_with_hardly_any_noise_counts_as_one_without() {
    let example = |text: &str| {
        let spec: JobSpec = toml::from_str(text).unwrap();
        serde_json::to_value(spec).unwrap()
    };
    let manifest = |mut value: serde_json::Value, place: &str, epsilon: f64| {
        *value.pointer_mut(place).unwrap() = epsilon.into();
        let spec: JobSpec = from_json(value.to_string().as_bytes()).unwrap();
        let (name, verify) = (Name::new("a").unwrap(), VerifyKey([1; 32]));
        let key = AuthorityKey { name, epoch: 0, verify, exchange: ExchangeKey([1; 32]) };
        spec.into_manifest(Name::new("t").unwrap(), VerifyKey([9; 32]), vec![key], [7; 16]).unwrap()
    };
    let mut sums = spec();
    (sums["sum"]["rounds"], sums["privacy"]) = (10.into(), privacy(1.0, 1e-6));
    let mut vertical = example(include_str!("../../../docs/examples/vertical.toml"));
    vertical["vertical"]["labels"]["noise"]["delta"] = 1e-6.into();
    let payments = example(include_str!("../../../docs/examples/payments.toml"));
    let careful = AcceptanceMinimums { require_noise: true, ..AcceptanceMinimums::default() };
    let limited = AcceptancePolicy::with_limit(AcceptanceMinimums::default(), Some(100.0));
    let strict = AcceptancePolicy::from(careful.clone());
    for (value, place) in [
        (&sums, "/privacy/epsilon"),
        (&vertical, "/vertical/labels/noise/epsilon"),
        (&payments, "/privacy/epsilon"),
    ] {
        let (hidden, shown) =
            (manifest(value.clone(), place, 10.0), manifest(value.clone(), place, 10.1));
        assert!(hidden.hides_records() && !shown.hides_records(), "{place}");
        assert_eq!(careful.check(&hidden), Ok(()));
        let rejection = careful.check(&shown).unwrap_err();
        assert_eq!(rejection.code, Code::BelowMinima);
        assert_eq!(strict.check(&shown), Err(rejection.clone()));
        assert!(
            rejection.detail.contains("epsilon 10.1") && rejection.detail.contains("--max-epsilon")
        );
        // A job that runs already goes on, and an owner's own limit decides alone.
        assert_eq!(careful.check_running(&shown), Ok(()));
        assert_eq!(limited.check(&shown), Ok(()));
        // A large delta makes the same noise look like more.
        let mut loose = value.clone();
        *loose.pointer_mut(&place.replace("epsilon", "delta")).unwrap() = 1e-3.into();
        let loose = manifest(loose, place, 9.0);
        assert!(careful.check(&loose).unwrap_err().detail.contains("at delta 1e-6"), "{place}");
        assert_eq!(careful.check_running(&loose), Ok(()));
    }
    // A generous budget for all jobs is no generous job.
    sums["privacy"]["noise_multiplier"] = 50.0.into();
    let budget = manifest(sums.clone(), "/privacy/epsilon", 100.0);
    assert!(budget.hides_records() && budget.epsilon().is_some_and(|(epsilon, _)| epsilon < 1.0));
    let exact = self::manifest(&spec()).unwrap();
    assert!(!exact.hides_records() && exact.epsilon().is_none());
}

#[test]
fn holders_default_to_the_floor_and_t_to_a_majority_over_c() {
    let spec = |holders, threshold, floor, colluders| {
        let spec = ThresholdTable { holders, threshold }.into_spec(floor, colluders);
        (spec.holders, spec.threshold)
    };
    assert_eq!(spec(None, None, 3, 0), (3, 2));
    assert_eq!(spec(None, None, 4, 1), (4, 3));
    assert_eq!(spec(None, None, 6, 4), (6, 5));
    assert_eq!(spec(None, None, 500, 2), (64, 33));
    assert_eq!(spec(Some(5), None, 3, 0), (5, 3));
    assert_eq!(spec(Some(5), Some(2), 3, 1), (5, 2));
}

#[test]
fn a_wrong_setting_is_refused_by_name() {
    type Spoil = fn(&mut serde_json::Value);
    let cases: [(Spoil, &str); 12] = [
        (|s| s["privacy"] = serde_json::json!({"epsilon": 1, "data_set": "d"}), "clip is missing"),
        (
            |s| s["privacy"] = serde_json::json!({"epsilon": 0, "clip": 1, "data_set": "d"}),
            "epsilon",
        ),
        (|s| s["privacy"] = privacy(1e-6, 1e-9), "raise epsilon"),
        (|s| s["threshold"] = serde_json::json!({"holders": 3}), "[threshold]"),
        (|s| s["quorom"] = 3.into(), "quorom"),
        (|s| s["sum"]["dims"] = 3.into(), "dims"),
        (|s| drop(s.as_object_mut().unwrap().remove("sum")), "exactly one"),
        (|s| s["scheme"] = "mife-ref".into(), "ddh-mcfe"),
        (|s| s["modulus_bits"] = 48.into(), "48"),
        (|s| s["pad_cipher"] = "rc4".into(), "rc4"),
        (|s| s["straggler_grace_seconds"] = (-1).into(), "straggler_grace_seconds"),
        (|s| s["quorum"] = 6.into(), "max_parties"),
    ];
    for (spoil, word) in cases {
        let mut value = spec();
        spoil(&mut value);
        let rejection = manifest(&value).unwrap_err();
        assert!(rejection.detail.contains(word), "{rejection}");
    }
}

#[test]
fn every_workload_has_a_table() {
    let column = Column {
        name: "c".into(),
        kind: ColumnKind::Category { levels: vec!["x".into(), "y".into()] },
    };
    let schema =
        Schema { columns: vec![column], target: "t".into(), classes: vec!["0".into(), "1".into()] };
    let workloads = [
        Workload::Sum { dim: 12, rounds: 3, max_abs: 1000 },
        Workload::Train(TrainSpec::default_for(schema.clone(), ModelSpec::LOGISTIC)),
        Workload::Train(TrainSpec::steps_for(schema.clone(), ModelSpec::Svm { l2: 0.5 })),
        Workload::Evaluated(EvaluatedSpec {
            train: TrainSpec {
                seed: seed_validation_by_values(1),
                ..TrainSpec::default_for(schema.clone(), ModelSpec::LOGISTIC)
            },
            held_out_permille: 125,
        }),
        Workload::Tree(TreeSpec::default_for(schema.clone())),
        Workload::Bayes(BayesSpec::default_for(schema.clone())),
        Workload::Boost(BoostSpec::default_for(schema.clone())),
        Workload::Stats(StatsSpec {
            schema: schema.clone(),
            by: vec![vec!["c".into(), "t".into()]],
            max_rows: 1000,
        }),
    ];
    for workload in workloads {
        let spec =
            JobSpec { exact: Some(true), ..JobSpec::of_workload("job", 3, workload.clone()) };
        let manifest = manifest(&serde_json::to_value(spec).unwrap()).unwrap();
        assert_eq!(manifest.workload, workload);
        assert_eq!(manifest.value_bits(0).unwrap(), manifest.shape(0).unwrap().bits);
    }
    let steps = TrainSpec::steps_for(schema.clone(), ModelSpec::LOGISTIC);
    let steps = JobSpec::of_workload("job", 3, Workload::Train(steps));
    let steps = serde_json::to_value(JobSpec { exact: Some(true), ..steps }).unwrap();
    let mut private = steps.clone();
    private["train"]["steps"] = serde_json::Value::Null;
    let averaged = private.clone();
    private["exact"] = false.into();
    for (mut value, share, cure) in [
        (spec(), 0.2, "a table [train] or [boost]"),
        (steps, 0.2, "`steps`"),
        (private, 0.2, "remove validation_fraction"),
        (averaged, 0.6, "0.01 to 0.5"),
    ] {
        value["validation_fraction"] = share.into();
        let rejection = manifest(&value).unwrap_err();
        assert!(rejection.detail.contains(cure), "{rejection}");
    }
    let mut two = spec();
    two["tree"] = serde_json::to_value(TreeTable::from(TreeSpec::default_for(schema))).unwrap();
    assert!(manifest(&two).unwrap_err().detail.contains("exactly one"));
}

#[test]
fn exact_trees_need_three_parties() {
    let mut spec: serde_json::Value = serde_json::to_value(
        toml::from_str::<JobSpec>(include_str!("../../../docs/examples/boost.toml")).unwrap(),
    )
    .unwrap();
    (spec["max_parties"], spec["quorum"], spec["colluders"]) = (2.into(), 2.into(), 0.into());
    spec["exact"] = true.into();
    assert!(manifest(&spec).unwrap_err().detail.contains("let three or more take part"));
    spec["max_parties"] = 3.into();
    spec.as_object_mut().unwrap().remove("quorum");
    let exact = manifest(&spec).unwrap();
    assert_eq!(exact.floor(), 3);
    spec["validation_fraction"] = 0.1.into();
    let Workload::Boost(boost) = manifest(&spec).unwrap().workload else { unreachable!() };
    assert_eq!(boost.held_out_permille, 100);
}

#[test]
fn masks_serve_as_many_parties_as_their_keys_allow() {
    let mut value = spec();
    value["scheme"] = "secagg-plus".into();
    let cases =
        [(128, 42, true), (300, 0, true), (301, 0, false), (210, 70, true), (250, 83, false)];
    for (parties, colluders, fits) in cases {
        (value["max_parties"], value["colluders"]) = (parties.into(), colluders.into());
        match manifest(&value) {
            Ok(manifest) => assert!(fits && manifest.max_parties == parties, "{parties}"),
            Err(rejection) => assert!(!fits && rejection.detail.contains("parties"), "{rejection}"),
        }
    }
}

/// A tenth of many parties may collude, whatever the job says. Jobs of earlier versions tolerate fewer, and are valid still.
#[test]
fn masks_of_many_parties_withstand_a_tenth_of_them() {
    let mut value = spec();
    (value["scheme"], value["quorum"]) = ("secagg-plus".into(), 65.into());
    for parties in [129, 200, 290, 291, 293, 295, 297, 299, 300] {
        value["max_parties"] = parties.into();
        let mut manifest = manifest(&value).unwrap();
        let own = manifest.threshold.unwrap();
        assert!(2 * own.threshold > parties + (parties / 10).min(27), "{parties}");
        assert_eq!((manifest.colluders, manifest.quorum), (0, own.threshold));
        manifest.threshold = Some(ThresholdSpec { threshold: parties / 2 + 1, ..own });
        assert_eq!(manifest.check(), Ok(()));
        manifest.threshold = Some(ThresholdSpec { threshold: parties / 2, ..own });
        assert!(manifest.check().is_err());
    }
}

#[test]
fn a_payments_job_fails_closed() {
    let banks: Vec<Name> = ["b1", "b2", "b3"].map(|name| Name::new(name).unwrap()).into();
    let spec = PaymentsJobSpec {
        network: Name::new("n").unwrap(),
        banks,
        class_bits: 2,
        trees: 50,
        depth: 6,
        part_rows: 1024,
        rows_per_account: 2,
        max_rows: 1 << 20,
        versions: 1,
        queries: QueryLimits { total: 9, per_window: 9, window_ms: 9, per_account: 9 },
        strict: false,
        alert_at: None,
    };
    let job = JobSpec {
        quorum: 3,
        exact: Some(true),
        ..JobSpec::of_workload("p", 4, Workload::Payments(spec))
    };
    let good = serde_json::to_value(job).unwrap();
    let manifest = |value: &serde_json::Value| {
        let spec: JobSpec = from_json(value.to_string().as_bytes())?;
        let (name, verify) = (Name::new("a").unwrap(), VerifyKey([1; 32]));
        let key = AuthorityKey { name, epoch: 0, verify, exchange: ExchangeKey([1; 32]) };
        spec.into_manifest(Name::new("t").unwrap(), VerifyKey([9; 32]), vec![key], [7; 16])
    };
    let made = manifest(&good).unwrap();
    assert!(made.is_payments() && made.threshold.is_some_and(|own| own.holders == 3));
    type Spoil = fn(&mut serde_json::Value);
    let cases: [(Spoil, &str); 15] = [
        (|s| s["scheme"] = "paillier".into(), "elgamal"),
        (|s| s["scheme"] = "pad".into(), "pv4fad"),
        (|s| s["modulus_bits"] = 64.into(), "32-bit"),
        (|s| s["max_parties"] = 5.into(), "one party more"),
        (|s| s["threshold"] = serde_json::json!({"holders": 2}), "one party more"),
        (|s| s["threshold"] = serde_json::json!({"threshold": 4}), "T must be"),
        (|s| s["quorum"] = 4.into(), "max(quorum, k_min + colluders)"),
        (|s| s["colluders"] = 2.into(), "max(quorum, k_min + colluders)"),
        (|s| s["payments"]["banks"] = serde_json::json!(["b2", "b1", "b3"]), "sorted by name"),
        (|s| s["payments"]["network"] = "b1".into(), "none of them the network"),
        (|s| s["payments"]["depth"] = 13.into(), "depth"),
        (|s| s["payments"]["versions"] = 2.into(), "one model version"),
        (|s| s["payments"]["rows_per_account"] = 0.into(), "rows_per_account"),
        (|s| s["payments"]["queries"]["window_ms"] = 0.into(), "window_ms"),
        (|s| s["payments"]["flags"] = 1.into(), "flags"),
    ];
    for (spoil, word) in cases {
        let mut value = good.clone();
        spoil(&mut value);
        let rejection = manifest(&value).unwrap_err();
        assert_eq!(
            rejection.code,
            if word == "flags" { Code::Malformed } else { Code::BadManifest }
        );
        assert!(rejection.detail.contains(word), "{rejection} {word}");
    }
    let mut noisy = good;
    noisy["privacy"] = serde_json::json!({"epsilon": 4, "data_set": "d", "mechanism": "laplace"});
    assert!(manifest(&noisy).unwrap_err().detail.contains("Gaussian"));
}

#[test]
fn a_clip_gets_the_proof_by_default() {
    let example = include_str!("../../../docs/examples/steps.toml");
    for (keys, is_proved) in [
        ("robust = { clip = 1.0 }", true),
        ("robust = { clip = 1.0 }\nprove_bound = false", false),
        ("robust = { clip = 1.0 }\nscheme = 'rlwe'", false),
        ("", false),
    ] {
        let schema =
            &example[example.find("[train.schema]").unwrap()..example.find("[privacy]").unwrap()];
        let job = format!(
            "title = 't'\nmax_parties = 5\nquorum = 5\nexact = true\n{keys}\n[train]\nmodel.logistic.l2 = 0.1\n{schema}"
        );
        let request = serde_json::to_value(JobSpec::read(&job).unwrap()).unwrap();
        let protocol = manifest(&request).unwrap().protocol;
        assert_eq!(protocol == quorate_protocols::proved_bound::PROTOCOL_ID, is_proved, "{keys}");
    }
}

#[test]
fn hex_has_one_spelling() {
    let text = "ab".repeat(32);
    assert_eq!(text.parse::<Hex32>().unwrap().to_string(), text);
    for bad in [text.to_uppercase(), "ab".repeat(31), "zz".repeat(32), String::new()] {
        assert_eq!(bad.parse::<Hex32>().unwrap_err().code, Code::Malformed);
    }
}

#[test]
fn outcomes_and_statuses_read_back() {
    let outcome = Outcome::Failed(Rejection::new(Code::CheckSlot, "slot 0"));
    let json = serde_json::to_string(&JobOutcome::from(&outcome)).unwrap();
    assert_eq!(json, r#"{"status":"failed","code":"CHECK_SLOT","detail":"slot 0"}"#);
    assert_eq!(from_json::<JobOutcome>(json.as_bytes()).unwrap(), (&outcome).into());
}

#[test]
fn a_job_file_names_the_class_to_find() {
    let columns = "columns = [{ name = \"a\", kind = { category = { levels = [\"x\"] } } }]";
    let read = |top: &str, beside: &str| {
        let text = format!(
            "title = \"t\"\nmax_parties = 3\nquorum = 3\n{top}\n[bayes.schema]\ntarget = \"state\"\nclasses = [\"fraud\", \
             \"ok\"]\n{beside}\n{columns}"
        );
        JobSpec::read(&text)
    };
    let classes = |job: &JobSpec| job.bayes.as_ref().unwrap().schema.classes.join(" ");
    let positive = "positive = \"ok\"";
    for (top, beside, wanted) in
        [("", "", "ok fraud"), (positive, "", "fraud ok"), ("", positive, "fraud ok")]
    {
        let mut job = read(top, beside).unwrap();
        let found = job.settle_positive().unwrap().unwrap();
        assert_eq!((classes(&job).as_str(), found.is_default), (wanted, wanted == "ok fraud"));
        // What the product writes says which class it is, so that the next reader keeps it.
        let mut again = JobSpec::read(&toml::to_string(&job.naming_positive()).unwrap()).unwrap();
        assert!(!again.settle_positive().unwrap().unwrap().is_default);
        assert_eq!(classes(&again), wanted);
    }
    assert!(read("", "positive = 7").is_err() && read("colour = 1", positive).is_err());
    let mut wrong = read("positive = \"late\"", "").unwrap();
    assert!(wrong.settle_positive().unwrap_err().detail.contains("the target has fraud, ok"));
}
