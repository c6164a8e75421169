//! Tests the checks W18 to W20, which bind a scoring job to its forest.

use quorate_protocols::internal::ForestLedger;
use quorate_protocols::job::{AuthorityKey, Manifest, ThresholdSpec};
use quorate_protocols::workload::{PaymentsJobSpec, Workload};

use super::*;

#[test]
fn a_scoring_job_answers_queries_and_no_message_of_a_training() {
    let training = trained();
    let figures = with(terms(5, 3), |figures| figures.max_rows = 0);
    let (accounts, cells) = (training.ledgers.clone(), training.cells.clone());
    let mut sim = Sim::with(figures, accounts, Vec::new(), cells, 0);
    assert_eq!((sim.network.phase(), sim.queue.len()), (VersionPhase::Trained, 0));
    for role in [bank(0), name("authority")] {
        for message in &training.seen[&role] {
            sim.rejects.clear();
            sim.deliver(&role, message.clone());
            assert_eq!(only_reject(&sim).1, Code::WrongState, "{}", message.name());
            assert_eq!(sim.rejects[0].1.detail, "a scoring job has only queries");
        }
    }
    sim.queue.clear();
    let (payment, scores) = (&training.payments[0], [0.1, 0.4, 0.7]);
    let got = sim.query(0, payment.banks.each_ref(), vec![asked(&sim, payment, &scores)]);
    let class = sim.classes(payment).into_iter().max().unwrap();
    assert_eq!((got, sim.charges), (Ok(Some(vec![scores[usize::from(class)]])), vec![]));
}

fn make_training() -> Manifest {
    let spec = PaymentsJobSpec {
        network: name("network"),
        banks: (0..3).map(bank).collect(),
        class_bits: 2,
        trees: 3,
        depth: 2,
        part_rows: 8,
        rows_per_account: 10,
        max_rows: 100,
        versions: 0,
        queries: QueryLimits { total: 10, per_window: 6, window_ms: 1000, per_account: 3 },
        strict: false,
        alert_at: None,
    };
    let authority = name("authority");
    let keys = vec![AuthorityKey::of(&authority, 0, &identity(&authority))];
    let (aggregator, workload) = (VerifyKey([1; 32]), Workload::Payments(spec));
    let plain = Manifest::plain(name("lab"), aggregator, keys, PROTOCOL_ID, workload);
    Manifest { threshold: Some(ThresholdSpec { holders: 3, threshold: 2 }), ..plain }
}

#[test]
fn a_scoring_job_needs_the_terms_of_a_forest_that_the_role_has_trained_and_not_retired() {
    type Change = fn(&mut Manifest, &mut PaymentsJobSpec);
    let training = make_training();
    let mut ledger = ForestLedger::open(&training).unwrap();
    let make_scoring = |change: Change| {
        let Workload::Payments(spec) = &training.workload else { panic!() };
        let (mut job, mut spec) = (training.clone(), spec.to_scoring(training.hash().into()));
        change(&mut job, &mut spec);
        Manifest { workload: Workload::Payments(spec), ..job }
    };
    let why = |ledger: Option<&ForestLedger>, job: &Manifest, requires_noise| {
        ForestLedger::admit(ledger, job, requires_noise).err().map(|why| why.detail)
    };
    let scoring = make_scoring(|_, _| {});
    assert_eq!(ForestLedger::identify(&scoring), ForestLedger::identify(&training));
    assert_eq!(ForestLedger::open(&scoring), None);
    assert_eq!(why(Some(&ledger), &scoring, false), None);
    let with_holder = make_scoring(|_, spec| *spec = spec.clone().add_key_holder(name("a"), 4));
    assert_eq!(why(Some(&ledger), &with_holder, false), None);
    assert!(why(None, &scoring, false).unwrap().contains("was not trained with this store"));
    assert!(why(Some(&ledger), &scoring, true).unwrap().contains("without noise"));
    let changes: [Change; 12] = [
        |_, spec| spec.network = name("other"),
        |_, spec| spec.banks.push(name("other")),
        |_, spec| spec.class_bits = 3,
        |_, spec| spec.queries.total += 1,
        |_, spec| spec.queries.per_account += 1,
        |_, spec| spec.queries.per_window += 1,
        |_, spec| spec.queries.window_ms = 1,
        |job, _| job.authorities[0].name = name("other"),
        |job, _| job.quorum += 1,
        |job, _| job.k_min += 1,
        |job, _| job.colluders += 1,
        |job, _| job.threshold = Some(ThresholdSpec { holders: 3, threshold: 3 }),
    ];
    for change in changes {
        assert!(why(Some(&ledger), &make_scoring(change), false).unwrap().contains("has other"));
    }
    assert!(ledger.retire() && !ledger.retire());
    assert!(why(Some(&ledger), &scoring, false).unwrap().contains("is retired"));
    assert_eq!(ledger.book_sides(1, 1).unwrap_err().code, Code::BudgetSpent);
}

#[test]
fn a_ledger_books_up_to_each_limit_and_a_refusal_books_nothing() {
    let mut party = ForestLedger::open(&make_training()).unwrap();
    let mut authority = party.clone();
    let spent = Some(Code::BudgetSpent);
    for (sides, most, code) in [(2, 4, spent), (19, 3, None), (2, 1, spent), (1, 1, None)] {
        assert_eq!(party.book_sides(sides, most).err().map(|why| why.code), code);
    }
    let limited = Some(Code::RateLimited);
    for (payments, now_ms, code) in [
        (6, 5000, None),
        (1, 5999, limited),
        (1, 0, limited),
        (5, 6000, spent),
        (4, 6000, None),
        (1, 9000, spent),
    ] {
        assert_eq!(authority.book_payments(payments, now_ms).err().map(|why| why.code), code);
    }
    assert_eq!((party.count_payments_left(), authority.count_payments_left()), (0, 0));
}
