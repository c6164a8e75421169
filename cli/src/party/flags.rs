//! Defines the flags of a party that takes part in jobs.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::bail;
use clap::Args;
use quorate_client::api::Hex32;
use quorate_client::internal::{Decision, OwnerRules};
use quorate_client::party::DataSource;
use quorate_client::schema_file::SchemaDocument;
use quorate_client::table::args::TableArgs;
use quorate_protocols::wire::Name;
use quorate_service::commands::store_args::StoreArgs;

use super::consent;
use crate::job_ids::beginning_of_id;
use crate::output_file::OutputArg as _;

/// The flags of a party that takes part in jobs.
#[derive(Debug, Args)]
pub(super) struct Participation {
    /// Name of the party. The default is the name in its invitations.
    #[arg(long)]
    pub(super) name: Option<String>,
    /// Tenant that the party expects. The default is the aggregator's tenant.
    #[arg(long)]
    pub(super) tenant: Option<String>,
    /// Address of the aggregator. The default is the aggregator that the party has joined, then
    /// QUORATE_AGGREGATOR, then http://127.0.0.1:7100.
    // Not clap's own variable: its value would count as an argument beside a subcommand.
    #[arg(long, value_name = "URL")]
    pub(super) aggregator: Option<String>,
    /// Address of an authority to enrol at. Give it 1 to 4 times. The default is the authorities
    /// that the party has joined. A job must use exactly these authorities.
    #[arg(long = "authority", value_name = "URL")]
    pub(super) authorities: Vec<String>,
    /// Store folder, which holds the party's keys. It is created if it does not exist.
    #[arg(long, value_name = "DIR")]
    pub(super) store: PathBuf,
    /// Data file in CSV, xlsx or Parquet format, a folder of parts, or - for standard input.
    /// Training needs a table with a header. Sums and averages need one row of numbers per round,
    /// and also accept NumPy files (.npy) and raw little-endian numbers (.f32, .f64, .i32, .i64). A
    /// payments job needs the network's payments or a bank's accounts.
    #[arg(long, value_name = "FILE")]
    pub(super) data: PathBuf,
    /// Columns to use in a sum or average, in this order, named as in the header of the data. Line r goes into round r.
    /// A file with a header is read as vectors only with this flag.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    pub(super) columns: Vec<String>,
    #[arg(skip)]
    pub(super) table: TableArgs,
    #[arg(skip)]
    pub(super) store_args: StoreArgs,
    /// Schema file of this party. Its keys `rename`, `values` and `units` map the party's data to
    /// the job's columns. See `quorate schema`.
    #[arg(long, value_name = "FILE.toml")]
    pub(super) schema: Option<PathBuf>,
    /// Maximum fraction of a column's values, from 0 to 1, that may be outside the job's range or
    /// categories. If a column exceeds it, the party contributes no rows, which the other parties
    /// cannot see, and exits with an error when the job is done. Without --seen-alone, the first
    /// exact sum on a data set decides for all later ones. In jobs with noise, it only warns you. A vertical
    /// party leaves the job, which the others see, and the network of `job create --payments` fails before it joins. Both
    /// also apply the share to unreadable rows.
    #[arg(long, value_name = "SHARE")]
    pub(super) max_unusable_share: Option<f64>,
    /// Weight of each vector in an averaging job, in rows.
    #[arg(long, value_name = "ROWS", default_value_t = 1)]
    pub(super) weight: u64,
    /// Id of the job to take part in, or the prefix that `quorate job list` shows.
    #[arg(
        long,
        required_unless_present_any = ["auto_join", "job_title"],
        conflicts_with = "auto_join",
        value_parser = beginning_of_id
    )]
    pub(super) job: Option<String>,
    /// Title of the job to take part in, such as a month. The party takes the newest such job. If
    /// there is none, or that has failed or been cancelled, it waits for a new one.
    #[arg(long, value_name = "TITLE", conflicts_with_all = ["job", "auto_join"])]
    pub(super) job_title: Option<String>,
    /// Automatic choice of the job: the oldest one that fits the data and can start or continue
    /// with this party. The party waits until such a job exists.
    #[arg(long)]
    pub(super) auto_join: bool,
    /// Continuous operation: when a job ends, the party joins the next one, until you stop it.
    #[arg(long, requires = "auto_join", conflicts_with_all = ["job", "job_title"])]
    pub(super) keep_running: bool,
    /// Maximum number of concurrent jobs.
    #[arg(
        long,
        value_name = "N",
        default_value_t = 1,
        requires = "keep_running",
        value_parser = clap::value_parser!(u32).range(1..=64)
    )]
    pub(super) jobs: u32,
    #[arg(skip)]
    pub(super) allowed: consent::Allowed,
    /// Smallest `k_min` (minimum number of honest contributors to a sum) that the party accepts in
    /// a job.
    #[arg(long, default_value_t = 2)]
    pub(super) min_k: u32,
    /// Smallest `colluders` (number of colluding parties that a job tolerates) that the party
    /// accepts in a job.
    #[arg(long, default_value_t = 0)]
    pub(super) min_colluders: u32,
    /// Permission to contribute values that the party already contributed to another job. Anybody
    /// who sees two sums whose contributors differ only in this party can compute those values.
    /// This flag includes --seen-alone.
    #[arg(long)]
    pub(super) allow_reuse: bool,
    /// Consent that others may learn this party's own figures, even single rows. They can if it is
    /// one of two contributors to an exact sum, the only new party, or the only party whose table
    /// changed, or if a job selects other rows than earlier jobs. A change that one result has
    /// shown counts in all later jobs. The others may also run later jobs without this party, until
    /// it takes part again without the flag.
    #[arg(long)]
    pub(super) seen_alone: bool,
    /// Cosignatures on the services' logs. With `required`, the party leaves a job unless a quorum
    /// of the parties cosigns the history that it sees. With `optional`, it only warns about
    /// missing proofs.
    #[arg(long, value_name = "MODE", default_value = "optional", value_parser = ["optional", "required"])]
    pub(super) cosigned: String,
    /// Dry run: the party reads the data as the job would and reports what does not fit, but does
    /// not take part. With --job-title, it fails if the rows are those of another data set, and
    /// exits with status 3 if a column is mostly unusable or leaves no row that counts, or if, by
    /// --schema, rows repeat, the newest labels seem late, or a column is empty before the first
    /// --model.
    // clap waives `requires` beside a flag that conflicts with the required one.
    #[arg(long, requires = "job", conflicts_with = "auto_join")]
    pub(super) check: bool,
    #[arg(skip)]
    pub(super) rules: OwnerRules,
    /// Maximum number of payments that a model trained with this bank may score in its whole life.
    /// The default is 1048576.
    #[arg(long, value_name = "N")]
    pub(super) max_queries: Option<u64>,
    /// Name of the data set that the rows belong to, such as the month 2026-06. The differencing
    /// guard compares only tables of one data set. Jobs over vectors or payments pay from its budget.
    #[arg(long, value_name = "NAME")]
    pub(super) data_set: Option<String>,
    /// Seed for the noise, so that another process can reproduce the sums. INSECURE: anybody who
    /// knows the seed can remove this party's noise. For demonstrations only.
    #[arg(long, value_name = "HEX")]
    pub(super) insecure_noise_seed: Option<Hex32>,
    /// Output file for the values that reproduce a vertical or payments job in plaintext. INSECURE:
    /// anybody who has the file can remove the label noise, or link random ids to payments. For
    /// demonstrations only.
    #[arg(long, value_name = "FILE.json", output_file())]
    pub(super) insecure_replay: Option<PathBuf>,
    /// Maximum time to retry an unreachable service, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    pub(super) retry_timeout: u64,
    /// Port on 127.0.0.1 for /healthz, /readyz and /metrics.
    #[arg(long, value_name = "PORT")]
    pub(super) health_port: Option<u16>,
    /// Output file for scores. The label holder of a vertical job writes the scores of its
    /// unlabelled rows. The network of a payments job writes `alert` (with --exact `score`) and `alone`, or a reason,
    /// for each payment that does not train.
    #[arg(long, value_name = "FILE.csv", output_file())]
    pub(super) scores: Option<PathBuf>,
    /// Output file for the Shapley values of the unlabelled rows, in a vertical job of boosted
    /// trees. Each party gets those of its own columns.
    #[arg(long, value_name = "FILE.csv", output_file())]
    pub(super) reasons: Option<PathBuf>,
    /// Output file for the model, written when the job ends, for `quorate predict` and `quorate
    /// card`. A new model replaces it, unless it is unfinished or clearly worse on your rows. Such
    /// models, and other results such as evaluations, go to a separate file in the same folder.
    /// With trees for two classes, FILE.adapted.json gets this party's adapted model, which is not for sharing.
    /// With --keep-running, the party writes none.
    /// With sealed trees, FILE.covers.json gets the counts of this party's rows, for reasons. A
    /// vertical job writes only this party's weights or trees, which cannot score rows. In a
    /// payments job, only the network gets a model. An
    /// averaging job writes the last mean, in NumPy format if the name ends with .npy.
    #[arg(long, value_name = "FILE.json|FILE.npy", output_file())]
    pub(super) model: Option<PathBuf>,
    /// Omission of the adapted model, for `quorate train` and `quorate month`.
    #[arg(long, hide = true)]
    pub(super) joint_only: bool,
    /// Maximum number of payments that the network of a payments job scores. The default is all.
    #[arg(long, value_name = "N")]
    pub(super) score_rows: Option<usize>,
    /// Progress as one JSON object per line.
    #[arg(long)]
    pub(super) json: bool,
}

impl Participation {
    /// Reads the store's policy and the schema file.
    pub(super) async fn read_rules(&self) -> anyhow::Result<OwnerRules> {
        let mut rules = OwnerRules::default();
        rules.minima.k_min = self.min_k;
        rules.minima.colluders = self.min_colluders;
        rules.data_set = self.data_set.as_deref().map(Name::new).transpose()?;
        rules.allow_reuse = self.allow_reuse;
        rules.seen_alone = self.seen_alone;
        rules.max_queries = self.max_queries;
        rules.require_cosigned = self.cosigned == "required";
        // Others decide which job has a title, and can search for one with a given prefix.
        rules.auto_join = self.job.as_deref().is_none_or(|job| job.parse::<Hex32>().is_err());
        rules.schema = self.read_schema()?;
        Ok(rules.under(Decision::peek(&self.store).await?)?)
    }

    pub(super) fn read_schema(&self) -> anyhow::Result<Option<Arc<SchemaDocument>>> {
        Ok(self.schema.as_deref().map(SchemaDocument::read).transpose()?.map(Arc::new))
    }

    /// Returns the party's file, and how the owner's `rules` read it.
    pub(super) fn to_source(&self, rules: &OwnerRules) -> DataSource {
        let mut source = DataSource::from(self.data.clone());
        source.options = self.table.options();
        source.options.vector.clone_from(&self.columns);
        source.weight = self.weight;
        source.most_lost = self.max_unusable_share.unwrap_or(source.most_lost);
        source.score = self.score_rows.unwrap_or(source.score);
        source.with_schema(&rules.own_schema().cloned().unwrap_or_default())
    }

    /// Returns the party's file, under the rules with which the party has started.
    pub(super) fn source(&self) -> DataSource {
        self.to_source(&self.rules)
    }

    /// Fails if the data or the folder of an output is missing, so that this is not found only after the training.
    pub(super) fn check_paths(&self) -> anyhow::Result<()> {
        if self.data.as_os_str() != "-" && !self.data.is_file() && !self.data.is_dir() {
            bail!("there is no file {}", self.data.display());
        }
        for file in
            [&self.model, &self.scores, &self.reasons, &self.insecure_replay].into_iter().flatten()
        {
            let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty());
            if let Some(folder) = folder.filter(|folder| !folder.is_dir()) {
                bail!(
                    "the folder {} does not exist, so {} cannot be written",
                    folder.display(),
                    file.display()
                );
            }
        }
        Ok(())
    }
}
