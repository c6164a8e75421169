use quorate_protocols::workload::{Column, ColumnKind, Missing, Quantity, Schema};

use super::*;

#[test]
fn an_edge_is_exact_to_the_last_bit() {
    for edge in [0.0, -0.1, 0.1, 1e-300, -7.5e12, f64::MIN_POSITIVE, f64::MAX] {
        assert_eq!(edge_where(|x| x >= edge).to_bits(), (edge + 0.0).to_bits(), "{edge}");
    }
    assert_eq!(edge_where(|_| true), f64::MIN);
    assert_eq!(edge_where(|_| false), f64::MAX);
}

#[test]
fn a_lookup_finds_each_value_at_its_place() {
    for count in 1..9usize {
        let values: Vec<DecisionTree> =
            (0..count).map(|value| DecisionTree::Leaf(value as f64)).collect();
        let edges: Vec<f64> = (1..count).map(|edge| edge as f64).collect();
        for missing in 0..count {
            let tree = DecisionTree::lookup(0, &edges, missing, &values);
            let find = |x: Option<f64>| {
                let mut at = &tree;
                while let DecisionTree::Split(split) = at {
                    let Test::Below(edge) = split.test else { unreachable!() };
                    let passes = x.map_or(split.missing_passes, |x| x < edge);
                    at = if passes { &split.pass } else { &split.fail };
                }
                at.clone()
            };
            assert_eq!(find(None), DecisionTree::Leaf(missing as f64));
            for value in 0..count {
                assert_eq!(find(Some(value as f64 + 0.5)), DecisionTree::Leaf(value as f64));
            }
        }
    }
}

#[test]
fn columns_are_read_as_the_table_reads_them() {
    let texts = |levels: &[&str]| ColumnKind::Category {
        levels: levels.iter().map(|level| (*level).to_owned()).collect(),
    };
    let read = |kind| {
        let columns = vec![Column { name: "x".into(), kind }];
        let classes = vec!["0".into(), "1".into()];
        portable_columns(&Schema { columns, target: "t".into(), classes })
    };
    let (columns, inputs) = read(texts(&["web", "A", "a", "true", ""])).unwrap();
    let Holds::Text(levels) = &columns[0].holds else { panic!("{columns:?}") };
    let find = |text: &str| levels.spellings.iter().find(|own| own.0 == text).map(|own| own.1);
    assert_eq!(
        (find("WEB"), find("A"), find("a"), find("1")),
        (Some(0), Some(1), Some(2), Some(3))
    );
    assert_eq!((find(""), levels.missing, levels.other), (Some(4), 4, 5));
    assert_eq!((find("\\N"), find("-nan"), find("t")), (Some(4), Some(4), None));
    assert_eq!([".a", ".Z"].map(find), [Some(4); 2]);
    assert_eq!(inputs[0].kind, InputKind::Value);
    let (columns, _) = read(texts(&["f", "t"])).unwrap();
    let Holds::Text(levels) = &columns[0].holds else { panic!("{columns:?}") };
    for (text, level) in [("false", 0), ("0", 0), ("true", 1), ("1", 1)] {
        assert!(levels.spellings.contains(&(text.into(), level)), "{text}");
    }
    let (_, inputs) = read(texts(&["..18", "18..30", "40"])).unwrap();
    assert!(matches!(&inputs[0].kind, InputKind::Ranges { ranges, .. } if ranges[0].0 == 40.0));
    assert!(read(texts(&["18..30", "old"])).unwrap_err().to_string().contains("old"));
    let marked =
        |of| ColumnKind::Measure { of, offset: 0.0, scale_log2: 4, missing: Missing::Marked };
    let (columns, inputs) = read(marked(Quantity::Days)).unwrap();
    assert_eq!((&columns[0].holds, &inputs[1].kind), (&Holds::Date, &InputKind::IsPresent));
}

#[test]
fn an_export_asks_for_a_derived_column() {
    let model = PortableModel {
        target: "t".into(),
        classes: Vec::new(),
        columns: vec![RawColumn { name: "at.hour".into(), holds: Holds::Number, zone: None }],
        inputs: vec![ModelInput { column: 0, kind: InputKind::Value }],
        sums: ModelSums::Trees(vec![(0.0, vec![DecisionTree::Leaf(1.0)])]),
        link: LinkFunction::None,
        settings: Vec::new(),
    };
    for format in [ExportFormat::Onnx, ExportFormat::Pmml, ExportFormat::Sql] {
        let input = model.write(format).unwrap().inputs.remove(0);
        assert!(input.name == "at.hour" && input.holds.contains("UTC"), "{input:?}");
    }
    let sql = String::from_utf8(model.write(ExportFormat::Sql).unwrap().content).unwrap();
    assert!(('a'..='z').all(|letter| sql.contains(&format!("'.{letter}', "))), "{sql}");
    assert!(sql.contains("the hour (0 to 23)") && sql.contains("= 'at.hour' THEN ABS("), "{sql}");
}
