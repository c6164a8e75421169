//! `quorate party`: one party on one CSV file, and what was spent of its privacy budget.

mod agree;
mod any;
pub(super) mod consent;
mod described;
mod lines;
mod members;
mod rows;
mod screen;
mod throttle;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use quorate_client::api::{Hex32, JobOutcome};
use quorate_client::ledger::Ledgers;
use quorate_client::party::{
    Data, DataSource, Finished, Mean, NetworkFinished, Party, PartyConfig, PartyEvent,
    PaymentsPart, VerticalFinished,
};
use quorate_client::result_file::{replace_file, write_result};
use quorate_client::schema_file::PartySchema;
use quorate_client::store::StoreOptions;
use quorate_client::table::args::TableArgs;
use quorate_client::table::{Origin, OwnColumns, Table, spreadsheet_text, to_numpy};
use quorate_client::vertical::part;
use quorate_protocols::job::{Minima, Outcome};
use quorate_protocols::policy::Spent;
use quorate_protocols::refusal::Code;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::VerticalSpec;
use serde_json::{Value, json};

use self::consent::UnderWay;
use super::client::{id_in, one_job};
use super::job::outcome_text;
use super::key::open;
use super::operator_args::{AGGREGATOR, Operator};
use super::serve::parse_name;
use super::store_args::StoreArgs;
use crate::http::observe::end_logs;
use crate::http::serve::signals;

/// Arguments of `quorate party`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(super) struct PartyArgs {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    part: Option<Part>,
    // Not within the part, of which clap could then not tell whether it is there.
    #[command(flatten)]
    table: TableArgs,
    #[command(flatten)]
    store_args: StoreArgs,
    #[command(flatten)]
    allowed: consent::Allowed,
    /// File of settings in TOML, whose keys are the names of these flags; what stands on the command line or
    /// in the environment goes first. `quorate init party` writes one.
    // Replaced by its content before this is read.
    #[arg(long, value_name = "FILE.toml")]
    config: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Print what jobs have spent of the privacy budget of this party's data.
    Budget {
        /// Folder of the party's store.
        #[arg(long, value_name = "DIR")]
        store: PathBuf,
        /// delta at which epsilon is stated.
        #[arg(long, default_value_t = 1e-6)]
        delta: f64,
        /// As JSON.
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        store_args: StoreArgs,
    },
    /// Show what jobs that wait for your word would open, and take part in one.
    ///
    /// A party that runs with --any and flags such as --allow-job begins no job outside of them by itself.
    Approve(consent::ApproveArgs),
    /// Leave a job that the party takes part in: the others hear no reason.
    Leave(consent::LeaveArgs),
    /// Agree that others may learn this party's own figures, so that they can continue without it.
    ///
    /// If a party leaves, the others could subtract their next result from the last one and learn its figures. The authorities
    /// open no such result until its owner agrees.
    Agree(agree::AgreeArgs),
    /// Look for rows that somebody may have poisoned before this party got them.
    CheckRows(rows::CheckArgs),
    /// List the parties that an authority knows.
    List {
        #[command(flatten)]
        operator: Operator,
        /// As JSON.
        #[arg(long)]
        json: bool,
    },
    /// Remove a party: from now on nothing that it contributes is opened.
    ///
    /// One authority is enough, since all must agree to each sum.
    Remove {
        /// Its name.
        #[arg(value_parser = parse_name)]
        party: Name,
        #[command(flatten)]
        operator: Operator,
    },
}

/// How to take part in a job.
#[derive(Debug, Args)]
struct Part {
    /// Its id, as rosters name it; that of its invitations by default.
    #[arg(long)]
    name: Option<String>,
    /// Tenant it expects; the aggregator's if not given.
    #[arg(long)]
    tenant: Option<String>,
    /// Address of the aggregator; the joined one by default, else that in the variable QUORATE_AGGREGATOR, else
    /// http://127.0.0.1:7100.
    // Not clap's own variable: its value would count as an argument beside a subcommand.
    #[arg(long, value_name = "URL")]
    aggregator: Option<String>,
    /// Address of an authority to enrol at, 1 to 4 times; the joined ones by default. A job must use all of
    /// them and no other.
    #[arg(long = "authority", value_name = "URL")]
    authorities: Vec<String>,
    /// Folder of the store, which holds its keys; made if it is not there.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// Its data, as CSV, xlsx or Parquet, or - for standard input: a table with a header to train on; for sums and
    /// means a line of numbers per round, or a NumPy file (.npy) or raw little-endian numbers (.f32, .f64, .i32,
    /// .i64) with a row per round; in a payments job the network's payments or a bank's accounts.
    #[arg(long, value_name = "FILE")]
    data: PathBuf,
    /// Columns whose numbers a job of sums or means takes, in this order, by the names in the first line of the data;
    /// without it, lines are taken as they stand.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    columns: Vec<String>,
    #[arg(skip)]
    table: TableArgs,
    #[arg(skip)]
    store_args: StoreArgs,
    /// Schema file of this party, whose lines `rename`, `values` and `units` say what its data call otherwise
    /// than the job; see `quorate schema`.
    #[arg(long, value_name = "FILE.toml")]
    schema: Option<PathBuf>,
    /// Largest share of a column's values, from 0 to 1, that may be beyond the job's range or none of its levels. If a
    /// column has more, the party warns you and takes part without any row, which the other parties do not see. It ends with
    /// an error when the job is done. In jobs with noise and in vertical jobs it only warns you.
    #[arg(long, value_name = "SHARE")]
    lose: Option<f64>,
    /// Rows behind each vector of a job of means.
    #[arg(long, value_name = "ROWS", default_value_t = 1)]
    weight: u64,
    /// The job to take part in: its id, or the beginning that `quorate job list` shows.
    #[arg(
        long,
        required_unless_present = "any",
        conflicts_with = "any",
        value_parser = beginning_of_id
    )]
    job: Option<String>,
    /// Take part in the oldest job that can begin or go on with this party and that its data fit,
    /// waiting for one.
    #[arg(long)]
    any: bool,
    /// Go on with the next job when one has ended, until the party is stopped.
    #[arg(long, requires = "any")]
    stay: bool,
    /// Jobs to take part in at a time.
    #[arg(
        long,
        value_name = "N",
        default_value_t = 1,
        requires = "stay",
        value_parser = clap::value_parser!(u32).range(1..=64)
    )]
    jobs: u32,
    #[arg(skip)]
    allowed: consent::Allowed,
    /// Least k_min it accepts.
    #[arg(long, default_value_t = 2)]
    min_k: u32,
    /// Least c it accepts.
    #[arg(long, default_value_t = 0)]
    min_colluders: u32,
    /// Contribute what was given to another job already: whoever sees two sums over it, of members
    /// that differ in this party, can compute it.
    #[arg(long)]
    allow_repeats: bool,
    /// Agree that others may learn this party's own figures, even single rows: as one of two parties behind exact counts, as
    /// the only new party, or as the only one whose table has changed. Without it such results are not opened. It
    /// holds for this run, and for later jobs without this party until it takes part again without the flag.
    #[arg(long)]
    seen_alone: bool,
    /// Read the data as the job would, show what does not fit, and take no part.
    #[arg(long, requires = "job")]
    check: bool,
    /// Refuse jobs without noise, and jobs with an epsilon over 10 unless --max-epsilon allows more.
    #[arg(long)]
    require_privacy: bool,
    /// Maximum epsilon that all jobs together may spend on this party's data, at the delta of each job; jobs without noise are
    /// then refused.
    #[arg(long, value_name = "EPSILON")]
    max_epsilon: Option<f64>,
    /// Account of this data, if the store serves several data sets; one account for all by default.
    #[arg(long, value_name = "NAME")]
    data_set: Option<String>,
    /// Draw the noise from this seed, so that another process can repeat the sums. INSECURE: whoever
    /// knows the seed takes this party's noise away; for demonstrations only.
    #[arg(long, value_name = "HEX")]
    insecure_noise_seed: Option<Hex32>,
    /// Write down what repeats a vertical or a payments job in the clear. INSECURE: whoever has the
    /// file takes the label noise away, or knows which random id belongs to which payment; for
    /// demonstrations only.
    #[arg(long, value_name = "FILE.json")]
    insecure_replay: Option<PathBuf>,
    /// How long an unreachable service is tried again, in seconds.
    #[arg(long, default_value_t = 600)]
    patience: u64,
    /// Where the label holder of a vertical job writes the scores of its rows without a label, and the
    /// network of a payments job those of the payments that it asked about.
    #[arg(long, value_name = "FILE.csv")]
    scores: Option<PathBuf>,
    /// Where the model goes when the job has ended, for `quorate predict` and `quorate card`. A newer model replaces it; the
    /// result of an evaluation, an audit or the like goes to a file beside it. Of a vertical job it
    /// is this party's part alone, its weights and the columns that the job dropped, which cannot score rows. Of a
    /// job of means it is the last mean, as a NumPy file if the name ends with .npy.
    #[arg(long, value_name = "FILE.json")]
    model: Option<PathBuf>,
    /// Payments of the days after training that the network of a payments job scores, at most; all by
    /// default.
    #[arg(long, value_name = "N")]
    score_rows: Option<usize>,
    /// Progress as one JSON object per line.
    #[arg(long)]
    json: bool,
}

impl Part {
    /// The party's file, and how it is to be read.
    fn source(&self) -> anyhow::Result<DataSource> {
        let own = match &self.schema {
            Some(file) => PartySchema::read(file)?.own(),
            None => OwnColumns::default(),
        };
        let mut source = DataSource::from(Origin::File(self.data.clone()));
        (source.options, source.own, source.weight) = (self.table.options(), own, self.weight);
        source.options.vector.clone_from(&self.columns);
        source.most_lost = self.lose.unwrap_or(source.most_lost);
        source.score = self.score_rows.unwrap_or(source.score);
        Ok(source)
    }
}

/// Takes part in one job until it ends, or prints the budget. A party stops cleanly on SIGTERM and
/// SIGINT, to be started again.
///
/// # Errors
/// What kept the party from finishing.
pub(super) async fn run(args: PartyArgs) -> anyhow::Result<()> {
    match args.action {
        Some(Action::Budget { store, delta, json, store_args }) => {
            return budget(store, delta, json, &store_args).await;
        }
        Some(Action::Approve(args)) => return consent::approve(&args),
        Some(Action::Leave(args)) => return consent::leave(&args),
        Some(Action::Agree(args)) => return agree::run(&args).await,
        Some(Action::CheckRows(args)) => return rows::run(&args),
        Some(Action::List { operator, json }) => return members::list(&operator, json).await,
        Some(Action::Remove { party, operator }) => {
            return members::remove(&operator, &party).await;
        }
        None => {}
    }
    let part = args.part.context("say which party takes part: --store, --data")?;
    let part =
        Part { table: args.table, store_args: args.store_args, allowed: args.allowed, ..part };
    tokio::select! {
        done = take_part(part) => done,
        // Training may hold a thread for long; what counts is stored already, or told again by the aggregator.
        () = signals()? => {
            end_logs();
            std::process::exit(0)
        }
    }
}

/// Prints what was spent, one line per data set.
async fn budget(
    dir: PathBuf,
    delta: f64,
    json: bool,
    store_args: &StoreArgs,
) -> anyhow::Result<()> {
    if !(delta > 0.0 && delta <= 0.5) {
        bail!("delta is {delta}; it must be positive and at most 0.5");
    }
    let (store, name) = open(dir, store_args).await?;
    let spent = Ledgers::spent(&store, delta).await?;
    if json {
        say!("{}", serde_json::json!({ "party": name, "spent": spent }));
        return Ok(());
    }
    if spent.is_empty() {
        say!("{name}: nothing was spent");
    }
    for Spent { data_set, rounds, rho, delta, zcdp, exact } in spent {
        let exact = exact.map_or(String::new(), |exact| format!(", exact {exact:.4}"));
        say!(
            "{data_set}: {rounds} rounds, rho {rho:.6}, epsilon {zcdp:.4}{exact} at delta {delta:e}"
        );
    }
    Ok(())
}

async fn take_part(args: Part) -> anyhow::Result<()> {
    if args.data.as_os_str() != "-" && !args.data.is_file() {
        bail!("there is no file {}", args.data.display());
    }
    for file in [&args.model, &args.scores, &args.insecure_replay].into_iter().flatten() {
        // Found out now, not after the training.
        let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty());
        if let Some(folder) = folder.filter(|folder| !folder.is_dir()) {
            bail!("there is no folder {} to write {} to", folder.display(), file.display());
        }
    }
    let how = args.store_args.options()?;
    let place = Services {
        name: args.name.as_deref(),
        aggregator: args.aggregator.clone(),
        authorities: &args.authorities,
        store: &args.store,
    };
    let config = services(place, &how).await?;
    let mut config = config.on_event(if args.json { lines::print_json } else { lines::print_line });
    config.tenant = args.tenant.as_deref().map(Name::new).transpose()?;
    config.allow_repeated_plaintexts = args.allow_repeats;
    config.max_epsilon = args.max_epsilon;
    config.data_set = args.data_set.as_deref().map(Name::new).transpose()?;
    config.noise_seed = args.insecure_noise_seed.map(|seed| seed.0);
    config.replayable = args.insecure_replay.is_some();
    config.patience = Duration::from_secs(args.patience);
    config.minima = Minima {
        k_min: args.min_k,
        colluders: args.min_colluders,
        require_noise: args.require_privacy,
        ..Minima::default()
    };
    let party = Party::connect_with(config, &how).await.context("cannot connect")?;
    party.set_seen_alone(args.seen_alone);
    let Some(text) = &args.job else {
        return any::run(&party, &args).await;
    };
    let job = match text.parse() {
        Ok(job) => job,
        Err(_) => one_job(party.jobs().await?, text)?.job,
    };
    if args.check {
        return check(&party, job, args.source()?).await;
    }
    consent::takes_one(&args.store, job)?;
    let data = party.bring(job.into(), args.source()?).await?;
    match work(&party, job, data, &args).await? {
        JobOutcome::Done => Ok(()),
        outcome => bail!("the job {}", outcome_text(&outcome)),
    }
}

/// Shows what of the party's data does not fit a job. The other parties do not notice.
async fn check(party: &Party, job: Hex32, source: DataSource) -> anyhow::Result<()> {
    let manifest = party.manifest(job.into()).await?;
    party.may_join(&manifest).await?;
    let notes = party.preview(&manifest, source).await?;
    notes.iter().for_each(|note| party.report(note));
    let warnings = if notes.is_empty() { "" } else { ", but read the warnings above" };
    say!("the data fit the job {:?}{warnings}", manifest.title);
    Ok(())
}

/// Takes part in a job until it ends or the owner leaves it.
async fn work(party: &Party, job: Hex32, data: Data, args: &Part) -> anyhow::Result<JobOutcome> {
    let under_way = UnderWay::new(&args.store, job)?;
    tokio::select! {
        done = until_end(party, job, data, args) => done,
        () = under_way.left() => {
            party.leave(job.into(), Code::PartyLeft).await?;
            bail!("the party has left the job, as you said")
        }
    }
}

/// Takes part in a job until it ends, and writes down what it left.
async fn until_end(
    party: &Party,
    job: Hex32,
    data: Data,
    args: &Part,
) -> anyhow::Result<JobOutcome> {
    let outcome = match data {
        Data::Rounds(trainer) => {
            let lost = trainer.lost().map(str::to_owned);
            let finished = party.run(job.into(), *trainer).await?;
            // A job that ended before its first sum has no model.
            if let Some(file) = args.model.as_ref().filter(|_| finished.rounds > 0) {
                write_model(party, job, &finished, file).await?;
            }
            // The others saw a party like all others. Its owner's scripts must not.
            if let (Some(lost), Outcome::Done) = (lost, &finished.outcome) {
                bail!("the job is done, but {lost}");
            }
            finished.outcome
        }
        Data::Payments(part) => {
            let ids = match &part {
                PaymentsPart::Network(task) => {
                    task.payments.iter().map(|payment| payment.message_id.clone()).collect()
                }
                PaymentsPart::Bank(_) => Vec::new(),
            };
            let finished = party.run_payments(job.into(), part).await?;
            if let Some(network) = &finished.network {
                if let Some(file) = &args.scores {
                    write(file, &payment_scores(network, &ids)?)?;
                }
                if let (Some(file), Some(replay)) = (&args.insecure_replay, &network.replay) {
                    write(file, &serde_json::to_string(replay)?)?;
                }
            }
            finished.outcome
        }
        Data::Columns(spec, table) => {
            let kept = table.clone();
            let finished = party.run_vertical(job.into(), table).await?;
            if let Some(file) = &args.scores {
                write(file, &scores(&spec, &finished, &kept)?)?;
            }
            if let Some(file) = &args.model {
                let manifest = party.manifest(job.into()).await?;
                let own = (&kept, finished.rows.as_slice());
                let part = part::document(&manifest, &spec, party.name(), own, &finished.weights)?;
                keep_result(party, job, file, part.to_string().as_bytes())?;
            }
            if let (Some(file), Some(replay)) = (&args.insecure_replay, &finished.replay) {
                write(file, &serde_json::to_string(replay)?)?;
            }
            finished.outcome
        }
    };
    Ok((&outcome).into())
}

/// Where a party's services are, as far as flags say so.
struct Services<'a> {
    name: Option<&'a str>,
    aggregator: Option<String>,
    authorities: &'a [String],
    store: &'a Path,
}

/// Who the party is and whom it deals with: as the arguments say, and else as it joined.
async fn services(place: Services<'_>, how: &StoreOptions) -> anyhow::Result<PartyConfig> {
    let Services { name, aggregator, authorities, store } = place;
    let set = std::env::var("QUORATE_AGGREGATOR").ok().filter(|url| !url.is_empty());
    let aggregator = aggregator.or(set);
    let known = name.filter(|_| !authorities.is_empty());
    let mut config = match (known, &aggregator) {
        (Some(name), Some(url)) => PartyConfig::new(name, url, store)?,
        _ => match (PartyConfig::joined(store, how).await, known) {
            (Ok(joined), _) => joined,
            (Err(_), Some(name)) => PartyConfig::new(name, AGGREGATOR, store)?,
            (Err(error), None) => return Err(error).context("without --name and --authority"),
        },
    };
    if let Some(name) = name {
        config.name = Name::new(name)?;
    }
    if let Some(aggregator) = aggregator {
        config.aggregator = aggregator;
    }
    if !authorities.is_empty() {
        config.authorities = authorities.to_vec();
    }
    Ok(config)
}

fn beginning_of_id(text: &str) -> Result<String, String> {
    let Ok(text) = id_in(text);
    let digits = text.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
    if digits && (1..=64).contains(&text.len()) {
        return Ok(text);
    }
    Err("an id is 64 lower-case hex digits, or their beginning; see `quorate job list`".to_owned())
}

/// Writes down the model of a job of rounds, or its last mean.
async fn write_model(
    party: &Party,
    job: Hex32,
    finished: &Finished,
    file: &Path,
) -> anyhow::Result<()> {
    let manifest = party.manifest(job.into()).await?;
    if manifest.workload.has_reals() {
        return match party.mean(job.into()).await? {
            Some((mean, values)) => keep_result(party, job, file, &mean_file(file, &mean, &values)),
            None => Ok(()),
        };
    }
    let model = party.model_document(job.into(), finished).await?;
    keep_result(party, job, file, Value::Object(model.document(None)?).to_string().as_bytes())
}

/// A mean as the file's name asks for it.
fn mean_file(file: &Path, mean: &Mean, values: &[f64]) -> Vec<u8> {
    if file.extension().is_some_and(|end| end.eq_ignore_ascii_case("npy")) {
        return to_numpy(values);
    }
    let Mean { round, members, rows } = mean;
    json!({ "round": round, "members": members, "rows": rows, "mean": values }).to_string().into()
}

/// Writes the result of a job, beside the file if that holds a model and the result is none.
fn keep_result(party: &Party, job: Hex32, file: &Path, content: &[u8]) -> anyhow::Result<()> {
    let place = write_result(file, job, content)
        .with_context(|| format!("cannot write {}", file.display()))?;
    if place != file {
        let (model, result) = (file.display().to_string(), place.display().to_string());
        party.report(&PartyEvent::ModelKept { model, result });
    }
    Ok(())
}

fn write(file: &Path, text: impl AsRef<[u8]>) -> anyhow::Result<()> {
    replace_file(file, text.as_ref()).with_context(|| format!("cannot write {}", file.display()))
}

/// The scores of a vertical job as CSV: the row of the label holder's file, from 1, a value per output (a
/// probability, a decision value where the model has none, or a number in the target's unit), and what
/// identifies the row.
fn scores(
    spec: &VerticalSpec,
    finished: &VerticalFinished,
    table: &Table,
) -> anyhow::Result<String> {
    let places = spec.identifiers.iter().map(|name| table.position(name));
    let places = places.collect::<Result<Vec<_>, _>>()?;
    let names = part::outputs(spec);
    let header = ["row"].into_iter().chain(names.iter().map(String::as_str));
    let mut lines = Lines::new(header.chain(spec.identifiers.iter().map(String::as_str)))?;
    for (row, values) in finished.scored(spec) {
        let values = values.into_iter().map(|value| value.to_string());
        let ids = places.iter().map(|place| table.text(row, *place).to_owned());
        lines.add([(row + 1).to_string()].into_iter().chain(values).chain(ids))?;
    }
    lines.text()
}

/// The scores of payments as CSV: the row of the network's file, from 1, the probability that it is
/// anomalous, and the payment's id.
fn payment_scores(finished: &NetworkFinished, ids: &[String]) -> anyhow::Result<String> {
    let mut lines = Lines::new(["row", "score", "message_id"].into_iter())?;
    for (row, score) in &finished.scores {
        let id = ids.get(*row).cloned().unwrap_or_default();
        lines.add([(row + 1).to_string(), score.to_string(), id].into_iter())?;
    }
    lines.text()
}

/// Lines of CSV in which texts stay texts.
struct Lines(csv::Writer<Vec<u8>>);

impl Lines {
    fn new<'a>(header: impl Iterator<Item = &'a str>) -> anyhow::Result<Self> {
        let mut lines = Self(csv::Writer::from_writer(Vec::new()));
        lines.add(header.map(str::to_owned))?;
        Ok(lines)
    }

    fn add(&mut self, cells: impl Iterator<Item = String>) -> anyhow::Result<()> {
        Ok(self.0.write_record(cells.map(|cell| spreadsheet_text(&cell).into_owned()))?)
    }

    fn text(self) -> anyhow::Result<String> {
        Ok(String::from_utf8(self.0.into_inner()?)?)
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        args: PartyArgs,
    }

    #[test]
    fn a_party_takes_part_or_shows_its_budget() {
        let parse = |line: &str| Line::try_parse_from(line.split(' ')).map(|line| line.args);
        let whole = "party --name p --authority http://a --store s --data d.csv --any";
        let seed = "ab".repeat(32);
        let args = parse(&format!(
            "{whole} --max-epsilon 1.5 --data-set books --insecure-noise-seed {seed}"
        ));
        let PartyArgs { action: None, part: Some(part), .. } = args.unwrap() else {
            panic!("not a party that takes part")
        };
        assert_eq!((part.max_epsilon, part.data_set.as_deref()), (Some(1.5), Some("books")));
        assert_eq!(part.insecure_noise_seed, Some(Hex32([0xab; 32])));
        assert!(!part.require_privacy);
        let args = parse(&format!("{whole} --require-privacy")).unwrap();
        assert!(args.part.is_some_and(|part| part.require_privacy));
        let args = parse("party budget --store s --delta 1e-5 --json").unwrap();
        assert!(matches!(args.action, Some(Action::Budget { delta: 1e-5, json: true, .. })));
        for line in [
            "party",
            "party --name p",
            &whole.replace(" --store s", ""),
            &format!("{whole} budget --store s"),
            "party budget",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
