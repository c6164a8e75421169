//! Scores rows with a vertical model whose parts are all on this machine.

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use quorate_client::internal::{JoinedModel, JoinedScore, KeyRule, count_alerts};
use quorate_client::party::DataSource;
use quorate_client::schema_file::SchemaDocument;
use quorate_client::score::threshold::AlertChoice;
use quorate_client::table::{ReadOptions, Table, TableOrigin, spreadsheet_text};
use quorate_models::vertical::part::outputs;
use quorate_service::warning;

use super::unusable::UnusableLimits;

/// Reads a party's table under the job's names, and fails if it lacks a column of its `schema`.
pub(super) fn read_party_table(
    file: &Path,
    (options, rule): (ReadOptions, KeyRule),
    schema: &SchemaDocument,
    with_target: bool,
) -> anyhow::Result<Table> {
    let job = schema.file.adapted();
    let mut source = DataSource::from(file.to_owned());
    source.options =
        options.keeping(&schema.file.identifiers).keeping(&job.identifiers).matching(rule);
    let columns = job.columns.iter().map(|column| &column.name).chain(&job.identifiers);
    let names = Vec::from_iter(columns.chain(job.target.iter().filter(|_| with_target)));
    let table = source.with_schema(schema).read_table(names.iter().map(|name| name.as_str()))?;
    names.iter().try_for_each(|name| table.source_position(name).map(drop))?;
    Ok(table)
}

fn has_columns(file: &Path, options: &ReadOptions, schema: &SchemaDocument) -> anyhow::Result<()> {
    let (mut header, job) =
        (TableOrigin::File(file.to_owned()).columns(options)?, schema.file.adapted());
    header.adapt(&schema.file.own().for_table(&header))?;
    let mut names = job.columns.iter().map(|column| &column.name).chain(&job.identifiers);
    Ok(names.try_for_each(|name| header.source_position(name).map(drop))?)
}

/// Returns whether a file's name begins with that of a party, as in `bureau-june.csv`. Separators do not count.
pub(super) fn is_named_after(file: &Path, party: &str) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let party = party.replace(|c: char| !c.is_alphanumeric(), "");
    let mut start = String::new();
    name.split(|c: char| !c.is_alphanumeric()).any(|word| {
        start.push_str(word);
        start == party
    })
}

/// Returns the table of each party: the file that has its columns, or of several the one with its name.
fn read_tables(
    model: &JoinedModel,
    mut files: Vec<&PathBuf>,
    options: &ReadOptions,
) -> anyhow::Result<Vec<Table>> {
    let (mut tables, parties) = (Vec::new(), model.schemas.len());
    ensure!(
        files.len() == parties,
        "the model needs a table for each of its {parties} parties, but there are {}; add the others",
        files.len()
    );
    for (party, text) in model.schemas.iter().enumerate() {
        let schema = SchemaDocument::parse(text, "the model's schema")?;
        let (name, mut faults, mut fitting) = (&model.block(party)?.party, Vec::new(), Vec::new());
        for (at, file) in files.iter().enumerate() {
            match has_columns(file, options, &schema) {
                Ok(()) => fitting.push(at),
                Err(error) => faults.push(error.to_string()),
            }
        }
        ensure!(!fitting.is_empty(), "no table has the columns of {name}: {}", faults.join("; "));
        if fitting.len() > 1 {
            fitting.retain(|at| is_named_after(files[*at], name.as_str()));
        }
        let [at] = fitting[..] else {
            bail!("several tables have the columns of {name}; name its file {name}-SOMETHING.csv");
        };
        tables.push(read_party_table(
            files.remove(at),
            (options.clone(), model.key_rule),
            &schema,
            false,
        )?);
    }
    Ok(tables)
}

/// Writes a line for every row of the label holder, with its score or the reason why it has none. With `alerts`, it
/// writes only the rows with the highest scores.
pub(super) fn run(
    model: &JoinedModel,
    files: Vec<&PathBuf>,
    options: &ReadOptions,
    limits: &UnusableLimits,
    alerts: Option<AlertChoice>,
    open: impl FnOnce() -> anyhow::Result<Box<dyn Write>>,
) -> anyhow::Result<()> {
    let (tables, spec) = (read_tables(model, files, options)?, model.spec());
    let names = outputs(spec);
    ensure!(
        alerts.is_none() || names.len() == 1,
        "alerts need a target with two classes, or a number; remove --alerts"
    );
    limits.check_names(|| {
        spec.blocks.iter().flat_map(|block| &block.columns).map(|column| &column.name)
    })?;
    for (party, table) in tables.iter().enumerate() {
        let (owner, check) = (&model.block(party)?.party, model.check_input(party, table)?);
        limits.enforce(&format!("{owner}: "), &check)?;
        check.unusable_rows.iter().for_each(|(_, what)| warning!("{owner}: {what}"));
    }
    let results = model.score(&tables)?;
    let table = &tables[0];
    if let Some(first) = results.iter().find_map(|result| result.note.as_ref()) {
        let count = results.iter().filter(|result| result.note.is_some()).count();
        warning!(
            "{count} of {} rows have no joint score; the column `note` says why. The first: {first}",
            results.len()
        );
    }
    let places = spec.identifiers.iter().map(|name| table.position(name));
    let places = places.collect::<Result<Vec<_>, _>>()?;
    let text = |text: &str| spreadsheet_text(text).into_owned();
    let mut writer = csv::Writer::from_writer(open()?);
    let header = spec.identifiers.iter().chain(&names).map(|name| text(name));
    let last = ["note"].into_iter().chain(model.has_linear_score().then_some("linear"));
    writer.write_record(
        ["line".to_owned()].into_iter().chain(header).chain(last.map(str::to_owned)),
    )?;
    let mut rows = Vec::from_iter(0..results.len());
    if let Some(choice) = alerts {
        rows.retain(|row| !results[*row].values.is_empty());
        rows.sort_by(|a, b| results[*b].values[0].total_cmp(&results[*a].values[0]));
        rows.truncate(count_alerts(choice, results.len()));
    }
    for row in rows {
        let JoinedScore { values, note, linear } = &results[row];
        let mut cells = vec![table.line(row).to_string()];
        cells.extend(places.iter().map(|place| text(table.text(row, *place))));
        cells.extend(
            (0..names.len()).map(|at| values.get(at).map(f64::to_string).unwrap_or_default()),
        );
        cells.push(note.clone().unwrap_or_default());
        cells.extend(
            model.has_linear_score().then(|| linear.map(|own| own.to_string()).unwrap_or_default()),
        );
        writer.write_record(cells)?;
    }
    writer.flush().context("cannot write the scores")
}
