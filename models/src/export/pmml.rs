//! Models as PMML 4.4 (<https://dmg.org/pmml/v4-4-1/GeneralStructure.html>).
//!
//! Derived fields compute the inputs. Trees are added up by segments, and a regression makes scores of the sums.

use super::{
    DecisionTree, Holds, InputKind, LinkFunction, ModelInput, ModelSums, PortableModel, RawColumn,
    Test, TreeDecision,
};
use crate::error::LearnError;

/// Returns the model as a document.
pub(super) fn write(model: &PortableModel) -> Result<String, LearnError> {
    let writer = PmmlWriter { model, prefix: model.free_prefix() };
    let document = writer.document();
    // XML 1.0 has no way to write them.
    let is_illegal = |c: &char| {
        c.is_ascii_control() && !matches!(c, '\n' | '\r' | '\t')
            || matches!(c, '\u{fffe}' | '\u{ffff}')
    };
    if let Some(c) = document.chars().find(is_illegal) {
        return Err(LearnError::Data(format!(
            "a name or text in the model contains the character {c:?}, which XML does not allow; export the model as onnx or \
             sql"
        )));
    }
    Ok(document)
}

struct PmmlWriter<'a> {
    model: &'a PortableModel,
    prefix: String,
}

impl PmmlWriter<'_> {
    fn document(&self) -> String {
        let model = self.model;
        let mut fields = String::new();
        for RawColumn { name, holds, .. } in &model.columns {
            let kind = match holds {
                Holds::Number => "optype=\"continuous\" dataType=\"double\"",
                Holds::Date => "optype=\"continuous\" dataType=\"date\"",
                Holds::Text(_) => "optype=\"categorical\" dataType=\"string\"",
            };
            fields += &format!("<DataField name=\"{}\" {kind}/>\n", escaped(name));
        }
        let target = escaped(&model.target);
        if model.classes.is_empty() {
            fields += &format!(
                "<DataField name=\"{target}\" optype=\"continuous\" dataType=\"double\"/>\n"
            );
        } else {
            let classes =
                model.classes.iter().map(|class| format!("<Value value=\"{}\"/>", escaped(class)));
            fields += &format!(
                "<DataField name=\"{target}\" optype=\"categorical\" dataType=\"string\">{}</DataField>\n",
                classes.collect::<String>()
            );
        }
        let extension = |(key, value): &(&str, String)| {
            format!("<Extension name=\"{key}\" value=\"{}\"/>", escaped(value))
        };
        let settings: String = model.settings.iter().map(extension).collect();
        format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<PMML xmlns=\"http://www.dmg.org/PMML-4_4\" version=\"4.4\">\n\
             <Header description=\"{}\">{settings}<Application name=\"quorate\" version=\"{}\"/></Header>\n\
             <DataDictionary>\n{fields}</DataDictionary>\n{}</PMML>\n",
            escaped(&format!("This is {}.", model.output())),
            env!("CARGO_PKG_VERSION"),
            self.model()
        )
    }

    /// Returns the model with what it reads and tells.
    fn model(&self) -> String {
        let model = self.model;
        let columns = model.columns.iter().map(|column| mining_field(&column.name));
        let mut schema: String = columns.collect();
        // The target is what the last step predicts, unless the scores are the results of several steps or margins.
        let target = match self.normalization() {
            Some(_) => {
                format!("<MiningField name=\"{}\" usageType=\"target\"/>", escaped(&model.target))
            }
            None => String::new(),
        };
        schema += &target;
        let name_of = |class: &String| self.free_name(&format!("probability({class})"));
        let outputs: String = match (self.normalization(), model.classes.as_slice()) {
            (None, classes @ [_, _, _, ..]) => {
                let names = classes.iter().map(|class| match model.link {
                    LinkFunction::Margins => self.free_name(&format!("score({class})")),
                    _ => name_of(class),
                });
                let of_step = |(step, name): (usize, String)| {
                    output(&name, &format!("feature=\"predictedValue\" segmentId=\"{step}\""))
                };
                names.enumerate().map(of_step).collect()
            }
            (Some(_), classes @ [_, ..]) => {
                let of_class = |class: &String| {
                    let value = escaped(class);
                    output(&name_of(class), &format!("feature=\"probability\" value=\"{value}\""))
                };
                classes.iter().map(of_class).collect()
            }
            (None, [_, positive]) if model.link == LinkFunction::None => {
                output(&name_of(positive), "feature=\"predictedValue\"")
            }
            _ => output(&self.free_name("score"), "feature=\"predictedValue\""),
        };
        let head = format!("<MiningSchema>{schema}</MiningSchema>\n<Output>{outputs}</Output>\n");
        let mut fields = self.inputs();
        let mut steps: Vec<String> = Vec::new();
        match &model.sums {
            ModelSums::Layers { hidden, output } => {
                let (mut features, one_hot) = self.features();
                fields += &one_hot;
                if let Some(units) = hidden {
                    let (names, hidden) = self.hidden(units, &features);
                    fields += &hidden;
                    features = names;
                }
                if self.normalization().is_some() || output.len() == 1 {
                    let fields =
                        format!("<LocalTransformations>\n{fields}</LocalTransformations>\n");
                    return self.regression(&(head + &fields), &features, output);
                }
                let schema: String = features.iter().map(|name| mining_field(name)).collect();
                let schema = format!("<MiningSchema>{schema}</MiningSchema>\n");
                let own = |weights: &Vec<f64>| {
                    self.regression(&schema, &features, std::slice::from_ref(weights))
                };
                steps.extend(output.iter().map(own));
            }
            ModelSums::Trees(sums) => {
                let names: Vec<String> =
                    (0..sums.len()).map(|at| format!("{}sum_{at}", self.prefix)).collect();
                let trees = sums.iter().zip(&names);
                steps.extend(trees.map(|((start, trees), name)| self.trees(*start, trees, name)));
                if self.normalization().is_some() {
                    let schema: String = names.iter().map(|name| mining_field(name)).collect();
                    let one =
                        |at: usize| (0..=sums.len()).map(move |own| f64::from(u8::from(own == at)));
                    let weights: Vec<Vec<f64>> =
                        (0..sums.len()).map(|at| one(at).collect()).collect();
                    let head = format!("<MiningSchema>{schema}{target}</MiningSchema>\n");
                    steps.push(self.regression(&head, &names, &weights));
                }
            }
        }
        let segments = steps
            .iter()
            .enumerate()
            .map(|(step, own)| format!("<Segment id=\"{step}\">\n<True/>\n{own}</Segment>\n"));
        format!(
            "<MiningModel functionName=\"{}\">\n{head}<LocalTransformations>\n{fields}</LocalTransformations>\n\
             <Segmentation multipleModelMethod=\"modelChain\">\n{}</Segmentation>\n</MiningModel>\n",
            self.function(),
            segments.collect::<String>()
        )
    }

    /// Returns how a regression makes values of the target from the sums, or `None` if the sums are the scores.
    fn normalization(&self) -> Option<&'static str> {
        match self.model.link {
            LinkFunction::Logistic => Some("logit"),
            LinkFunction::Softmax => Some("softmax"),
            LinkFunction::None if self.model.classes.is_empty() => Some("none"),
            LinkFunction::None | LinkFunction::Margins => None,
        }
    }

    fn free_name(&self, name: &str) -> String {
        let is_taken = self.model.columns.iter().any(|column| column.name == name);
        if is_taken { format!("{}{name}", self.prefix) } else { name.to_owned() }
    }

    /// Returns whether the last step tells the probabilities of classes.
    fn is_classification(&self) -> bool {
        self.normalization().is_some() && !self.model.classes.is_empty()
    }

    fn function(&self) -> &'static str {
        if self.is_classification() { "classification" } else { "regression" }
    }

    /// Returns the regression that makes scores of fields with these names.
    fn regression(&self, head: &str, features: &[String], weights: &[Vec<f64>]) -> String {
        let normalization = self.normalization().unwrap_or("none");
        let classes = match (self.is_classification(), self.model.classes.as_slice()) {
            (false, _) => Vec::new(),
            (true, [other, positive]) if weights.len() == 1 => vec![positive, other],
            (true, classes) => classes.iter().collect(),
        };
        let table = |(at, weights): (usize, &[f64])| {
            let class =
                classes.get(at).map(|class| format!(" targetCategory=\"{}\"", escaped(class)));
            let (intercept, weights) = weights.split_last().unwrap_or((&0.0, &[]));
            let predictors = features.iter().zip(weights).filter(|(_, weight)| **weight != 0.0);
            let predictors = predictors.map(|(name, weight)| {
                format!(
                    "<NumericPredictor name=\"{}\" coefficient=\"{weight:e}\"/>\n",
                    escaped(name)
                )
            });
            format!(
                "<RegressionTable intercept=\"{intercept:e}\"{}>\n{}</RegressionTable>\n",
                class.unwrap_or_default(),
                predictors.collect::<String>()
            )
        };
        // The second of two tables is that of the other class.
        let rest = classes.len().saturating_sub(weights.len());
        let all = weights.iter().map(Vec::as_slice).chain((0..rest).map(|_| &[][..]));
        let tables: String = all.enumerate().map(table).collect();
        format!(
            "<RegressionModel functionName=\"{}\" normalizationMethod=\"{normalization}\">\n{head}{tables}</RegressionModel>\n",
            self.function()
        )
    }

    /// Returns the sum of a number and trees as a model whose result has this name.
    fn trees(&self, start: f64, trees: &[DecisionTree], name: &str) -> String {
        let fields = |tree: &DecisionTree| {
            let mut used = Vec::new();
            inputs_of(tree, &mut used);
            used.sort_unstable();
            used.dedup();
            // PMML's schema requires a field, even of a tree without a split.
            used.extend(used.is_empty().then_some(0));
            used.into_iter().map(|input| mining_field(&self.input(input))).collect::<String>()
        };
        let mut all = String::new();
        let start = [DecisionTree::Leaf(start)];
        let segments = start.iter().chain(trees).map(|tree| {
            let (schema, mut nodes, mut count) = (fields(tree), String::new(), 0);
            all += &schema;
            self.node(tree, "<True/>", &mut count, &mut nodes);
            format!(
                "<Segment><True/><TreeModel functionName=\"regression\" missingValueStrategy=\"defaultChild\" \
                 splitCharacteristic=\"binarySplit\"><MiningSchema>{schema}</MiningSchema>\n{nodes}</TreeModel></Segment>\n"
            )
        });
        let segments: String = segments.collect();
        let used = (0..self.model.inputs.len()).map(|input| mining_field(&self.input(input)));
        let schema: String = used.filter(|field| all.contains(field)).collect();
        format!(
            "<MiningModel functionName=\"regression\">\n<MiningSchema>{schema}</MiningSchema>\n<Output>{}</Output>\n\
             <Segmentation multipleModelMethod=\"sum\">\n{segments}</Segmentation>\n</MiningModel>\n",
            output(name, "feature=\"predictedValue\" isFinalResult=\"false\"")
        )
    }

    /// Writes a node with its children, and returns its number.
    fn node(
        &self,
        tree: &DecisionTree,
        predicate: &str,
        count: &mut usize,
        out: &mut String,
    ) -> usize {
        *count += 1;
        let id = *count;
        let TreeDecision { input, test, missing_passes, pass, fail } = match tree {
            DecisionTree::Leaf(value) => {
                *out += &format!("<Node id=\"{id}\" score=\"{value:e}\">{predicate}</Node>\n");
                return id;
            }
            DecisionTree::Split(split) => &**split,
        };
        let (operators, value) = match test {
            Test::Below(edge) => (["lessThan", "greaterOrEqual"], format!("{edge:e}")),
            Test::Equals(level) => (["equal", "notEqual"], level.to_string()),
        };
        let field = escaped(&self.input(*input));
        let [passes, fails] = operators.map(|operator| {
            format!(
                "<SimplePredicate field=\"{field}\" operator=\"{operator}\" value=\"{value}\"/>"
            )
        });
        let mut children = String::new();
        let first = self.node(pass, &passes, count, &mut children);
        let second = self.node(fail, &fails, count, &mut children);
        let missing = if *missing_passes { first } else { second };
        *out += &format!(
            "<Node id=\"{id}\" defaultChild=\"{missing}\">{predicate}\n{children}</Node>\n"
        );
        id
    }

    /// Returns the name of an input.
    fn input(&self, at: usize) -> String {
        format!("{}input_{at}", self.prefix)
    }

    /// Returns the inputs as derived fields.
    fn inputs(&self) -> String {
        let of_input =
            |(at, input): (usize, &ModelInput)| match self.model.columns.get(input.column) {
                Some(column) => derived(&self.input(at), &expression(input, column)),
                None => String::new(),
            };
        self.model.inputs.iter().enumerate().map(of_input).collect()
    }

    /// Returns the names of what weights are for, and derived fields for each level: 1 or 0.
    fn features(&self) -> (Vec<String>, String) {
        let (mut names, mut fields) = (Vec::new(), String::new());
        for (at, input) in self.model.inputs.iter().enumerate() {
            let own = self.input(at);
            let levels =
                self.model.columns.get(input.column).and_then(|column| input.kind.levels(column));
            let Some(levels) = levels else {
                names.push(own);
                continue;
            };
            for level in 0..levels {
                let name = format!("{own}_{level}");
                let is_level = apply("equal", &[field(&own), constant(level.into())]);
                fields += &derived(&name, &apply("if", &[is_level, constant(1.0), constant(0.0)]));
                names.push(name);
            }
        }
        (names, fields)
    }

    /// Returns the names of hidden units, and their derived fields.
    fn hidden(&self, units: &[Vec<f64>], features: &[String]) -> (Vec<String>, String) {
        let (mut names, mut fields) = (Vec::new(), String::new());
        for (at, weights) in units.iter().enumerate() {
            let name = format!("{}hidden_{at}", self.prefix);
            let parts = features.iter().zip(weights);
            let mut parts: Vec<String> =
                parts.map(|(name, weight)| apply("*", &[field(name), constant(*weight)])).collect();
            parts.extend(weights.last().map(|bias| constant(*bias)));
            fields += &derived(&name, &apply("max", &[constant(0.0), apply("sum", &parts)]));
            names.push(name);
        }
        (names, fields)
    }
}

fn inputs_of(tree: &DecisionTree, used: &mut Vec<usize>) {
    if let DecisionTree::Split(split) = tree {
        used.push(split.input);
        inputs_of(&split.pass, used);
        inputs_of(&split.fail, used);
    }
}

/// Returns an input as an expression of its column.
fn expression(input: &ModelInput, column: &RawColumn) -> String {
    let own = match &column.holds {
        Holds::Number => field(&column.name),
        Holds::Date => apply("dateDaysSinceYear", &[field(&column.name), constant(1970.0)]),
        Holds::Text(levels) => {
            let rows = levels.spellings.iter().chain(&levels.padded).map(|(text, level)| {
                format!("<row><text>{}</text><level>{level}</level></row>\n", escaped(text))
            });
            return format!(
                "<MapValues outputColumn=\"level\" dataType=\"double\" mapMissingTo=\"{}\" defaultValue=\"{}\">\
                 <FieldColumnPair field=\"{}\" column=\"text\"/><InlineTable>\n{}</InlineTable></MapValues>",
                levels.missing,
                levels.other,
                escaped(&column.name),
                rows.collect::<String>()
            );
        }
    };
    let unless_missing = |missing: f64, value: String| {
        apply("if", &[apply("isMissing", &[field(&column.name)]), constant(missing), value])
    };
    match &input.kind {
        // Without a second value the result of `if` is missing.
        InputKind::Value => apply("if", &[apply("isNotMissing", &[field(&column.name)]), own]),
        InputKind::IsPresent => unless_missing(0.0, constant(1.0)),
        // 1970-01-01 was a Thursday. A multiple of 7 keeps dates before it positive.
        InputKind::Weekday => {
            let days = apply("+", &[own, constant(7_000_003.0)]);
            unless_missing(7.0, apply("modulo", &[days, constant(7.0)]))
        }
        InputKind::Ranges { ranges, missing, other } => {
            let found =
                ranges.iter().rev().fold(constant((*other).into()), |rest, (from, to, level)| {
                    let above = apply("greaterOrEqual", &[own.clone(), constant(*from)]);
                    let below = apply("lessThan", &[own.clone(), constant(*to)]);
                    apply("if", &[apply("and", &[above, below]), constant((*level).into()), rest])
                });
            unless_missing((*missing).into(), found)
        }
        InputKind::Scaled { low, high, middle, factor, missing } => {
            let cut = apply("min", &[apply("max", &[own, constant(*low)]), constant(*high)]);
            let moved = apply("-", &[cut, constant(*middle)]);
            unless_missing(*missing, apply("*", &[moved, constant(*factor)]))
        }
    }
}

fn derived(name: &str, expression: &str) -> String {
    let name = escaped(name);
    format!(
        "<DerivedField name=\"{name}\" optype=\"continuous\" dataType=\"double\">{expression}</DerivedField>\n"
    )
}

/// Returns an output with attributes that say what it is.
fn output(name: &str, what: &str) -> String {
    let name = escaped(name);
    format!("<OutputField name=\"{name}\" optype=\"continuous\" dataType=\"double\" {what}/>")
}

fn mining_field(name: &str) -> String {
    format!("<MiningField name=\"{}\"/>", escaped(name))
}

fn apply(function: &str, arguments: &[String]) -> String {
    format!("<Apply function=\"{}\">{}</Apply>", escaped(function), arguments.concat())
}

fn field(name: &str) -> String {
    format!("<FieldRef field=\"{}\"/>", escaped(name))
}

fn constant(value: f64) -> String {
    format!("<Constant dataType=\"double\">{value:e}</Constant>")
}

/// Returns a text for an attribute or an element. References keep line breaks and tabs, which attributes would lose.
fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\n' | '\r' | '\t' => out.push_str(&format!("&#{};", u32::from(c))),
            c => out.push(c),
        }
    }
    out
}
