//! What an authority refuses beyond the scripted attacks: orders, deadlines and keys.

use quorate_crypto::keys::ExchangeKey;
use quorate_protocols::enrol::{Enroll, EnrollRequest};
use quorate_protocols::payload::TRIM_WORDS;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::messages::{RoundOpen, SubmitHeader};
use quorate_protocols::wire::Signed;
use quorate_protocols::workload::{BoostSpec, Column, ColumnKind, Schema, Workload};
use quorate_simulation::sim::lab::{Lab, LabSize, SumKind};
use quorate_simulation::sim::scenario::size;
use quorate_simulation::sim::stage::{HonestSide, Submission, indicator};

const ALL: [usize; 5] = [0, 1, 2, 3, 4];

fn stage() -> HonestSide {
    HonestSide::new(5, &size(SumKind::Sum, 1))
}

/// Submissions of everyone under `open`, whatever the parties themselves would say to it.
fn forced(stage: &mut HonestSide, open: &Signed<RoundOpen>) -> Vec<Submission> {
    let first = stage.sign(stage.opening(0, 0, &ALL));
    let mut members = stage.submit_all(&ALL, &first).unwrap();
    let label = open.peek().unwrap().fields.label(&stage.lab.manifest);
    for (party, member) in stage.lab.parties.iter().zip(&mut members) {
        let header = SubmitHeader { label, ..member.header.peek().unwrap() };
        member.header = Signed::sign(header, &party.identity).signed().clone();
    }
    members
}

/// What authority 0 says to a frozen set of everyone.
fn promise(stage: &mut HonestSide, open: &Signed<RoundOpen>) -> Option<Code> {
    let members = forced(stage, open);
    let freeze = stage.freeze(open, &members);
    let y = indicator(&open.peek().unwrap().roster, &members);
    stage.promise(0, &freeze, &y).err().map(|rejection| rejection.code)
}

#[test]
fn a_skipped_round_is_refused() {
    let mut stage = stage();
    let skipped = stage.sign(stage.opening(1, 0, &ALL));
    assert_eq!(promise(&mut stage, &skipped), Some(Code::OutOfOrder));
    // The round itself is in order.
    let mut stage = self::stage();
    let first = stage.sign(stage.opening(0, 0, &ALL));
    assert_eq!(promise(&mut stage, &first), None);
}

/// The words beyond a shorter vector would be a sum over fewer parties.
#[test]
fn the_members_of_a_set_leave_out_the_same_words() {
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
    let columns = ["x", "y", "z"].map(|name| Column { name: name.into(), kind: kind.clone() });
    let classes = vec!["0".into(), "1".into()];
    let spec =
        BoostSpec::default_for(Schema { columns: columns.into(), target: "t".into(), classes });
    let (step, wrong) = (8 * TRIM_WORDS, Some(Code::WrongLength));
    // The histograms have 390 words.
    for (edition, left_out, expected) in [
        (3, [0, 0, 0], None),
        (3, [6 * step; 3], None),
        (3, [step, step, 0], wrong),
        (3, [2 * step, step, step], wrong),
        (3, [step - 8; 3], wrong),
        (3, [step + 1; 3], wrong),
        (2, [step; 3], wrong),
    ] {
        let mut lab = Lab::new(5, &LabSize { parties: 4, colluders: 0, ..size(SumKind::Sum, 1) });
        lab.manifest.workload =
            Workload::Boost(BoostSpec { sketch: false, edition, ..spec.clone() });
        (lab.manifest.max_parties, lab.manifest.quorum) = (3, 3);
        let mut stage = HonestSide::of(lab, 5);
        let open = stage.sign(stage.opening(0, 0, &ALL[..3]));
        let mut members = stage.submit_all(&ALL[..3], &open).unwrap();
        for ((party, member), left_out) in stage.lab.parties.iter().zip(&mut members).zip(left_out)
        {
            let mut header = member.header.peek().unwrap();
            header.ciphertext.len -= left_out;
            member.header = Signed::sign(header, &party.identity).signed().clone();
        }
        let freeze = stage.freeze(&open, &members);
        let y = indicator(&open.peek().unwrap().roster, &members);
        let refused = stage.promise(0, &freeze, &y).err().map(|rejection| rejection.code);
        assert_eq!(refused, expected, "edition {edition}, {left_out:?}");
    }
}

/// Two levels of a tree over other parties would show what the one adds that is in the first alone.
#[test]
fn exact_trees_are_over_the_same_parties_in_every_round() {
    let mut lab = Lab::new(5, &LabSize { parties: 4, colluders: 0, ..size(SumKind::Sum, 1) });
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
    let columns = vec![Column { name: "x".into(), kind }];
    let classes = vec!["0".into(), "1".into()];
    let spec = BoostSpec::default_for(Schema { columns, target: "t".into(), classes });
    lab.manifest.workload = Workload::Boost(BoostSpec { sketch: false, depth: 1, ..spec });
    (lab.manifest.max_parties, lab.manifest.quorum) = (3, 3);
    let mut stage = HonestSide::of(lab, 5);
    let first = stage.sign(stage.opening(0, 0, &ALL[..3]));
    let members = stage.submit_all(&ALL[..3], &first).unwrap();
    stage.open_set(&first, &members).unwrap();
    stage.model.params = vec![1];
    for (parties, expected) in [([0, 1, 3], Some(Code::BelowFloor)), ([0, 1, 2], None)] {
        let open = stage.sign(stage.opening(1, 0, &parties));
        let label = open.peek().unwrap().fields.label(&stage.lab.manifest);
        let forged = parties.iter().zip(&members).map(|(party, member)| {
            let keys = &stage.lab.parties[*party];
            let (party, header) = (keys.entry.party.clone(), member.header.peek().unwrap());
            let header = SubmitHeader { label, party, ..header };
            let header = Signed::sign(header, &keys.identity).signed().clone();
            Submission { header, ciphertext: member.ciphertext.clone() }
        });
        let forged: Vec<Submission> = forged.collect();
        let freeze = stage.freeze(&open, &forged);
        let y = indicator(&open.peek().unwrap().roster, &forged);
        let refused = stage.promise(0, &freeze, &y).err().map(|rejection| rejection.code);
        assert_eq!(refused, expected, "{parties:?}");
    }
}

#[test]
fn a_skipped_tombstone_is_refused() {
    let mut stage = stage();
    for (round, attempt) in [(0, 1), (1, 0)] {
        let refused = stage.tombstone(0, round, attempt).map_err(|rejection| rejection.code);
        assert_eq!(refused.err(), Some(Code::OutOfOrder), "round {round}, attempt {attempt}");
    }
    stage.tombstone(0, 0, 0).unwrap();
    stage.tombstone(0, 0, 1).unwrap();
}

#[test]
fn a_deadline_further_ahead_than_the_manifest_allows_is_refused() {
    for (over_ms, expected) in [(0, None), (1, Some(Code::Expired))] {
        let mut stage = stage();
        let mut open = stage.opening(0, 0, &ALL);
        // A minute is left to the clocks.
        open.deadline_ms =
            stage.now_ms + stage.lab.manifest.deadlines.collect_ms + 60_000 + over_ms;
        let open = stage.sign(open);
        assert_eq!(promise(&mut stage, &open), expected);
    }
}

#[test]
fn an_exchange_key_of_small_order_is_not_enrolled() {
    let lab = Lab::new(5, &size(SumKind::Sum, 1));
    let party = &lab.parties[0];
    let tenant = &lab.manifest.tenant;
    let mut one = [0; 32];
    one[0] = 1;
    for point in [[0; 32], one] {
        let mut entry = party.entry.clone();
        entry.exchange = ExchangeKey(point);
        let enroll = Enroll { tenant: tenant.clone(), entry };
        let request = EnrollRequest::new(enroll, &party.identity, None);
        let refused = request.check(tenant, None).map_err(|rejection| rejection.code);
        assert_eq!(refused.err(), Some(Code::Malformed));
    }
    assert!(lab.enrolment(0, None).check(tenant, None).is_ok());
}

#[test]
fn authorities_that_share_a_key_are_one_authority_and_refused() {
    let mut size = size(SumKind::Sum, 1);
    size.authorities = 3;
    let manifest = Lab::new(5, &size).manifest;
    manifest.check().unwrap();
    for (one, other) in [(0, 1), (0, 2), (1, 2)] {
        let mut shared = manifest.clone();
        shared.authorities[other].exchange = shared.authorities[one].exchange;
        assert_eq!(shared.check().unwrap_err().code, Code::BadManifest, "exchange {one} {other}");
        let mut shared = manifest.clone();
        shared.authorities[other].verify = shared.authorities[one].verify;
        assert_eq!(shared.check().unwrap_err().code, Code::BadManifest, "verify {one} {other}");
    }
}
