//! What a job asks of a party, on one screen: what its sums open, of which rows and values, and who takes part.
//!
//! A job that names one customer's values opens that customer's row, so the screen shows what each column counts. Long lists
//! are shortened to what is unusual in them.

use std::fmt::Write as _;

use quorate_client::api::{Hex32, JobStatus, WorkloadKind, listed};
use quorate_protocols::job::Manifest;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{Schema, Workload};
use serde::{Deserialize, Serialize};

use super::described::{Described, asked_columns, quoted, settings, visible};
use crate::card::{describe_sealed_noise, describe_trust};

/// Most columns that are shown, unless all are asked for.
const FEW_COLUMNS: usize = 24;

/// The table of a job file.
pub(super) fn kind(kind: WorkloadKind) -> String {
    let name = serde_json::to_value(kind).ok();
    format!("[{}]", name.as_ref().and_then(|name| name.as_str()).unwrap_or_default())
}

fn names(schema: &Schema) -> Vec<&str> {
    schema.column_names().map(String::as_str).collect()
}

/// The columns that a job asks of the party `me`.
pub(super) fn columns<'a>(workload: &'a Workload, me: &Name) -> Vec<&'a str> {
    match workload {
        Workload::Vertical(spec) => {
            let own = spec.block(me).into_iter().flat_map(|block| &block.columns);
            let own = own.map(|column| column.name.as_str());
            let target = (spec.holder == *me).then_some(&spec.target);
            spec.identifiers.iter().chain(target).map(String::as_str).chain(own).collect()
        }
        workload => workload.schema().map(names).unwrap_or_default(),
    }
}

/// All that the owner of a party needs to decide on a job.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct ApprovalRequest {
    job: Hex32,
    title: String,
    kind: WorkloadKind,
    /// The party that is asked.
    party: Name,
    /// Its protection, and what that reveals.
    #[serde(default)]
    protection: String,
    /// What the sums of the job tell.
    opens: String,
    /// Whom a sealed job relies on; empty for other jobs.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    trust: String,
    noise: String,
    /// The parties that are there already.
    present: Vec<Name>,
    /// Fewest parties behind every sum.
    min_parties: u32,
    max_parties: u32,
    /// Why the job needs the owner's approval.
    outside: Vec<String>,
    /// The job's table, with all classes, levels, ranges and settings.
    workload: Workload,
}

impl ApprovalRequest {
    pub(super) fn new(
        status: &JobStatus,
        manifest: &Manifest,
        party: &Name,
        outside: &[String],
    ) -> Self {
        let mut present = status.joined.clone();
        present.extend(status.ready.iter().filter(|name| !status.joined.contains(name)).cloned());
        present.sort_unstable();
        let noise = match (manifest.privacy.noise(), manifest.account()) {
            (Some(noise), _) => format!(
                "epsilon {:.3} at delta {:e}, on data set {}",
                noise.epsilon_of(manifest.workload.charges()),
                noise.delta,
                noise.data_set
            ),
            (None, Some(account)) => format!("on the labels, on data set {account}"),
            (None, None) => describe_sealed_noise(&manifest.workload)
                .unwrap_or("none: the decrypted results are exact")
                .to_owned(),
        };
        let trust = manifest.is_sealed().then(|| {
            describe_trust(&manifest.workload, manifest.authorities.iter().map(|key| &key.name))
        });
        Self {
            job: status.job,
            title: manifest.title.clone(),
            kind: status.workload,
            party: party.clone(),
            protection: manifest.describe_protection(),
            opens: manifest.workload.tells(),
            trust: trust.unwrap_or_default(),
            noise,
            present,
            min_parties: manifest.floor(),
            max_parties: manifest.max_parties,
            outside: outside.to_vec(),
            workload: manifest.workload.clone(),
        }
    }

    /// The request in words. Unless `whole` is set, long lists are shortened.
    pub(super) fn text(&self, whole: bool) -> String {
        let short: String = self.job.to_string().chars().take(12).collect();
        let present = match self.present.as_slice() {
            [] => "nobody yet".to_owned(),
            names => listed(names),
        };
        let (least, most) = (self.min_parties, self.max_parties);
        let parties = if least == most { most.to_string() } else { format!("{least} to {most}") };
        let who =
            format!("{present}; {parties} parties, at least {least} contributors to every sum");
        let mut text = format!("job {short} {}, {}\n", quoted(&self.title), kind(self.kind));
        let mut line = |what: &str, line: &str| {
            if !line.is_empty() {
                let _ = writeln!(text, "  {what:8} {}", visible(line));
            }
        };
        line("protects", &self.protection);
        line("opens", &self.opens);
        line("trust", &self.trust);
        let mut columns = asked_columns(&self.workload, &self.party, whole);
        let all = columns.len();
        if !whole && all > FEW_COLUMNS {
            // What is unusual goes first, and the order stays.
            columns.sort_by_key(|column| !column.is_unusual);
            columns.truncate(FEW_COLUMNS);
        }
        let width = columns.iter().map(|column| column.name.chars().count()).max().unwrap_or(0);
        for (place, Described { name, what, .. }) in columns.iter().enumerate() {
            let heading = if place == 0 { "columns" } else { "" };
            line(heading, &format!("{name:0$} {what}", width.min(30)));
        }
        if all > columns.len() {
            let more = all - columns.len();
            line("", &format!("and {more} more columns; --all shows everything"));
        }
        line("settings", &settings(&self.workload));
        line("noise", &self.noise);
        line("who", &who);
        line("outside", &self.outside.join("; "));
        text.trim_end().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use quorate_client::api::JobSpec;
    use quorate_crypto::keys::{ExchangeKey, VerifyKey};
    use quorate_protocols::job::AuthorityKey;
    use serde_json::json;

    use super::*;

    fn name(text: &str) -> Name {
        Name::new(text).unwrap()
    }

    fn request(job: &str, me: &str) -> ApprovalRequest {
        request_at(job, me, &["a"])
    }

    fn request_at(job: &str, me: &str, authorities: &[&str]) -> ApprovalRequest {
        let mut spec: JobSpec = toml::from_str(job).unwrap();
        let has_other_rules =
            spec.sealed.is_some() || spec.privacy.is_some() || spec.vertical.is_some();
        spec.exact = Some(!has_other_rules);
        spec.shared_noise = Some(spec.privacy.is_some());
        let authority = |(key, own): (u8, &&str)| AuthorityKey {
            name: name(own),
            epoch: 0,
            verify: VerifyKey([key; 32]),
            exchange: ExchangeKey([key; 32]),
        };
        let authorities = (1..).zip(authorities).map(authority).collect();
        let manifest =
            spec.into_manifest(name("t"), VerifyKey([9; 32]), authorities, [7; 16]).unwrap();
        let status = json!({
            "job": "ab".repeat(32), "title": "", "workload": WorkloadKind::from(&manifest.workload), "scheme": "pad",
            "phase": "Gathering", "round": 0, "attempt": 0, "opened": 0, "rounds": 1, "floor": 2, "joined": ["bank-2"],
            "submitted": [], "outcome": null
        });
        let status: JobStatus = serde_json::from_value(status).unwrap();
        ApprovalRequest::new(
            &status,
            &manifest,
            &name(me),
            &["jobs of the kind [stats]".to_owned()],
        )
    }

    fn stats(classes: &str, columns: &str) -> ApprovalRequest {
        let job = format!(
            "title = \"monthly\"\nmax_parties = 3\nquorum = 3\n[stats]\nmax_rows = 7700\n[stats.schema]\ntarget = \"name\"\n\
             classes = {classes}\ncolumns = [{columns}]\n"
        );
        request(&job, "bank-1")
    }

    #[test]
    fn a_job_that_counts_one_customer_is_seen() {
        let columns = "{ name = \"age\", kind = { numeric = { offset = 41.0, scale_log2 = -10 } } }, \
                       { name = \"region\", kind = { category = { levels = [\"w\"] } } }";
        let request = stats("[\"nobody\", \"Jane Doe\"]", columns);
        let text = request.text(false);
        for line in [
            "job abababababab \"monthly\", [stats]",
            "the target: \"nobody\", \"Jane Doe\"",
            "age    numbers from 40.999023 to 41.000977",
            "region \"w\"; all others together",
            "settings max_rows 7700",
            "bank-2; 3 parties, at least 3 contributors to every sum",
            "outside  jobs of the kind [stats]",
        ] {
            assert!(text.contains(line), "{line}: {text}");
        }
        let json = serde_json::to_string(&request).unwrap();
        assert!(json.contains("\"Jane Doe\"") && json.contains("\"max_rows\":7700"), "{json}");
        assert_eq!(serde_json::from_str::<ApprovalRequest>(&json).unwrap(), request);
    }

    #[test]
    fn shortened_lists_show_what_is_unusual() {
        let towns = |odd: &str| {
            let town = |at: usize| if at == 150 { odd.to_owned() } else { format!("town{at}") };
            format!("{:?}", (0..300).map(town).collect::<Vec<_>>())
        };
        let plain = |at: usize| {
            format!(
                "{{ name = \"c{at}\", kind = {{ numeric = {{ offset = 0.0, scale_log2 = 9 }} }} }}"
            )
        };
        let narrow = "{ name = \"born\", kind = { measure = { of = \"days\", offset = 7305.0, scale_log2 = 0, missing = \
                      \"refused\" } } }";
        let columns: Vec<String> =
            (0..60).map(|at| if at == 50 { narrow.to_owned() } else { plain(at) }).collect();
        for odd in ["Jane Doe", "4711", "SW"] {
            let request = stats(&towns(odd), &columns.join(", "));
            let text = request.text(false);
            assert!(text.contains(&format!("\"{odd}\", \"town0\"")), "{text}");
            assert!(text.contains("and 291 more (--all shows them)"), "{text}");
            assert!(text.contains("born dates from 1989-12-31 to 1990-01-02"), "{text}");
            assert!(text.contains("and 37 more columns"), "{text}");
            let whole = request.text(true);
            assert!((0..60).filter(|at| *at != 50).all(|at| whole.contains(&format!("c{at} "))));
            assert!(whole.contains("\"town299\"") && !whole.contains("more"), "{whole}");
        }
    }

    /// The list of settings skips keys such as `state`, which is also a plausible name of a column.
    #[test]
    fn a_declared_scaling_is_shown_beside_its_column() {
        let (mut columns, mut scaling) = (Vec::new(), Vec::new());
        for at in 0..30 {
            let (name, deviation) =
                if at == 29 { ("state".to_owned(), 2) } else { (format!("c{at}"), 100) };
            columns.push(format!(
                "{{ name = '{name}', kind.numeric = {{ offset = 0.0, scale_log2 = 9 }} }}"
            ));
            scaling.push(format!("{name} = {{ mean = 400, deviation = {deviation} }}"));
        }
        let (columns, scaling) = (columns.join(", "), scaling.join(", "));
        let job = format!(
            "title = 't'\nmax_parties = 3\nquorum = 3\nrobust = {{}}\nscaling = {{ {scaling} }}\n[train]\nmodel.logistic.l2 = 0.0\n\
             [train.schema]\ntarget = 't'\nclasses = ['0', '1']\ncolumns = [{columns}]\n"
        );
        let text = request(&job, "bank-1").text(false);
        let line = "state numbers from -512 to 512; declared mean 400.0, deviation 2.0";
        assert!(text.contains(line) && text.contains("and 7 more columns"), "{text}");
        assert!(text.contains("robust.clip") && !text.contains("scaling."), "{text}");
    }

    #[test]
    fn boosted_trees_say_that_rare_rows_can_be_rebuilt() {
        let text = request(include_str!("../../../docs/examples/boost.toml"), "bank-1").text(false);
        assert!(text.contains("every party can rebuild the rows of a rare class"), "{text}");
    }

    #[test]
    fn sealed_trees_say_whom_they_trust() {
        let job = "sealed = true\ntitle = 't'\nmax_parties = 3\nquorum = 3\n[boost.schema]\ntarget = 't'\nclasses = ['0', '1']\n\
                   columns = [{ name = 'x', kind = 'weekday' }]\n";
        let text = request_at(job, "bank-1", &["a", "b"]).text(false);
        let trust = "The servers check each other, so one that cheats can only stop the job or bias \
                     its own noise. A party that invents its rows can steer the splits, test a known \
                     case of the others in one training, and rebuild their repeated cases. \
                     Any two of the aggregator, the searcher a \
                     and the dealer b together can see the histograms.";
        assert!(text.contains(&format!("\n  trust    {trust}\n")), "{text}");
        assert!(text.contains("\n  protects sealed: ") && !text.contains("are exact"), "{text}");
    }

    #[test]
    fn texts_of_others_stay_texts_on_a_terminal() {
        let text =
            stats("[\"no\", \"a\\u202Eb\\u200B\"]", "{ name = \"x\\u2066y\", kind = \"weekday\" }")
                .text(false);
        assert!(
            text.contains("\"a\\u{202e}b\\u{200b}\"") && text.contains("x\\u{2066}y"),
            "{text}"
        );
        assert!(text.chars().all(|c| c == '\n' || quorate_protocols::text::is_printable(c)));
    }

    #[test]
    fn names_keep_their_marks_in_any_script() {
        let text =
            stats("[\"नहीं\", \"ไม่ใช่\"]", "{ name = \"दिन\", kind = \"weekday\" }").text(false);
        for name in ["नहीं", "ไม่ใช่", "दिन"] {
            assert!(text.contains(name), "{text}");
        }
    }

    /// The examples have one job of each kind.
    #[test]
    fn every_kind_of_job_shows_its_columns_and_settings() {
        let examples = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/examples");
        let mut kinds = std::collections::BTreeSet::new();
        for file in examples.read_dir().unwrap().map(|file| file.unwrap().path()) {
            if file.extension().is_none_or(|end| end != "toml") {
                continue;
            }
            let job = std::fs::read_to_string(&file).unwrap();
            let table: toml::Table = toml::from_str(&job).unwrap();
            let me = table
                .get("vertical")
                .map_or("bank-1", |vertical| vertical["blocks"][0]["party"].as_str().unwrap());
            let request = request(&job, me);
            let text = request.text(true);
            kinds.insert(kind(request.kind));
            assert!(text.contains("\n  settings "), "{}: {text}", file.display());
            for column in columns(&request.workload, &name(me)) {
                assert!(text.contains(&format!(" {column} ")), "{column}: {text}");
            }
            for (_, values) in request
                .workload
                .named_values()
                .iter()
                .filter(|_| request.workload.schema().is_some())
            {
                assert!(
                    values.iter().all(|value| text.contains(&quoted(value))),
                    "{values:?}: {text}"
                );
            }
        }
        assert!(kinds.len() > 9, "{kinds:?}");
    }
}
