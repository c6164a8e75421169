//! What a dossier claims, and what stands behind each claim.

mod comparisons;
mod local_run;
mod logs;
mod quality;

use std::collections::BTreeSet;

use clap::Args;
use quorate_client::api::name_job_key;
use quorate_client::learn::audit::PrivacyAudit;
use quorate_client::learn::row_limit::RowLimit;
use quorate_crypto::schemes;
use quorate_models::payments::civil::format_time;
use quorate_protocols::internal::TreeKind;
use serde::Serialize;
use serde_json::Value;

use super::plots::ModelPlots;
use super::sources::{CheckedJob, Sources};
use crate::card::{describe_trust, holds, parties, spent, trees_from};
use crate::job::from_schema::is_reachable;
use crate::job_ids::short;

pub(crate) use self::local_run::LocalRun;
pub(super) use self::local_run::PageOpening;

/// What only people know.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct StatedClaims {
    /// What the model is for, and what it is not for.
    #[arg(long, value_name = "TEXT")]
    purpose: Option<String>,
    /// Who answers for it.
    #[arg(long, value_name = "TEXT")]
    owner: Option<String>,
    /// Where the rows come from, and of which time they are.
    #[arg(long, value_name = "TEXT")]
    data: Option<String>,
}

/// All claims.
#[derive(Debug, Serialize)]
pub(crate) struct Dossier {
    pub(super) title: String,
    pub(super) parts: Vec<ClaimSection>,
    #[serde(skip)]
    pub(super) plots: Option<ModelPlots>,
    /// Only the page of `quorate train` has one.
    #[serde(skip)]
    pub(super) opening: Option<PageOpening>,
}

/// Claims about one subject.
#[derive(Debug, Default, Serialize)]
pub(super) struct ClaimSection {
    pub(super) title: String,
    pub(super) claims: Vec<Claim>,
    pub(super) tables: Vec<FigureTable>,
}

/// One claim.
#[derive(Debug, Serialize)]
pub(super) struct Claim {
    pub(super) name: String,
    pub(super) value: String,
    pub(super) standing: ClaimSupport,
    /// The signature, sum or person behind it.
    pub(super) by: String,
}

/// How much stands behind a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum ClaimSupport {
    /// This program checked the signatures of those who are bound by it, or computed it anew.
    Proved,
    /// Somebody says so.
    Stated,
    /// Nobody does.
    NotKnown,
}

/// Figures side by side.
#[derive(Debug, Serialize)]
pub(super) struct FigureTable {
    pub(super) title: String,
    pub(super) standing: ClaimSupport,
    pub(super) header: Vec<String>,
    pub(super) rows: Vec<Vec<String>>,
}

const MANIFEST: &str = "the job's manifest, signed by all of its authorities";
const RECORDS: &str = "the aggregator, in the signed records of the opened sums";
const SUMS: &str = "recomputed from the opened sums";
const AGGREGATOR: &str = "the aggregator";
const ITSELF: &str = "this program";

impl ClaimSection {
    fn new(title: &str) -> Self {
        Self { title: title.to_owned(), ..Self::default() }
    }

    fn claim(&mut self, name: &str, value: impl ToString, standing: ClaimSupport, by: &str) {
        let (name, value, by) = (name.to_owned(), value.to_string(), by.to_owned());
        self.claims.push(Claim { name, value, standing, by });
    }

    fn proved(&mut self, name: &str, value: impl ToString, by: &str) {
        self.claim(name, value, ClaimSupport::Proved, by);
    }

    /// Adds a claim that is proved by the sums of a job, or stated by the aggregator if they are erased.
    fn recomputed(&mut self, is_erased: bool, name: &str, value: impl ToString, by: &str) {
        if is_erased {
            self.stated(
                name,
                value,
                "the aggregator, which signed the model and then erased the opened sums",
            );
        } else {
            self.proved(name, value, by);
        }
    }

    fn stated(&mut self, name: &str, value: impl ToString, by: &str) {
        self.claim(name, value, ClaimSupport::Stated, by);
    }

    /// A claim that nobody can make, and why or how to make it.
    fn unknown(&mut self, name: &str, why: &str) {
        self.claim(name, "not known", ClaimSupport::NotKnown, why);
    }

    /// What somebody says, or nobody; then `option` of this command adds it.
    fn said(&mut self, name: &str, value: Option<&str>, option: &str) {
        match value {
            Some(value) => self.stated(name, value, "the author of this page"),
            None => self.unknown(name, &format!("add it with {option}")),
        }
    }

    fn table(
        &mut self,
        title: &str,
        standing: ClaimSupport,
        header: &[&str],
        rows: Vec<Vec<String>>,
    ) {
        let header = header.iter().map(|name| (*name).to_owned()).collect();
        self.tables.push(FigureTable { title: title.to_owned(), standing, header, rows });
    }
}

impl Dossier {
    /// What is known of a model.
    ///
    /// # Errors
    /// When a result is not one of its job.
    pub(super) fn new(from: &Sources, said: &StatedClaims) -> anyhow::Result<Self> {
        let title = match from.training.model.title.as_str() {
            "" => "model".to_owned(),
            title => title.to_owned(),
        };
        let training = &from.training;
        let mut parts = vec![identity(training, said)?];
        parts.extend(origin(from));
        parts.extend([data(training, said)?, people(training), settings(training)?]);
        parts.extend(quality::parts(from)?);
        parts.extend(comparisons::section(from)?);
        parts.push(leaks(from)?);
        parts.push(software(training));
        let evaluation = training.held_out.as_ref().map(|(known, _)| known.clone());
        let plots = ModelPlots {
            evaluation,
            importance: training.model.list_gains()?,
            ..ModelPlots::default()
        };
        Ok(Self { title, parts, plots: Some(plots), opening: None })
    }
}

/// Begins the advice that needs the services and stores of a deployment.
const RUN_JOB: &str = "run `quorate job result";

/// Returns the commands that create a job on the model of a `training`, with these `flags`.
fn suggest_job(training: &CheckedJob, flags: &str) -> String {
    format!(
        "{RUN_JOB} {} --out model.json`, and then `quorate job create {flags} --parties {}`",
        short(&training.status.job),
        training.manifest.max_parties
    )
}

/// When something happened, by the aggregator's clock.
fn time(ms: Option<u64>) -> String {
    ms.map_or_else(|| "not known".to_owned(), |ms| format_time(ms / 1000))
}

fn identity(
    CheckedJob { status, manifest, model, is_erased, .. }: &CheckedJob,
    said: &StatedClaims,
) -> anyhow::Result<ClaimSection> {
    let mut part = ClaimSection::new("Model overview");
    let schema = model.schema()?;
    let classes = match schema.classes.as_slice() {
        [] => "a number".to_owned(),
        classes => classes.join(", "),
    };
    part.proved("Predicts", format!("{} ({classes})", schema.target), MANIFEST);
    if let Some(class) = schema.positive() {
        part.proved("Positive class", class, MANIFEST);
    }
    part.proved("Kind of model", model.workload.name(), MANIFEST);
    if let Some(trees) = model.state.count_scoring_trees(&model.workload) {
        part.recomputed(*is_erased, "Trees in the model", trees, SUMS);
    }
    part.said("Purpose", said.purpose.as_deref(), "--purpose");
    part.said("Owner", said.owner.as_deref(), "--owner");
    part.recomputed(*is_erased, "Model", model.hash(), SUMS);
    if model.workload.trains_on_tables() {
        part.recomputed(*is_erased, "Scoring hash", model.scoring_hash(), SUMS);
    }
    part.proved("Job", manifest.hash(), "the hash of its manifest");
    for (name, ms) in [("Started", status.created_ms), ("Ended", status.ended_ms)] {
        match ms {
            Some(_) => part.stated(name, time(ms), AGGREGATOR),
            None => part.unknown(name, AGGREGATOR),
        }
    }
    Ok(part)
}

/// The trainings that this one continued from; `None` if it began anew.
fn origin(Sources { training, earlier, lost, .. }: &Sources) -> Option<ClaimSection> {
    let origin = training.model.provenance.origin?;
    let mut part = ClaimSection::new("Earlier training");
    let trees = trees_from(&training.model, &origin);
    match (earlier.first(), origin.model) {
        (Some(first), _) => {
            let value = format!("model {} of job {}{trees}", first.model.hash(), first.status.job);
            part.recomputed(
                first.is_erased,
                "Earlier model",
                value,
                "the earlier job's model was recomputed and matches the starting point of this training",
            );
        }
        (None, Some(named)) => {
            let value = format!("model {} of job {}{trees}", named.model, named.job);
            part.stated("Earlier model", value, "the creator of the job");
        }
        (None, None) => {
            let value = format!("a model whose job is not named{trees}");
            part.proved("Earlier model", value, MANIFEST);
        }
    }
    let row = |job: &CheckedJob| {
        let (id, model) = (job.status.job.to_string(), job.model.hash().to_string());
        vec![job.model.title.clone(), time(job.status.created_ms), id, model]
    };
    if !earlier.is_empty() {
        let rows = earlier.iter().map(row).collect();
        part.table(
            "Trainings before this one",
            ClaimSupport::Proved,
            &["title", "started", "job", "model"],
            rows,
        );
        let members = |job: &CheckedJob| {
            let all = job.model.history.iter().flat_map(|round| round.members.iter());
            let names: BTreeSet<&str> = all.map(|member| member.as_str()).collect();
            let about = if job.manifest.is_sealed() { "about " } else { "" };
            let rows = job.rows.map_or("not known".to_owned(), |rows| format!("{about}{rows}"));
            vec![job.model.title.clone(), names.into_iter().collect::<Vec<_>>().join(", "), rows]
        };
        part.table(
            "Parties in those trainings",
            ClaimSupport::Stated,
            &["title", "parties", "rows"],
            earlier.iter().map(members).collect(),
        );
    }
    if let Some(why) = lost {
        part.unknown("Trainings before these", why);
    }
    Some(part)
}

fn data(
    CheckedJob { manifest, model, rows, held_out, is_erased, .. }: &CheckedJob,
    said: &StatedClaims,
) -> anyhow::Result<ClaimSection> {
    let mut part = ClaimSection::new("Training data");
    part.said("Source and period of the data", said.data.as_deref(), "--data");
    let about = if manifest.is_sealed() { "about " } else { "" };
    match rows {
        Some(rows) => part.recomputed(
            *is_erased,
            "Rows supplied by the parties",
            format!("{about}{rows}"),
            "the first opened sum, to which each party adds its row count",
        ),
        None => part.unknown("Rows supplied by the parties", "the sums do not reveal this count"),
    }
    if let Some((known, is_computed)) = held_out {
        let standing = if *is_computed { ClaimSupport::Proved } else { ClaimSupport::Stated };
        let by = "a later opened sum";
        part.claim(
            "Rows held out for validation and not used for training",
            format!("{about}{}", known.rows),
            standing,
            by,
        );
    }
    if let Some(note) = model.describe_earlier_tables() {
        part.stated("Tables of an earlier job", note, AGGREGATOR);
    }
    let most_rows = manifest.workload.max_table_rows();
    if is_reachable(most_rows, manifest.max_parties) {
        part.proved("Row limit per party", most_rows, MANIFEST);
    }
    let limit = rows.and_then(|rows| RowLimit::of_result(model, rows));
    if let Some(notice) = limit.and_then(|limit| limit.notice()) {
        part.proved("Effect of the row limit", notice, MANIFEST);
    }
    let stays = "the rows stay with the parties, and the services see encrypted sums only";
    part.stated(
        "Location of the data",
        stays,
        "the protocol's security properties (quorate security)",
    );
    let columns = &model.schema()?.columns;
    let rows = columns
        .iter()
        .map(|column| vec![column.name.clone(), holds(&column.kind, model)])
        .collect();
    part.table("Columns", ClaimSupport::Proved, &["column", "values"], rows);
    Ok(part)
}

fn people(CheckedJob { status, manifest, model, is_erased, .. }: &CheckedJob) -> ClaimSection {
    let mut part = ClaimSection::new("Participants");
    let sums = model.history.len();
    let least = model.history.iter().map(|opened| opened.members.len()).min().unwrap_or(0);
    part.recomputed(*is_erased, "Opened sums", sums, "the model was recomputed from these sums");
    part.stated("Fewest contributors to any opened sum", least, RECORDS);
    let floor = manifest.floor();
    let floor = match manifest.workload.has_private_trees() {
        true => format!("{floor}; the servers add the noise, so all other parties may collude"),
        false => format!("{floor}, of whom {} may collude", manifest.colluders),
    };
    part.proved("Minimum number of contributors required to open a sum", floor, MANIFEST);
    let authorities: Vec<&str> = manifest.authorities.iter().map(|own| own.name.as_str()).collect();
    part.proved(
        "Approved by the authorities",
        authorities.join(", "),
        "their signatures on the manifest",
    );
    let agreed = "each party signed its contributions, after its acceptance policy or its owner had approved the job";
    part.stated("Consent of the parties", agreed, AGGREGATOR);
    let rows = parties(model)
        .into_iter()
        .map(|(party, own)| vec![party.to_owned(), format!("{own} of {sums}")]);
    part.table("Parties", ClaimSupport::Stated, &["party", "sums contributed to"], rows.collect());
    if status.left.is_empty() {
        part.stated("Parties that left the job", "nobody", AGGREGATOR);
    } else {
        let rows = status.left.iter().map(|left| vec![left.party.to_string(), left.why.clone()]);
        part.table(
            "Parties that left the job",
            ClaimSupport::Stated,
            &["party", "reason"],
            rows.collect(),
        );
    }
    part
}

fn settings(CheckedJob { manifest, model, .. }: &CheckedJob) -> anyhow::Result<ClaimSection> {
    let mut part = ClaimSection::new("Training method");
    let scheme = schemes::by_id(manifest.scheme).map_or("", |scheme| scheme.info().name);
    part.proved("Encryption", scheme, MANIFEST);
    let workload = serde_json::to_value(&model.workload)?;
    let mut rows = Vec::new();
    flat("", &workload, &mut rows);
    part.table("Settings", ClaimSupport::Proved, &["setting", "value"], rows);
    Ok(part)
}

/// Settings by their path; columns have a table of their own.
fn flat(path: &str, value: &Value, rows: &mut Vec<Vec<String>>) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields.iter().filter(|(name, _)| *name != "schema") {
                let name = name_job_key(name);
                let path = if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
                flat(&path, value, rows);
            }
        }
        Value::Null => {}
        Value::String(text) => rows.push(vec![path.to_owned(), text.clone()]),
        value => rows.push(vec![path.to_owned(), value.to_string()]),
    }
}

fn leaks(
    Sources { training, checks, earlier_checks, .. }: &Sources,
) -> anyhow::Result<ClaimSection> {
    let CheckedJob { manifest, model, .. } = training;
    let mut part = ClaimSection::new("Privacy");
    if manifest.is_sealed() {
        // No signature shows that the servers kept their shares to themselves.
        let by = "the protocol's security properties (quorate security)";
        part.stated("The job opened", manifest.workload.tells(), by);
        part.stated(
            "Limits of sealing",
            describe_trust(&manifest.workload, model.authorities.iter()),
            by,
        );
        match manifest.is_checked() {
            true => part.proved(
                "Checked trees",
                "both authorities have signed every round's result",
                "their signatures",
            ),
            false => part.proved(
                "Checked trees",
                "no: the servers of edition 5 do not check each other",
                MANIFEST,
            ),
        }
    } else {
        part.proved("The opened sums reveal", manifest.workload.tells(), MANIFEST);
    }
    match manifest.privacy.noise() {
        None => {
            let kind = manifest.workload.tree_kind().unwrap_or(TreeKind::Exact);
            part.proved("Noise", kind.describe_noise(), MANIFEST);
        }
        Some(noise) => {
            let adders = if manifest.is_sealed() { "server" } else { "party" };
            let by = format!(
                "the manifest and the number of opened sums, provided that each {adders} added its share of the noise"
            );
            part.proved("Privacy budget spent", spent(noise, model)?, &by);
        }
    }
    let mut audited = false;
    for file in checks.iter().map(|check| &check.model) {
        let Some(found) = PrivacyAudit::of(file) else { continue };
        audited = true;
        let bound = format!(
            "epsilon is at least {:.2}, based on {} unused rows and on training rows",
            found.epsilon, found.rows
        );
        part.proved(
            "Membership inference attacks",
            bound,
            &format!("{SUMS}; each party declares which rows it trained with"),
        );
        let verdict = match (found.claimed, found.alarm) {
            (_, true) => "ALARM: the model reveals more than its noise allows",
            (Some(_), false) => "these attacks do not contradict the model's privacy guarantee",
            (None, false) => "the model has no privacy guarantee; other attacks may reveal more",
        };
        part.proved("Verdict", verdict, SUMS);
        let rows = found
            .models
            .iter()
            .map(|model| vec![model.round.to_string(), format!("{:.2}", model.epsilon)]);
        let header = ["round", "epsilon at least"];
        part.table("Attacks by round", ClaimSupport::Proved, &header, rows.collect());
    }
    for (job, check) in earlier_checks {
        let Some(found) = PrivacyAudit::of(&check.model) else { continue };
        let title =
            format!("Attacks on the earlier model of job {job}, in {}", quality::name(check));
        let alarm =
            if found.alarm { "; ALARM: the model reveals more than its noise allows" } else { "" };
        part.proved(&title, format!("epsilon is at least {:.2}{alarm}", found.epsilon), SUMS);
    }
    if !audited {
        let how = suggest_job(training, "--audit model.json");
        part.unknown("Whether the model reveals who was in the training data", &how);
    }
    Ok(part)
}

fn software(CheckedJob { manifest, .. }: &CheckedJob) -> ClaimSection {
    let mut part = ClaimSection::new("Keys and software");
    part.stated("Page generated by", concat!("quorate ", env!("CARGO_PKG_VERSION")), ITSELF);
    part.unknown("Versions of the services", "ask the operators of the services");
    let key = |name: String, epoch: String, key: &[u8]| vec![name, epoch, hex::encode(key)];
    let mut rows = vec![key("aggregator".to_owned(), String::new(), &manifest.aggregator.0)];
    let authorities = manifest.authorities.iter();
    rows.extend(
        authorities.map(|own| key(own.name.to_string(), own.epoch.to_string(), &own.verify.0)),
    );
    part.table("Keys", ClaimSupport::Proved, &["service", "epoch", "signature key"], rows);
    part
}

#[cfg(test)]
mod tests;
