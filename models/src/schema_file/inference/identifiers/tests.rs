//! Tables drawn from a seed: no identifier may get into a schema, and nothing ordinary may be missing from it.

use quorate_protocols::workload::{Column, ColumnKind, Schema, StatsSpec, Workload};

use super::*;
use crate::draw::RandomDraws;
use crate::schema_file::PartySchema;
use crate::schema_file::inference::infer::Hints;
use crate::table::Table;

const ROWS: usize = 1500;

/// A column of a drawn table.
struct DrawnColumn {
    name: &'static str,
    cells: Vec<String>,
}

fn signs(draw: &mut RandomDraws, from: &str, count: usize) -> String {
    (0..count).map(|_| char::from(from.as_bytes()[draw.below(from.len())])).collect()
}

fn digits(draw: &mut RandomDraws, count: usize) -> String {
    signs(draw, "0123456789", count)
}

fn pick(draw: &mut RandomDraws, from: &[&'static str]) -> &'static str {
    draw.pick(from).unwrap()
}

/// Digits in groups of one length, the last one shorter.
fn grouped(text: &str, length: usize, sign: &str) -> String {
    let groups: Vec<&str> =
        (0..text.len()).step_by(length).map(|at| &text[at..text.len().min(at + length)]).collect();
    groups.join(sign)
}

fn iban(draw: &mut RandomDraws) -> String {
    let (country, account) = match draw.below(4) {
        0 => ("DE", digits(draw, 18)),
        1 => ("FR", digits(draw, 23)),
        2 => ("NL", format!("INGB{}", digits(draw, 10))),
        _ => ("ES", digits(draw, 20)),
    };
    let of =
        |text: &str| text.chars().map(|c| c.to_digit(36).unwrap().to_string()).collect::<String>();
    let all = of(&format!("{account}{country}00"));
    let rest = all.bytes().fold(0, |sum, b| (sum * 10 + u32::from(b - b'0')) % 97);
    format!("{country}{:02}{account}", 98 - rest)
}

fn card(draw: &mut RandomDraws) -> String {
    let first = pick(draw, &["4", "51", "55", "2221", "6011"]);
    let start = format!("{first}{}", digits(draw, 15 - first.len()));
    (0..10).map(|last| format!("{start}{last}")).find(|card| text::has_check_digit(card)).unwrap()
}

fn person(draw: &mut RandomDraws) -> [&'static str; 2] {
    let first = [
        "Anna", "José", "Jürgen", "Ewa", "Chloé", "Giovanni", "Piotr", "Maria", "Xaver", "Björn",
        "Zoë", "Ayşe", "Tariq", "Sanne", "Juhani", "Lucía",
    ];
    let last = [
        "Müller",
        "García",
        "Lefèvre",
        "Kowalska",
        "Rossi",
        "de Vries",
        "O'Neill",
        "Şahin",
        "Korhonen",
        "Haddad",
        "Novák",
        "Smith",
        "Andersson",
        "Silva",
        "Horvat",
        "Öztürk",
        "Papadakis",
        "Weiß",
    ];
    [pick(draw, &first), pick(draw, &last)]
}

/// What identifies a customer, by its kind, in one of several spellings that a whole column has.
fn identifier(draw: &mut RandomDraws, kind: usize, spelling: usize) -> String {
    match kind {
        0 => {
            let iban = iban(draw);
            match spelling {
                0 => iban,
                1 => grouped(&iban, 4, " "),
                2 => grouped(&iban, 4, "-"),
                _ => iban.to_lowercase(),
            }
        }
        1 => {
            let card = card(draw);
            match spelling {
                0 => card,
                1 => grouped(&card, 4, " "),
                2 => grouped(&card, 4, "-"),
                _ => card + ".0",
            }
        }
        2 => {
            let [first, last] = person(draw);
            let (last, number) = (last.replace([' ', '\''], ""), digits(draw, 3));
            match spelling {
                0 => format!("{first}.{last}{number}@example.org").to_lowercase(),
                1 => format!("{last}{number}@POST.EXAMPLE.COM").to_uppercase(),
                2 => format!("mailto:{number}@mail.example.co.uk"),
                _ => format!("{first} <{number}@example.net>"),
            }
        }
        3 => match spelling {
            0 => format!("+49 30 {}", digits(draw, 7)),
            1 => format!("0049151{}", digits(draw, 8)),
            2 => format!("(0{}) {}-{}", draw.below(89) + 10, digits(draw, 3), digits(draw, 4)),
            _ => format!("+33{}", 600_000_000 + draw.below(99_999_999)),
        },
        4 => {
            let [first, last] = person(draw);
            match spelling {
                0 => format!("{first} {last}"),
                1 => format!("{last}, {first}").replace(',', ""),
                2 => format!("{first} {last}").to_uppercase(),
                _ => format!("Dr. {first} {last}"),
            }
        }
        5 => {
            let number = 10_000_000 + draw.below(89_999_999);
            match spelling {
                0 => format!("{number}{}", signs(draw, "ABCDEFGHJKLMNPQRSTVWXYZ", 1)),
                1 => format!("{}-{}-{}", digits(draw, 3), digits(draw, 2), digits(draw, 4)),
                2 => format!("RSSM{}{}T10A{}S", "RA", 10 + draw.below(89), 100 + draw.below(899)),
                _ => format!("{}{}", 10 + draw.below(89), digits(draw, 9)),
            }
        }
        6 => {
            let hex = signs(draw, "0123456789abcdef", 32);
            match spelling {
                0 => format!(
                    "{}-{}-{}-{}-{}",
                    &hex[..8],
                    &hex[8..12],
                    &hex[12..16],
                    &hex[16..20],
                    &hex[20..]
                ),
                1 => hex,
                2 => hex.to_uppercase(),
                _ => format!("{hex}{hex}"),
            }
        }
        7 => match spelling {
            0 | 1 => format!(
                "{}.{}.{}.{}",
                1 + draw.below(254),
                draw.below(255),
                draw.below(255),
                draw.below(255)
            ),
            _ => format!("2001:db8::{:x}:{:x}", 1 + draw.below(65_000), 1 + draw.below(65_000)),
        },
        8 => {
            let number = 10_000_000 + draw.below(89_999_999);
            match spelling {
                0 => number.to_string(),
                1 => format!("K-{number}"),
                2 => format!("{number}.0"),
                _ => format!("00{number}"),
            }
        }
        _ => {
            let number = 1_000_000 + draw.below(8_999_999);
            match spelling {
                0 => number.to_string(),
                1 => format!("{}/{}", number / 1000, number % 1000 + 1000),
                2 => format!("ACC{number}"),
                _ => (3_400_000 + draw.below(5000)).to_string(),
            }
        }
    }
}

/// Names of columns for each kind; the last one says nothing.
const NAMES: [[&str; 5]; 10] = [
    ["IBAN", "Kontoverbindung", "cuenta", "compte_client", "feld_1"],
    ["card_number", "Kartennummer", "numero_tarjeta", "PAN", "feld_2"],
    ["E-Mail", "correo", "courriel", "Contact", "feld_3"],
    ["Telefon", "phone", "téléphone", "movil", "feld_4"],
    ["customer_name", "Kundenname", "titulaire", "nombre", "feld_5"],
    ["ssn", "Steuernummer", "nif", "codice_fiscale", "feld_6"],
    ["user_uuid", "hash", "token", "Kennung", "feld_7"],
    ["ip", "ip_address", "IP-Adresse", "direccion_ip", "feld_8"],
    ["customer_id", "Kundennummer", "numero_client", "clienteId", "feld_9"],
    ["account_no", "kontonummer", "num_cuenta", "numeroConto", "feld_10"],
];

/// Draws a cell.
type CellGenerator = fn(&mut RandomDraws) -> String;

/// Ordinary columns, and how a cell of each is drawn.
const ORDINARY: [(&str, CellGenerator); 26] = [
    ("amount", |d| format!("{:.2}", libm::exp(d.normal(4.0, 1.0)))),
    ("Betrag_cent", |d| format!("{:.0}", 100.0 * libm::exp(d.normal(5.0, 1.2)))),
    ("feld_20", |d| format!("{:.0}", libm::exp(d.normal(9.0, 1.0)))),
    ("saldo", |d| format!("{:.0}", d.normal(120_000.0, 90_000.0))),
    ("einkommen", |d| (20_000 + d.below(79_999)).to_string()),
    ("credit_limit", |d| (500 * (200 + d.below(1700))).to_string()),
    ("feld_21", |d| (1000 * (100 + d.below(899))).to_string()),
    ("age", |d| (18 + d.below(70)).to_string()),
    ("opened", |d| (1980 + d.below(45)).to_string()),
    ("num_accounts", |d| (1 + d.below(6)).to_string()),
    ("nombre_de_comptes", |d| (1 + d.below(9)).to_string()),
    ("phone_calls", |d| d.below(40).to_string()),
    ("created_ts", |d| (1_600_000_000 + d.below(90_000_000)).to_string()),
    ("feld_22", |d| (1_600_000_000 + d.below(90_000_000)).to_string()),
    ("plz", |d| (10_000 + 37 * d.below(2400)).to_string()),
    ("feld_23", |d| (10_000 + 37 * d.below(2400)).to_string()),
    ("mcc", |d| (3000 + 13 * d.below(400)).to_string()),
    ("blz", |d| (10_000_000 + 1_370_021 * d.below(30)).to_string()),
    ("branch_code", |d| format!("BR-{:05}", 40_017 + 31 * d.below(20))),
    ("region_name", |d| pick(d, &["North Rhine", "New York", "Île-de-France", "São Paulo"]).into()),
    ("product_name", |d| pick(d, &["Gold Card", "Basic Plan", "Student", "Giro 24"]).into()),
    ("name", |d| pick(d, &["basic", "premium", "student"]).into()),
    ("email_opt_in", |d| pick(d, &["yes", "no"]).into()),
    ("telefon_typ", |d| pick(d, &["mobil", "festnetz"]).into()),
    ("income_band", |d| {
        pick(d, &["0-25000", "25000-50000", "50000-100000", "100000-250000"]).into()
    }),
    ("card_present", |d| pick(d, &["true", "false"]).into()),
];

/// A table of payments, whose customers come back: one column of each kind of identifier, then ordinary ones.
fn payments(seed: u64) -> Vec<DrawnColumn> {
    let draw = &mut RandomDraws::new(seed, "identifiers", 0);
    let customers = 60 + draw.below(240);
    let who: Vec<usize> = (0..ROWS).map(|_| draw.below(customers)).collect();
    let mut columns = Vec::new();
    for (kind, names) in NAMES.iter().enumerate() {
        let spelling = draw.below(4);
        let own: Vec<String> = (0..customers).map(|_| identifier(draw, kind, spelling)).collect();
        let gaps = if draw.chance(0.5) { 0.1 } else { 0.0 };
        let cell = |who: &usize| if draw.chance(gaps) { String::new() } else { own[*who].clone() };
        let cells = who.iter().map(cell).collect();
        columns.push(DrawnColumn { name: pick(draw, names), cells });
    }
    for (name, cell) in ORDINARY {
        columns.push(DrawnColumn { name, cells: (0..ROWS).map(|_| cell(draw)).collect() });
    }
    columns
}

fn table(columns: &[DrawnColumn]) -> Table {
    let header: Vec<&str> = columns.iter().map(|column| column.name).collect();
    let mut text = header.join(",") + ",fraud\n";
    for row in 0..ROWS {
        let cells: Vec<&str> = columns.iter().map(|column| column.cells[row].as_str()).collect();
        text += &format!("{},{}\n", cells.join(","), row % 2);
    }
    Table::parse(text.as_bytes()).unwrap()
}

#[test]
fn schemas_leave_out_identifiers_and_times_and_nothing_else() {
    const TIMES: [&str; 2] = ["created_ts", "feld_22"];
    // Codes are categories, and these have too few rows of each value.
    const RARE_CODES: [&str; 2] = ["plz", "mcc"];
    let mut wrong = Vec::new();
    for seed in 0..16 {
        let columns = payments(seed);
        let table = table(&columns);
        let (file, left_out, _) =
            PartySchema::infer(&table, Some("fraud"), &[], &Hints::default()).unwrap();
        let has = |name: &str| file.columns.iter().any(|column| column.name == name);
        let (identifiers, ordinary) = columns.split_at(NAMES.len());
        for DrawnColumn { name, cells } in identifiers {
            let why = left_out.iter().find(|out| out.column == *name).map(|out| out.why.as_str());
            if has(name) || !why.is_some_and(|why| why.contains("look like")) {
                wrong.push(format!("seed {seed}: {name} is told, such as {:?}: {why:?}", cells[0]));
            }
        }
        for DrawnColumn { name, cells } in ordinary.iter().filter(|column| !has(column.name)) {
            let why = left_out.iter().find(|out| out.column == *name);
            let is_expected = why.is_some_and(|out| {
                TIMES.contains(name) && out.why.contains("since 1970")
                    || RARE_CODES.contains(name) && out.why.contains("at least 20 rows")
            });
            if !is_expected {
                wrong.push(format!(
                    "seed {seed}: {name} is missing, such as {:?}: {why:?}",
                    cells[0]
                ));
            }
        }
        assert!(!TIMES.into_iter().any(has));
    }
    assert!(wrong.is_empty(), "{} wrong:\n{}", wrong.len(), wrong.join("\n"));
}

fn small(column: &str, cell: impl Fn(usize) -> String) -> Table {
    let rows: String =
        (0..200).map(|row| format!("{},{},{}\n", cell(row), row % 7, row % 2)).collect();
    Table::parse(format!("{column},rank,fraud\n{rows}").as_bytes()).unwrap()
}

fn levels(file: &PartySchema, column: &str) -> Vec<String> {
    let found = file.columns.iter().find(|found| found.name == column);
    found.map_or_else(Vec::new, |column| column.kind.levels().to_vec())
}

#[test]
fn an_identifier_in_an_ordinary_column_is_no_level() {
    for odd in [
        "anna@example.org",
        "DE89 3704 0044 0532 0130 00",
        "Anna Müller",
        "48392013",
        "rent to +49 30 1234567",
    ] {
        let table = small("channel", |row| ["web", "pos", odd, "app"][row % 4].to_owned());
        let (file, _, notes) =
            PartySchema::infer(&table, Some("fraud"), &[], &Hints::default()).unwrap();
        assert_eq!(levels(&file, "channel"), ["app", "pos", "web"], "{odd}");
        assert!(
            notes.iter().any(|note| note.contains("column channel: 1 of its values")),
            "{notes:?}"
        );
        assert!(notes.iter().all(|note| !note.contains(odd)), "{notes:?}");
        // Classes are exempt from the number of rows, and from nothing else.
        let (file, _, notes) =
            PartySchema::infer(&table, Some("channel"), &[], &Hints::default()).unwrap();
        assert_eq!(file.classes, ["app", "pos", "web"], "{notes:?}");
    }
}

#[test]
fn levels_need_twenty_rows_and_classes_do_not() {
    let table =
        small("town", |row| if row < 19 { "Ys" } else { ["Rom", "Ulm"][row % 2] }.to_owned());
    let infer =
        |target| PartySchema::infer(&table, Some(target), &[], &Hints::default()).unwrap().0;
    assert_eq!(levels(&infer("fraud"), "town"), ["Rom", "Ulm"]);
    assert_eq!(infer("town").classes, ["Rom", "Ulm", "Ys"]);
}

#[test]
fn an_owner_keeps_a_column_but_no_sure_identifier() {
    let kept = ["batch".to_owned()];
    let infer = |table: &Table, kept: &[String]| {
        PartySchema::infer_keeping(table, Some("fraud"), &[], &Hints::default(), kept).unwrap()
    };
    let codes = small("batch", |row| format!("B{:07}", 4_711_000 + row % 25 * 31));
    let (file, left_out, _) = infer(&codes, &[]);
    assert!(
        levels(&file, "batch").is_empty() && left_out[0].why.contains("--keep batch"),
        "{left_out:?}"
    );
    // Of 25 texts each stands in 8 rows, of four in 50.
    let codes = small("batch", |row| format!("B{:09}", 471_100_000 + row % 4 * 31));
    assert_eq!(infer(&codes, &[]).0.columns.len(), 1);
    assert_eq!(levels(&infer(&codes, &kept).0, "batch").len(), 4);
    let mails = small("batch", |row| format!("a{}@example.org", row % 4));
    assert_eq!(infer(&mails, &kept).0.columns.len(), 1);
}

fn job(level: &str, class: &str) -> Workload {
    let kind = ColumnKind::Category { levels: vec!["web".into(), level.into()] };
    let columns = vec![Column { name: "channel".into(), kind }];
    let schema =
        Schema { columns, target: "paid".into(), classes: vec!["no".into(), class.into()] };
    Workload::Stats(StatsSpec { schema, by: Vec::new(), max_rows: 9 })
}

#[test]
fn a_job_that_names_somebody_is_refused_without_the_value() {
    for (text, what) in [
        ("DE89370400440532013000", "an IBAN"),
        ("gb29 nwbk 6016 1331 9268 19", "an IBAN"),
        ("4111 1111 1111 1111", "a card number"),
        ("5500005555555559", "a card number"),
        ("378282246310005", "a card number"),
        ("Anna.Mueller@example.org", "an e-mail address"),
        ("+49 151 23456789", "a telephone number"),
        ("0033 6 12 34 56 78", "a telephone number"),
    ] {
        for (workload, column) in [(job(text, "yes"), "channel"), (job("app", text), "paid")] {
            let rejection = refuse_identifiers(&workload).unwrap_err();
            let Rejection { code, detail, .. } = &rejection;
            assert_eq!(*code, Code::BadManifest, "{text}");
            assert!(detail.contains(&format!("column {column:?}: value 2 of 2")), "{detail}");
            assert!(detail.contains(what) && !detail.contains(text), "{detail}");
        }
    }
}

#[test]
fn a_column_is_not_called_like_a_customer() {
    // As tables are that have one column for each account.
    let account = "DE89370400440532013000";
    let table = small(account, |row| (row % 5).to_string());
    let (file, left_out, _) =
        PartySchema::infer(&table, Some("fraud"), &[], &Hints::default()).unwrap();
    assert!(file.columns.len() == 1 && left_out[0].why.contains("its name is an IBAN"));
    let Workload::Stats(mut spec) = job("app", "yes") else { unreachable!() };
    spec.schema.columns[0].name = account.to_owned();
    let rejection = refuse_identifiers(&Workload::Stats(spec)).unwrap_err();
    assert!(rejection.detail.contains("column 1") && !rejection.detail.contains(account));
}

#[test]
fn released_jobs_name_codes_that_only_look_like_identifiers() {
    for text in [
        "Jane Doe",
        "DE00370400440532013000",
        "4111111111111112",
        // An article whose last digit would suit a card as well.
        "4006381334013",
        "0012345678",
        "000000000012345678",
        "+1000000",
        "100000-250000",
        "+50%",
        "192.168.0.1",
        "37040044",
        "US0378331005",
        "2026-05-01 12:00:00",
        "@home",
        "a@b",
    ] {
        assert!(refuse_identifiers(&job(text, "yes")).is_ok(), "{text}");
    }
}

#[test]
fn forms_tell_what_a_text_is() {
    for (text, what) in [
        ("IBAN: AT61 1904 3002 3457 3201", IdentifierKind::Iban),
        // Wrong check digits are a slip of the pen.
        ("DE00 3704 0044 0532 0130 00", IdentifierKind::Iban),
        ("rent DE89370400440532013000 May", IdentifierKind::Iban),
        ("4111-11XX-XXXX-1111", IdentifierKind::Card),
        ("Anna <a.b@example.org>", IdentifierKind::Email),
        ("555-123-4567", IdentifierKind::Phone),
        ("06 12 34 56 78", IdentifierKind::Phone),
        ("123-45-6789", IdentifierKind::NationalId),
        ("756.1234.5678.97", IdentifierKind::NationalId),
        ("850505-1234", IdentifierKind::NationalId),
        ("{3F2504E0-4F89-11D3-9A0C-0305E82C3301}", IdentifierKind::Token),
        ("10.0.0.1:443", IdentifierKind::NetworkAddress),
        ("00:1B:44:11:3A:B7", IdentifierKind::NetworkAddress),
        ("MÜLLER, ANNA", IdentifierKind::Person),
        ("Frau Yıldız", IdentifierKind::Person),
        ("customer 4711234567", IdentifierKind::Number),
    ] {
        assert_eq!(IdentifierKind::like(text), Some(what), "{text}");
    }
    for text in [
        "web",
        "New York",
        "San Francisco",
        "Santa Maria",
        "Bosch Robert GmbH",
        "Credit Card",
        "self-employed",
        "2024-05",
        "01.02.2026",
        "25000-50000",
        "1.234.567,89",
        "12:30:45",
        "SW1A 1AA",
        "DEUTDEFF500",
        "v2.14.3",
        "Q1 2024",
        "",
    ] {
        assert_eq!(IdentifierKind::like(text), None, "{text}");
    }
}
