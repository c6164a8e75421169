//! Measures the checks on generated card payments: honest months, and broken ones.

use std::fmt::Write as _;

use quorate_protocols::workload::{BoostSpec, DEFAULT_CODE, Workload};

use super::*;
use crate::draw::RandomDraws;
use crate::learn::infer::Hints;
use crate::learn::plaintext_reference::alone;
use crate::learn::table_read::read_all_rows;

const HEADER: &str = "id,date,amount,age,merchant,refund,fraud";

#[derive(Clone)]
struct Payment {
    id: u64,
    month: u64,
    day: usize,
    amount: f64,
    age: Option<usize>,
    merchant: u64,
    refund: f64,
    is_fraud: bool,
}

/// Returns month number `month` of a bank. Banks differ in size, growth, season and stolen cards.
fn draw_month(bank: u64, month: u64) -> Vec<Payment> {
    let mut own = RandomDraws::new(bank, "bank", 0);
    let (size, growth) = (own.uniform(1000.0, 3000.0), own.uniform(-0.02, 0.08));
    let (cards, peak) = (libm::exp(own.uniform(2.7, 4.6)), own.uniform(1.2, 2.0));
    let mut draws = RandomDraws::new(bank, "month", month);
    let season = if month % 12 == 11 { peak } else { 1.0 + 0.15 * libm::sin(month as f64 / 2.0) };
    let volume = season * libm::exp(growth * month as f64);
    let (prices, risk) = (season.sqrt(), volume * libm::exp(draws.normal(0.0, 0.3)));
    let (days, wave) = (if month % 12 == 1 { 28 } else { 30 }, draws.below(150));
    let mut payments = Vec::new();
    for day in 1..=days {
        let traffic = if (day as u64 + 2 * month) % 7 < 2 { 0.5 } else { 1.2 };
        let attacks = if (wave..wave + 3).contains(&day) { 5.0 } else { 1.0 };
        let stolen = (0..100).filter(|_| draws.chance(attacks * cards * risk / 3000.0)).count();
        // A stolen card gives ten frauds on average.
        let frauds: usize = (0..stolen).map(|_| 1 + draws.below(19)).sum();
        let honest = (0..1000).filter(|_| draws.chance(traffic * size * volume / 30_000.0)).count();
        for row in 0..honest + frauds {
            let is_fraud = row >= honest;
            // Most merchants are rare, and new ones replace them.
            let rank = libm::exp(draws.uniform(0.0, 9.0));
            #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a rank")]
            let merchant = rank as u64 + if rank > 10.0 { month * 4 } else { 0 };
            payments.push(Payment {
                id: 1_000_000 * (month + 1) + payments.len() as u64,
                month,
                day,
                amount: prices * libm::exp(draws.normal(if is_fraud { 5.0 } else { 3.5 }, 1.2)),
                age: (!draws.chance(0.05)).then(|| 18 + draws.below(60)),
                merchant,
                refund: if draws.chance(0.02) { libm::exp(draws.normal(4.0, 2.5)) } else { 0.0 },
                is_fraud,
            });
        }
    }
    payments
}

fn name_month(month: u64) -> String {
    format!("{}-{:02}", 2026 + month / 12, 1 + month % 12)
}

fn tabulate<'a>(payments: impl IntoIterator<Item = &'a Payment>) -> Table {
    let mut text = format!("{HEADER}\n");
    for Payment { id, month, day, amount, age, merchant, refund, is_fraud } in payments {
        let (month, age) = (name_month(*month), age.map_or(String::new(), |age| age.to_string()));
        let fraud = u8::from(*is_fraud);
        writeln!(text, "p{id},{month}-{day:02},{amount:.2},{age},m{merchant},{refund:.0},{fraud}")
            .unwrap();
    }
    Table::parse(text.as_bytes()).unwrap()
}

fn review(
    (month, table): (&str, &Table),
    schema: &SchemaDocument,
    (earlier, model): (&MonthRecord, Option<&ModelFile>),
) -> (MonthRecord, Vec<MonthFinding>) {
    let find_limit = &|_: &str| None;
    let export =
        MonthlyExport { month, table, schema, earlier, model, find_limit, checks_dates: true };
    export.review().unwrap()
}

fn infer(table: &Table) -> SchemaDocument {
    SchemaDocument::infer(table, Some("fraud"), &[], &Hints::default(), &[]).unwrap().0
}

fn train(table: &Table, schema: &SchemaDocument) -> ModelFile {
    let trees = BoostSpec::default_for(schema.file.to_schema().unwrap().0);
    let workload = Workload::Boost(BoostSpec { trees: 5, depth: 2, ..trees });
    let state = alone(&workload, &DEFAULT_CODE, &read_all_rows(table, &workload).unwrap()).unwrap();
    ModelFile::new(&crate::sample_jobs::exact(workload), state, Vec::new())
}

type Breakage = fn(&mut Vec<Payment>, &mut RandomDraws);

/// The ways to break the newest month, each with the cause that must be named.
const BREAKAGES: [(&str, Breakage); 5] = [
    ("late-labels", |rows, draws| {
        let known = 15 + draws.below(6);
        rows.iter_mut().for_each(|row| row.is_fraud &= row.day <= known || draws.chance(0.02));
    }),
    ("repeated-rows", |rows, draws| {
        let new_id = u64::from(draws.chance(0.5)) * 500_000;
        rows.extend(rows.clone().into_iter().map(|row| Payment { id: row.id + new_id, ..row }));
    }),
    ("other-unit", |rows, _| rows.iter_mut().for_each(|row| row.amount *= 100.0)),
    ("missing-values", |rows, _| rows.iter_mut().for_each(|row| row.age = None)),
    ("reversed-labels", |rows, _| rows.iter_mut().for_each(|row| row.is_fraud ^= true)),
];

/// Runs twelve months of so many banks, and breaks two months of each in every way. Returns the
/// honest months that stopped, and for each cause the broken months that stopped with it.
fn run_banks(banks: u64) -> (Vec<String>, BTreeMap<&'static str, u64>) {
    let (mut stopped, mut found) = (Vec::new(), BTreeMap::new());
    for bank in 0..banks {
        let (start, width) = (bank % 12, [1, 3, 6][usize::try_from(bank % 3).unwrap()]);
        let months = Vec::from_iter((start..start + 12).map(|month| draw_month(bank, month)));
        let (schema, mut record) = (infer(&tabulate(&months[0])), MonthRecord::default());
        let model = train(&tabulate(&months[0]), &schema);
        let mut draws = RandomDraws::new(bank, "breakage", 0);
        let broken = [1 + draws.below(5), 6 + draws.below(6)];
        for (at, month) in (start..start + 12).map(name_month).enumerate() {
            let older = || months[(at + 1).saturating_sub(width)..at].iter().flatten();
            let stops = |table: &Table, record: &MonthRecord| {
                let (next, findings) =
                    review((&month, table), &schema, (record, (at > 0).then_some(&model)));
                (next, findings.into_iter().filter(|own| own.severity > Severity::Unusual))
            };
            if broken.contains(&at) {
                let tables = BREAKAGES.map(|(cause, spoil)| {
                    let mut rows = months[at].clone();
                    spoil(&mut rows, &mut draws);
                    (cause, tabulate(&[older().cloned().collect(), rows].concat()))
                });
                let stale = tabulate(months[at.saturating_sub(width)..at].iter().flatten());
                for (cause, table) in tables.into_iter().chain([("other-month", stale)]) {
                    let is_named = stops(&table, &record).1.any(|own| own.cause == cause);
                    *found.entry(cause).or_default() += u64::from(is_named);
                }
            }
            let (next, mut faults) = stops(&tabulate(older().chain(&months[at])), &record);
            stopped.extend(faults.next().map(|own| format!("bank {bank}, {month}: {}", own.text)));
            record = serde_json::from_str(&serde_json::to_string(&next).unwrap()).unwrap();
        }
    }
    println!("honest months that stopped: {stopped:#?}\nbroken months with their cause: {found:?}");
    (stopped, found)
}

fn check_months(banks: u64) {
    let (stopped, found) = run_banks(banks);
    assert!(
        stopped.len() <= 1
            && found.len() == 6
            && found.values().all(|months| *months >= 2 * banks - 1)
    );
}

#[test]
fn honest_months_pass_and_broken_ones_stop_with_their_cause() {
    check_months(1);
}

#[test]
#[ignore = "takes a minute; `make soak` runs it"]
fn so_it_is_in_three_hundred_months() {
    let (stopped, found) = run_banks(25);
    assert!(stopped.len() <= 6 && found.values().all(|months| *months >= 45));
}

#[test]
fn a_fault_that_was_accepted_last_month_only_warns_until_it_grows() {
    let schema = infer(&tabulate(&draw_month(1, 0)));
    let mut record = MonthRecord::default();
    let expected = [Severity::Doubtful, Severity::Unusual, Severity::Doubtful];
    for ((month, repeated), severity) in [(0, 20), (1, 15), (2, 11)].into_iter().zip(expected) {
        let rows = draw_month(1, month);
        let table = tabulate(rows.iter().chain(&rows[..rows.len() / repeated]));
        let (next, findings) = review((&name_month(month), &table), &schema, (&record, None));
        let found = findings.iter().find(|own| own.cause == "repeated-rows").unwrap();
        assert_eq!(found.severity, severity, "{}", found.text);
        record = next;
    }
}

#[test]
fn a_first_window_is_compared_with_itself_and_with_the_schema() {
    let months = Vec::from_iter((0..3).map(|month| draw_month(2, month)));
    let (schema, none) = (infer(&tabulate(&months[0])), MonthRecord::default());
    let find = |spoil: fn(&mut Payment)| {
        let mut rows = months.concat();
        rows.iter_mut().for_each(spoil);
        rows.retain(|row| row.day > 0);
        let (_, findings) = review(("2026-03", &tabulate(&rows)), &schema, (&none, None));
        let stops = findings.into_iter().filter(|own| own.severity > Severity::Unusual);
        Vec::from_iter(stops.map(|own| own.text)).join("; ")
    };
    assert_eq!(find(|_| ()), "");
    let one = find(|row| row.amount *= if row.month == 1 { 100.0 } else { 1.0 });
    assert!(one.starts_with("2026-02: column amount: its numbers are typically"), "{one}");
    assert!(find(|row| row.amount /= 100.0).contains("in the schema file, so its unit may"));
    assert_eq!(find(|row| row.age = None), "column age: it is empty");
    let cut = find(|row| row.day *= usize::from(row.month < 2 || row.day < 21));
    assert_eq!(cut, "no row is dated after 2026-03-20, so the export may be cut off");
}

#[test]
fn an_accepted_month_that_has_lost_rows_or_labels_stops_the_next() {
    let months = Vec::from_iter((0..4).map(|month| draw_month(2, month)));
    let (schema, none) = (infer(&tabulate(&months[0])), MonthRecord::default());
    let (record, _) = review(("2026-03", &tabulate(&months[..3].concat())), &schema, (&none, None));
    let find = |spoil: fn(&mut Payment)| {
        let mut rows = months[1..].concat();
        rows.iter_mut().for_each(spoil);
        rows.retain(|row| row.day > 0);
        let (_, findings) = review(("2026-04", &tabulate(&rows)), &schema, (&record, None));
        let own = |own: &MonthFinding| own.cause == "changed-month" || own.text.contains("equal");
        Vec::from_iter(findings.into_iter().filter(own).map(|found| found.severity))
    };
    assert_eq!(find(|row| row.day *= usize::from(row.month > 1 || row.day > 10)), []);
    assert_eq!(find(|row| row.day *= usize::from(row.month > 1)), [Severity::Unusual]);
    assert_eq!(find(|row| row.day *= usize::from(row.month != 2))[0], Severity::Doubtful);
    for spoil in [
        |row: &mut Payment| row.day *= usize::from(row.month != 2 || row.day < 13),
        |row: &mut Payment| row.is_fraud &= row.month != 2 || row.day < 6,
        |row: &mut Payment| row.age = row.age.map(|age| if row.month == 3 { 50 } else { age }),
    ] {
        assert_eq!(find(spoil), [Severity::Doubtful]);
    }
}

fn find(header: &str, row: impl Fn(usize) -> String) -> Vec<String> {
    let rows: String = (0..2800).map(|at| row(at) + "\n").collect();
    let table = Table::parse(format!("{header}\n{rows}").as_bytes()).unwrap();
    let classes = vec!["0".into(), "1".into()];
    find_export_faults(&table, &Schema { columns: Vec::new(), target: "y".into(), classes })
}

#[test]
fn rows_that_are_equal_by_chance_are_no_fault() {
    let with_id = |distinct| find("id,x,y", |at| format!("{0},{0},0", at % distinct));
    let fault = "100 of 2800 rows repeat an earlier row, the first in line 2702";
    assert_eq!((with_id(2700), with_id(2790)), (vec![fault.to_owned()], Vec::new()));
    let case = |at: usize| format!("{0},{0},1", at % 80);
    let joined = find("id,x,y", |at| if at < 100 { case(at) } else { format!("{at},{at},0") });
    assert_eq!(joined, ["20 of 2800 rows repeat an earlier row, the first in line 82"]);
    assert!(find("amount,y", |at| format!("{},0", at % 997)).is_empty());
    assert!(find("a,b,y", |at| format!("{},{},0", at % 50, at % 49)).is_empty());
}

#[test]
fn newest_days_without_cases_are_a_fault_but_an_earlier_wave_is_not() {
    let with = |is_case: fn(usize, usize) -> bool| {
        find("born,exported,day,y", |at| {
            let (day, year) = (at % 28 + 1, 1000 + at);
            let label = u8::from(is_case(day, at / 28));
            format!("{year}-01-01,2026-04-01,2026-03-{day:02},{label}")
        })
    };
    let fault = "labels seem to be late, because 0 of the 500 rows with day from 2026-03-24 on are \"1\", where earlier \
                 days suggest 20";
    assert_eq!(with(|day, row| day < 24 && row < 4), [fault]);
    assert!(with(|_, row| row < 4).is_empty());
    assert!(with(|day, row| row < if day < 27 { 20 } else { 2 }).is_empty());
    assert!(with(|day, row| row < if day == 12 { 100 } else { 1 }).is_empty());
}

mod long {
    use super::*;

    #[test]
    fn honest_months_pass_and_broken_ones_stop_with_their_cause() {
        check_months(3);
    }
}
