//! How the columns of a row become its identifier, and which stored alignments go on.

use quorate_models::table::Table;
use quorate_models::vertical::identify::{CaseRule, Characters, ColumnRule, IdentifierRule};
use quorate_protocols::fedv::aggregator::VerticalAggregatorJob;
use quorate_protocols::job::JobPhase;
use quorate_protocols::stored::Stored as _;
use quorate_protocols::wire::decode;

fn rule(columns: &[(&str, Characters)]) -> IdentifierRule {
    let column = |(column, characters): &(&str, Characters)| ColumnRule {
        column: (*column).to_owned(),
        case: CaseRule::Lower,
        characters: *characters,
    };
    IdentifierRule { columns: columns.iter().map(column).collect() }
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

/// Format 5 knows only the alignment through the authorities, and the aggregator ends a job that is in the middle of it.
#[test]
fn only_a_stored_job_without_offers_aligns_through_the_authorities() {
    let mut aligning = 0;
    for bytes in quorate_simulation::vertical::fuzz::states() {
        let Ok(job) = decode::<VerticalAggregatorJob>(bytes) else { continue };
        assert!(!job.aligns_through_authorities());
        // The offers are the last field, which that format lacks.
        let read_cut =
            |len: usize| VerticalAggregatorJob::from_state(&[&[0, 5], &bytes[..len]].concat()).ok();
        let earlier = (0..bytes.len()).find_map(read_cut).unwrap();
        let is_aligning = job.status().phase == JobPhase::Aligning;
        assert_eq!(earlier.aligns_through_authorities(), is_aligning);
        aligning += usize::from(is_aligning);
    }
    assert_eq!(aligning, 1);
}
