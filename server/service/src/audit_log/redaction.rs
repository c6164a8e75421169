//! Hides why a party left a job, if the reason can follow from the values in its table.
//!
//! The machines write only [redacted](Code::redacted) reasons into events and outcomes. This module checks the fields `party`
//! and `code` of every event once more, and redacts what earlier versions have stored.

use quorate_protocols::job::Outcome;
use quorate_protocols::machine::AuditEvent;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_runtime::store::AuditEntry;

use crate::encoding::note::{find_end_detail, hide_reasons, remove_sum_hash};

/// Returns the code that others may know.
pub fn redact_code(code: Option<Code>) -> Code {
    code.map_or(Code::PartyLeft, Code::redacted)
}

/// Redacts the end of a job that a released version stored. Returns `None` if it has no hidden reason.
pub fn redact_stored_end(code: Option<Code>, detail: &str) -> Option<(Code, String)> {
    Some((redact_code(code), hide_reasons(detail)?))
}

/// Adds cause and remedy if an authority ended a job because it had already decided the round.
pub fn add_remedy(code: Option<Code>, detail: &mut String) {
    if matches!(code, Some(Code::Released | Code::LabelUsed)) {
        detail.push_str(
            "; an authority is ahead of the aggregator, usually because the aggregator was restored from an older copy of its \
             store; the job cannot resume, so create the job again",
        );
    }
}

/// Returns how a job ended, as others may know it.
pub fn outcome(outcome: &Outcome) -> Outcome {
    if let Outcome::Failed(why) = outcome
        && let Some((code, detail)) = redact_stored_end(Some(why.code), &why.detail)
    {
        return Outcome::Failed(Rejection { code, detail, ..why.clone() });
    }
    let mut outcome = outcome.clone();
    if let Outcome::Failed(why) = &mut outcome {
        add_remedy(Some(why.code), &mut why.detail);
    }
    outcome
}

/// Redacts an event, before it is stored, logged or traced. A note about a party is written anew from its fields.
pub(crate) fn note(audit_event: &mut AuditEvent) {
    let (party, code) = (audit_event.party(), audit_event.code());
    match audit_event.what.as_str() {
        "party.left" => {
            audit_event.note = party
                .map(|party| AuditEvent::left(&party, redact_code(code)).note)
                .unwrap_or_default();
        }
        // The reason of a key holder shows its own privacy budget.
        "share.refused" => {
            audit_event.note = party.map(|party| party.to_string()).unwrap_or_default()
        }
        // The name of the event shows that the party's values are those of an earlier job.
        "party.unchanged" => "party.submitted".clone_into(&mut audit_event.what),
        "job.failed" | "job.finished" => {
            let detail = find_end_detail(&audit_event.note);
            if let Some((code, detail)) = redact_stored_end(code, detail) {
                audit_event.note = format!("{code}: {detail}");
            }
        }
        // Released versions stored the hash of each opened sum, which shows the numbers if they are few and small.
        "round.result" => remove_sum_hash(&mut audit_event.note),
        _ => {}
    }
}

/// Redacts stored events, and gives those of earlier versions their fields.
pub fn logged(mut facts: Vec<AuditEntry>) -> Vec<AuditEntry> {
    for AuditEntry { fact: stored, .. } in &mut facts {
        let Some(text) = stored.body.get("note").and_then(serde_json::Value::as_str) else {
            continue;
        };
        let mut audit_event = AuditEvent::job(&stored.predicate, text);
        note(&mut audit_event);
        if let Some(party) = audit_event.party() {
            stored.body["party"] = party.as_str().into();
        }
        if let Some(code) = audit_event.code() {
            stored.body["code"] = code.as_str().into();
        }
        (stored.predicate, stored.body["note"]) = (audit_event.what, audit_event.note.into());
    }
    facts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn redacted(what: &str, text: &str) -> AuditEvent {
        let mut audit_event = AuditEvent::job(what, text);
        note(&mut audit_event);
        audit_event
    }

    #[test]
    fn no_wording_of_a_reason_shows_more_than_its_public_code() {
        for code in Code::ALL {
            for text in [
                format!("a: {code}: class 7 is unknown"),
                format!("a, {code} (class 7)"),
                "a saw class 7".to_owned(),
            ] {
                let audit_event = redacted("party.left", &text);
                assert_eq!(audit_event.party().unwrap().as_str(), "a");
                assert!(!audit_event.note.contains('7'), "{}", audit_event.note);
                assert!(
                    audit_event.code().is_none_or(|shown| shown == code.redacted()),
                    "{}",
                    audit_event.note
                );
                assert_eq!(redacted("share.refused", &text).note, "a");
            }
        }
        assert_eq!(redacted("party.left", "a: BUDGET_SPENT: x").code(), Some(Code::BudgetSpent));
    }

    #[test]
    fn events_of_released_versions_are_redacted() {
        let failed = format!("PARTY_LEFT: 3 are needed; a left: {}", Code::PartyLeft.reason());
        let facts = [
            ("party.left", "a: DATA_UNFIT: its data does not fit the job", "party.left", "a"),
            ("party.unchanged", "a", "party.submitted", "a"),
            ("share.refused", "a: BUDGET_SPENT: round 3 would cost 2", "share.refused", "a"),
            (
                "job.failed",
                "DATA_UNFIT: 3 are needed; a left: its data does not fit the job",
                "job.failed",
                &failed,
            ),
            (
                "job.finished",
                "MALFORMED: 3 are needed; a left: it cannot take part",
                "job.finished",
                &failed,
            ),
            ("job.finished", "BELOW_FLOOR: too few", "job.finished", "BELOW_FLOOR: too few"),
            ("round.result", "3 members, sum 12ab", "round.result", "3 members"),
            ("round.frozen", "3 members, freeze 12ab", "round.frozen", "3 members, freeze 12ab"),
        ];
        for (what, text, shown, rest) in facts {
            let audit_event = redacted(what, text);
            assert_eq!((audit_event.what.as_str(), audit_event.note.as_str()), (shown, rest));
        }
    }
}
