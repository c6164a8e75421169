//! Scripted attacks that try to evade the second authority of a threshold job or a payments training.

use quorate_crypto::merkle::Hash;
use quorate_protocols::checks::LaterCheck;
use quorate_protocols::internal::{ChargeRequest, VersionCharged};
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::pv4fad::SEVERAL_AUTHORITIES_ID;
use quorate_protocols::pv4fad::messages::{OpenAsk, OpeningRelease, Opens, RelayedMessage};
use quorate_protocols::pv4fad::strict::FrozenCells;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::Signed;
use quorate_protocols::workload::Workload;

use super::lab::{LabSize, SumKind, name};
use super::scenario::{Scenario, collected, refused, size, y};
use super::stage::HonestSide;
use super::world::threshold_scheme;
use crate::payments::{Sim, identity, terms};

/// The checks, each with the attack that it stops.
pub const CHECKS: [(LaterCheck, Scenario); 2] = [
    (LaterCheck::AllReleases, abort_after_the_votes),
    (LaterCheck::AllCharges, counts_without_a_charge),
];

fn text(rejection: Rejection) -> String {
    rejection.to_string()
}

/// The aggregator collects all votes, and aborts at one authority, which refunds the round. The other one releases.
///
/// # Errors
/// When a holder decrypts all the same, or not even with both releases.
pub fn abort_after_the_votes() -> Result<(), String> {
    let scheme = threshold_scheme().ok_or("no threshold scheme")?;
    for aborting in [Some(0), Some(1), None] {
        let mut stage =
            HonestSide::keyed(11, &LabSize { authorities: 2, ..size(SumKind::Sum, scheme) });
        let (open, members) = collected(&mut stage)?;
        let freeze = stage.freeze(&open, &members);
        let votes = [0, 1].map(|a| stage.promise(a, &freeze, &y(&open, &members)));
        let votes = votes.into_iter().collect::<Result<Vec<_>, _>>().map_err(text)?;
        let label = open.peek().map_err(text)?.fields.label(&stage.lab.manifest);
        for a in [0, 1] {
            match aborting == Some(a) {
                true => drop(stage.tombstone(a, 0, 0).map_err(text)?),
                false => drop(stage.key(a, label, &votes).map_err(text)?),
            }
        }
        let releases = stage.releases.clone();
        let Some(aborting) = aborting else {
            return stage.share(0, &stage.ask(&freeze, &releases)).map(drop).map_err(text);
        };
        let late = stage.key(aborting, label, &votes);
        refused(&stage, late, Code::NotFrozen, &[])?;
        let mut mixed = votes.clone();
        mixed[1 - aborting] = releases[0].clone();
        let twice = vec![releases[0].clone(); 2];
        for shown in [votes, mixed, releases, twice] {
            let share = stage.share(0, &stage.ask(&freeze, &shown));
            refused(&stage, share, Code::BadPromises, &[])?;
        }
    }
    Ok(())
}

/// The network asks a bank about counts that the second authority has not charged.
///
/// # Errors
/// When the bank's check passes, or fails with the right charge.
pub fn counts_without_a_charge() -> Result<(), String> {
    let job = Sim::new(terms(3, 2), 1, 5).job;
    let first = identity(&job.authority.name);
    let second = identity(&name("second"));
    let authorities = vec![job.authority.clone(), AuthorityKey::of(&name("second"), 0, &second)];
    // The check reads only the manifest's protocol and authorities.
    let workload = Workload::Sum { dim: 1, rounds: 1, max_abs: 1 };
    let manifest =
        Manifest::plain(name("lab"), job.aggregator, authorities, SEVERAL_AUTHORITIES_ID, workload);
    let (summed, ciphers) = (Hash([1; 32]), Hash([2; 32]));
    let opens = Opens::Model { summed, shares: Vec::new() };
    let release =
        Signed::sign(OpeningRelease { job: job.id(), version: 0, opens, ciphers }, &first);
    let frozen =
        FrozenCells { job: job.id(), version: 0, summed, shares: Vec::new(), sums: ciphers };
    let frozen = Signed::sign(frozen, &first);
    let open_ask = OpenAsk { release: release.signed().clone(), ciphers: Vec::new() };
    for (message, counts) in [
        (RelayedMessage::OpenAsk(open_ask), release.hash()),
        (RelayedMessage::Frozen(frozen.signed().clone()), frozen.hash()),
    ] {
        let request = ChargeRequest::find(&job, &message).ok_or("the counts need no charge")?;
        let right = VersionCharged { manifest: job.manifest, version: 0, counts };
        let sign =
            |statement: VersionCharged, by| vec![Signed::sign(statement, by).signed().clone()];
        request.check(&manifest, &job, &sign(right.clone(), &second)).map_err(text)?;
        for charges in [
            Vec::new(),
            sign(right.clone(), &first),
            sign(VersionCharged { version: 1, ..right.clone() }, &second),
            sign(VersionCharged { counts: summed, ..right.clone() }, &second),
            sign(VersionCharged { manifest: summed, ..right.clone() }, &second),
        ] {
            if request.check(&manifest, &job, &charges).is_ok() {
                return Err(format!(
                    "{} passes without the second authority's charge",
                    message.name()
                ));
            }
        }
    }
    Ok(())
}
