//! `quorate schema`: what a party tells of its columns, and what several of them agree on.

use std::path::{Path, PathBuf};

use anyhow::{bail, ensure};
use clap::{Args, Subcommand};
use quorate_client::internal::{
    JoinedSchemas, OmittedColumn, Remark, RemarkKind, join_schema_files,
};
use quorate_client::learn::train::features::draft_scaling;
use quorate_client::rows::data::Dataset;
use quorate_client::schema_file::{Conflict, PartySchema, SchemaDocument, SchemaRequest};
use quorate_client::table::args::TableArgs;
use quorate_client::table::{ReadOptions, Table, TableOrigin};
use quorate_protocols::text::quote;
use quorate_service::{say, warning};
use serde_json::json;

use super::remarks::print_remark;

/// Arguments of `quorate schema`.
#[derive(Debug, Args)]
pub(super) struct SchemaArgs {
    #[command(subcommand)]
    action: SchemaAction,
}

#[derive(Debug, Subcommand)]
enum SchemaAction {
    /// Print a schema of a table that you can share. It has noise, and costs epsilon 1. It omits
    /// rare values, and columns and values that identify people or accounts.
    Infer {
        /// Table in CSV, xlsx or Parquet format.
        file: PathBuf,
        /// Column to predict. In a vertical job, only the label holder sets it.
        #[arg(long, value_name = "COLUMN")]
        target: Option<String>,
        /// Column that identifies a row in a vertical job. Can be repeated.
        #[arg(long = "identifier", value_name = "COLUMN", conflicts_with = "weight")]
        identifiers: Vec<String>,
        #[command(flatten)]
        columns: Box<ColumnFlags>,
        /// Schema without noise, for small tables and for sealed or exact jobs. One row can then
        /// decide a range or a kind, and one customer can add a level.
        #[arg(long)]
        exact: bool,
        /// Output as a JSON object with the keys `schema` and `notes`.
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        table: TableArgs,
    },
    /// Merge the schema files of several parties into one schema for a job. If they conflict, print
    /// each conflict and the setting that resolves it.
    Check {
        /// Schema files, each named after its party.
        #[arg(required = true)]
        files: Vec<PathBuf>,
        /// Conflicts as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Print the job key `scaling` for a robust training: the rounded mean and deviation of each
    /// numeric column. Everyone who can read the job learns these figures of the table.
    Scaling {
        /// Table in CSV, xlsx or Parquet format, with the schema's column names and units.
        file: PathBuf,
        /// Schema of the job, as `quorate schema check` prints it.
        #[arg(long, value_name = "SCHEMA.toml")]
        schema: PathBuf,
        /// Output as a JSON object with the key `scaling`.
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        table: TableArgs,
    },
}

/// The flags that describe a table's columns, which `quorate train` shares.
#[derive(Clone, Debug, Args)]
pub(super) struct ColumnFlags {
    /// Positive class of a target with two values. The default is the value that means fraud,
    /// default or yes, or else the rarer value.
    #[arg(long, value_name = "CLASS", requires = "target")]
    positive: Option<String>,
    /// Column with the number of rows for which each row stands, such as 20 if one in twenty was
    /// kept. It is no feature.
    #[arg(long, value_name = "COLUMN", requires = "target")]
    weight: Option<String>,
    /// Column that tells customers apart. It is no feature, and the epsilon of private trees then
    /// covers all rows of a customer.
    #[arg(long, value_name = "COLUMN", requires = "target")]
    pub(super) customer: Option<String>,
    /// Key in that column which stands for no customer, such as the card number of all guests. Can be repeated.
    #[arg(long = "placeholder", value_name = "KEY", requires = "customer")]
    placeholders: Vec<String>,
    /// Confirmation that a key with a large share of the rows is one customer.
    #[arg(long, requires = "customer")]
    large_customers: bool,
    /// Columns that hold category codes rather than amounts.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    categorical: Vec<String>,
    /// Columns that hold amounts or counts rather than codes, such as the target of a regression.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    numeric: Vec<String>,
    /// Columns to omit.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    ignore: Vec<String>,
    /// Columns to keep even though their values seem to identify people or accounts.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    keep: Vec<String>,
}

impl ColumnFlags {
    /// Returns the flags about one of several tables with different columns.
    pub(super) fn narrow(&self, has_column: impl Fn(&str) -> bool, has_target: bool) -> Self {
        let mut own = self.clone();
        own.positive = own.positive.filter(|_| has_target);
        for names in [&mut own.categorical, &mut own.numeric, &mut own.ignore, &mut own.keep] {
            names.retain(|name| has_column(name));
        }
        own
    }

    pub(super) fn list_columns(&self) -> impl Iterator<Item = &String> {
        self.categorical.iter().chain(&self.numeric).chain(&self.ignore).chain(&self.keep)
    }
}

/// The schema of one table, and what its owner should know.
pub(super) struct InferredSchema {
    pub(super) schema: SchemaDocument,
    /// These can quote cells, rare classes and line numbers, so only the owner may see them.
    pub(super) warnings: Vec<Remark>,
    /// The warnings about columns that are no features, which may be sent with the schema.
    pub(super) omissions: Vec<Remark>,
    /// What was decided about the target.
    pub(super) notes: Vec<Remark>,
    /// What the schema shows of the table.
    disclosure: String,
    /// Whether the table's party stops without this schema.
    pub(super) has_repeating_identifier: bool,
}

/// Reads a table and infers its schema.
pub(super) fn infer(
    file: &Path,
    options: ReadOptions,
    target: Option<&str>,
    identifiers: &[String],
    flags: &ColumnFlags,
    exact: bool,
) -> anyhow::Result<InferredSchema> {
    let flags = flags.clone();
    let request = SchemaRequest {
        target: target.map(str::to_owned),
        identifiers: identifiers.to_vec(),
        positive: flags.positive,
        weight: flags.weight,
        customer: flags.customer,
        placeholders: flags.placeholders,
        large_customers: flags.large_customers,
        categorical: flags.categorical,
        numeric: flags.numeric,
        ignore: flags.ignore,
        keep: flags.keep,
        exact,
    };
    let inferred = request.infer(&TableOrigin::from(file), options)?;
    let disclosure = inferred.describe_disclosure();
    let schema = inferred.document;
    Ok(InferredSchema {
        warnings: inferred.report.remarks,
        omissions: inferred.report.omitted.iter().map(OmittedColumn::to_remark).collect(),
        notes: target.and_then(|target| describe_target(&schema, target)).into_iter().collect(),
        schema,
        disclosure,
        has_repeating_identifier: inferred.has_repeating_identifier,
    })
}

fn describe_target(schema: &SchemaDocument, target: &str) -> Option<Remark> {
    if let (Some(class), [other, _]) = (&schema.file.positive, schema.file.classes.as_slice()) {
        let text = format!(
            "{class:?} is the positive class; to use {other:?}, set positive = {} in the \
             schema file",
            quote(other)
        );
        return Some(Remark::note(text).about(RemarkKind::PositiveClass, target));
    }
    let text = format!(
        "{target} is a number, so a job trains a regression; if it holds classes, add \
         --categorical {target}"
    );
    schema.real_target().map(|_| Remark::note(text).about(RemarkKind::NumericTarget, target))
}

/// Runs the command.
///
/// # Errors
/// When a file can't be used, or files contradict each other.
pub(super) fn run(args: SchemaArgs) -> anyhow::Result<()> {
    match args.action {
        SchemaAction::Infer { file, target, identifiers, columns, exact, json, table } => {
            ensure!(
                target.is_some() || !identifiers.is_empty(),
                "specify the column to predict (--target), or for a vertical job the column that \
                 identifies a row (--identifier)"
            );
            let InferredSchema { schema, warnings, omissions, notes, disclosure, .. } =
                infer(&file, table.options(), target.as_deref(), &identifiers, &columns, exact)?;
            warnings.into_iter().for_each(print_remark);
            print_remark(Remark::note(&disclosure));
            if json {
                let omissions: Vec<&String> = omissions.iter().map(|remark| &remark.text).collect();
                say!("{}", json!({ "schema": schema.to_json(), "notes": omissions }));
                return Ok(());
            }
            omissions.into_iter().chain(notes).for_each(print_remark);
            let usage = "`quorate schema check` merges the files of several parties.";
            say!("{}", schema.text(&[disclosure, usage.to_owned()]).trim_end());
            Ok(())
        }
        SchemaAction::Check { files, json } => check(&files, json),
        SchemaAction::Scaling { file, schema, json, table } => {
            print_scaling(&Table::read_with(&file, &table.options())?, &schema, json)
        }
    }
}

fn print_scaling(table: &Table, schema: &Path, json: bool) -> anyhow::Result<()> {
    let (schema, _) = PartySchema::read(schema)?.to_schema()?;
    let rows: Vec<usize> = (0..table.rows()).collect();
    let (data, losses) = Dataset::to_score(table, &schema, &rows)?;
    losses.iter().for_each(|loss| warning!("{loss}"));
    let scaling = draft_scaling(&schema, &data)?;
    eprintln!(
        "note: these values disclose the rough means and deviations of this table to everyone who can read the job"
    );
    if json {
        say!("{}", json!({ "scaling": scaling }));
        return Ok(());
    }
    say!("[scaling]");
    for (name, column) in &scaling {
        // A JSON string is also a quoted key in TOML.
        say!(
            "{} = {{ mean = {:?}, deviation = {:?} }}",
            json!(name),
            column.mean,
            column.deviation
        );
    }
    Ok(())
}

/// Reads schema files, each named after its party, and joins them.
pub(super) fn join(files: &[PathBuf]) -> anyhow::Result<JoinedSchemas> {
    let mut schemas = Vec::new();
    for path in files {
        let is_shared =
            files.iter().filter(|other| other.file_stem() == path.file_stem()).count() > 1;
        let name = if is_shared { path } else { Path::new(path.file_name().unwrap_or_default()) };
        let name = name.with_extension("").display().to_string();
        let file = SchemaDocument::read(path)?;
        ensure!(
            file.file.identifiers.is_empty(),
            "{} is a schema for a vertical job, whose parties have different columns; pass such files directly \
             to `quorate job create --vertical`",
            path.display()
        );
        schemas.push((name, file));
    }
    Ok(join_schema_files(&schemas))
}

/// Returns a conflict and its remedy, on two lines.
pub(super) fn describe_conflict(conflict: &Conflict) -> String {
    let Conflict { column, parties, what, line } = conflict;
    let parties = parties.join(", ");
    format!("{parties}: column {column}: {what}\n  add to {parties}.toml: {line}")
}

pub(super) fn summarise_conflicts(conflicts: &[Conflict]) -> String {
    format!("the files differ in {} points; add the lines and check again", conflicts.len())
}

fn check(files: &[PathBuf], json: bool) -> anyhow::Result<()> {
    let JoinedSchemas { agreed, warnings, notes } = join(files)?;
    warnings.into_iter().for_each(print_remark);
    match agreed {
        Ok(schema) => {
            notes.into_iter().for_each(print_remark);
            let parties = files.len();
            let about = format!(
                "Agreed by {parties} parties; `quorate job create --train FILE --parties \
                 {parties}` trains on it."
            );
            say!("{}", schema.text(&[about]).trim_end());
            Ok(())
        }
        Err(conflicts) => {
            if json {
                say!("{}", serde_json::to_string(&conflicts)?);
            }
            conflicts.iter().for_each(|conflict| eprintln!("{}", describe_conflict(conflict)));
            bail!(summarise_conflicts(&conflicts))
        }
    }
}
