//! Offers a private bank random jobs, and counts by itself what each row has paid.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use quorate_protocols::machine::Output;
use quorate_protocols::policy::{Mechanism, Unit};
use quorate_protocols::workload::WorkloadKind;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::super::gate::Gate;
use super::*;
use crate::accountant::Accountant;
use crate::policy::decision::MonthlyBudgets;
use crate::store::{Batch, Store};
use crate::table::Table;

const LIMIT: f64 = 4.0;
const SEEDS: u64 = 6;
const OFFERS: usize = 100;
const STEPS: &str = "rounds = 2\nmax_rows = 1000\nmodel.logistic.l2 = 0.001
    steps = { unit = 'record', clip = 1.0, learning_rate = 1.0, momentum = 0.0 }
    local = { epochs = 1, batch = 0, learning_rate = 1.0, prox_mu = 0.0 }";
/// The rules that the limit needs. At a private bank, some of the others repeat them.
const NEEDED: [&str; 3] = ["O2", "O8", "O13"];

/// A part of the accounting that a test breaks.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Mutant {
    None,
    /// A job whose noise hides a party pays as if it hid a row.
    PartyAsRow,
    /// Only the last month of a window pays.
    LastMonth,
    /// A period that the job names pays.
    JobsName,
    /// The party reads the rows of all months.
    AllRows,
    /// What the party spent before its decision is forgotten.
    FreshStart,
}

#[derive(Debug, PartialEq)]
enum Fault {
    AboveLimit,
    StoppedHalfway,
}

fn pick<T: Copy>(rng: &mut ChaCha20Rng, options: &[T]) -> T {
    options[rng.next_u32() as usize % options.len()]
}

fn draw_job(rng: &mut ChaCha20Rng, number: usize) -> Result<Manifest, Rejection> {
    let with_schema =
        |kind: &str, keys: &str| format!("[{kind}]\n{keys}\n[{kind}.schema]\n{SCHEMA}");
    let table = match rng.next_u32() % 16 {
        0 => return read_job(&read_example("vertical.toml")),
        1 => return read_job(&read_example("payments.toml").replace("bank05", "bureau")),
        2 => "sum = { dim = 3, rounds = 4, max_abs = 1000 }".to_owned(),
        3 => "average = { dim = 3, rounds = 2, max_rows = 100 }".to_owned(),
        4 => AMOUNTS.replace("amount", pick(rng, &["amount", "card"])),
        5 => with_schema("bayes", "max_rows = 1000"),
        6 => with_schema("tree", "depth = 2\nmax_rows = 1000"),
        7 => with_schema("stats", ""),
        8 => with_schema("evaluate", "score = 'amount'"),
        9 => with_schema("train", STEPS),
        12 | 13 => with_schema("train", &STEPS.replace("record", "party")),
        10 => format!("[tune.boost.schema]\n{SCHEMA}"),
        11 => with_schema("boost", "trees = 2\ndepth = 2\nheld_out_permille = 200"),
        _ => with_schema("boost", "trees = 2\ndepth = 2"),
    };
    let fresh = format!("set-{number}");
    let (data_set, epsilon) =
        (pick(rng, &["default", "2026-03", &fresh]), pick(rng, &[1, 2, 4, 40]));
    let more = ["", "", "", ", mechanism = 'laplace'", ", unit = 'party'", ", delta = 0.001"];
    let (more, epsilon) = (pick(rng, &more), f64::from(epsilon) * pick(rng, &[0.25, 0.9]));
    // The steps and the noise of a training have one unit.
    let more = if table.contains("unit = 'party'") { ", unit = 'party'" } else { more };
    let noise = format!(
        "privacy = {{ data_set = '{data_set}', epsilon = {epsilon:.3}, clip = 1.0{more} }}"
    );
    let parties = pick(rng, &[3, 4, 6]);
    let shared = format!("shared_noise = true\n{noise}");
    read_job(&format!(
        "title = '{number}'\nmax_parties = {parties}\nquorum = {parties}\n\
         colluders = {}\n{}\n{table}",
        pick(rng, &[0, 1]),
        pick(rng, &[&noise, &noise, &noise, &noise, &shared, "exact = true"]),
    ))
}

static JOBS: LazyLock<Vec<Manifest>> = LazyLock::new(|| {
    let rng = &mut ChaCha20Rng::seed_from_u64(0);
    (0..).filter_map(|number| draw_job(rng, number).ok()).take(2 * OFFERS).collect()
});

/// Returns the rho of one round against all other parties, for a customer with so many `rows`.
fn count_rho(job: &Manifest, rows: f64) -> f64 {
    let kind = WorkloadKind::from(&job.workload);
    let is_bounded = job.workload.schema().is_some() && kind != WorkloadKind::Payments;
    let Some(noise) = job.privacy.noise().filter(|_| is_bounded) else { return f64::INFINITY };
    let stated = 0.5 / noise.multiplier.powi(2);
    if job.workload.has_private_trees() {
        return stated;
    }
    let shares = match job.version {
        Manifest::WHOLE_NOISE_VERSION => 1,
        _ => job.quorum.max(job.k_min + job.colluders) - job.colluders - 1,
    };
    let reach = if noise.unit == Unit::Party { 2.0 } else { rows };
    match noise.mechanism {
        Mechanism::Laplace if shares > 1 => f64::INFINITY,
        _ => stated * f64::from(shares) * reach * reach,
    }
}

/// Returns the most rounds that one row enters. A training row of private trees is not in their validation round.
fn count_entered_rounds(job: &Manifest) -> u32 {
    let has_validation_round = job.workload.has_private_trees() && job.workload.holds_out();
    job.workload.rounds() - u32::from(has_validation_round)
}

/// Converts at delta 1e-6 (Canonne, Kamath and Steinke, NeurIPS 2020, corollary 13).
fn to_epsilon(rho: f64) -> f64 {
    let bound =
        |order: f64| order * rho + (1e6 / order).ln() / (order - 1.0) + (1.0 - 1.0 / order).ln();
    (101..3000).map(|order| bound(f64::from(order) / 100.0)).fold(f64::INFINITY, f64::min)
}

/// Returns the lines that the party's reader keeps of a table with a row for each month.
fn list_counted_rows(owner: &OwnerRules, mutant: Mutant) -> Vec<u64> {
    let rows = (1..=6).map(|month| format!("2026-0{month}-15,7,web,no,c{month}\n"));
    let text = format!("day,amount,channel,fraud,card\n{}", String::from_iter(rows));
    let origin = TableOrigin::Program(Arc::new(move |how| Table::parse_with(text.as_bytes(), how)));
    let mut source = DataSource::from(origin);
    if mutant != Mutant::AllRows {
        source = source.under(&owner.to_reading().unwrap());
    }
    let table = source.origin.read(&source.options).unwrap();
    (0..table.rows()).map(|row| table.line(row)).collect()
}

/// Returns the rules of one run. The owner also changes the window, which frees no budget.
fn draw_owner(rng: &mut ChaCha20Rng, seed: u64, mutant: Mutant) -> OwnerRules {
    let months = (!seed.is_multiple_of(3)).then(|| MonthlyBudgets {
        column: "day".to_owned(),
        order: None,
        window: pick(rng, &[1, 2, 3]),
        since: if mutant == Mutant::FreshStart { "2025-12" } else { "2026-06" }.to_owned(),
    });
    let customer = if seed.is_multiple_of(2) { "" } else { "customer = 'card'\n" };
    let schema = Some(format!("{customer}{SCHEMA}"));
    let names = ["2026-02", "2026-03", "2026-04", "2026-06", "2026-6", "default", "other"];
    let flags = set_flags(|owner| {
        owner.data_set = Some(name(pick(rng, &names)));
        owner.auto_join = true;
        owner.seen_alone = pick(rng, &[false, true]);
    });
    // The first store has the default policy, under which an owner who names no job gives no vectors.
    let decision = (seed > 0).then(|| Decision { schema, months, ..Decision::private(LIMIT) });
    flags.under(decision).unwrap()
}

/// Charges all rounds of a job, and returns whether the budgets have paid.
async fn pay(accountant: &Accountant, store: &Store, job: &Manifest) -> bool {
    let charges = (0..job.workload.rounds()).filter_map(|round| job.charge(round));
    let charges = Vec::from_iter(charges.map(Output::<(), ()>::Charge));
    let Ok((batch, _turn)) = accountant.settle(store, &charges, Batch::new()).await else {
        return false;
    };
    store.commit(batch).await.unwrap();
    true
}

/// Returns the kinds of the admitted jobs and the highest epsilon of a row, or the first fault.
async fn offer_jobs(rules: &[Rule], mutant: Mutant) -> Result<(BTreeSet<String>, f64), Fault> {
    let (mut kinds, mut highest, party) = (BTreeSet::new(), 0f64, name("bureau"));
    for seed in 0..SEEDS {
        let (folder, rng) = (tempfile::tempdir().unwrap(), &mut ChaCha20Rng::seed_from_u64(seed));
        let store = Store::open(folder.path()).await.unwrap();
        let before = make_job(&format!("{NOISE}\n[boost]\ntrees = 2\n[boost.schema]\n{SCHEMA}"));
        assert!(pay(&Accountant::new(None, Some(name("earlier"))), &store, &before).await);
        let earlier = count_rho(&before, 1.0) * f64::from(before.workload.rounds());
        let mut paid = BTreeMap::new();
        let mut jobs = Vec::from_iter(JOBS.iter());
        for number in 0..OFFERS {
            let job = jobs.swap_remove(rng.next_u32() as usize % jobs.len());
            let owner = draw_owner(rng, seed, mutant);
            let accountant = &Accountant::new(Some(0.0), owner.data_set.clone());
            let minima = &owner.to_policy();
            let gate = Gate {
                party: &party,
                owner: &owner,
                minima,
                authorities: 1,
                is_approved: false,
                store: &store,
                accountant,
            };
            if gate.judge(rules, job).await.is_err() {
                continue;
            }
            let mut terms = gate.find_terms(job).await.unwrap();
            match mutant {
                Mutant::PartyAsRow => terms.factor = Some(1.0),
                Mutant::LastMonth => terms.budgets = Vec::from_iter(terms.budgets.pop()),
                Mutant::JobsName => {
                    terms.budgets.truncate(1);
                    terms.budgets[0].name = name(&format!("20{}-01", 30 + number % 70));
                }
                _ => {}
            }
            accountant.bind(job.hash(), terms);
            if !pay(accountant, &store, job).await {
                return Err(Fault::StoppedHalfway);
            }
            let rows = if seed.is_multiple_of(2) { 1.0 } else { 20.0 };
            for line in list_counted_rows(&owner, mutant) {
                let rho = paid.entry(line).or_insert(earlier);
                *rho += count_rho(job, rows) * f64::from(count_entered_rounds(job));
                highest = highest.max(to_epsilon(*rho));
            }
            // The orders of `to_epsilon` lie on a grid.
            if highest > LIMIT + 1e-4 {
                return Err(Fault::AboveLimit);
            }
            kinds.insert(format!("{:?}", WorkloadKind::from(&job.workload)));
        }
        store.close().await;
    }
    Ok((kinds, highest))
}

#[tokio::test]
async fn no_sequence_of_jobs_takes_a_row_above_the_limit() {
    for rules in [RULES.to_vec(), keep_rules(|name| NEEDED.contains(&name))] {
        let (kinds, highest) = offer_jobs(&rules, Mutant::None).await.unwrap();
        assert!(kinds.len() >= 5 && highest > 0.95 * LIMIT, "{kinds:?} {highest}");
    }
}

#[test]
fn undated_jobs_count_for_earlier_months_and_for_those_that_have_not_begun() {
    let (column, since) = ("day".to_owned(), "2025-06".to_owned());
    let months = Some(MonthlyBudgets { column, order: None, window: 1, since });
    let decision = Decision { months, ..Decision::private(LIMIT) };
    let budgets = decision.list_budgets(&name("2025-06")).unwrap();
    let counts = ["2025-06", "2025-07", "2099-01"].map(|month| budgets.overlaps(month, "default"));
    assert_eq!(counts, [true, false, true]);
}

#[tokio::test]
async fn the_count_finds_each_missing_rule() {
    for rule in NEEDED {
        let others = keep_rules(|name| NEEDED.contains(&name) && name != rule);
        assert!(offer_jobs(&others, Mutant::None).await.is_err(), "{rule}");
    }
}

#[tokio::test]
async fn the_count_finds_each_fault_of_the_accounting() {
    use Mutant::{AllRows, FreshStart, JobsName, LastMonth, PartyAsRow};
    for mutant in [PartyAsRow, LastMonth, JobsName, AllRows, FreshStart] {
        assert_eq!(offer_jobs(RULES, mutant).await, Err(Fault::AboveLimit), "{mutant:?}");
    }
}
