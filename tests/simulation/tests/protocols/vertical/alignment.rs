//! Rows of real tables that several parties have, found without showing the others.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use quorate_crypto::oprf::{Blinder, Evaluated, EvaluationKey};
use quorate_crypto::psi::bloom::{
    BloomParams, Encoder, MatchRule, decode_filters, encode_filters, link,
};
use quorate_crypto::psi::{
    Alignment, GroupKey, GroupKeyPart, PartyRows, PartyTags, RowCounts, TagList, common,
    encode_tags,
};
use quorate_crypto::secret::Secret;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng};

use quorate_models::learn::data::Table;
use quorate_models::vertical::identify::{CaseRule, Characters, ColumnRule, IdentifierRule};

/// Who holds which columns of `adult`.
const PARTIES: [(&str, &[&str]); 3] = [
    ("registry", &["age", "sex", "race", "native_country", "marital_status", "relationship"]),
    ("employer", &["workclass", "occupation", "hours_per_week", "education", "education_num"]),
    ("treasury", &["capital_gain", "capital_loss", "income_gt_50k"]),
];

fn adult() -> Table {
    let root = std::env::var("QUORATE_DATA").map_or_else(
        |_| PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/../../data")),
        Into::into,
    );
    Table::read(&root.join("adult.csv.gz")).unwrap()
}

fn below(rng: &mut ChaCha20Rng, bound: u32) -> u32 {
    rng.next_u32() % bound
}

fn shuffle<T>(rng: &mut ChaCha20Rng, list: &mut [T]) {
    for i in (1..list.len()).rev() {
        list.swap(i, below(rng, u32::try_from(i).unwrap() + 1) as usize);
    }
}

fn csv_line(values: &[String]) -> String {
    let quoted: Vec<_> = values.iter().map(|v| format!("\"{}\"", v.replace('"', "\"\""))).collect();
    quoted.join(",") + "\n"
}

fn rule(columns: &[(&str, Characters)]) -> IdentifierRule {
    let column = |(column, characters): &(&str, Characters)| ColumnRule {
        column: (*column).to_owned(),
        case: CaseRule::Lower,
        characters: *characters,
    };
    IdentifierRule { columns: columns.iter().map(column).collect() }
}

fn group(rng: &mut ChaCha20Rng) -> GroupKey {
    let contributions = PARTIES.map(|(name, _)| (name, GroupKeyPart::generate(rng)));
    let members: Vec<_> =
        contributions.iter().map(|(name, c)| (*name, c.commitment(&[1; 32], name), c)).collect();
    GroupKey::combine(&[1; 32], &members).unwrap()
}

fn position(table: &Table, name: &str) -> usize {
    table.position(name).unwrap()
}

/// One party's table of the first `rows` rows of `adult`: its columns, rows left out, repeated and
/// without an identifier, all shuffled, and the identifier spelt in the party's own way.
fn columns_of(
    adult: &Table,
    rows: usize,
    columns: &[&str],
    spell: fn(&str) -> String,
    rng: &mut ChaCha20Rng,
) -> Table {
    let mut lines = Vec::new();
    for row in 0..rows {
        let mut values = vec![spell(adult.text(row, position(adult, "id")))];
        values.extend(columns.iter().map(|c| adult.text(row, position(adult, c)).to_owned()));
        match below(rng, 20) {
            0 | 1 => continue,
            2 => values[0] = " ".to_owned(),
            3 => lines.push(csv_line(&values)),
            _ => {}
        }
        lines.push(csv_line(&values));
    }
    shuffle(rng, &mut lines);
    let header = ["key"].iter().chain(columns).copied().collect::<Vec<_>>().join(",") + "\n";
    Table::parse((header + &lines.concat()).as_bytes()).unwrap()
}

/// Three parties align `adult` split by columns exactly as a plain join does, through two authorities
/// and an aggregator that see blinded elements and tags only.
#[test]
fn parties_align_adult_as_a_plain_join_does() {
    const ROWS: usize = 1000;
    let adult = adult();
    let mut rng = ChaCha20Rng::seed_from_u64(7);
    // Case, blanks, hyphens and full-width digits: all the same identifier once normalised.
    let spellings: [fn(&str) -> String; 3] = [
        |id| format!(" {} ", id.to_uppercase()),
        |id| format!("{}-{}", &id[..2], &id[2..]),
        |id| {
            id.chars()
                .map(|c| {
                    c.to_digit(10)
                        .map_or(c, |d| "０１２３４５６７８９".chars().nth(d as usize).unwrap())
                })
                .collect()
        },
    ];
    let tables: Vec<_> = PARTIES
        .iter()
        .zip(spellings)
        .map(|((_, columns), spell)| columns_of(&adult, ROWS, columns, spell, &mut rng))
        .collect();
    let rule = rule(&[("key", Characters::Alphanumeric)]);

    // What a join over plain identifiers gives: those that each party has exactly once.
    let plain: Vec<BTreeMap<String, Vec<usize>>> = tables
        .iter()
        .map(|table| {
            let mut rows: BTreeMap<String, Vec<usize>> = BTreeMap::new();
            for row in 0..table.rows() {
                let id = rule.columns[0].apply(table.text(row, 0));
                rows.entry(id.to_string()).or_default().push(row);
            }
            rows
        })
        .collect();
    let expected: BTreeSet<&str> = plain[0]
        .keys()
        .map(String::as_str)
        .filter(|id| !id.is_empty())
        .filter(|id| plain.iter().all(|rows| rows.get(*id).is_some_and(|rows| rows.len() == 1)))
        .collect();

    let authorities =
        [1, 2].map(|seed| EvaluationKey::derive(&Secret::new([seed; 32]), b"job 1").unwrap());
    let keys = authorities.each_ref().map(EvaluationKey::public);
    let group = group(&mut rng);
    let declared = 1000;
    let mut parties = Vec::new();
    for (table, plain) in tables.iter().zip(&plain) {
        let rows = PartyRows::new(&rule.identifiers(table).unwrap(), declared, &mut rng).unwrap();
        let count = |rows: usize| u32::try_from(rows).unwrap();
        let missing = count(plain.get("").map_or(0, Vec::len));
        let distinct = count(plain.iter().filter(|(id, r)| !id.is_empty() && r.len() == 1).count());
        let all = count(table.rows());
        let duplicated = all - missing - distinct;
        assert!(missing > 0 && duplicated > 0);
        assert_eq!(rows.counts(), RowCounts { rows: all, missing, duplicated, distinct });
        let blinder = Blinder::generate(&mut rng);
        let mut tags = Vec::new();
        for inputs in rows.batches() {
            let blinded = blinder.blind(inputs).unwrap();
            let answers = authorities.each_ref().map(|authority| {
                let answer = authority.evaluate(&blinded).unwrap();
                Evaluated::check(&authority.public(), &blinded, &answer).unwrap()
            });
            let outputs = blinder.finalise(inputs, &blinded, &keys, &answers).unwrap();
            tags.extend(group.tags(outputs.expose()));
        }
        parties.push(PartyTags::new(&rows, &tags).unwrap());
    }
    let lists: Vec<_> =
        parties.iter().map(|tags| TagList::decode(&tags.encode(), declared).unwrap()).collect();
    let answer = encode_tags(&common(&lists));
    let aligned: Vec<_> = parties.iter().map(|tags| tags.align(&answer, 500).unwrap()).collect();

    assert_eq!(aligned[0].rows().len(), expected.len());
    let mut found = BTreeSet::new();
    let number =
        |table: &Table, row: u32| rule.columns[0].apply(table.text(row as usize, 0)).to_string();
    for at in 0..expected.len() {
        let id = number(&tables[0], aligned[0].rows()[at]);
        let row: usize = id[2..].parse().unwrap();
        for ((table, alignment), (_, columns)) in tables.iter().zip(&aligned).zip(PARTIES) {
            // Every party's columns at this position are those of one and the same person.
            for column in columns {
                let got = table.text(alignment.rows()[at] as usize, position(table, column));
                assert_eq!(got, adult.text(row, position(&adult, column)), "{id} {column}");
            }
        }
        found.insert(id);
    }
    assert_eq!(found.iter().map(String::as_str).collect::<BTreeSet<_>>(), expected);
    let roots: BTreeSet<_> = aligned.iter().map(|alignment| alignment.root(&group)).collect();
    assert_eq!(roots.len(), 1);
    assert_eq!(expected.len(), 527);
}

/// A name and an address made of a row's columns, the same at every party before typing errors. Every
/// fourth row shares its household, that is name and address, with the row before it.
fn person(adult: &Table, row: usize) -> [String; 3] {
    let household = if row % 4 == 1 { row - 1 } else { row };
    const SYLLABLES: [&str; 24] = [
        "an", "ber", "cor", "dan", "el", "fa", "gre", "hol", "is", "jo", "ka", "lin", "ma", "nor",
        "ol", "pet", "ri", "san", "tor", "ul", "vin", "wes", "ya", "zel",
    ];
    let word = |row: usize, columns: &[&str], syllables: usize| {
        let text: String = columns.iter().map(|c| adult.text(row, position(adult, c))).collect();
        let mut hash = text.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
        });
        let mut word = String::new();
        for _ in 0..syllables {
            word += SYLLABLES[(hash % 24) as usize];
            hash /= 24;
        }
        word
    };
    [
        word(row, &["sex", "education", "hours_per_week"], 2),
        word(household, &["occupation", "native_country", "fnlwgt"], 4),
        format!("{} street {}", word(household, &["fnlwgt", "age"], 3), household % 90 + 1),
    ]
}

/// One typing error: a letter replaced, left out, doubled or swapped with the next.
fn mistype(rng: &mut ChaCha20Rng, text: &str) -> String {
    let mut chars: Vec<char> = text.chars().collect();
    let at = below(rng, u32::try_from(chars.len()).unwrap() - 1) as usize;
    match below(rng, 4) {
        0 => chars[at] = char::from(b'a' + u8::try_from(below(rng, 26)).unwrap()),
        1 => {
            chars.remove(at);
        }
        2 => chars.insert(at, chars[at]),
        _ => chars.swap(at, at + 1),
    }
    chars.into_iter().collect()
}

/// Dirty identifiers: precision and recall of the linkage over Bloom filters, with blocking.
#[test]
fn parties_link_adult_over_dirty_names() {
    const ROWS: usize = 1000;
    let adult = adult();
    let mut rng = ChaCha20Rng::seed_from_u64(8);
    let rule = rule(&[
        ("given name", Characters::Alphanumeric),
        ("name", Characters::Alphanumeric),
        ("address", Characters::All),
    ]);
    let group = group(&mut rng);
    let params = BloomParams { bits: 1024, gram: 2, hashes: vec![30, 20, 10] };
    // For each party, the row of `adult` behind each row, shuffled, and its filters on the wire.
    let mut truth: Vec<Vec<usize>> = Vec::new();
    let mut lists = Vec::new();
    for _ in PARTIES {
        let mut rows: Vec<usize> = (0..ROWS).filter(|_| below(&mut rng, 10) > 0).collect();
        shuffle(&mut rng, &mut rows);
        let mut text = "given name,name,address\n".to_owned();
        for row in &rows {
            let fields = person(&adult, *row).map(|field| match below(&mut rng, 10) {
                0 | 1 => mistype(&mut rng, &field),
                2 => field.to_uppercase(),
                _ => field,
            });
            text += &csv_line(&fields);
        }
        let table = Table::parse(text.as_bytes()).unwrap();
        let encoder = Encoder::new(group.bloom_key(), params.clone()).unwrap();
        let filters: Vec<_> = rule
            .fields(&table)
            .unwrap()
            .iter()
            .map(|fields| {
                let fields: Vec<&str> = fields.iter().map(|field| field.as_str()).collect();
                encoder.encode("", &fields).unwrap()
            })
            .collect();
        let declared = u32::try_from(rows.len()).unwrap();
        let wire = encode_filters(&filters);
        lists.push(decode_filters(&wire, &params, declared).unwrap());
        truth.push(rows);
    }
    let in_all = |row: &usize| truth.iter().all(|rows| rows.contains(row));
    let expected = (0..ROWS).filter(in_all).count();

    let matching = MatchRule {
        threshold_permille: 800,
        bands: 40,
        band_bits: 16,
        block_pairs: 100_000,
        seed: 1,
    };
    let linkage = link(&lists, &matching, &mut rng).unwrap();
    let aligned: Vec<_> = linkage
        .rows
        .iter()
        .zip(&truth)
        .map(|(rows, own)| {
            let size = u32::try_from(own.len()).unwrap();
            Alignment::linked(linkage.handles.clone(), rows.clone(), size, 100).unwrap()
        })
        .collect();
    let roots: BTreeSet<_> = aligned.iter().map(|alignment| alignment.root(&group)).collect();
    assert_eq!(roots.len(), 1);
    let people_at = |at: usize| -> BTreeSet<usize> {
        let person =
            |(alignment, own): (&Alignment, &Vec<usize>)| own[alignment.rows()[at] as usize];
        aligned.iter().zip(&truth).map(person).collect()
    };
    let linked = linkage.handles.len();
    let right = (0..linked).filter(|at| people_at(*at).len() == 1).count();
    // Precision 0.994, recall 0.977, comparing 4 % of all pairs.
    assert_eq!((linked, right, expected), (715, 711, 728));
    let all_pairs: usize = lists[1..].iter().map(|list| list.len() * lists[0].len()).sum();
    assert_eq!((all_pairs, linkage.compared, linkage.left_out), (1_618_196, 63_860, 0));
}

#[test]
fn identifiers_are_normalised_by_rule() {
    let apply = |case, characters, text: &str| {
        let rule = ColumnRule { column: "c".to_owned(), case, characters };
        rule.apply(text).to_string()
    };
    let lower = |characters, text| apply(CaseRule::Lower, characters, text);
    assert_eq!(lower(Characters::All, "  Ann\t de \u{a0} Vries\u{1f} "), "ann de vries");
    assert_eq!(apply(CaseRule::Keep, Characters::All, " Ann "), "Ann");
    assert_eq!(lower(Characters::All, "Zoe\u{308}"), "zo\u{eb}");
    assert_eq!(lower(Characters::All, "ﬁ Ｎ１"), "fi n1");
    assert_eq!(
        lower(Characters::Alphanumeric, "DE-12 3.É x\u{323}\u{305}"),
        "de123éx\u{323}\u{305}"
    );
    assert_eq!(lower(Characters::Digits, "+49 (30) ٣ １２"), "493012");
    assert_eq!(lower(Characters::All, "\u{1} a \u{1} b"), "a b");
    assert_eq!(lower(Characters::Digits, "none"), "");
    assert_eq!(lower(Characters::All, ""), "");
}

#[test]
fn a_row_without_one_of_its_columns_has_no_identifier() {
    let table = Table::parse(b"a,b,c\nx,y,1\nx,,2\n-,y,3\nXY,z,4\n").unwrap();
    let rule = rule(&[("a", Characters::Alphanumeric), ("b", Characters::All)]);
    let present: Vec<_> = rule.identifiers(&table).unwrap().iter().map(Option::is_some).collect();
    assert_eq!(present, [true, false, false, true]);
    let fields = rule.fields(&table).unwrap();
    assert_eq!(fields[2].iter().map(|f| f.as_str()).collect::<Vec<_>>(), ["", "y"]);
    let absent = self::rule(&[("d", Characters::All)]);
    assert!(absent.identifiers(&table).is_err());
    assert!(IdentifierRule { columns: Vec::new() }.identifiers(&table).is_err());
}

/// The rule as jobs write it; the defaults are the usual ones.
#[test]
fn rules_have_a_stable_text() {
    let text = r#"{"columns":[{"column":"iban","case":"keep","characters":"alphanumeric"},{"column":"name"}]}"#;
    let rule: IdentifierRule = serde_json::from_str(text).unwrap();
    assert_eq!(rule.columns[0].case, CaseRule::Keep);
    assert_eq!(rule.columns[0].characters, Characters::Alphanumeric);
    assert_eq!(
        (rule.columns[1].case, rule.columns[1].characters),
        (CaseRule::Lower, Characters::All)
    );
    assert!(serde_json::from_str::<IdentifierRule>(r#"{"columns":[],"other":1}"#).is_err());
}
