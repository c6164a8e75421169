use std::hash::Hasher as _;
use std::ops::Range;

use siphasher::sip::SipHasher13;

use super::TableChange::{Columns, Large, Small};
use super::*;
use crate::table::{DateOrder, ReadOptions, Table};

const HEADER: &str = "id,booked,amount,age,channel,fraud";

fn payments(ids: Range<u64>) -> Vec<String> {
    let row = |id: u64| {
        let draw = |salt: u64, limit: u64| SipHasher13::new_with_keys(salt, id).finish() % limit;
        let (day, month, channel) = (1 + draw(1, 12), 1 + draw(2, 12), draw(3, 3));
        let (amount, age, fraud) = (draw(4, 100_000), 18 + draw(5, 60), u8::from(draw(6, 20) == 0));
        format!("p{id},{day:02}/{month:02}/2026,{amount},{age},c{channel},{fraud}")
    };
    ids.map(row).collect()
}

fn read(header: &str, rows: &[String], dates: DateOrder) -> TableSketch {
    let text = format!("{header}\n{}\n", rows.join("\n"));
    let options = ReadOptions { dates: Some(dates), ..ReadOptions::default() };
    let table = Table::parse_with(text.as_bytes(), &options).unwrap();
    let labelled = RowSelection { weight: Some("w".into()), ..select(&["0", "1"]) };
    TableSketch::of_table(&table, &[7; 16], &[labelled]).remove(0).1
}

fn select(classes: &[&str]) -> RowSelection {
    RowSelection::new("fraud".into(), classes.iter().map(ToString::to_string).collect(), &[])
}

fn sketch(header: &str, rows: &[String]) -> TableSketch {
    read(header, rows, DateOrder::DayFirst)
}

fn edit(rows: &[String], change: impl Fn(usize, &mut Vec<String>)) -> Vec<String> {
    let one = |(at, row): (usize, &String)| {
        let mut cells = row.split(',').map(str::to_owned).collect();
        change(at, &mut cells);
        cells.join(",")
    };
    rows.iter().enumerate().map(one).collect()
}

#[test]
fn a_change_is_large_from_300_added_or_removed_rows() {
    for rows in [400, 20_000] {
        let old = sketch(HEADER, &payments(0..rows));
        for (ids, expected) in [
            (0..rows, TableChange::None),
            (1..rows, Small),
            (0..rows + 299, Small),
            (0..rows + 300, Large),
            (299..rows, Small),
            (300..rows, Large),
            (149..rows + 149, Small),
            (200..rows + 200, Large),
            (rows..2 * rows, Large),
        ] {
            let found = old.compare(&sketch(HEADER, &payments(ids.clone())));
            assert_eq!(found, expected, "{ids:?} after {rows} rows");
        }
    }
    let few = sketch(HEADER, &payments(0..50));
    assert_eq!(few.compare(&sketch(HEADER, &payments(50..100))), Large);
    assert_eq!(few.compare(&sketch(HEADER, &payments(20..70))), Small);
}

#[test]
fn columns_that_change_in_all_rows_hide_no_small_change() {
    let (old, new) = (payments(0..2000), payments(0..2001));
    let renumbered = edit(&new, |at, cells| cells[0] = format!("q{at}"));
    let converted = edit(&new, |_, cells| cells[2] += "1");
    let reversed = edit(&old, |_, cells| cells[5] = u8::from(cells[5] == "0").to_string());
    for rows in [renumbered, converted, reversed] {
        assert_eq!(sketch(HEADER, &old).compare(&sketch(HEADER, &rows)), Small);
    }
    assert_eq!(sketch(HEADER, &old).compare(&read(HEADER, &old, DateOrder::MonthFirst)), Small);
    let recomputed = |rows: &[String], digit: &str| {
        let rows =
            edit(rows, |_, cells| *cells = [&[cells[2].clone() + digit], &cells[3..]].concat());
        sketch("balance,age,channel,fraud", &rows)
    };
    assert_eq!(recomputed(&old, "1").compare(&recomputed(&new, "2")), Small);
    assert_eq!(recomputed(&old, "1").compare(&recomputed(&payments(300..2300), "2")), Large);
    let refreshed = |rows: &[String], step: usize| {
        let change = |at: usize, cells: &mut Vec<String>| {
            let (balance, week) = (format!("{}{step}", cells[2]), (at * step % 15).to_string());
            *cells = [&[balance, week], &cells[3..]].concat();
        };
        sketch("balance,week,age,channel,fraud", &edit(rows, change))
    };
    for (rows, expected) in [(&old, Small), (&new, Small), (&payments(300..2300), Large)] {
        assert_eq!(refreshed(&old, 1).compare(&refreshed(rows, 3)), expected);
    }
    let respelled = |rows: &[String], [gap, yes]: [&str; 2]| {
        let change = |at: usize, cells: &mut Vec<String>| {
            let amount = if at.is_multiple_of(3) { gap } else { &cells[2] };
            *cells = [amount, yes, &cells[5]].map(str::to_owned).to_vec();
        };
        sketch("amount,online,fraud", &edit(rows, change))
    };
    for rows in [&old, &new] {
        assert_eq!(respelled(&old, ["NULL", "t"]).compare(&respelled(rows, ["", "true"])), Small);
    }
    // No column has many values.
    let export = |rows: &[String], day: &str| {
        let rows = edit(rows, |_, cells| *cells = [&cells[4..], &[day.to_owned()]].concat());
        sketch("channel,fraud,exported", &rows)
    };
    assert_eq!(export(&old, "2026-05-01").compare(&export(&new, "2026-06-01")), Small);
    let grown = export(&payments(0..2300), "2026-06-01");
    assert_eq!(export(&old, "2026-05-01").compare(&grown), Large);
}

#[test]
fn only_rows_with_a_label_count() {
    let old = sketch(HEADER, &payments(0..1000));
    let with = |label: &str, labelled: usize| {
        let open = |at: usize, cells: &mut Vec<String>| {
            if at >= labelled {
                cells[5] = label.to_owned();
            }
        };
        old.compare(&sketch(HEADER, &edit(&payments(0..2000), open)))
    };
    assert_eq!([with("", 1000), with("", 1001), with("", 1300)], [TableChange::None, Small, Large]);
    assert_eq!(with("pending", 1001), Small);
    // Classes that fit few rows make no small table.
    let [none, one] = [0, 1].map(|labelled| {
        sketch(
            HEADER,
            &edit(&payments(0..1000), |at, cells| {
                cells[5] = ["x", "1"][usize::from(at < labelled)].into()
            }),
        )
    });
    assert_eq!(none.compare(&one), Small);
}

#[test]
fn order_format_and_other_columns_change_no_row() {
    let mut rows = payments(0..500);
    let old = sketch(HEADER, &rows);
    rows.reverse();
    let reversed =
        sketch("ID,Booked,amount,age,channel,fraud", &edit(&rows, |_, cells| cells[2] += ".00"));
    assert!(old.compare(&reversed) == TableChange::None && old.order() != reversed.order());
    let wider = edit(&rows, |at, cells| cells.push(at.to_string()));
    assert_eq!(old.compare(&sketch(&format!("{HEADER},score"), &wider)), Columns);
    // A job could read these columns in place of the earlier ones.
    for name in ["Amount", "booked.hour"] {
        assert_eq!(old.compare(&sketch(&format!("{HEADER},{name}"), &wider)), Small, "{name}");
    }
    let swapped = edit(&rows, |at, cells| {
        if at < 2 {
            cells[2] = rows[1 - at].split(',').nth(2).unwrap().to_owned();
        }
    });
    assert_eq!(old.compare(&sketch(HEADER, &swapped)), Small);
}

#[test]
fn shared_rows_are_counted_within_five_percent() {
    for rows in [400, 20_000] {
        let old = sketch(HEADER, &payments(0..rows));
        let shared = |ids| old.count_shared(&sketch(HEADER, &payments(ids)));
        assert_eq!([shared(0..rows), shared(0..2 * rows), shared(rows..2 * rows)], [rows, rows, 0]);
        assert!(shared(rows / 2..rows * 3 / 2).abs_diff(rows / 2) <= rows / 20);
    }
}

#[test]
fn each_class_is_covered_once() {
    let own = select(&["0", "1"]);
    for (classes, covers) in [
        (&["false", "true"][..], true),
        (&["0", "1", "2"], true),
        (&["1", "2"], false),
        (&["false", "FALSE", "1"], false),
        (&["0", "1", "false", "true"], false),
        (&["0", "1", "f", "t"], false),
    ] {
        assert_eq!(select(classes).covers(&own), covers, "{classes:?}");
    }
    assert!(select(&["a", "A"]).covers(&select(&["A", "a"])));
}

#[test]
fn rows_without_weight_hide_no_small_change() {
    let header = format!("{HEADER},w");
    let weigh = |last: &str| {
        let weight = |at| if at <= 1000 { "1" } else { last };
        sketch(&header, &edit(&payments(0..1400), |at, cells| cells.push(weight(at).into())))
    };
    let old = sketch(&header, &edit(&payments(0..1000), |_, cells| cells.push("1".into())));
    assert_eq!(["0", "", "20"].map(|last| old.compare(&weigh(last))), [Small, Small, Large]);
}

#[test]
fn recomputed_columns_with_few_values_hide_no_added_row() {
    let draw = |rows: Range<u64>, month: u64| {
        let row = |id: u64| {
            let draw =
                |salt: u64, limit: u64| SipHasher13::new_with_keys(salt, id).finish() % limit;
            format!("{},{},{},{}", draw(month, 9000), draw(month + 20, 5), draw(40, 7), draw(41, 2))
        };
        sketch("balance,grade,band,fraud", &rows.map(row).collect::<Vec<_>>())
    };
    assert_eq!(draw(0..600, 1).compare(&draw(0..601, 2)), Small);
    assert_eq!(draw(0..600, 1).compare(&draw(300..901, 2)), Large);
}
