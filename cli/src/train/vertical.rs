//! Implements `quorate train --identifier`, for tables with different columns of the same people.

use anyhow::{bail, ensure};
use quorate_client::internal::{
    JoinedModel, KeyRule, Remark, RemarkKind, hide_people, read_stored_ending, read_stored_part,
};
use quorate_client::ports::compute;
use quorate_client::schema_file::{SchemaDocument, read_text};
use quorate_client::table::{Table, TableOrigin};
use quorate_models::internal::{LinearEnding, VerticalPart};
use quorate_models::vertical::identify::IdentifierRule;
use quorate_models::vertical::rows::warn_of_repeats;
use quorate_service::commands::messages::{MessageLevel, tell};

use super::banks::{Bank, copy_rows, list_banks, list_holders, name_table, tell_remarks};
use super::job::LocalJob;
use super::workspace::Workspace;
use super::{TRIAL_FRACTION, TrainArgs, TrainingSummary, warn, write};
use crate::gains::Gains;
use crate::job::create::TrainingSchemas;
use crate::predict_joined::read_party_table;
use crate::schema::{self, InferredSchema};

/// Returns the text of each bank's schema file.
fn infer_schemas(args: &TrainArgs, banks: &[Bank], target: &str) -> anyhow::Result<Vec<String>> {
    let holder = match list_holders(args, banks, target).as_slice() {
        [only] => *only,
        [] => bail!("no table has the column {target:?}; check --target"),
        _ => bail!(
            "several tables have the column {target:?}; if they hold the same columns, remove \
             --identifier, and otherwise delete that column from all but the label holder's"
        ),
    };
    let options = args.table.parsed.options();
    let read_columns = |bank: &Bank| TableOrigin::File(bank.data.clone()).columns(&options);
    let headers = banks.iter().map(read_columns).collect::<Result<Vec<Table>, _>>()?;
    for name in args.columns.list_columns() {
        let is_known = headers.iter().any(|header| header.position(name).is_ok());
        ensure!(is_known, "no table has the column {name:?}; correct the flag that names it");
    }
    let (mut texts, mut remarks) = (Vec::new(), Vec::new());
    for (at, (bank, header)) in banks.iter().zip(&headers).enumerate() {
        if let Some(Err(error)) =
            args.identifiers.iter().map(|name| header.position(name)).find(Result::is_err)
        {
            let remedy = "If it has another name there, rename the column, or give each table a --schema file with a line `rename`";
            return Err(name_table(bank, &format!("{error}. {remedy}")));
        }
        let flags = args.columns.narrow(|name| header.position(name).is_ok(), at == holder);
        let target = (at == holder).then_some(target);
        let InferredSchema { schema, warnings, omissions, .. } =
            schema::infer(&bank.data, options.clone(), target, &args.identifiers, &flags, false)
                .map_err(|error| name_table(bank, &format!("{error:#}")))?;
        texts.push(schema.text(&[]));
        remarks.push([warnings, omissions].concat());
    }
    tell_remarks(banks, remarks);
    Ok(texts)
}

/// Returns each bank with the text of its schema file, the label holder first.
fn prepare(args: &TrainArgs) -> anyhow::Result<Vec<(Bank, String, SchemaDocument)>> {
    let banks = list_banks(args);
    ensure!(banks.len() > 1, "--identifier needs a table for each party; add the other tables");
    let texts = match &args.target {
        Some(target) if args.schema.is_empty() => infer_schemas(args, &banks, target)?,
        _ => args.schema.iter().map(|file| read_text(file)).collect::<Result<_, _>>()?,
    };
    ensure!(texts.len() == banks.len(), "give --schema once for each table, in their order");
    let mut all = Vec::new();
    for (bank, text) in banks.into_iter().zip(texts) {
        let schema = SchemaDocument::parse(&text, &format!("the schema of {}", bank.label))?;
        all.push((bank, text, schema));
    }
    all.sort_by_key(|(.., schema)| schema.file.target.is_none());
    Ok(all)
}

pub(super) async fn train(
    args: &TrainArgs,
    workspace: &Workspace,
) -> anyhow::Result<TrainingSummary> {
    let mut flags = args.training.clone();
    flags.model.get_or_insert_with(|| "boost".to_owned());
    let share = flags.validation_fraction.take().unwrap_or(TRIAL_FRACTION);
    ensure!((0.0..=0.5).contains(&share), "--validation-fraction is {share}; choose 0 to 0.5");
    ensure!(
        args.files.len() != 2 || flags.model.as_deref() == Some("boost"),
        "two parties can train only boosted trees; remove --model, or add a third table"
    );
    let (mut banks, mut texts, mut tables) = (Vec::new(), Vec::new(), Vec::new());
    let prepared = prepare(args)?;
    let holder = prepared[0].2.file.adapted();
    for (mut bank, text, schema) in prepared {
        if args.schema.is_empty() {
            bank.declare(schema.formats)?;
        } else {
            bank.find_formats(&schema)?;
        }
        bank.schema = Some(workspace.write(&format!("{}.toml", bank.name), &text)?);
        let table = read_party_table(
            &bank.data,
            (bank.read_options()?, KeyRule::WithoutBlanks),
            &schema,
            true,
        );
        tables.push(table.map_err(|error| name_table(&bank, &format!("{error:#}")))?);
        banks.push(bank);
        texts.push(text);
    }
    let Some(target) = &holder.target else {
        bail!("no schema file has a target; infer one with --target")
    };
    for (bank, table) in banks.iter().zip(&tables).skip(1) {
        let repeats = warn_of_repeats(table, &holder.identifiers);
        if let Some((_, why)) = repeats.filter(|(count, _)| 2 * count > table.rows()) {
            return Err(name_table(bank, &why));
        }
    }
    // Its party gets only a copy of some rows.
    let merged = IdentifierRule::of_columns(&holder.identifiers).warn_of_merged(&tables[0]);
    tell_remarks(&banks, [merged.into_iter().map(Remark::warning).collect(), Vec::new()]);
    let [seen, hidden] = hide_people(&tables[0], &holder.identifiers, target, share)?;
    let own_schema = SchemaDocument::parse(&texts[0], "")?;
    let options = banks[0].read_options()?.keeping(&own_schema.file.identifiers);
    let whole = Table::read_with(&banks[0].data, &options)?;
    ensure!(
        whole.rows() == tables[0].rows(),
        "{} has unreadable lines; correct them",
        banks[0].label
    );
    banks[0] = copy_rows(banks[0].clone(), &whole, &seen, &own_schema, workspace)?;
    drop(whole);
    let most = tables.iter().map(Table::rows).max().unwrap_or(0) as u64;
    flags.max_rows = flags.max_rows.or((most > 1 << 20).then_some(most));

    let schemas =
        TrainingSchemas::Vertical(banks.iter().filter_map(|own| own.schema.clone()).collect());
    let mut job = LocalJob::create(workspace, "Training", schemas, flags, &mut warn).await?;
    let mut results = job.run(&banks, "finding the common rows, and training the model").await?;
    if let Some([common, unmatched]) = results[0].people {
        let level = if common < unmatched { MessageLevel::Warning } else { MessageLevel::Note };
        let text = format!(
            "the model is trained on {common} people; the other tables lack {unmatched} more of {}",
            banks[0].label
        );
        tell(level, text);
    }
    // The label holder's other notes are about its copy, and about a gain that is measured here.
    results[0].warnings.retain(|warning| warning.kind != RemarkKind::Other);
    tell_remarks(&banks, results.into_iter().map(|result| result.warnings));
    let parts = read_parts(&job, &banks).await?;
    drop(job);

    let finish = move || {
        let model = JoinedModel::new(parts, texts, &tables[0], &seen)?;
        model
            .pair_scores(&tables, [&seen, &hidden])
            .map(|scores| (model.to_json(), Gains::judge(vec![scores])))
    };
    let (model, gains) = compute(finish).await??;
    write(&args.out, model.to_string().as_bytes())?;
    banks.truncate(1);
    Ok(TrainingSummary { banks, gains, ..TrainingSummary::default() })
}

/// Returns what the stores of the `banks` keep of a finished job. The label holder comes first.
pub(super) async fn read_parts(
    job: &LocalJob,
    banks: &[Bank],
) -> anyhow::Result<(Vec<VerticalPart>, Option<LinearEnding>)> {
    let id = job.followed.id();
    let mut parts = Vec::new();
    for bank in banks {
        parts.push(read_stored_part(&job.locate_store(bank), &id).await?);
    }
    Ok((parts, read_stored_ending(&job.locate_store(&banks[0]), &id).await?))
}
