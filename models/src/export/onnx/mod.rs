//! Models as ONNX (<https://onnx.ai/onnx/operators/>), whose inputs are the columns of a table.
//!
//! All numbers are doubles. The operator for trees returns singles, so its trees tell the numbers of their leaves, and the
//! values of the leaves are looked up and added as doubles.

mod messages;

use messages::{
    AttributeProto, DimensionProto, GraphProto, ModelProto, NodeProto, OperatorSetIdProto,
    StringStringEntryProto, TensorProto, TensorShapeProto, TensorTypeProto, TypeProto,
    ValueInfoProto,
};
use prost::Message as _;

use super::{
    DecisionTree, Holds, InputKind, LinkFunction, ModelInput, ModelSums, PortableModel, RawColumn,
    Test, TreeDecision,
};

/// Codes of types in tensors.
const INT64: i32 = 7;
const STRING: i32 = 8;
const DOUBLE: i32 = 11;

/// Domain of the operators for trees and texts.
const ML: &str = "ai.onnx.ml";

/// The years of dates that are read. Databases use the first and the last one for "always" and "never".
const YEARS: std::ops::RangeInclusive<i64> = 1..=9999;

/// Returns the model as a file.
pub(super) fn write(model: &PortableModel) -> Vec<u8> {
    let mut graph = Graph { prefix: model.free_prefix(), ..Graph::default() };
    let columns: Vec<String> = model.columns.iter().map(|column| graph.column(column)).collect();
    let inputs = model.inputs.iter().map(|input| graph.input(input, &columns));
    let inputs: Vec<String> = inputs.collect();
    let sums = match &model.sums {
        ModelSums::Trees(sums) => graph.trees(&inputs, sums),
        ModelSums::Layers { hidden, output } => {
            let own = |(at, input): (usize, &ModelInput)| {
                let column = model.columns.get(input.column)?;
                Some((inputs.get(at)?.clone(), input.kind.levels(column)))
            };
            let known: Vec<_> = model.inputs.iter().enumerate().filter_map(own).collect();
            let features = known.into_iter().map(|(name, levels)| match levels {
                None => name,
                Some(levels) => {
                    let all =
                        graph.doubles(&[1, levels.into()], (0..levels).map(f64::from).collect());
                    let equal = graph.node("Equal", &[&name, &all]);
                    graph.cast(&equal, DOUBLE)
                }
            });
            let features: Vec<String> = features.collect();
            let mut last = graph.joined(&features);
            if let Some(hidden) = hidden {
                last = graph.layer(&last, hidden);
                last = graph.node("Relu", &[&last]);
            }
            graph.layer(&last, output)
        }
    };
    match model.link {
        LinkFunction::None | LinkFunction::Margins => graph.node("Identity", &[&sums]),
        LinkFunction::Logistic => graph.node("Sigmoid", &[&sums]),
        LinkFunction::Softmax => graph.node_with("Softmax", &[&sums], "", vec![int("axis", 1)]),
    };
    let is_taken = model.columns.iter().any(|column| column.name == "score");
    let score = if is_taken { format!("{}score", graph.prefix) } else { "score".to_owned() };
    if let Some(last) = graph.nodes.last_mut() {
        last.output = vec![score.clone()];
    }
    let count = match &model.sums {
        ModelSums::Trees(sums) => sums.len(),
        ModelSums::Layers { output, .. } => output.len(),
    };
    let about = format!("This is {}.", model.output());
    let output = value(&score, DOUBLE, i64::try_from(count).unwrap_or(1), about.clone());
    // The pairs are those of ONNX's table of released versions.
    let (ir_version, operators) = if graph.splits_texts { (9, 20) } else { (8, 17) };
    let domains = [("", operators), (ML, 3)];
    let entry = |(key, value): &(&str, String)| StringStringEntryProto {
        key: (*key).into(),
        value: value.clone(),
    };
    let opset_import =
        domains.map(|(domain, version)| OperatorSetIdProto { domain: domain.into(), version });
    ModelProto {
        ir_version,
        producer_name: "quorate".into(),
        producer_version: env!("CARGO_PKG_VERSION").into(),
        doc_string: about,
        graph: Some(GraphProto {
            node: graph.nodes,
            name: "quorate".into(),
            initializer: graph.constants,
            input: graph.inputs,
            output: vec![output],
        }),
        opset_import: opset_import.into(),
        metadata_props: model.settings.iter().map(entry).collect(),
    }
    .encode_to_vec()
}

/// A graph that grows.
#[derive(Default)]
struct Graph {
    /// What names of the graph begin with, and no column's name.
    prefix: String,
    names: usize,
    nodes: Vec<NodeProto>,
    constants: Vec<TensorProto>,
    inputs: Vec<ValueInfoProto>,
    /// Whether it needs an operator of a later version that splits texts.
    splits_texts: bool,
}

impl Graph {
    fn name(&mut self) -> String {
        self.names += 1;
        format!("{}{}", self.prefix, self.names)
    }

    /// Adds a node, and returns the name of its result.
    fn node(&mut self, kind: &str, inputs: &[&str]) -> String {
        self.node_with(kind, inputs, "", Vec::new())
    }

    fn node_with(
        &mut self,
        kind: &str,
        inputs: &[&str],
        domain: &str,
        attribute: Vec<AttributeProto>,
    ) -> String {
        let (name, op_type, domain) = (self.name(), kind.to_owned(), domain.to_owned());
        let input = inputs.iter().map(|input| (*input).to_owned()).collect();
        self.nodes.push(NodeProto {
            input,
            output: vec![name.clone()],
            op_type,
            attribute,
            domain,
        });
        name
    }

    fn constant(&mut self, tensor: TensorProto) -> String {
        let name = self.name();
        self.constants.push(TensorProto { name: name.clone(), ..tensor });
        name
    }

    fn doubles(&mut self, dims: &[i64], values: Vec<f64>) -> String {
        self.constant(doubles(dims, values))
    }

    fn number(&mut self, value: f64) -> String {
        self.doubles(&[], vec![value])
    }

    fn integers(&mut self, values: &[i64]) -> String {
        let (dims, int64_data) = (vec![length(values.len())], values.into());
        self.constant(TensorProto { dims, data_type: INT64, int64_data, ..TensorProto::default() })
    }

    fn cast(&mut self, name: &str, kind: i32) -> String {
        self.node_with("Cast", &[name], "", vec![int("to", kind.into())])
    }

    /// Returns the columns of a matrix side by side.
    fn joined(&mut self, columns: &[String]) -> String {
        let columns: Vec<&str> = columns.iter().map(String::as_str).collect();
        self.node_with("Concat", &columns, "", vec![int("axis", 1)])
    }

    /// Returns whole numbers for texts.
    fn lookup(&mut self, texts: &str, known: &[(String, i64)], other: i64) -> String {
        let (keys, values): (Vec<_>, Vec<_>) = known.iter().cloned().unzip();
        let attributes = vec![
            strings("keys_strings", keys),
            ints("values_int64s", values),
            int("default_int64", other),
        ];
        self.node_with("LabelEncoder", &[texts], ML, attributes)
    }

    /// Adds a column of the table, and returns it as numbers.
    fn column(&mut self, column: &RawColumn) -> String {
        let name = &column.name;
        let (kind, about) = match &column.holds {
            Holds::Number => (DOUBLE, "A number, NaN for a missing one."),
            Holds::Date => (STRING, "A date such as 2026-06-01, an empty text for a missing one."),
            Holds::Text(_) => (STRING, "A text, empty for a missing one."),
        };
        self.inputs.push(value(name, kind, 1, about.to_owned()));
        match &column.holds {
            Holds::Number => name.clone(),
            Holds::Date => self.days(name),
            Holds::Text(levels) => {
                let known = levels
                    .spellings
                    .iter()
                    .chain(&levels.padded)
                    .map(|(text, level)| (text.clone(), (*level).into()));
                let mut known: Vec<(String, i64)> = known.collect();
                if levels.missing == levels.other || known.is_empty() {
                    known.push((String::new(), levels.missing.into()));
                }
                let found = self.lookup(name, &known, levels.other.into());
                self.cast(&found, DOUBLE)
            }
        }
    }

    /// Returns the days since 1970-01-01 of dates that are texts.
    fn days(&mut self, texts: &str) -> String {
        self.splits_texts = true;
        // A time of day comes after a T or a blank.
        let mut date = texts.to_owned();
        for end in ["T", " "] {
            date = self.parts(&date, end, end, 1).remove(0);
        }
        let parts = self.parts(&date, "---", "-", 3);
        let first_day = |year: i64| {
            let date = i32::try_from(year)
                .ok()
                .and_then(|year| chrono::NaiveDate::from_ymd_opt(year, 1, 1));
            date.unwrap_or_default().signed_duration_since(chrono::NaiveDate::default()).num_days()
        };
        let all = |values: &dyn Fn(i64) -> i64| -> Vec<(String, i64)> {
            YEARS.map(|year| (format!("{year:04}"), values(year))).collect()
        };
        // Whatever is no date ends far below all days.
        let none = -1_000_000_000;
        let year = self.lookup(&parts[0], &all(&first_day), none);
        let mut leap_years = all(&|year| first_day(year + 1) - first_day(year) - 365);
        leap_years.retain(|(_, extra_days)| *extra_days > 0);
        let leap = self.lookup(&parts[0], &leap_years, 0);
        let before = [0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334];
        let months = |values: &dyn Fn(usize) -> i64| -> Vec<(String, i64)> {
            (0..12).map(|month| (format!("{:02}", month + 1), values(month))).collect()
        };
        let month = self.lookup(&parts[1], &months(&|month| before[month]), none);
        let after = self.lookup(&parts[1], &months(&|month| i64::from(month > 1)), 0);
        // A month without a day is its first day.
        let days = (1..=31).map(|day| (format!("{day:02}"), day - 1)).chain([(String::new(), 0)]);
        let day = self.lookup(&parts[2], &days.collect::<Vec<_>>(), none);
        let leap = self.node("Mul", &[&leap, &after]);
        let days =
            [month, leap, day].iter().fold(year, |sum, next| self.node("Add", &[&sum, next]));
        let days = self.cast(&days, DOUBLE);
        let (least, gap) = (self.number(-500_000_000.0), self.number(f64::NAN));
        let is_none = self.node("Less", &[&days, &least]);
        self.node("Where", &[&is_none, &gap, &days])
    }

    /// Returns the first parts of texts to which `end` is added, so that each text has as many.
    fn parts(&mut self, texts: &str, end: &str, delimiter: &str, count: i64) -> Vec<String> {
        let tensor = TensorProto {
            data_type: STRING,
            string_data: vec![end.into()],
            ..TensorProto::default()
        };
        let end = self.constant(tensor);
        let longer = self.node("StringConcat", &[texts, &end]);
        let split =
            self.node_with("StringSplit", &[&longer], "", vec![string("delimiter", delimiter)]);
        let counts = self.name();
        if let Some(node) = self.nodes.last_mut() {
            node.output.push(counts);
        }
        // An empty batch has no parts. `Gather` would reject the place, whereas `Slice` clamps it.
        let (axis, shape) = (self.integers(&[2]), self.integers(&[-1, 1]));
        let part = |place: i64| {
            let [start, end] = [place, place + 1].map(|own| self.integers(&[own]));
            let part = self.node("Slice", &[&split, &start, &end, &axis]);
            self.node("Reshape", &[&part, &shape])
        };
        (0..count).map(part).collect()
    }

    fn input(&mut self, input: &ModelInput, columns: &[String]) -> String {
        let Some(own) = columns.get(input.column) else { return String::new() };
        if input.kind == InputKind::Value {
            return own.clone();
        }
        let is_missing = self.node("IsNaN", &[own]);
        let (missing, found) = match &input.kind {
            InputKind::Value => return own.clone(),
            InputKind::IsPresent => (0.0, self.number(1.0)),
            // 1970-01-01 was a Thursday. A multiple of 7 keeps dates before it positive.
            InputKind::Weekday => {
                let (shift, week) = (self.number(7_000_003.0), self.number(7.0));
                let moved = self.node("Add", &[own, &shift]);
                (7.0, self.node_with("Mod", &[&moved, &week], "", vec![int("fmod", 1)]))
            }
            InputKind::Ranges { ranges, missing, other } => {
                let mut found = self.number((*other).into());
                for (from, to, level) in ranges.iter().rev() {
                    let (from, to) = (self.number(*from), self.number(*to));
                    let above = self.node("GreaterOrEqual", &[own, &from]);
                    let below = self.node("Less", &[own, &to]);
                    let (inside, level) =
                        (self.node("And", &[&above, &below]), self.number((*level).into()));
                    found = self.node("Where", &[&inside, &level, &found]);
                }
                ((*missing).into(), found)
            }
            InputKind::Scaled { low, high, middle, factor, missing } => {
                let [low, high, middle, factor] =
                    [low, high, middle, factor].map(|x| self.number(*x));
                let cut = self.node("Clip", &[own, &low, &high]);
                let moved = self.node("Sub", &[&cut, &middle]);
                (*missing, self.node("Mul", &[&moved, &factor]))
            }
        };
        let missing = self.number(missing);
        self.node("Where", &[&is_missing, &missing, &found])
    }

    /// Returns the weighted sums of a matrix's columns. The last weight stands alone.
    fn layer(&mut self, columns: &str, weights: &[Vec<f64>]) -> String {
        let inputs = weights.first().map_or(0, |own| own.len().saturating_sub(1));
        let of_input = |input: usize| weights.iter().filter_map(move |own| own.get(input).copied());
        let (rows, units) = (length(inputs), length(weights.len()));
        let matrix = self.doubles(&[rows, units], (0..inputs).flat_map(of_input).collect());
        let bias = self.doubles(&[1, units], of_input(inputs).collect());
        let sums = self.node("MatMul", &[columns, &matrix]);
        self.node("Add", &[&sums, &bias])
    }

    fn trees(&mut self, inputs: &[String], sums: &[(f64, Vec<DecisionTree>)]) -> String {
        let mut forest = OnnxForest::default();
        for (sum, (_, trees)) in sums.iter().enumerate() {
            // A sum without trees has one that adds nothing.
            let none = [DecisionTree::Leaf(0.0)];
            for tree in if trees.is_empty() { &none } else { trees.as_slice() } {
                forest.add(tree);
                forest.sums.push(sum);
            }
        }
        let columns = self.joined(inputs);
        let count = length(forest.sums.len());
        let leaves: Vec<f64> = (0..forest.leaves.len()).map(|leaf| leaf as f64).collect();
        let attributes = vec![
            int("n_targets", count),
            string("aggregate_function", "SUM"),
            string("post_transform", "NONE"),
            ints("nodes_treeids", forest.trees),
            ints("nodes_nodeids", forest.nodes),
            ints("nodes_featureids", forest.inputs),
            strings("nodes_modes", forest.modes.into_iter().map(str::to_owned).collect()),
            ints("nodes_truenodeids", forest.passes),
            ints("nodes_falsenodeids", forest.fails),
            ints("nodes_missing_value_tracks_true", forest.missing),
            tensor(
                "nodes_values_as_tensor",
                doubles(&[length(forest.values.len())], forest.values),
            ),
            ints("target_treeids", forest.leaves.iter().map(|leaf| leaf.0).collect()),
            ints("target_nodeids", forest.leaves.iter().map(|leaf| leaf.1).collect()),
            ints("target_ids", forest.leaves.iter().map(|leaf| leaf.0).collect()),
            tensor("target_weights_as_tensor", doubles(&[length(leaves.len())], leaves)),
        ];
        let found = self.node_with("TreeEnsembleRegressor", &[&columns], ML, attributes);
        let found = self.cast(&found, INT64);
        let values: Vec<f64> = forest.leaves.iter().map(|leaf| leaf.2).collect();
        let values = self.doubles(&[length(values.len())], values);
        let values = self.node("Gather", &[&values, &found]);
        let places = forest.sums.iter().flat_map(|own| (0..sums.len()).map(move |sum| (sum, *own)));
        let matrix = places.map(|(sum, own)| f64::from(u8::from(sum == own))).collect();
        let matrix = self.doubles(&[count, length(sums.len())], matrix);
        let start = self.doubles(&[1, length(sums.len())], sums.iter().map(|sum| sum.0).collect());
        let sums = self.node("MatMul", &[&values, &matrix]);
        self.node("Add", &[&sums, &start])
    }
}

/// The nodes of all trees, as the operator takes them.
#[derive(Default)]
struct OnnxForest {
    trees: Vec<i64>,
    nodes: Vec<i64>,
    inputs: Vec<i64>,
    modes: Vec<&'static str>,
    passes: Vec<i64>,
    fails: Vec<i64>,
    missing: Vec<i64>,
    values: Vec<f64>,
    /// The tree, the node and the value of each leaf.
    leaves: Vec<(i64, i64, f64)>,
    /// The sum that each tree adds to.
    sums: Vec<usize>,
}

impl OnnxForest {
    fn add(&mut self, tree: &DecisionTree) {
        let (number, first) = (length(self.sums.len()), self.nodes.len());
        self.add_node(tree, number, first);
    }

    /// Adds a node of a tree whose first node has the place `first`, and returns its number in the tree.
    fn add_node(&mut self, tree: &DecisionTree, number: i64, first: usize) -> i64 {
        let place = self.nodes.len();
        let node = length(place - first);
        self.trees.push(number);
        self.nodes.push(node);
        self.passes.push(0);
        self.fails.push(0);
        let (input, mode, missing, value) = match tree {
            DecisionTree::Leaf(value) => {
                self.leaves.push((number, node, *value));
                (0, "LEAF", false, 0.0)
            }
            DecisionTree::Split(split) => {
                let TreeDecision { input, test, missing_passes, .. } = &**split;
                let (mode, value) = match test {
                    Test::Below(edge) => ("BRANCH_LT", *edge),
                    Test::Equals(level) => ("BRANCH_EQ", f64::from(*level)),
                };
                (length(*input), mode, *missing_passes, value)
            }
        };
        self.inputs.push(input);
        self.modes.push(mode);
        self.missing.push(missing.into());
        self.values.push(value);
        if let DecisionTree::Split(split) = tree {
            self.passes[place] = self.add_node(&split.pass, number, first);
            self.fails[place] = self.add_node(&split.fail, number, first);
        }
        node
    }
}

fn length(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

fn doubles(dims: &[i64], values: Vec<f64>) -> TensorProto {
    TensorProto {
        dims: dims.into(),
        data_type: DOUBLE,
        double_data: values,
        ..TensorProto::default()
    }
}

fn value(name: &str, elem_type: i32, columns: i64, doc_string: String) -> ValueInfoProto {
    let rows = DimensionProto { dim_param: Some("rows".into()), dim_value: None };
    let columns = DimensionProto { dim_value: Some(columns), dim_param: None };
    let shape = Some(TensorShapeProto { dim: vec![rows, columns] });
    let tensor_type = Some(TensorTypeProto { elem_type, shape });
    ValueInfoProto { name: name.into(), kind: Some(TypeProto { tensor_type }), doc_string }
}

/// Returns an attribute of a kind, which is a number of ONNX.
fn attribute(name: &str, kind: i32) -> AttributeProto {
    AttributeProto { name: name.into(), kind, ..AttributeProto::default() }
}

fn int(name: &str, i: i64) -> AttributeProto {
    AttributeProto { i, ..attribute(name, 2) }
}

fn string(name: &str, text: &str) -> AttributeProto {
    AttributeProto { s: text.into(), ..attribute(name, 3) }
}

fn tensor(name: &str, own: TensorProto) -> AttributeProto {
    AttributeProto { t: Some(own), ..attribute(name, 4) }
}

fn ints(name: &str, ints: Vec<i64>) -> AttributeProto {
    AttributeProto { ints, ..attribute(name, 7) }
}

fn strings(name: &str, texts: Vec<String>) -> AttributeProto {
    AttributeProto {
        strings: texts.into_iter().map(String::into_bytes).collect(),
        ..attribute(name, 8)
    }
}
