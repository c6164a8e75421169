//! Follows a person through the audit log, along the tokens and invitations that stem from that person.

use std::collections::BTreeSet;

use quorate_runtime::store::AuditRecord;

/// The tokens, invitations and parties that stem from one person.
#[derive(Debug, Default)]
pub struct PersonTrail {
    person: String,
    /// Names whose latest token stems from the person.
    tokens: BTreeSet<String>,
    /// Names whose latest invitation stems from the person.
    pub invited: BTreeSet<String>,
    /// Parties that enrolled after such an invitation, and were not removed since.
    pub enrolled: BTreeSet<String>,
    has_invited_aggregator: bool,
    /// Whether the current aggregator enrolled after such an invitation.
    pub has_enrolled_aggregator: bool,
}

impl PersonTrail {
    pub fn new(person: &str) -> Self {
        Self { person: person.to_owned(), ..Self::default() }
    }

    /// Reads the next event of the log, and returns whether the event stems from the person.
    pub fn follow(&mut self, event: &AuditRecord) -> bool {
        let body = &event.body;
        let is_own =
            body["by"].as_str().is_some_and(|by| by == self.person || self.tokens.contains(by));
        let name = body["party"].as_str().or_else(|| body["name"].as_str()).unwrap_or_default();
        match event.predicate.as_str() {
            "token.created" => set_member(&mut self.tokens, name, is_own),
            "party.invited" => {
                set_member(&mut self.invited, name, is_own);
                if body["role"].as_str() == Some("aggregator") {
                    self.has_invited_aggregator = is_own;
                }
            }
            "party.enrolled" if self.invited.contains(name) => {
                set_member(&mut self.enrolled, name, true);
                return true;
            }
            "aggregator.enrolled" => {
                self.has_enrolled_aggregator = self.has_invited_aggregator;
                return self.has_invited_aggregator;
            }
            "party.removed" => set_member(&mut self.enrolled, name, false),
            _ => {}
        }
        is_own
    }
}

fn set_member(names: &mut BTreeSet<String>, name: &str, is_member: bool) {
    if is_member {
        names.insert(name.to_owned());
    } else {
        names.remove(name);
    }
}
