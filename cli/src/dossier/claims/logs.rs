//! Turns the services' logs into claims: the report of `quorate verify`, and a dossier's references to entries.

use std::collections::BTreeSet;

use quorate_models::payments::civil::format_time;
use quorate_protocols::internal::LogAudit;
use quorate_protocols::text::listed;
use quorate_protocols::tlog::verify::{JobSummary, LogVerdict, LoggedAct};
use quorate_protocols::wire::Name;
use quorate_runtime::service::Service;

use super::{AGGREGATOR, ClaimSection, ClaimSupport, Dossier, MANIFEST};
use quorate_aggregator::ResultEntry;

/// The title of the section that refers to the entries of a job.
pub(super) const ENTRIES: &str = "Verifiable log";

const LOGS: &str = "the cosigned logs of the services";
const NO_SET: &str = "the logs contain no released set of this job";

/// Joins the items, or returns `empty` if there are none.
fn join(items: impl Iterator<Item = String>, empty: &str) -> String {
    let items: Vec<String> = items.collect();
    if items.is_empty() { empty.to_owned() } else { items.join(", ") }
}

fn describe_checks(audit: &LogAudit) -> ClaimSection {
    let report = &audit.report;
    let mut part = ClaimSection::new("Result");
    part.proved("Verdict", audit.name_verdict(None), "this program");
    let rows = report.findings.iter().map(|finding| {
        let verdict = audit.name_verdict(Some(finding)).to_owned();
        vec![format!("{:?}", finding.check), verdict, finding.detail.clone()]
    });
    if !report.findings.is_empty() {
        part.table(
            "Findings",
            ClaimSupport::Proved,
            &["check", "outcome", "finding"],
            rows.collect(),
        );
    }
    let rows = report.logs.iter().map(|log| {
        let stated = log.stated.iter().map(|[first, last]| format!("{first} to {last}"));
        vec![
            log.origin.clone(),
            log.entries.to_string(),
            format_time(log.last_at_ms / 1000),
            log.cosigned.to_string(),
            join(log.cosigners.keys().cloned(), "none"),
            join(stated, "none"),
        ]
    });
    let header = [
        "log",
        "entries",
        "last entry",
        "cosigned by a quorum",
        "cosigners",
        "events that are only stated",
    ];
    part.table("Logs", ClaimSupport::Proved, &header, rows.collect());
    part
}

/// Describes a job. Unless every check passed and a bank confirms the job, its claims are only stated.
fn describe_job(job: &JobSummary, standing: ClaimSupport) -> ClaimSection {
    let title = job.title.as_deref().unwrap_or("unknown title");
    let mut part = ClaimSection::new(&format!("Job {:.12} ({title})", job.job.to_string()));
    let (standing, by) = match standing {
        // The services could have shown the job's results to its banks in another version of the logs.
        ClaimSupport::Proved if job.confirmed_by.is_empty() => {
            (ClaimSupport::Stated, "the services; no policy confirms this job")
        }
        ClaimSupport::Proved => (standing, LOGS),
        _ => (standing, "the services; see the findings"),
    };
    // Anybody can put a manifest into an export, so it proves nothing unless the checks passed.
    let by_manifest = if standing == ClaimSupport::Proved { MANIFEST } else { by };
    let has_no_set = job.sets.is_empty() && job.reused_rounds.is_empty();
    // Only complete logs show that something did not happen.
    let may_lack_entries = standing != ClaimSupport::Proved;
    let results = job.sets.iter().filter(|set| set.has_result).count();
    match job.has_model {
        Some(true) => part.claim("Model file", "holds the last model of this job", standing, by),
        Some(false) => part.unknown("Model file", "see the findings"),
        None => {}
    }
    if job.is_unchecked && has_no_set {
        for name in ["Contributors", "Other sets opened", "Privacy budget spent"] {
            part.unknown(
                name,
                "the entries of vertical and payments jobs name no sets and no charges",
            );
        }
        return part;
    }
    if has_no_set {
        part.unknown("Contributors", NO_SET);
    } else if job.sets.iter().any(|set| set.members.is_none()) {
        part.unknown("Contributors", "the exports lack valid signed sets");
    } else if job.parties.is_empty() && !job.reused_rounds.is_empty() {
        part.unknown("Contributors", "all results reuse the sums of earlier jobs");
    } else if job.parties.is_empty() && may_lack_entries {
        part.unknown(
            "Contributors",
            "the logs contain no result of this job; see the released sets",
        );
    } else {
        let parties =
            job.parties.iter().map(|(party, own)| format!("{party} ({own} of {results} sums)"));
        part.claim("Contributors", join(parties, "none"), standing, by);
    }
    let unlisted: BTreeSet<&Name> = job.sets.iter().flat_map(|set| &set.unlisted).collect();
    for (name, parties, standing, by) in [
        ("Results confirmed by", job.confirmed_by.iter().collect(), standing, by),
        ("Members whose keys no policy lists", unlisted, ClaimSupport::Stated, "the authorities"),
        (
            "Members of reused sums",
            job.reused_parties.iter().collect(),
            ClaimSupport::Stated,
            AGGREGATOR,
        ),
    ] {
        if !parties.is_empty() {
            part.claim(name, join(parties.into_iter().map(Name::to_string), ""), standing, by);
        }
    }
    if job.is_continued {
        part.claim(
            "Earlier model",
            "the job continues an earlier model, so the result also depends on that model's contributors",
            standing,
            by_manifest,
        );
    }
    let others = job.sets.iter().filter(|set| !set.has_result);
    let others =
        others.map(|set| format!("set {:.12} in round {}", set.set.to_string(), set.round));
    if has_no_set && may_lack_entries {
        part.unknown("Other sets opened", NO_SET);
    } else {
        part.claim("Other sets opened", join(others, "none"), standing, by);
    }
    let noise = job.noise.as_ref().filter(|noise| noise.rounds > 0 || !may_lack_entries);
    match (noise, job.has_noise) {
        (Some(noise), _) => {
            let spent = format!(
                "epsilon {:.3} at delta {:e}, in {} rounds on data set {}",
                noise.epsilon, noise.delta, noise.rounds, noise.data_set
            );
            part.claim("Privacy budget spent", spent, standing, by);
        }
        (None, Some(false)) => {
            let spent = "none: the job has no differential privacy";
            part.claim("Privacy budget spent", spent, standing, by_manifest);
        }
        (None, _) => {
            part.unknown("Privacy budget spent", "the exports lack the manifest or the charges")
        }
    }
    let attempts = |list: &[(u32, u16)]| {
        join(list.iter().map(|(round, attempt)| format!("attempt {attempt} of round {round}")), "")
    };
    for (name, value) in [
        ("Aborted without a key", attempts(&job.aborted)),
        (
            "Rounds that reuse an earlier job's sum",
            join(job.reused_rounds.iter().map(u32::to_string), ""),
        ),
        ("Submissions of the bank that entered no sum", attempts(&job.unused_submissions)),
    ] {
        if !value.is_empty() {
            part.claim(name, value, standing, by);
        }
    }
    if has_no_set {
        return part;
    }
    // Consecutive rounds with the same members share a row.
    let runs = job.sets.chunk_by(|a, b| a.members == b.members && a.has_result == b.has_result);
    let rows = runs.filter_map(|run| {
        let (first, last) = run.first().zip(run.last())?;
        let events =
            last.events.iter().map(|(service, event): (&Name, &u64)| format!("{service} {event}"));
        Some(vec![
            format!("{} to {}", first.round, last.round),
            first.members.as_deref().map_or_else(|| "not known".to_owned(), listed),
            join(events, ""),
        ])
    });
    part.table(
        "Released sets",
        standing,
        &["rounds", "members", "events of the last round"],
        rows.collect(),
    );
    part
}

fn describe_acts(acts: &[LoggedAct]) -> ClaimSection {
    let mut part = ClaimSection::new("Acts of operators");
    let rows = acts.iter().map(|act| {
        let object = ["party", "name"].into_iter().find_map(|key| act.details[key].as_str());
        vec![
            format_time(act.at_ms / 1000),
            act.action.clone(),
            object.unwrap_or_default().to_owned(),
            act.by.clone(),
            format!("{} {}", act.service, act.event),
            if act.is_cosigned { "yes" } else { "no" }.to_owned(),
        ]
    });
    let header = ["time", "action", "object", "by", "event", "cosigned"];
    part.table("As each service recorded them", ClaimSupport::Stated, &header, rows.collect());
    part
}

impl Dossier {
    /// Returns the report of `quorate verify`.
    pub(in crate::dossier) fn of_logs(audit: &LogAudit) -> Self {
        let report = &audit.report;
        let standing = match report.verdict {
            LogVerdict::Proved => ClaimSupport::Proved,
            LogVerdict::Incomplete | LogVerdict::Contradiction => ClaimSupport::Stated,
        };
        let mut parts = vec![describe_checks(audit)];
        for job in &report.jobs {
            let mut part = describe_job(job, standing);
            if !job.confirmed_by.is_empty() {
                let banks = audit.verified_by.get(&job.job).into_iter().flatten();
                let banks = join(banks.map(Name::to_string), "none of the confirming banks");
                part.claim("Totals verified by", banks, standing, "the banks' policies");
            }
            parts.push(part);
        }
        let mut limits = ClaimSection::new("What no log can show");
        for name in [
            "An act that a service never recorded",
            "A key that left outside the protocol",
            "False values of a party",
        ] {
            limits.unknown(name, "it leaves no entry");
        }
        limits.unknown("A false sum from the aggregator", "only the parties can verify sums");
        parts.extend([describe_acts(&report.acts), limits]);
        Self {
            title: "Verification of the services' logs".to_owned(),
            parts,
            plots: None,
            opening: None,
        }
    }

    /// Adds the entries of the aggregator's log that prove the results of a job.
    pub(in crate::dossier) async fn add_entries(&mut self, client: &Service, job: &str) {
        let mut part = ClaimSection::new(ENTRIES);
        let entries = client.json::<Vec<ResultEntry>>(&format!("/v1/jobs/{job}/entries")).await;
        let entries = entries.unwrap_or_default();
        match entries.first().zip(entries.last()) {
            Some((first, last)) => {
                for (name, ResultEntry { round, event }) in
                    [("First logged result", first), ("Last logged result", last)]
                {
                    let value = format!(
                        "round {round} is event {event}; `quorate log receipt {event}` proves it"
                    );
                    part.stated(name, value, AGGREGATOR);
                }
                part.stated(
                    "Check of all rounds",
                    format!(
                        "with each service's exported log in the folder logs, and a bank's policy in policy.toml, run `quorate \
                         verify logs/* --policy policy.toml --job {job:.12}`"
                    ),
                    AGGREGATOR,
                );
            }
            None => part.unknown(
                "Entries of the results",
                "the aggregator kept no verifiable log of this job",
            ),
        }
        self.parts.push(part);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use quorate_protocols::json::Hex32;
    use quorate_protocols::tlog::verify::{LogReport, LogSummary, ReleasedSetSummary};

    use super::*;

    fn list_answers(job: &JobSummary, standing: ClaimSupport) -> Vec<String> {
        describe_job(job, standing).claims.into_iter().map(|claim| claim.value).collect()
    }

    #[test]
    fn the_report_names_the_events_that_are_only_stated() {
        let log = LogSummary {
            service: Name::new("north").unwrap(),
            origin: "north".to_owned(),
            entries: 40,
            last_at_ms: 0,
            cosigned: 40,
            cosigners: BTreeMap::new(),
            stated: vec![[1, 22], [30, 31]],
            unopened: 0,
        };
        let part = describe_checks(&LogReport { logs: vec![log], ..LogReport::default() }.into());
        let table = &part.tables[0];
        assert_eq!(table.header.last().unwrap(), "events that are only stated");
        assert_eq!(table.rows[0].last().unwrap(), "1 to 22, 30 to 31");
    }

    #[test]
    fn incomplete_logs_answer_all_three_questions_and_deny_nothing() {
        let mut job = JobSummary {
            job: Hex32([1; 32]),
            title: None,
            is_unchecked: false,
            is_continued: false,
            parties: BTreeMap::new(),
            confirmed_by: BTreeSet::new(),
            has_model: None,
            sets: Vec::new(),
            other_sets: 0,
            reused_rounds: Vec::new(),
            reused_parties: BTreeSet::new(),
            aborted: Vec::new(),
            has_noise: Some(true),
            noise: None,
            unused_submissions: Vec::new(),
        };
        assert_eq!(list_answers(&job, ClaimSupport::Stated), ["not known"; 3]);
        // No bank confirms that the job had no result.
        assert_eq!(list_answers(&job, ClaimSupport::Proved), ["not known"; 3]);
        let vertical = JobSummary { is_unchecked: true, has_noise: Some(false), ..job.clone() };
        assert_eq!(list_answers(&vertical, ClaimSupport::Proved), ["not known"; 3]);
        job.sets.push(ReleasedSetSummary {
            round: 0,
            attempt: 0,
            set: Hex32([2; 32]),
            members: Some(vec![Name::new("north").unwrap()]),
            unlisted: Vec::new(),
            has_result: false,
            events: BTreeMap::new(),
        });
        assert_eq!(list_answers(&job, ClaimSupport::Stated)[0], "not known");
        assert_eq!(list_answers(&job, ClaimSupport::Proved)[0], "not known");
        job.confirmed_by.insert(Name::new("west").unwrap());
        assert_eq!(list_answers(&job, ClaimSupport::Proved)[0], "none");

        job.sets[0].unlisted.push(Name::new("north").unwrap());
        job.reused_parties.insert(Name::new("south").unwrap());
        let claims = describe_job(&job, ClaimSupport::Proved).claims;
        let stated = claims.iter().filter(|claim| claim.standing == ClaimSupport::Stated);
        assert_eq!(
            stated.map(|claim| claim.value.as_str()).collect::<Vec<_>>(),
            ["north", "south"]
        );

        let list_proved = |job: &JobSummary, standing| -> Vec<String> {
            let claims = describe_job(job, standing).claims.into_iter();
            let proved = claims.filter(|claim| claim.standing == ClaimSupport::Proved);
            proved.map(|claim| claim.name).collect()
        };
        (job.is_continued, job.has_noise) = (true, Some(false));
        let proved = list_proved(&job, ClaimSupport::Proved);
        for name in ["Earlier model", "Privacy budget spent"] {
            assert!(proved.iter().any(|own| own == name), "{proved:?}");
        }
        assert!(list_proved(&job, ClaimSupport::Stated).is_empty());
        job.confirmed_by.clear();
        assert!(list_proved(&job, ClaimSupport::Proved).is_empty());
    }
}
