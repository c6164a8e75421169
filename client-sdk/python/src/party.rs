//! A party.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use pyo3::exceptions::PySystemExit;
use pyo3::prelude::*;
use quorate_client::api::{Hex32, JobOutcome};
use quorate_client::internal::{
    JobEnd, LinearEnd, OwnerRules, PartySettings, check_counted, find_table_fault, load_store_key,
    run_to_end,
};
use quorate_client::learn::boost::OwnCovers;
use quorate_client::party::{DataSource, PartyConfig, PartyError, QueryAnswer};
use quorate_client::schema_file::SchemaDocument;
use quorate_client::store::StoreOptions;
use quorate_client::table::TableOrigin;
use quorate_models::internal::wrap_shards;
use quorate_protocols::job::Outcome;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::Name;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::errors::{misused, of_any, of_party};
use crate::frames::Frame;
use crate::payment_scorer::PyPaymentScorer;
use crate::rounds::PyRounds;
use crate::shards::PyShards;
use crate::waiting::WaitCanceller;

/// How a party connects.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ConnectionSettings {
    name: Option<String>,
    aggregator: Option<String>,
    authorities: Vec<String>,
    min_k: u32,
    min_colluders: u32,
    data_set: Option<String>,
    allow_repeats: bool,
    seen_alone: bool,
    patience: f64,
    #[serde(default)]
    store_key: Option<PathBuf>,
    #[serde(default)]
    key_command: Option<String>,
    #[serde(default)]
    rollback_guard: Option<PathBuf>,
    #[serde(default)]
    require_cosigned: bool,
    #[serde(default)]
    max_queries: Option<u64>,
}

impl ConnectionSettings {
    async fn resolve(self, store: PathBuf) -> Result<PartySettings, PartyError> {
        let key = load_store_key(self.store_key.as_deref(), self.key_command.as_deref())
            .map_err(|error| PartyError::Config(format!("{error:#}")))?;
        let how =
            StoreOptions { key, witness: self.rollback_guard.clone(), ..StoreOptions::default() };
        let Self { name, aggregator, authorities, .. } = &self;
        let mut config = match (name, aggregator, authorities.as_slice()) {
            (Some(name), Some(aggregator), [_, ..]) => PartyConfig::new(name, aggregator, store)?,
            _ => {
                let mut joined = PartyConfig::joined(store, &how).await?;
                if let Some(name) = name {
                    joined.name = Name::new(name)?;
                }
                joined.aggregator = aggregator.clone().unwrap_or(joined.aggregator);
                joined
            }
        };
        if !self.authorities.is_empty() {
            config.authorities = self.authorities;
        }
        let mut rules = OwnerRules::default();
        rules.minima.k_min = self.min_k;
        rules.minima.colluders = self.min_colluders;
        rules.data_set = self.data_set.as_deref().map(Name::new).transpose()?;
        rules.allow_reuse = self.allow_repeats;
        rules.seen_alone = self.seen_alone;
        rules.max_queries = self.max_queries;
        rules.require_cosigned = self.require_cosigned;
        config.patience = Duration::try_from_secs_f64(self.patience).map_err(|_| {
            PartyError::Config("the retry timeout must be a number of seconds".to_owned())
        })?;
        Ok(PartySettings { services: config, store: how, rules, remarks: None })
    }
}

/// A connected party.
#[pyclass(frozen, name = "Party", module = "quorate_client._core")]
pub(crate) struct PyParty {
    party: quorate_client::Party,
    waits: WaitCanceller,
}

impl PyParty {
    fn job(py: Python<'_>, job: &str) -> PyResult<Hex32> {
        job.parse().map_err(|_| misused(py, "a job's id must have 64 hexadecimal digits"))
    }
}

#[pymethods]
impl PyParty {
    /// Connects the party of the store in a folder; `listener` is called with every event as JSON.
    #[new]
    #[pyo3(signature = (store, settings, listener=None))]
    fn new(
        py: Python<'_>,
        store: PathBuf,
        settings: &str,
        listener: Option<Py<PyAny>>,
    ) -> PyResult<Self> {
        let settings: ConnectionSettings =
            serde_json::from_str(settings).map_err(|error| misused(py, error))?;
        let waits = WaitCanceller::default();
        let connected = waits.wait(py, async {
            let mut settings = settings.resolve(store).await?;
            if let Some(listener) = listener {
                settings.services = settings.services.on_event(move |event| {
                    let event = serde_json::to_string(event).unwrap_or_default();
                    Python::attach(|py| {
                        if let Err(error) = listener.call1(py, (event,)) {
                            error.write_unraisable(py, None);
                        }
                    });
                });
            }
            settings.connect().await
        })?;
        let party = connected.map_err(|error| of_party(py, &error))?;
        Ok(Self { party, waits })
    }

    /// Its name.
    #[getter]
    fn name(&self) -> &str {
        self.party.name().as_str()
    }

    /// Applies a change of the store's policy, given as JSON, and returns the policy in words.
    fn decide(&self, py: Python<'_>, change: &str) -> PyResult<String> {
        let change = serde_json::from_str(change).map_err(|error| misused(py, error))?;
        let decided = self.waits.wait(py, self.party.decide(&change))?;
        decided.map_err(|error| misused(py, format!("{error:#}")))
    }

    /// Consents to one job, and returns what it reveals.
    fn approve(&self, py: Python<'_>, job: &str) -> PyResult<String> {
        let job = Self::job(py, job)?;
        let manifest = self.waits.wait(py, self.party.manifest(job.into()))?;
        let manifest = manifest.map_err(|error| of_party(py, &error))?;
        self.party.approve(job.into())?;
        Ok(manifest.describe_protection())
    }

    /// What is known of a job, as JSON.
    fn status(&self, py: Python<'_>, job: &str) -> PyResult<String> {
        let job = Self::job(py, job)?;
        let status = self
            .waits
            .wait(py, self.party.status(job.into()))?
            .map_err(|error| of_party(py, &error))?;
        serde_json::to_string(&status).map_err(|error| misused(py, error))
    }

    /// The tables of a job that say what it computes, as JSON.
    fn workload(&self, py: Python<'_>, job: &str) -> PyResult<String> {
        let job = Self::job(py, job)?;
        let workload = self.waits.wait(py, self.party.workload(job.into()))?;
        let workload = workload.map_err(|error| of_party(py, &error))?;
        serde_json::to_string(&workload).map_err(|error| misused(py, error))
    }

    /// Whether the means of a job keep fractions between 0 and 1 to 22 bits.
    fn keeps_fractions(&self, py: Python<'_>, job: &str) -> PyResult<bool> {
        let job = Self::job(py, job)?;
        let manifest = self.waits.wait(py, self.party.manifest(job.into()))?;
        let manifest = manifest.map_err(|error| of_party(py, &error))?;
        let code = manifest.code;
        Ok(manifest.privacy.noise().is_none() && code.frac_bits >= 22 && code.clip >= 1.0)
    }

    /// Returns the maximum absolute value in a job's vectors.
    fn clip(&self, py: Python<'_>, job: &str) -> PyResult<f64> {
        let job = Self::job(py, job)?;
        let manifest = self.waits.wait(py, self.party.manifest(job.into()))?;
        Ok(manifest.map_err(|error| of_party(py, &error))?.code.clip)
    }

    /// Returns the noise in a job's manifest as JSON, which is `null` for an exact job.
    fn noise(&self, py: Python<'_>, job: &str) -> PyResult<String> {
        let job = Self::job(py, job)?;
        let manifest = self.waits.wait(py, self.party.manifest(job.into()))?;
        let manifest = manifest.map_err(|error| of_party(py, &error))?;
        serde_json::to_string(&manifest.privacy.noise()).map_err(|error| misused(py, error))
    }

    /// Returns the title in a job's manifest.
    fn title(&self, py: Python<'_>, job: &str) -> PyResult<String> {
        let job = Self::job(py, job)?;
        let manifest = self.waits.wait(py, self.party.manifest(job.into()))?;
        Ok(manifest.map_err(|error| of_party(py, &error))?.title.clone())
    }

    /// Charges a job of vectors to this data set instead of the party's usual one.
    fn charge(&self, py: Python<'_>, job: &str, data_set: &str) -> PyResult<()> {
        let data_set = Name::new(data_set).map_err(|error| misused(py, error))?;
        self.party.charge_data_set(Self::job(py, job)?.into(), data_set);
        Ok(())
    }

    /// Raises `Refused` if none of a job's sums includes this party.
    fn check_counted(&self, py: Python<'_>, job: &str) -> PyResult<()> {
        let job = Self::job(py, job)?;
        let checked = self.waits.wait(py, check_counted(&self.party, job.into(), None))?;
        checked.map_err(|error| of_party(py, &error))
    }

    /// Takes part in a job of vectors, one call a round.
    fn rounds(&self, py: Python<'_>, job: &str) -> PyResult<PyRounds> {
        let job = Self::job(py, job)?;
        let rounds = self.waits.wait(py, self.party.rounds(job.into()))?;
        let rounds = rounds.map_err(|error| of_party(py, &error))?;
        Ok(PyRounds::new(rounds, self.waits.clone()))
    }

    /// Opens a scorer for the payments model of a training.
    #[pyo3(signature = (job, token=None, schema=None, alert_at=None, exact=false))]
    fn scorer(
        &self,
        py: Python<'_>,
        job: &str,
        token: Option<&str>,
        schema: Option<PathBuf>,
        alert_at: Option<f64>,
        exact: bool,
    ) -> PyResult<PyPaymentScorer> {
        let answer = match (alert_at, exact) {
            (None, false) => QueryAnswer::default(),
            (Some(threshold), false) => QueryAnswer::AlertAt(threshold),
            (None, true) => QueryAnswer::Score,
            (Some(_), true) => {
                let why = "an exact scorer has no threshold; remove exact to get alerts";
                return Err(misused(py, why));
            }
        };
        let job = Self::job(py, job)?;
        let schema = crate::scoring::read_schema(py, schema)?;
        let schema = schema.to_payments().map_err(|error| misused(py, error))?;
        let scorer = self.waits.wait(py, self.party.scorer_with(job.into(), token, answer))?;
        let scorer = scorer.map_err(|error| of_party(py, &error))?;
        Ok(PyPaymentScorer::new(scorer, schema, self.waits.clone()))
    }

    /// Takes part in a job over tables until it ends, and returns what it left here, as JSON. With `shards`, the frame is their sample.
    #[pyo3(signature = (job, frame, schema=None, lose=None, score=None, reasons=false, shards=None))]
    #[allow(clippy::too_many_arguments, reason = "the keyword arguments of a Python method")]
    fn take_part(
        &self,
        py: Python<'_>,
        job: &str,
        frame: &Frame,
        schema: Option<PathBuf>,
        lose: Option<f64>,
        score: Option<usize>,
        reasons: bool,
        shards: Option<Py<PyAny>>,
    ) -> PyResult<String> {
        let job = Self::job(py, job)?;
        let mut source = DataSource::from(match shards {
            Some(run) => wrap_shards(frame.into(), Arc::new(PyShards(run))),
            None => TableOrigin::from(frame),
        });
        source.most_lost = lose.unwrap_or(source.most_lost);
        source.score = score.unwrap_or(source.score);
        let done = self.waits.wait(py, async {
            let own = schema.as_deref().map(SchemaDocument::read).transpose()?;
            let rules = self.party.pin_job_schema(job.into(), own);
            if let Some(own) = rules.own_schema() {
                source = source.with_schema(own);
            }
            if let Some(fault) = find_table_fault(source.clone(), &rules).await?
                && self.party.is_kept_from(job, &fault).await?
            {
                self.party.decline(job).await;
                return Err(PartyError::from(Rejection::new(Code::DataUnfit, fault.text)).into());
            }
            take_part(&self.party, job, source, reasons).await
        })?;
        done.map(|left| left.to_string()).map_err(|error| of_any(py, &error))
    }

    /// Ends the waits of other threads on this party; what they gave stands.
    fn interrupt(&self) {
        self.waits.end();
    }

    /// Closes the store, so that another process may open it.
    fn close(&self, py: Python<'_>) -> PyResult<()> {
        self.waits.end();
        match self.waits.wait(py, self.party.clone().close()) {
            // The exit releases the store too.
            Err(error) if error.is_instance_of::<PySystemExit>(py) => Ok(()),
            closed => closed,
        }
    }
}

async fn take_part(
    party: &quorate_client::Party,
    job: Hex32,
    source: DataSource,
    with_reasons: bool,
) -> anyhow::Result<Value> {
    let data = party.bring_input(job.into(), source).await?;
    let end = run_to_end(party, job, data).await?;
    // A job that has ended without its sum has no model.
    is_done(end.outcome())?;
    let left = match end {
        JobEnd::Rounds { uncounted: Some(error), .. } => return Err(error.into()),
        JobEnd::Rounds { finished, rows, .. } => {
            let model = party.model_document(job.into(), &finished).await?;
            let document = model.document(None)?;
            let count = move || rows.map(|rows| OwnCovers::count_blocks(&model, &rows));
            let covers = tokio::task::spawn_blocking(count).await?.transpose()?.flatten();
            json!({ "model": document, "covers": covers })
        }
        JobEnd::Trees(finished, _, table) => {
            let model = finished.part.document(&finished.manifest)?;
            let scored = finished.scored.iter().zip(&finished.scores);
            let scores: Vec<(usize, [f64; 1])> =
                scored.map(|(row, score)| (*row, [*score])).collect();
            let reasons = with_reasons.then(|| finished.reasons(&table)).transpose()?;
            let reasons = reasons.map(|own| json!({ "rows": finished.scored, "features": own.features, "values": own.rows }));
            party.erase_rows(job.into(), &finished.outcome).await?;
            json!({ "model": model, "scores": scores, "others": finished.others, "reasons": reasons })
        }
        JobEnd::Linear(LinearEnd { finished, document, scores }, ..) => {
            let model: Value = serde_json::from_str(&document)?;
            party.erase_rows(job.into(), &finished.outcome).await?;
            json!({ "model": model, "scores": scores.joint, "linear": scores.linear, "others": scores.others, "alone": scores.alone })
        }
        JobEnd::Forest(end) => {
            party.erase_rows(job.into(), &end.outcome).await?;
            json!({ "lines": end.lines })
        }
        JobEnd::Payments(finished, ids) => {
            let network = finished.network.as_ref();
            let scores = network.map(|network| {
                let id = |row: &usize| ids.get(*row).cloned().unwrap_or_default();
                let scored = network.scores.iter().map(|(row, score)| (*row, *score, id(row)));
                scored.collect::<Vec<(usize, f64, String)>>()
            });
            party.erase_rows(job.into(), &finished.outcome).await?;
            let alone = network.map(|network| &network.alone);
            let column = network.map(|network| network.answer.name_column());
            json!({ "scores": scores, "alone": alone, "column": column })
        }
    };
    Ok(left)
}

fn is_done(outcome: &Outcome) -> Result<(), PartyError> {
    match JobOutcome::from(outcome) {
        JobOutcome::Done => Ok(()),
        ended => Err(PartyError::Ended(ended)),
    }
}
