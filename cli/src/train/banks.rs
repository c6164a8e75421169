//! Turns the user's files into the banks of `quorate train`: their names, tables and schemas.

use std::collections::{BTreeSet, HashMap};
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, bail, ensure};
use clap::{Args as _, FromArgMatches as _};
use quorate_client::internal::{
    JoinedSchemas, OmissionCause, OwnerRules, Remark, RemarkKind, RemarkLevel, find_table_fault,
    identify, join_schema_files,
};
use quorate_client::party::DataSource;
use quorate_client::ports::compute;
use quorate_client::rows::split::{PartySplit, share_out};
use quorate_client::schema_file::{PartySchema, SchemaDocument};
use quorate_client::table::args::TableArgs;
use quorate_client::table::{Formats, ReadOptions, Table, TableOrigin};
use quorate_protocols::text::Clean;
use quorate_protocols::wire::Name;

use super::TrainArgs;
use super::flags::join_flag;
use super::remarks::{fold_similar, keep_news, name_tables};
use super::workspace::Workspace;
use crate::gains::ALL;
use crate::remarks::print_remark;
use crate::rows;
use crate::schema::{self, InferredSchema, describe_conflict, summarise_conflicts};

/// The number of banks among which a single table is split.
const PARTS: usize = 3;

/// How the names of the services begin. No bank may share a service's folder.
const SERVICE_NAMES: [&str; 2] = ["aggregator", "authority-"];

const EDIT_SCHEMAS: &str = "to edit the schemas, write one for each table (`quorate schema infer TABLE --target COLUMN \
    >NAME.toml`), and pass each with --schema, in the order of the tables";

/// One party of the training.
#[derive(Clone)]
pub(super) struct Bank {
    /// The name of its party, which allows only a few characters.
    pub(super) name: String,
    /// Its name in tables of results.
    pub(super) title: String,
    /// The table as the user knows it.
    pub(super) label: String,
    pub(super) data: PathBuf,
    /// The flags with which its party reads `data`.
    pub(super) reading: Vec<OsString>,
    /// Its own schema file, if its party needs one.
    pub(super) schema: Option<PathBuf>,
}

impl Bank {
    /// Returns the options with which its party reads its table.
    pub(super) fn read_options(&self) -> anyhow::Result<ReadOptions> {
        let flags = TableArgs::augment_args(clap::Command::new("")).no_binary_name(true);
        Ok(TableArgs::from_arg_matches(&flags.try_get_matches_from(&self.reading)?)?.options())
    }

    /// Gives its party the `formats` for which the user has passed no flag.
    pub(super) fn declare(&mut self, formats: Formats) -> anyhow::Result<()> {
        let given = Formats::of(&self.read_options()?).list();
        let is_new = |(flag, _): &(&str, String)| given.iter().all(|(other, _)| other != flag);
        let added = formats.list().into_iter().filter(is_new);
        self.reading.extend(added.map(|(flag, format)| join_flag(flag, format)));
        Ok(())
    }

    /// Gives its party the formats of a `schema` that the user has written, and else those that the table shows. Returns the
    /// table, unless it cannot be read, which its party reports.
    pub(super) fn find_formats(
        &mut self,
        schema: &SchemaDocument,
    ) -> anyhow::Result<Option<Table>> {
        self.declare(schema.formats)?;
        let table =
            Table::read_with(&self.data, &schema.declare_columns(self.read_options()?)).ok();
        self.declare(table.as_ref().map(|table| table.find_formats(&[])).unwrap_or_default())?;
        Ok(table)
    }
}

/// Returns a bank for each table.
pub(super) fn list_banks(args: &TrainArgs) -> Vec<Bank> {
    let names = choose_names(&args.files);
    let titles = choose_titles(&args.files);
    let make_bank = |(at, file): (usize, &PathBuf)| Bank {
        name: names[at].clone(),
        title: titles[at].clone(),
        label: file.display().to_string(),
        data: file.clone(),
        reading: args.table.words.clone(),
        schema: None,
    };
    args.files.iter().enumerate().map(make_bank).collect()
}

/// Returns the positions of the banks that may have the `target`. A later step reports a table that
/// cannot be read.
pub(super) fn list_holders(args: &TrainArgs, banks: &[Bank], target: &str) -> Vec<usize> {
    let may_hold = |at: &usize| {
        let columns =
            TableOrigin::File(banks[*at].data.clone()).columns(&args.table.parsed.options());
        !columns.is_ok_and(|columns| columns.position(target).is_err())
    };
    (0..banks.len()).filter(may_hold).collect()
}

/// Returns the banks and the file with the schema of their job.
pub(super) async fn prepare(
    args: &TrainArgs,
    workspace: &Workspace,
) -> anyhow::Result<(Vec<Bank>, PathBuf)> {
    let mut banks = list_banks(args);
    if let (Some(target), [_, _, ..], []) = (&args.target, banks.as_slice(), args.schema.as_slice())
        && let [holder] = list_holders(args, &banks, target).as_slice()
    {
        bail!(
            "only {} has the column {target:?}; if the tables hold different columns of the same \
             people, name the column that identifies them with --identifier",
            banks[*holder].label
        );
    }
    let bank_schemas = match &args.target {
        Some(target) if args.schema.is_empty() => {
            infer_schemas(args, target, &mut banks, workspace).await?
        }
        _ => check_given_schemas(args)?,
    };
    let schema = match bank_schemas.as_slice() {
        [only] if !args.schema.is_empty() => only.clone(),
        files if args.schema.is_empty() => {
            let read = |(bank, file): (&Bank, &PathBuf)| {
                anyhow::Ok((bank.title.clone(), SchemaDocument::read(file)?))
            };
            let schemas = banks.iter().zip(files).map(read).collect::<Result<Vec<_>, _>>()?;
            write_joined(join_schema_files(&schemas), true, workspace)?
        }
        files => write_joined(schema::join(files)?, false, workspace)?,
    };
    for (bank, file) in banks.iter_mut().zip(bank_schemas.iter().cycle()) {
        let own = SchemaDocument::read(file)?;
        if args.schema.is_empty() {
            bank.declare(own.formats)?;
        } else if let Some(table) = bank.find_formats(&own)? {
            own.check_customers(&table)?;
        }
    }
    if args.schema.is_empty() {
        reject_table_faults(&banks, &bank_schemas).await?;
    }
    if let [whole] = banks.as_slice() {
        banks = split_table(whole, &SchemaDocument::read(&bank_schemas[0])?, workspace).await?;
    }
    if !args.schema.is_empty() || args.columns.customer.is_some() {
        for (bank, file) in banks.iter_mut().zip(bank_schemas.iter().cycle()) {
            bank.schema = Some(file.clone());
        }
    }
    Ok((banks, schema))
}

/// Names the banks after their files, or numbers them if that gives no distinct, valid names.
fn choose_names(files: &[PathBuf]) -> Vec<String> {
    let stem = |file: &PathBuf| {
        let name = file.file_name()?.to_str()?.split('.').next()?.to_lowercase();
        let is_free = !SERVICE_NAMES.iter().any(|service| name.starts_with(service));
        (is_free && Name::new(&name).is_ok()).then_some(name)
    };
    let stems: Vec<String> = files.iter().filter_map(stem).collect();
    if stems.iter().collect::<BTreeSet<_>>().len() == files.len() {
        return stems;
    }
    (1..=files.len()).map(|number| format!("bank-{number}")).collect()
}

/// Returns the names of the files without their endings, or else their paths, so that each differs from all others.
fn choose_titles(files: &[PathBuf]) -> Vec<String> {
    let find_stem = |file: &PathBuf| {
        let stem = file.file_name()?.to_str()?.split('.').next()?;
        (!["", ALL].contains(&stem)).then(|| Clean(stem).to_string())
    };
    let stems = Vec::from_iter(files.iter().filter_map(find_stem));
    if BTreeSet::from_iter(&stems).len() == files.len() {
        return stems;
    }
    files.iter().map(|file| Clean(&file.to_string_lossy()).to_string()).collect()
}

fn check_given_schemas(args: &TrainArgs) -> anyhow::Result<Vec<PathBuf>> {
    let (schemas, tables) = (args.schema.len(), args.files.len());
    ensure!(
        schemas == 1 || schemas == tables,
        "there are {schemas} schema files for {tables} tables; give --schema once, or once for each table"
    );
    for file in &args.schema {
        let schema = PartySchema::read(file)?;
        let found = [schema.adapted().target, schema.target];
        if let Some(target) = args.target.as_ref().filter(|_| !found.contains(&args.target)) {
            bail!(
                "the target of {} is not {target:?}; omit --target, or infer the schema again",
                file.display()
            );
        }
    }
    Ok(args.schema.clone())
}

async fn infer_schemas(
    args: &TrainArgs,
    target: &str,
    banks: &mut [Bank],
    workspace: &Workspace,
) -> anyhow::Result<Vec<PathBuf>> {
    let (mut files, mut remarks) = (Vec::new(), Vec::new());
    // These jobs show single rows anyway.
    let exact = args.training.sealed || args.training.exact;
    for bank in &mut *banks {
        let (file, options) = (bank.data.clone(), args.table.parsed.options());
        let (target, columns) = (target.to_owned(), args.columns.clone());
        // Large files take their time, and a signal must not wait for it.
        let inferred =
            compute(move || schema::infer(&file, options, Some(&target), &[], &columns, exact));
        let InferredSchema {
            schema,
            warnings,
            mut omissions,
            mut notes,
            has_repeating_identifier,
            ..
        } = inferred.await?.map_err(|error| name_table(bank, &format!("{error:#}")))?;
        let file = workspace.write(&format!("{}.toml", bank.name), &schema.text(&[]))?;
        bank.schema = has_repeating_identifier.then(|| file.clone());
        files.push(file);
        // That note is about the schema file, which the user does not see.
        notes.retain(|note| note.kind != RemarkKind::PositiveClass);
        // Nearly every export has these two.
        let is_usual = |own: &&mut Remark| {
            matches!(own.kind, RemarkKind::LeftOut(OmissionCause::RowKey | OmissionCause::Dates))
        };
        omissions.iter_mut().filter(is_usual).for_each(|own| own.level = RemarkLevel::Note);
        remarks.push([warnings, omissions, notes].concat());
    }
    tell_remarks(banks, remarks);
    Ok(files)
}

/// Tells what the banks' schemas differ in, and writes the schema of their job.
fn write_joined(
    JoinedSchemas { agreed, warnings, notes }: JoinedSchemas,
    are_inferred: bool,
    workspace: &Workspace,
) -> anyhow::Result<PathBuf> {
    let schema = agreed.map_err(|conflicts| {
        let mut lines = vec![summarise_conflicts(&conflicts)];
        lines.extend(warnings.iter().map(|warning| format!("warning: {}", warning.text)));
        lines.extend(conflicts.iter().map(describe_conflict));
        lines.extend(are_inferred.then(|| EDIT_SCHEMAS.to_owned()));
        anyhow::anyhow!(lines.join("\n"))
    })?;
    let needs_editing = are_inferred && warnings.iter().any(suggests_line);
    fold_similar([warnings, notes].concat()).into_iter().for_each(print_remark);
    if needs_editing {
        print_remark(Remark::note(EDIT_SCHEMAS));
    }
    // The name of a bank has no capital letter.
    workspace.write("Schema.toml", &schema.text(&[]))
}

/// Returns whether a warning names a line to add to a bank's schema file.
const fn suggests_line(warning: &Remark) -> bool {
    use RemarkKind::{LoneValues, OtherSpellings, OtherUnit, OtherZone};
    matches!(warning.kind, LoneValues | OtherSpellings | OtherUnit | OtherZone)
}

/// Fails if a table lacks a format, or if nearly all labels are positive in some tables, but not in all.
async fn reject_table_faults(banks: &[Bank], schemas: &[PathBuf]) -> anyhow::Result<()> {
    let mut faults = Vec::new();
    for (bank, schema) in banks.iter().zip(schemas) {
        let mut source = DataSource::from(bank.data.clone());
        source.options = bank.read_options()?;
        let mut rules = OwnerRules::default();
        rules.schema = Some(Arc::new(SchemaDocument::read(schema)?));
        match find_table_fault(source, &rules).await? {
            Some(fault) if fault.kind == RemarkKind::Formats => {
                return Err(name_table(bank, &fault.text));
            }
            fault => faults.extend(fault.map(|fault| (bank, fault.text))),
        }
    }
    match faults.first() {
        Some((bank, why)) if faults.len() < banks.len() => {
            Err(name_table(bank, &format!("{why}\n{EDIT_SCHEMAS}")))
        }
        _ => Ok(()),
    }
}

/// Deals the rows of the only table out to simulated banks. A customer stays with one bank.
async fn split_table(
    whole: &Bank,
    schema: &SchemaDocument,
    workspace: &Workspace,
) -> anyhow::Result<Vec<Bank>> {
    print_remark(Remark::note(format!(
        "{} is the only table, so its rows are split among {PARTS} simulated banks",
        whole.label
    )));
    let (file, options) = (whole.data.clone(), whole.read_options()?);
    let table = compute(move || Table::read_with(&file, &options)).await??;
    let all: Vec<usize> = (0..table.rows()).collect();
    let mut shares =
        share_out(&table, &all, PARTS, &PartySplit::Even).with_context(|| whole.label.clone())?;
    let customer =
        schema.to_json()["customer"].as_str().map(|name| table.position(name)).transpose()?;
    if let Some(column) = customer {
        let unnamed = Vec::from_iter(schema.placeholders.iter().map(|text| identify(text)));
        let mut parts = HashMap::new();
        shares.iter_mut().for_each(Vec::clear);
        for row in all {
            let key = identify(table.text(row, column));
            let next = parts.len() % PARTS;
            let part = match key.is_empty() || unnamed.contains(&key) {
                true => row % PARTS,
                false => *parts.entry(key.to_string()).or_insert(next),
            };
            shares[part].push(row);
        }
    }
    let mut banks = Vec::new();
    for (number, share) in (1..).zip(shares) {
        let (name, label) = (format!("part-{number}"), format!("part {number} of {}", whole.label));
        banks.push(copy_rows(
            Bank { title: name.clone(), name, label, ..whole.clone() },
            &table,
            &share,
            schema,
            workspace,
        )?);
    }
    Ok(banks)
}

/// Returns the `bank` with a copy of some `rows` of its `table` in place of its file. The
/// identifiers and categories of its `schema` keep their texts, such as leading zeros.
pub(super) fn copy_rows(
    bank: Bank,
    table: &Table,
    rows: &[usize],
    schema: &SchemaDocument,
    workspace: &Workspace,
) -> anyhow::Result<Bank> {
    let categories = schema.file.columns.iter().filter(|column| !column.kind.levels().is_empty());
    let names = categories.map(|column| &column.name).chain(&schema.file.identifiers);
    let verbatim = Vec::from_iter(names.filter_map(|name| table.position(name).ok()));
    // The copy is plain CSV, but dates stay as they were written.
    let dates = bank.reading.iter().filter(|word| word.as_encoded_bytes().starts_with(b"--dates="));
    let reading = dates.cloned().chain([join_flag("decimal", "point")]).collect();
    let data = workspace.locate_in_memory(&format!("{}.csv", bank.name))?;
    let cell = |row: usize, at: usize| match verbatim.contains(&at) {
        true => table.spell(row, at),
        false => table.plain(row, at),
    };
    let cells = |row: &usize| (0..table.header().len()).map(|at| cell(*row, at)).collect();
    rows::write(&data, table.header().to_vec(), rows.iter().map(cells))?;
    Ok(Bank { data, reading, ..bank })
}

/// Returns an error that names the bank's table once.
pub(super) fn name_table(bank: &Bank, message: &str) -> anyhow::Error {
    anyhow::anyhow!("{}: {}", bank.label, strip_path(message, &bank.data))
}

fn strip_path<'a>(message: &'a str, file: &Path) -> &'a str {
    let names = [file.as_os_str(), file.file_name().unwrap_or_default()];
    let strip = |name: &&OsStr| message.strip_prefix(&format!("{}: ", name.display()));
    names.iter().find_map(strip).unwrap_or(message)
}

/// Prints the warnings and notes of each bank, except those that the command has already printed.
pub(super) fn tell_remarks(banks: &[Bank], remarks: impl IntoIterator<Item = Vec<Remark>>) {
    let labels = banks.iter().map(|bank| bank.label.as_str());
    let tables = Vec::from_iter(
        labels.zip(remarks).map(|(label, remarks)| (label, keep_news(label, remarks))),
    );
    fold_similar(name_tables(&tables)).into_iter().for_each(print_remark);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn banks_are_named_after_their_files_if_the_names_are_distinct_and_valid() {
        let names = |files: [&str; 2]| choose_names(&files.map(PathBuf::from));
        assert_eq!(names(["may/North.csv.gz", "south.xlsx"]), ["north", "south"]);
        for files in
            [["a/may.csv", "b/may.csv"], ["Bank Süd.csv", "b.csv"], ["aggregator.csv", "b.csv"]]
        {
            assert_eq!(names(files), ["bank-1", "bank-2"]);
        }
    }

    #[test]
    fn each_line_of_the_table_names_its_file_as_it_is_written() {
        let titles = |files: [&str; 2]| choose_titles(&files.map(PathBuf::from));
        assert_eq!(titles(["may/Bank Süd.csv.gz", "銀行.xlsx"]), ["Bank Süd", "銀行"]);
        for files in [["a/may.csv", "b/may.csv"], ["all.csv", "b.csv"], ["b.1.csv", "b.2.csv"]] {
            assert_eq!(titles(files), files);
        }
    }
}
