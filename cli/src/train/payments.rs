//! Implements `quorate train --payments`, for a network's payments and its banks' accounts.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use quorate_client::internal::{
    PaymentRules, PaymentScore, PaymentsModel, RemarkLevel, pair_scores, score_held_out,
};
use quorate_client::learn::metrics::average_precision;
use quorate_client::ports::compute;
use quorate_client::schema_file::{SchemaDocument, read_text};
use quorate_models::payments::bank::AccountBook;
use quorate_protocols::pv4fad::{DEFAULT_ALERT_AT, PaymentsParams, QueryAnswer};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::Workload;
use quorate_service::commands::messages::tell_plain;
use serde::Serialize;

use super::banks::{Bank, list_banks, tell_remarks};
use super::job::LocalJob;
use super::workspace::Workspace;
use super::{TRIAL_FRACTION, TrainArgs, TrainingSummary, warn, write};
use crate::gains::Gains;
use crate::job::create::TrainingSchemas;
use crate::predict_payments::{find_bank, read_with};

/// The quality of a deployment's default answers on the validation payments.
#[derive(Serialize)]
pub(super) struct AlertFigures {
    alert_at: f64,
    alerts: usize,
    anomalous_alerts: usize,
    anomalous: usize,
    /// Of all payments, ranked by `alert` and then by `alone`.
    average_precision: f64,
}

impl AlertFigures {
    /// Measures `lines` with scores, unless none of them is anomalous.
    fn measure(mut lines: Vec<PaymentScore>) -> Option<Self> {
        for line in &mut lines {
            line.reduce_to(QueryAnswer::AlertAt(DEFAULT_ALERT_AT));
        }
        let known = lines.iter().filter_map(|line| line.rank().zip(line.label));
        let (ranks, labels): (Vec<f64>, Vec<bool>) = known.unzip();
        let anomalous = labels.iter().filter(|is_anomalous| **is_anomalous).count();
        lines.retain(|line| line.alert == Some(true));
        (anomalous > 0).then(|| Self {
            alert_at: DEFAULT_ALERT_AT,
            alerts: lines.len(),
            anomalous_alerts: lines.iter().filter(|line| line.label == Some(true)).count(),
            anomalous,
            average_precision: average_precision(&ranks, &labels),
        })
    }

    pub(super) fn describe(&self) -> String {
        let Self { alert_at, alerts, anomalous_alerts, anomalous, average_precision } = self;
        format!(
            "The table measures scores, but a deployment returns only alerts. At {alert_at}, {alerts} alerts find \
             {anomalous_alerts} of {anomalous} anomalous payments. Ranked by `alert` and then by `alone`, the average \
             precision is {average_precision:.3}."
        )
    }
}

/// Returns the network, and then the banks in the order of their names in its payments.
fn list_parties(args: &TrainArgs) -> anyhow::Result<Vec<(Bank, Option<String>)>> {
    let (schemas, tables) = (args.schema.len(), args.files.len());
    ensure!(tables > 2, "--payments needs the network's table, and those of at least two banks");
    ensure!(
        schemas <= 1 || schemas == tables,
        "there are {schemas} schema files for {tables} tables; give --schema once, or once for each table"
    );
    let (mut parties, mut schemas) = (Vec::new(), args.schema.iter().cycle());
    for mut party in list_banks(args) {
        let schema = schemas.next().cloned();
        let text = schema.as_deref().map(read_text).transpose()?;
        let own = schema.as_deref().map(SchemaDocument::read).transpose()?;
        party.find_formats(&own.unwrap_or_default())?;
        parties.push((Bank { schema, ..party }, text));
    }
    let (options, (network, schema)) = (args.table.parsed.options(), &parties[0]);
    let named =
        read_with(&network.data, &options, (schema.as_deref(), PaymentRules::Current), |table| {
            table.list_banks()
        })
        .context("the first table must hold the network's payments")?;
    "network".clone_into(&mut parties[0].0.name);
    for (bank, _) in &mut parties[1..] {
        // A BIC in the payments may have a branch that the file's name lacks.
        let name = find_bank(&bank.data, &named).unwrap_or(&bank.name).clone();
        ensure!(
            named.iter().any(|other| other.starts_with(&name) || name.starts_with(other.as_str())),
            "no payment names a bank {name}; name {} after its bank, one of {}",
            bank.label,
            Vec::from_iter(named.iter().take(20).map(|name| format!("{name:?}"))).join(", ")
        );
        bank.name = name;
    }
    parties[1..].sort_by(|a, b| a.0.name.cmp(&b.0.name));
    Ok(parties)
}

pub(super) async fn train(
    args: &TrainArgs,
    workspace: &Workspace,
) -> anyhow::Result<TrainingSummary> {
    let mut flags = args.training.clone();
    let share = flags.validation_fraction.take().unwrap_or(TRIAL_FRACTION);
    ensure!((0.0..=0.5).contains(&share), "--validation-fraction is {share}; choose 0 to 0.5");
    flags.scheme.get_or_insert_with(|| "elgamal".to_owned());
    let (mut parties, schemas): (Vec<Bank>, Vec<Option<String>>) =
        list_parties(args)?.into_iter().unzip();
    let names =
        parties.iter().map(|party| Name::new(&party.name)).collect::<Result<Vec<_>, _>>()?;
    let (options, mut books) = (args.table.parsed.options(), HashMap::new());
    let read = read_with(
        &parties[0].data,
        &options,
        (schemas[0].as_deref(), PaymentRules::Current),
        |table| table.read_file(&names[1..], true),
    );
    let (file, _) = read?;
    for (bank, schema) in parties.iter().zip(&schemas).skip(1) {
        let read =
            read_with(&bank.data, &options, (schema.as_deref(), PaymentRules::Current), |table| {
                table.read_fit_accounts()
            });
        books.insert(bank.name.clone(), AccountBook::new(&read?.0));
    }
    // `quorate predict` scores without services.
    parties[0].reading.push("--score-rows=0".into());

    let members = TrainingSchemas::Payments(names);
    let mut job = LocalJob::create(workspace, "Training", members, flags, &mut warn).await?;
    let step = format!("training on {} labelled payments", file.training.len());
    let results = job.run(&parties, &step).await?;
    let manifest = job.followed.manifest().clone();
    drop(job);
    let mut model =
        PaymentsModel::read(&results[0].model)?.context("the network wrote no model")?;
    let matches = parties
        .iter()
        .zip(&results)
        .filter_map(|(bank, own)| Some((bank.name.clone(), own.matches?)));
    let matches = matches.collect();
    let mut remarks = Vec::from_iter(results.into_iter().map(|result| result.warnings));
    // A bank's only note says what the network can read, but this user has all tables.
    remarks
        .iter_mut()
        .for_each(|remarks| remarks.retain(|remark| remark.level != RemarkLevel::Note));
    tell_remarks(&parties, remarks);
    model.schemas = schemas.into_iter().flatten().collect();
    write(&args.out, model.to_json().to_string().as_bytes())?;

    parties.truncate(1);
    let mut gains = Gains::default();
    let mut alerts = None;
    if share > 0.0 {
        tell_plain(format_args!(
            "training again in the clear, without the newest {:.0} % of the payments, to compare it with the network alone",
            100.0 * share
        ));
        let (params, Workload::Payments(spec)) =
            (PaymentsParams::of(&manifest)?, manifest.workload)
        else {
            bail!("the aggregator has created another kind of job");
        };
        let judged = compute(move || {
            let lines = score_held_out(file, &books, (&spec, &params), share)?;
            let gains = Gains::judge(vec![pair_scores(&lines)]);
            anyhow::Ok((gains, AlertFigures::measure(lines)))
        });
        (gains, alerts) = report_while(judged).await??;
    }
    Ok(TrainingSummary {
        banks: parties,
        gains,
        matches,
        alerts,
        is_trial: true,
        ..TrainingSummary::default()
    })
}

/// Runs `work`, and says regularly that it goes on.
async fn report_while<T>(work: impl Future<Output = T>) -> T {
    let (start, mut work) = (Instant::now(), Box::pin(work));
    loop {
        match tokio::time::timeout(Duration::from_secs(20), &mut work).await {
            Ok(done) => return done,
            Err(_) => {
                tell_plain(format_args!("  still training, after {} s", start.elapsed().as_secs()))
            }
        }
    }
}
