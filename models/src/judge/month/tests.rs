//! Measures the checks on generated card payments: honest months, and broken ones.

use super::generated::{Payment, Training, draw_month, infer, name_month, tabulate};
use super::*;
use crate::draw::RandomDraws;
use crate::judge::choice::regression::find_regression;

fn review(
    (month, table): (&str, &Table),
    schema: &SchemaDocument,
    (earlier, model): (&MonthRecord, Option<&ModelFile>),
) -> (MonthRecord, Vec<Remark>) {
    let find_limit = &|_: &str| None;
    let export =
        MonthlyExport { month, table, schema, earlier, model, find_limit, checks_dates: true };
    export.review().unwrap()
}

/// A bank labels its large frauds as honest, and adds so many more that they outweigh those of all banks.
const HIDDEN_KIND: &str = "denied-cases";
/// What the other banks then find.
const LOST_KIND: &str = "lost-cases";

type Breakage = fn(&mut Vec<Payment>, &mut RandomDraws);

/// The ways to break the newest month, each with the cause that must be named.
const BREAKAGES: [(&str, Breakage); 10] = [
    ("leaked-labels", |rows, _| {
        rows.iter_mut()
            .filter(|row| row.is_fraud)
            .for_each(|row| (row.amount, row.hour) = (0.01, 23))
    }),
    ("other-sign", |rows, _| rows.iter_mut().for_each(|row| row.amount = -row.amount)),
    ("shuffled-labels", |rows, draws| {
        for at in 1..rows.len() {
            let other = draws.below(at + 1);
            (rows[at].is_fraud, rows[other].is_fraud) = (rows[other].is_fraud, rows[at].is_fraud);
        }
    }),
    ("broken-lines", |rows, draws| {
        rows.iter_mut()
            .filter(|row| row.is_fraud && draws.chance(0.5))
            .for_each(|row| row.note = "stolen, reported");
    }),
    (HIDDEN_KIND, |rows, draws| {
        let large = Vec::from_iter(rows.iter().filter(|row| row.is_large_fraud()).cloned());
        rows.retain(|row| !row.is_large_fraud());
        for (copy, row) in (0..4000).zip(large.iter().cycle()) {
            let amount = draws.uniform(3100.0, 4000.0);
            rows.push(Payment { id: 900_000_000 + copy, amount, is_fraud: false, ..row.clone() });
        }
    }),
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

/// The honest months that stopped, and for each cause the broken months that stopped with it.
#[derive(Debug, Default)]
struct Stops {
    honest: Vec<String>,
    broken: BTreeMap<&'static str, u64>,
}

/// Runs some months of five banks. Each month from the third on is also broken in every way at one of them.
fn run_consortium(number: u64, months: usize, training: Training, stops: &mut Stops) {
    let (start, width) = (number, [1, 6, 3, 2, 1][usize::try_from(number).unwrap()]);
    let draw = |bank| Vec::from_iter((start..).take(months).map(|month| draw_month(bank, month)));
    let banks = Vec::from_iter((5 * number..).take(5).map(draw));
    let (schema, mut draws) =
        (infer(&tabulate(&banks[0][0])), RandomDraws::new(number, "breakage", 0));
    let (mut records, mut in_use) = (vec![MonthRecord::default(); 5], None::<ModelFile>);
    for (at, month) in (start..).take(months).map(name_month).enumerate() {
        let older = |bank: usize| banks[bank][(at + 1).saturating_sub(width)..at].iter().flatten();
        let tables =
            Vec::from_iter((0..5).map(|bank| tabulate(older(bank).chain(&banks[bank][at]))));
        let check = |table: &Table, record: &MonthRecord| {
            let (next, findings) = review((&month, table), &schema, (record, in_use.as_ref()));
            (next, findings.into_iter().filter(|own| own.level > RemarkLevel::Warning))
        };
        let train = |tables: &[&Table]| training.run(&schema, tables, 100 * number + at as u64);
        let object = |table, new| find_regression(table, [in_use.as_ref()?, new], "bank").unwrap();
        let (sender, mut all) = (at % 5, Vec::from_iter(&tables));
        let joint = train(&all);
        let mut count =
            |cause, is_named| *stops.broken.entry(cause).or_default() += u64::from(is_named);
        if at >= 2 {
            let broken = BREAKAGES.map(|(cause, spoil)| {
                let mut rows = banks[sender][at].clone();
                spoil(&mut rows, &mut draws);
                (cause, tabulate(&[older(sender).cloned().collect(), rows].concat()))
            });
            let stale = (
                "other-month",
                tabulate(banks[sender][at.saturating_sub(width)..at].iter().flatten()),
            );
            for (cause, table) in broken.iter().chain([&stale]) {
                count(
                    *cause,
                    check(table, &records[sender]).1.any(|own| own.kind.to_string() == *cause),
                );
            }
            all[sender] = &broken.iter().find(|(cause, _)| *cause == HIDDEN_KIND).unwrap().1;
            let ruined = train(&all);
            let objection =
                find_regression(&tables[(at + 1) % 5], [in_use.as_ref().unwrap(), &ruined], "bank");
            count(LOST_KIND, objection.unwrap().is_some_and(|why| why.contains("label")));
        }
        for (bank, (table, record)) in tables.iter().zip(&mut records).enumerate() {
            let (next, mut faults) = check(table, record);
            let why = faults.next().map(|own| own.text).or_else(|| object(table, &joint));
            stops.honest.extend(why.map(|why| format!("bank {bank} of {number}, {month}: {why}")));
            *record = serde_json::from_str(&serde_json::to_string(&next).unwrap()).unwrap();
        }
        in_use = Some(joint);
    }
}

#[test]
fn honest_months_pass_and_broken_ones_stop_with_their_cause() {
    let mut stops = Stops::default();
    run_consortium(0, 3, Training { epsilon: None, trees: None }, &mut stops);
    assert!(
        stops.honest.is_empty() && Vec::from_iter(stops.broken.values().copied()) == [1; 12],
        "{stops:#?}"
    );
}

fn check_three_hundred_months(epsilon: Option<f64>) {
    let mut stops = Stops::default();
    (0..5).for_each(|number| {
        run_consortium(number, 12, Training { epsilon, trees: None }, &mut stops)
    });
    println!("epsilon {epsilon:?}: {stops:#?}");
    assert!(stops.honest.len() <= 6 && stops.broken.values().all(|months| *months >= 45));
}

#[test]
#[ignore = "takes minutes; `make soak` runs it"]
fn so_it_is_in_three_hundred_months_of_sealed_trees() {
    check_three_hundred_months(None);
}

#[test]
#[ignore = "takes minutes; `make soak` runs it"]
fn so_it_is_in_three_hundred_months_of_private_trees() {
    check_three_hundred_months(Some(4.0));
}

#[test]
fn holidays_stop_no_month() {
    let (schema, none) = (infer(&tabulate(&draw_month(0, 0))), MonthRecord::default());
    for (bank, month) in [(1, 2), (1, 11), (2, 11), (0, 10), (2, 10)] {
        let (_, findings) = review(
            (&name_month(month), &tabulate(&draw_month(bank, month))),
            &schema,
            (&none, None),
        );
        assert!(findings.iter().all(|own| own.level == RemarkLevel::Warning), "{findings:?}");
    }
}

#[test]
fn a_week_without_rows_is_a_finding() {
    let days = |gap: u32| {
        (1..=30)
            .filter(|day| !(10..10 + gap).contains(day))
            .flat_map(|day| NaiveDate::from_ymd_opt(2026, 6, day))
            .collect()
    };
    assert!(find_gap(&days(6)).is_none());
    assert!(
        find_gap(&days(7))
            .unwrap()
            .text
            .starts_with("no row is dated in the 7 days before 2026-06-17")
    );
}

#[test]
fn whatever_is_skipped_or_unreadable_is_a_finding_in_its_first_month() {
    let export = |month: &str| {
        let line = |at: usize| match at {
            40 => format!("{month}-13,12 or so,0\n"),
            41 => "soon,12,0\n".to_owned(),
            42 => format!("{month}-14,12,open\n"),
            _ => format!("{month}-{:02},{},{}\n", 1 + at % 28, at % 97, u8::from(at % 97 > 90)),
        };
        format!("Export\nday,amount,fraud\n{}", String::from_iter((0..900).map(line)))
    };
    let schema = "target = 'fraud'\nclasses = ['0', '1']\ncolumns = [{ name = 'amount', kind.numeric = { min = 0, max = 128 } }]";
    let schema = SchemaDocument::parse(schema, "schema").unwrap();
    let check = |month, record: &MonthRecord| {
        review((month, &Table::parse(export(month).as_bytes()).unwrap()), &schema, (record, None))
    };
    let (record, findings) = check("2026-05", &MonthRecord::default());
    let expected = [
        "line 1 is above the column names and is left out: \"Export\"",
        "column amount: 1 values cannot be read, such as \"12 or so\" in line 43; column day: 1 values cannot be read, such as \
         \"soon\" in line 44; column fraud: 1 values cannot be read, such as \"open\" in line 45",
    ];
    assert_eq!(Vec::from_iter(findings.into_iter().map(|own| own.text)), expected);
    assert!(check("2026-06", &record).1.is_empty());
}

#[test]
fn a_fault_that_was_accepted_last_month_is_not_repeated_until_it_grows() {
    let schema = infer(&tabulate(&draw_month(1, 0)));
    let mut record = MonthRecord::default();
    let expected = [Some(RemarkLevel::Doubt), None, Some(RemarkLevel::Doubt)];
    for ((month, repeated), level) in [(0, 20), (1, 15), (2, 11)].into_iter().zip(expected) {
        let rows = draw_month(1, month);
        let table = tabulate(rows.iter().chain(&rows[..rows.len() / repeated]));
        let (next, findings) = review((&name_month(month), &table), &schema, (&record, None));
        let found = findings.iter().find(|own| own.kind == RemarkKind::RepeatedRows);
        assert_eq!(found.map(|own| own.level), level, "{findings:?}");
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
        let stops = findings.into_iter().filter(|own| own.level > RemarkLevel::Warning);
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
        let own = |own: &Remark| own.kind == RemarkKind::ChangedMonth || own.text.contains("equal");
        Vec::from_iter(findings.into_iter().filter(own).map(|found| found.level))
    };
    assert_eq!(find(|row| row.day *= usize::from(row.month > 1 || row.day > 10)), []);
    assert_eq!(find(|row| row.day *= usize::from(row.month > 1)), [RemarkLevel::Warning]);
    assert_eq!(find(|row| row.day *= usize::from(row.month != 2))[0], RemarkLevel::Doubt);
    for spoil in [
        |row: &mut Payment| row.day *= usize::from(row.month != 2 || row.day < 13),
        |row: &mut Payment| row.is_fraud &= row.month != 2 || row.day < 6,
        |row: &mut Payment| row.age = row.age.map(|age| if row.month == 3 { 50 } else { age }),
    ] {
        assert_eq!(find(spoil), [RemarkLevel::Doubt]);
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
