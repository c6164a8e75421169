//! Implements C2SP's [`tlog-policy`](https://c2sp.org/tlog-policy): the keys of the logs, and the cosigners that a log needs.
//!
//! A line `#seen ORIGIN SIZE ROOT` holds a checkpoint that the policy's author cosigned. Other programs read it as a comment.

use core::fmt::Write as _;
use core::str::FromStr;
use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::cosigner::count_needed;
use super::note::{LogCheckpoint, NoteKey, malformed, parse_hash, parse_number};
use crate::job::RosterEntry;
use crate::rejection::Rejection;
use crate::wire::Name;

/// The maximum size of a policy, in bytes.
pub const MAX_POLICY_BYTES: usize = 4 << 20;
/// The name of the quorum that needs no cosigner.
const NONE: &str = "none";

#[derive(Clone, Debug)]
struct CosignerGroup {
    name: String,
    needed: usize,
    members: Vec<String>,
}

/// The keys that an auditor trusts.
#[derive(Clone, Debug, Default)]
pub struct LogPolicy {
    pub logs: Vec<NoteKey>,
    /// The cosigners by their names in the policy.
    pub cosigners: BTreeMap<String, NoteKey>,
    /// The checkpoints that the policy's author cosigned last.
    pub seen: Vec<LogCheckpoint>,
    /// Each group names only cosigners and earlier groups.
    groups: Vec<CosignerGroup>,
    quorum: Option<String>,
}

impl LogPolicy {
    /// Returns whether these cosigners form a quorum.
    #[must_use]
    pub fn has_quorum<'a>(&'a self, mut present: BTreeSet<&'a str>) -> bool {
        for CosignerGroup { name, needed, members } in &self.groups {
            if members.iter().filter(|member| present.contains(member.as_str())).count() >= *needed
            {
                present.insert(name);
            }
        }
        self.quorum.as_deref().is_some_and(|quorum| quorum == NONE || present.contains(quorum))
    }

    fn is_defined(&self, name: &str) -> bool {
        self.cosigners.contains_key(name) || self.groups.iter().any(|group| group.name == name)
    }

    fn add_line(&mut self, line: &str) -> Result<(), Rejection> {
        let words: Vec<&str> = line.split([' ', '\t']).filter(|word| !word.is_empty()).collect();
        match *words.as_slice() {
            [] => {}
            ["#seen", origin, size, root] => self.seen.push(LogCheckpoint {
                origin: origin.to_owned(),
                size: parse_number(size)?,
                root: parse_hash(root)?,
            }),
            [first, ..] if first.starts_with('#') && first != "#seen" => {}
            ["witness" | "group", name, ..] if name == NONE || self.is_defined(name) => {
                return Err(malformed(format!("the name {name:?} is already in use")));
            }
            ["log", key] | ["log", key, _] => self.logs.push(key.parse()?),
            ["witness", name, key] | ["witness", name, key, _] => {
                let key: NoteKey = key.parse()?;
                if self.cosigners.values().any(|known| known.has_same_bytes(&key)) {
                    return Err(malformed("two witnesses have the same key"));
                }
                self.cosigners.insert(name.to_owned(), key);
            }
            ["group", name, needed, ref members @ ..] => {
                let needed = match needed {
                    "any" => 1,
                    "all" => members.len(),
                    number => usize::try_from(parse_number(number)?).unwrap_or(0),
                };
                let is_listed = |member: &str| {
                    self.groups.iter().flat_map(|group| &group.members).any(|known| known == member)
                };
                let is_new = |member: &&str| self.is_defined(member) && !is_listed(member);
                let distinct: BTreeSet<&str> = members.iter().copied().filter(is_new).collect();
                if distinct.len() < members.len() || !(1..=members.len()).contains(&needed) {
                    return Err(malformed(
                        "a group needs between one and all of its members; each member must be defined earlier, and may be \
                         listed only once",
                    ));
                }
                let members = distinct.into_iter().map(str::to_owned).collect();
                self.groups.push(CosignerGroup { name: name.to_owned(), needed, members });
            }
            ["quorum", name]
                if self.quorum.is_none() && (name == NONE || self.is_defined(name)) =>
            {
                self.quorum = Some(name.to_owned());
            }
            _ => {
                return Err(malformed(
                    "expected `log KEY`, `witness NAME KEY`, `group NAME NUMBER MEMBER...`, or one `quorum NAME` with a name \
                     that is defined earlier",
                ));
            }
        }
        Ok(())
    }
}

impl FromStr for LogPolicy {
    type Err = Rejection;

    fn from_str(text: &str) -> Result<Self, Rejection> {
        if text.len() > MAX_POLICY_BYTES {
            return Err(malformed(format!("a policy has at most {MAX_POLICY_BYTES} bytes")));
        }
        let mut policy = Self::default();
        for (line, number) in text.lines().zip(1u32..) {
            let added = policy.add_line(line);
            added.map_err(|why| malformed(format!("line {number}: {}", why.detail)))?;
        }
        if policy.quorum.is_none() || policy.logs.is_empty() {
            return Err(malformed("a policy needs at least one `log` line and one `quorum` line"));
        }
        Ok(policy)
    }
}

/// Writes the policy of a party: the logs that it cosigned, and a quorum of a job's `roster`.
#[must_use]
pub fn format_policy(
    (logs, seen): (&[NoteKey], &[LogCheckpoint]),
    tenant: &Name,
    (roster, colluders): (&[RosterEntry], u32),
) -> String {
    let mut text = String::new();
    for key in logs {
        let _ = writeln!(text, "log {key}");
    }
    for LogCheckpoint { origin, size, root } in seen {
        let _ = writeln!(text, "#seen {origin} {size} {}", STANDARD.encode(root.0));
    }
    for RosterEntry { party, epoch, verify, .. } in roster {
        let key = NoteKey::of_party(tenant, party, *epoch, verify);
        let _ = writeln!(text, "witness party:{party} {key}");
    }
    let needed = count_needed(roster.len(), colluders as usize).min(roster.len());
    let members: Vec<String> =
        roster.iter().map(|entry| format!("party:{}", entry.party)).collect();
    let _ = writeln!(text, "group parties {needed} {}\nquorum parties", members.join(" "));
    text
}
