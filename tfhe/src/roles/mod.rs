//! The three processes of a scoring job with a key holder, as `docs/spec/payments.md` describes them.

mod bank;
mod holder;
mod letters;
mod network;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use quorate_client::api::Hex32;
use quorate_client::internal::{JobInput, LabelJob, OwnerRules, PartySettings, load_store_key};
use quorate_client::party::{DataSource, PartyData, PaymentsPart};
use quorate_client::schema_file::SchemaDocument;
use quorate_client::store::StoreOptions;
use quorate_client::{Party, PartyConfig, PartyEvent};
use quorate_protocols::wire::Name;
use serde_json::json;

/// A role in a job from `quorate job create --predict JOB --key-holder NAME`.
#[derive(Subcommand)]
pub enum Role {
    /// Take part as the network, and write a label or a reason for every payment.
    Network {
        #[command(flatten)]
        table: TableFlags,
        /// Output file for the labels.
        #[arg(long, value_name = "FILE.csv")]
        labels: PathBuf,
        /// Score from which a payment gets the label 1.
        #[arg(long, value_name = "SCORE", default_value_t = 0.5)]
        threshold: f64,
    },
    /// Take part as a bank, with the current flags of its accounts.
    Bank(TableFlags),
    /// Take part as the key holder. It must not collude with the network.
    Holder(PartyFlags),
    /// Write a new key to standard output, for the key holder.
    #[command(hide = true)]
    MakeKey,
}

/// The flags of every role.
#[derive(Args)]
pub struct PartyFlags {
    /// Store folder of the party, which has joined the services with `quorate join`.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// Id of the job.
    #[arg(long)]
    job: Hex32,
    /// File with the key of the store, as for `quorate party`.
    #[arg(long, value_name = "FILE")]
    store_key: Option<PathBuf>,
    /// Command that prints the key of the store.
    #[arg(long, value_name = "COMMAND", conflicts_with = "store_key")]
    key_command: Option<String>,
    /// Rollback guard of the store.
    #[arg(long, value_name = "FILE")]
    rollback_guard: Option<PathBuf>,
    /// Progress as one JSON object per line.
    #[arg(long)]
    json: bool,
}

/// The flags of a role that has a table.
#[derive(Args)]
pub struct TableFlags {
    #[command(flatten)]
    party: PartyFlags,
    /// The network's payments, or a bank's accounts.
    #[arg(long, value_name = "FILE")]
    data: PathBuf,
    /// Schema file whose keys `rename`, `values` and `units` map the table's columns.
    #[arg(long, value_name = "FILE.toml")]
    schema: Option<PathBuf>,
    /// The party that you trust to hold the keys. Together with the network, it can read every queried flag.
    #[arg(long, value_name = "PARTY")]
    key_holder: String,
}

/// Prints what a role does.
#[derive(Clone, Copy)]
struct Progress {
    as_json: bool,
}

impl Progress {
    fn say(self, event: &str, detail: &str) {
        match (self.as_json, event) {
            (true, _) => println!("{}", json!({ "event": event, "detail": detail })),
            (false, "progress") => println!("{detail}"),
            (false, _) => println!("{event}: {detail}"),
        }
    }
}

impl PartyFlags {
    const fn progress(&self) -> Progress {
        Progress { as_json: self.json }
    }

    /// Connects the party, which accepts only the `key_holder`, or else only itself in that role.
    async fn connect(&self, key_holder: Option<&str>) -> anyhow::Result<Party> {
        let key = load_store_key(self.store_key.as_deref(), self.key_command.as_deref())?;
        let store =
            StoreOptions { key, witness: self.rollback_guard.clone(), ..StoreOptions::default() };
        let (joined, progress) = (PartyConfig::joined(&self.store, &store).await?, self.progress());
        let mut rules = OwnerRules::default();
        rules.key_holder = Some(key_holder.map_or(Ok(joined.name.clone()), Name::new)?);
        let services = joined.on_event(move |event| match event {
            PartyEvent::DataNote { detail } => progress.say("warning", detail),
            PartyEvent::Waiting { why } => progress.say("waiting", why),
            _ => {}
        });
        PartySettings { services, store, rules, remarks: None }
            .connect()
            .await
            .context("cannot connect")
    }

    async fn join<'a>(&self, party: &'a Party) -> anyhow::Result<LabelJob<'a>> {
        self.progress().say("waiting", "for all parties to join");
        Ok(party.join_labels(self.job).await?)
    }
}

impl TableFlags {
    async fn read(&self) -> anyhow::Result<(Party, JobInput)> {
        self.data.metadata().with_context(|| format!("cannot read {}", self.data.display()))?;
        let schema =
            self.schema.as_deref().map(SchemaDocument::read).transpose()?.unwrap_or_default();
        let schema = schema.to_payments()?;
        let source = DataSource::from(self.data.clone()).with_schema(&schema);
        let party = self.party.connect(Some(&self.key_holder)).await?;
        let input = party.bring_input(self.party.job.into(), source).await?;
        Ok((party, input))
    }

    /// Finds the faults of the output's path now, and not after the job.
    fn check_output(&self, file: &Path) -> anyhow::Result<()> {
        let inputs =
            [&self.data].into_iter().chain(&self.schema).flat_map(|input| input.canonicalize());
        if file.canonicalize().is_ok_and(|file| inputs.into_iter().any(|input| input == file)) {
            bail!("--labels names an input; choose another file");
        }
        let folder = std::path::absolute(file)?.parent().map(Path::to_owned).unwrap_or_default();
        tempfile::tempfile_in(folder)
            .map(drop)
            .with_context(|| format!("cannot write {}", file.display()))
    }
}

impl Role {
    /// Takes part until the job ends.
    ///
    /// # Errors
    /// What keeps the role from finishing. The same command then continues.
    pub fn run(&self) -> anyhow::Result<()> {
        let runtime = || tokio::runtime::Builder::new_multi_thread().enable_all().build();
        match self {
            Self::MakeKey => holder::print_key(),
            Self::Holder(flags) => runtime()?.block_on(async {
                let party = flags.connect(None).await?;
                holder::run(flags.join(&party).await?, flags.progress()).await
            }),
            Self::Bank(table) => runtime()?.block_on(async {
                let (party, input) = table.read().await?;
                let JobInput::Data(PartyData::Payments(PaymentsPart::Bank(book))) = input else {
                    bail!(
                        "{} is not a bank of this job; check the command and --store",
                        party.name()
                    );
                };
                bank::run(table.party.join(&party).await?, book, table.party.progress()).await
            }),
            Self::Network { table, labels, threshold } => runtime()?.block_on(async {
                anyhow::ensure!((0.0..=1.0).contains(threshold), "--threshold must be from 0 to 1");
                table.check_output(labels)?;
                let (party, input) = table.read().await?;
                let JobInput::Payments(file) = input else {
                    bail!(
                        "{} is not the network of this job; check the command and --store",
                        party.name()
                    );
                };
                let job = table.party.join(&party).await?;
                network::run(job, &file, *threshold, labels, table.party.progress()).await
            }),
        }
    }
}
