use quorate_protocols::workload::{Missing, Quantity};

use super::agreement::values_line;
use super::*;

#[test]
fn conflicts_of_wide_tables_grow_no_faster_than_their_columns() {
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 8 };
    let file = |prefix: &str, width: usize| {
        let column = |number| Column { name: format!("{prefix}{number:05}"), kind: kind.clone() };
        let (target, classes) = ("fraud".to_owned(), vec!["no".to_owned(), "yes".to_owned()]);
        (
            prefix.to_owned(),
            Schema { columns: (0..width).map(column).collect(), target, classes }.into(),
        )
    };
    let bytes = |width| {
        let conflicts = agree_on(&[file("a", width), file("b", width)]).unwrap_err();
        conflicts.iter().map(|conflict| conflict.line.len()).sum::<usize>()
    };
    assert_eq!(bytes(4000), 40 * bytes(100));
}

#[test]
fn truths_that_all_parties_have_are_nobodys_own() {
    let file = |name: &str, levels: [&str; 2]| {
        let kind = ColumnKind::Category { levels: levels.map(str::to_owned).into() };
        let (target, classes) = ("fraud".to_owned(), vec!["no".to_owned(), "yes".to_owned()]);
        (
            name.to_owned(),
            Schema { columns: vec![Column { name: "new".to_owned(), kind }], target, classes }
                .into(),
        )
    };
    let notes =
        agree_on(&[file("a", ["false", "true"]), file("b", ["FALSE", "TRUE"])]).unwrap().notes;
    assert!(!notes.iter().any(|note| note.contains("only")), "{notes:?}");
}

const A: &str = "amount,sex,fraud\n";

#[test]
fn a_file_is_read_as_editors_save_it() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("job.toml");
    let text = "title = \"Köln\"\n";
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [
        text.into(),
        [b"\xef\xbb\xbf", text.as_bytes()].concat(),
        [b"\xff\xfe", &utf16[..]].concat(),
    ] {
        std::fs::write(&path, bytes).unwrap();
        assert_eq!(read_text(&path).unwrap(), text);
    }
    std::fs::write(&path, b"title = \"K\xf6ln\"\n").unwrap();
    assert!(read_text(&path).unwrap_err().to_string().contains("UTF-8"));
    std::fs::File::create(&path).unwrap().set_len((8 << 20) + 1).unwrap();
    assert!(read_text(&path).unwrap_err().to_string().contains("larger than 8 MiB"));
}

fn file(header: &str, row: impl Fn(usize) -> String) -> PartySchema {
    let rows: String = (0..60).map(row).collect();
    let table = Table::parse(format!("{header}{rows}").as_bytes()).unwrap();
    let target = table.header().last().unwrap().clone();
    PartySchema::infer(&table, Some(&target), &[], &Hints::default()).unwrap().0
}

fn yes(row: usize) -> &'static str {
    if row.is_multiple_of(3) { "yes" } else { "no" }
}

fn sex(row: usize) -> &'static str {
    if row.is_multiple_of(2) { "male" } else { "female" }
}

#[test]
fn a_file_reads_as_it_was_written_and_tells_of_no_single_row() {
    let table: String = (0..60)
        .map(|row| {
            let town = if row == 7 { "Ys" } else { ["Rom", "\"Bad \"\"X\"\"\""][row % 2] };
            format!(
                "{},{},{town},{}\n",
                1000 + row * 37,
                if row == 9 { "" } else { "2.5" },
                yes(row)
            )
        })
        .collect();
    let table = Table::parse(format!("amount,rate,town,fraud\n{table}").as_bytes()).unwrap();
    let (file, left_out, notes) =
        PartySchema::infer(&table, Some("fraud"), &[], &Hints::default()).unwrap();
    assert!(left_out.is_empty() && notes[0].contains("line 11"), "{left_out:?} {notes:?}");
    let amount = ColumnKind::Numeric { offset: 0.0, scale_log2: 12 };
    assert_eq!(file.columns[0].kind, amount);
    let (of, missing) = (Quantity::Number, Missing::Marked);
    let rate = ColumnKind::Measure { of, offset: 0.0, scale_log2: 2, missing };
    assert_eq!(file.columns[1].kind, rate);
    let levels = vec!["Bad \"X\"".to_owned(), "Rom".to_owned()];
    assert_eq!(file.columns[2].kind, ColumnKind::Category { levels });
    let read: PartySchema = toml::from_str(&file.text(&["of a bank".to_owned()])).unwrap();
    assert_eq!(read, file);
}

#[test]
fn files_that_differ_are_settled_by_the_lines_that_are_named() {
    let first = file(A, |row| format!("{},{},{}\n", 100 + row * 37 % 61, sex(row), yes(row)));
    let second = file(A, |row| format!("{},{},{}\n", 90 + row * 37 % 61, sex(row), yes(row)));
    let third = file("Betrag,sex,fraud\n", |row| {
        let sex = ["M", "F"][row % 2];
        format!("{},{sex},{}\n", 9000 + 100 * (row * 37 % 61), yes(row))
    });
    let mut files = [("a", first), ("b", second), ("c", third.clone())]
        .map(|(name, file)| (name.to_owned(), file));
    let agreed = agree_on(&files[..2]).unwrap();
    assert_eq!(agreed.schema.columns.len(), 2);
    let check = SchemaDocument::join(&files.clone().map(|(name, file)| (name, file.into())));
    let doubts = check.warnings.iter().map(|doubt| doubt.split_once("add to c.toml: ").unwrap().1);
    let mut lines: Vec<String> = doubts.map(str::to_owned).collect();
    for Conflict { parties, line, .. } in check.agreed.unwrap_err() {
        assert_eq!(parties, ["c"]);
        lines.push(line);
    }
    // As they are, below the file.
    files[2].1 = toml::from_str(&(third.text(&[]) + &lines.join("\n"))).unwrap();
    lines.sort();
    assert_eq!(
        lines,
        [
            "rename.Betrag = \"amount\"",
            "units.amount = 0.01  # or 1, if it is the same unit",
            "values.sex = { F = \"female\", M = \"male\" }",
        ]
    );
    assert_eq!(agree_on(&files).unwrap(), agreed);
}

#[test]
fn numbers_that_are_all_0_have_no_other_unit() {
    let with = |scale: usize| file(A, |row| format!("{},{},{}\n", scale * row, sex(row), yes(row)));
    let files = [("a", with(9)), ("b", with(0)), ("c", with(9))];
    let agreed = agree_on(&files.map(|(name, file)| (name.to_owned(), file))).unwrap().schema;
    assert_eq!(agreed.columns[0].kind, with(9).columns[0].kind);
}

#[test]
fn true_and_false_are_one_and_zero_at_other_parties() {
    let with = |words: [&'static str; 2]| {
        file("age,vip,late\n", move |row| {
            format!("{},{},{}\n", 20 + row % 50, words[row % 2], words[usize::from(row % 3 == 0)])
        })
    };
    for files in [[["0", "1"], ["False", "True"]], [["FALSE", "TRUE"], ["0", "1"]]] {
        let files = files.map(|words| (words.concat(), with(words)));
        let agreed = agree_on(&files).unwrap().schema;
        assert_eq!((agreed.columns.len(), agreed.classes.len()), (2, 2), "{agreed:?}");
    }
}

#[test]
fn texts_are_paired_only_where_nothing_else_fits() {
    let texts = |texts: &[&str]| texts.iter().map(|&text| text.to_owned()).collect::<Vec<_>>();
    let line = |own: &[&str], job: &[&str]| values_line("c", &texts(own), &texts(job));
    assert_eq!(line(&["M", "W"], &["female", "male"]), "values.c = { M = \"male\", W = \"...\" }");
    assert_eq!(
        line(&["SEP", "SIN"], &["separated", "single"]),
        "values.c = { SEP = \"separated\", SIN = \"single\" }"
    );
    assert_eq!(line(&["S", "SI"], &["single"]), "values.c = { S = \"...\", SI = \"...\" }");
    assert_eq!(
        line(&["false", "true"], &["fraud", "ok"]),
        "values.c = { false = \"...\", true = \"...\" }"
    );
}

#[test]
fn two_groups_of_parties_with_texts_of_their_own_are_warned_of() {
    let of = |texts: [&'static str; 2]| {
        file(A, move |row| format!("{},{},{}\n", 100 + row * 37 % 61, texts[row % 2], yes(row)))
    };
    let (english, german) = (of(["male", "female"]), of(["mann", "frau"]));
    let files = [("a", &english), ("b", &english), ("c", &german), ("d", &german)];
    let files = files.map(|(name, file)| (name.to_owned(), file.clone()));
    let AgreedSchema { schema, notes } = agree_on(&files).unwrap();
    let parties: Vec<&str> =
        notes.iter().filter_map(|note| Some(note.split_once(": column sex")?.0)).collect();
    assert_eq!(parties, ["c", "d"]);
    assert_eq!(schema.columns[1].kind.levels(), ["female", "frau", "male", "mann"]);
    // Of two parties the first sets the names.
    let other = file("Betrag,sex,fraud\n", |row| {
        format!("{},{},{}\n", 90 + row * 37 % 61, sex(row), yes(row))
    });
    let conflicts = agree_on(&[files[0].clone(), ("b".to_owned(), other)]).unwrap_err();
    assert_eq!((conflicts.len(), conflicts[0].line.as_str()), (1, "rename.Betrag = \"amount\""));
}

#[test]
fn a_party_with_few_rows_of_a_class_takes_it_from_the_others() {
    let most = file(A, |row| {
        format!("{},{},{}\n", 100 + row * 37 % 61, sex(row), ["never", "no", "yes"][row % 3])
    });
    let few = file(A, |row| {
        let class = if row < 3 { "yes" } else { ["never", "no"][row % 2] };
        format!("{},{},{class}\n", 100 + row * 37 % 61, sex(row))
    });
    assert_eq!(few.classes, ["no", "never"]);
    let files = [("a".to_owned(), few), ("b".to_owned(), most)];
    assert_eq!(agree_on(&files).unwrap().schema.classes, ["never", "no", "yes"]);
}

#[test]
fn the_class_to_find_is_in_the_file_and_comes_last() {
    let with = |other: &'static str, share: usize| {
        file(A, move |row| {
            let class = if row % 10 < share { "fraud" } else { other };
            format!("{},{},{class}\n", 100 + row * 37 % 61, sex(row))
        })
    };
    let own = with("ok", 2);
    assert_eq!(
        (own.positive.as_deref(), own.classes.join(" ")),
        (Some("fraud"), "ok fraud".into())
    );
    assert_eq!(toml::from_str::<PartySchema>(&own.text(&[])).unwrap(), own);
    let mut files = [("a", own), ("b", with("ok", 4)), ("c", with("ok", 8))]
        .map(|(name, file)| (name.to_owned(), file));
    let agreed = agree_on(&files).unwrap();
    assert_eq!(agreed.schema.classes, ["ok", "fraud"]);
    assert!(agreed.notes[0].contains("\"fraud\" is the positive class"), "{:?}", agreed.notes);
    // A file of an earlier version names none, and its order counts where words say nothing.
    let (target, classes) = (Some("state".to_owned()), |names: [&str; 2]| names.map(str::to_owned));
    let mut early =
        PartySchema { target, classes: classes(["fraud", "ok"]).into(), ..PartySchema::default() };
    let (schema, found) = early.to_schema().unwrap();
    assert!(schema.classes == ["ok", "fraud"] && found.unwrap().is_default);
    early.classes = classes(["b", "a"]).into();
    assert_eq!(early.to_schema().unwrap().0.classes, ["b", "a"]);
    early.positive = Some("b".to_owned());
    assert_eq!(early.to_schema().unwrap().0.classes, ["a", "b"]);
    // What most files name holds, in their own words.
    for (_, file) in files.iter_mut().skip(1) {
        file.positive = Some("ok".to_owned());
    }
    files[2].1.values.insert("fraud".into(), [("ok".into(), "good".into())].into());
    files[2].1.values.get_mut("fraud").unwrap().insert("fraud".into(), "bad".into());
    let conflicts = agree_on(&files).unwrap_err();
    assert!(conflicts[0].what.contains("bad, good") || conflicts[0].what.contains("good, bad"));
    files[2].1.values.clear();
    assert_eq!(agree_on(&files).unwrap().schema.classes, ["fraud", "ok"]);
}

#[test]
fn values_that_one_party_has_alone_are_joined_and_noted() {
    let with = |regions: &'static [&'static str], classes: [&'static str; 3]| {
        file("amount,region,state\n", move |row| {
            let region = regions[row % regions.len()];
            format!("{},{region},{}\n", 100 + row * 37 % 61, classes[row / 2 % 3])
        })
    };
    let classes = ["fraud", "ok", "pending"];
    // A single region is a column, too, and each bank has its own.
    let files = [
        ("a", with(&["DE"], classes)),
        ("b", with(&["FR"], classes)),
        ("c", with(&["IT", "CH", "AT"], ["fraud", "legit", "pending"])),
    ];
    let agreed = agree_on(&files.map(|(name, file)| (name.to_owned(), file))).unwrap();
    let levels = ["AT", "CH", "DE", "FR", "IT"].map(str::to_owned).into();
    assert_eq!(agreed.schema.columns[1].kind, ColumnKind::Category { levels });
    assert!(
        agreed
            .notes
            .iter()
            .any(|note| note.contains("only c lists legit, and only c does not list ok")),
        "{:?}",
        agreed.notes
    );
}

#[test]
fn two_classes_are_told_however_rare_one_is() {
    let file = file(A, |row| {
        format!("{},{},{}\n", 100 + row * 37 % 61, sex(row), if row == 7 { "yes" } else { "no" })
    });
    assert_eq!(file.classes, ["no", "yes"]);
}

#[test]
fn numbers_far_from_0_have_a_range_of_their_own() {
    let of = |from: usize| {
        file("opened,sex,fraud\n", move |row| {
            format!("{},{},{}\n", from + row * 7 % 10, sex(row), yes(row))
        })
    };
    let kind = |offset, scale_log2| ColumnKind::Numeric { offset, scale_log2 };
    let (a, b) = (of(2015), of(2001));
    assert_eq!(a.columns[0].kind, kind(2016.0, 4));
    let files = [("a".to_owned(), a), ("b".to_owned(), b)];
    assert_eq!(agree_on(&files).unwrap().schema.columns[0].kind, kind(1984.0, 6));
}

#[test]
fn files_that_name_a_customer_are_no_schema() {
    let own = |payee: &'static str| {
        file("amount,payee,fraud\n", move |row| {
            format!("{},{},{}\n", 100 + row * 37 % 61, ["web", payee][row % 2], yes(row))
        })
    };
    let mut named = own("app");
    // As earlier versions have written it.
    let levels = vec!["DE89370400440532013000".to_owned(), "web".to_owned()];
    named.columns[1].kind = ColumnKind::Category { levels };
    let files = [("a", own("app")), ("b", named)].map(|(name, file)| (name.to_owned(), file));
    let conflicts = agree_on(&files).unwrap_err();
    let Conflict { parties, what, line, .. } = &conflicts[0];
    assert_eq!((conflicts.len(), parties.as_slice()), (1, &["b".to_owned()][..]));
    assert!(what.contains("an IBAN") && !what.contains("DE89") && line == "ignore.payee = true");
}

#[test]
fn a_column_that_not_all_parties_have_is_left_out_with_a_warning() {
    let both = file(A, |row| format!("{},{},{}\n", 100 + row * 37 % 61, sex(row), yes(row)));
    let more = file("amount,sex,rank,fraud\n", |row| {
        format!("{},{},{},{}\n", 100 + row * 37 % 61, sex(row), row % 5, yes(row))
    });
    for (first, lacking) in [(&both, "a, c."), (&more, "c.")] {
        let files = [("a", first), ("b", &more), ("c", &both)];
        let agreed = agree_on(&files.map(|(name, file)| (name.to_owned(), file.clone()))).unwrap();
        assert_eq!(agreed.schema.columns.len(), 2);
        let warning =
            format!("column rank is left out, because it is missing from the schema of {lacking}");
        assert!(agreed.notes[1].starts_with(&warning), "{:?}", agreed.notes);
    }
}

#[test]
fn a_rename_line_and_an_ignore_line_are_shown_as_alternatives() {
    let file = |party: &str, header: &str| {
        let numbers = |row: usize| format!("{}.5,", row % 7).repeat(header.split(',').count());
        let row = |row: usize| format!("{}{}\n", numbers(row), row % 2);
        let rows: String = (0..48).map(row).collect();
        let table = Table::parse(format!("{header},y\n{rows}").as_bytes()).unwrap();
        (party.to_owned(), PartySchema::infer(&table, Some("y"), &[], &Hints::default()).unwrap().0)
    };
    let join = |header| agree_on(&[file("a", "amount"), file("b", "amount"), file("c", header)]);
    let line = "rename.\"...\" = \"amount\"  # replace ... with one of betrag, fee; if all are other columns, `ignore` them instead";
    let conflicts = join("betrag,fee").unwrap_err();
    assert_eq!((conflicts.len(), conflicts[0].line.as_str()), (1, line));
    assert_eq!(join("amount,fee").unwrap().schema.columns.len(), 1);
}

#[test]
fn classes_are_paired_by_the_positive_class_of_each_file() {
    let file = |classes: [&str; 2]| {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 8 };
        let columns = vec![Column { name: "amount".to_owned(), kind }];
        let schema =
            Schema { columns, target: "y".to_owned(), classes: classes.map(str::to_owned).into() };
        let mut file: PartySchema = schema.into();
        file.positive = Some(classes[1].to_owned());
        (classes[1].to_owned(), file)
    };
    let conflicts = agree_on(&[file(["genuine", "fraud"]), file(["echt", "Betrug"])]).unwrap_err();
    assert_eq!(conflicts[0].line, "values.y = { echt = \"genuine\", Betrug = \"fraud\" }");
}
