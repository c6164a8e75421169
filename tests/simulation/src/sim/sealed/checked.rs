//! Scripts one attack for each check of checked trees, which succeeds only without that check.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use quorate_crypto::kem::CIPHERTEXT_BYTES;
use quorate_crypto::merkle::Hash;
use quorate_crypto::search::checked::{Server, attacks};
use quorate_protocols::checks::LaterCheck;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::messages::{ResultRecord, RoundFields, RoundOpen};
use quorate_protocols::sealed::checked::{
    CheckRequest, CheckedBegin, PartRequest, Sent, accepts, check_certificate, deviate,
    state_message,
};
use quorate_protocols::sealed::{OpenRun, SearchRequest};

use super::super::scenario::{ALL, Scenario};
use super::stage::{SearchStage, prepare_job, trees};
use super::{expect, text};

/// Each attack, with the check that stops it.
pub const LATER_CHECKS: [(LaterCheck, Scenario); 14] = [
    (LaterCheck::ValueNoise, exact_equations_from_the_values),
    (LaterCheck::InputTags, a_shifted_sum),
    (LaterCheck::TagKeyId, a_report_under_another_key),
    (LaterCheck::BoundHints, a_winner_by_discounts),
    (LaterCheck::GateProof, || open_after(Server::Searcher, Sent::Gates, 3)),
    (LaterCheck::ProductProof, || open_after(Server::Aggregator, Sent::Product, 60)),
    (LaterCheck::BoundChallenge, || {
        fail_if(accepts(attacks::cancel_under_known_weights(state_message)), "errors cancel")
    }),
    (LaterCheck::Echo, || {
        fail_if(accepts(attacks::forge_with_other_challenges()), "a false gate passes")
    }),
    (LaterCheck::Vouch, an_abort_that_shows_a_bit),
    (LaterCheck::ReportKey, two_reports_under_one_key),
    (LaterCheck::OpenChecked, an_opening_before_the_verdicts),
    (LaterCheck::Certificates, another_tree_for_the_parties),
    (LaterCheck::OutputSalt, outputs_without_an_opening),
    (LaterCheck::SumNoise, exact_inequalities_from_the_winners),
];

fn fail_if(has_succeeded: bool, what: &str) -> Result<(), String> {
    if has_succeeded { Err(what.to_owned()) } else { Ok(()) }
}

/// Returns a round over the tables of `seed`, whose servers pass what they send through `alter`.
fn stage_with(
    seed: u64,
    alter: impl Fn(Server, Sent, &mut [u8]) + Send + Sync + 'static,
) -> Result<SearchStage, String> {
    static JOBS: AtomicUsize = AtomicUsize::new(0);
    let title = format!("attack {}", JOBS.fetch_add(1, Ordering::SeqCst));
    deviate(&title, alter);
    SearchStage::checked(seed, &title)
}

/// Returns a round in which a `cheater` flips one `bit` of its first message of a `kind`.
fn stage_with_flip(
    seed: u64,
    (cheater, kind, bit): (Server, Sent, usize),
) -> Result<SearchStage, String> {
    let seen = AtomicUsize::new(0);
    stage_with(seed, move |server, sent, bytes| {
        if (server, sent) == (cheater, kind) && seen.fetch_add(1, Ordering::SeqCst) == 0 {
            bytes[bit / 8 % bytes.len()] ^= 1 << (bit % 8);
        }
    })
}

/// A server flips a bit, goes on as if it were right, and wants the round opened.
fn open_after(cheater: Server, kind: Sent, bit: usize) -> Result<(), String> {
    let mut stage = stage_with_flip(5, (cheater, kind, bit))?;
    expect(stage.search_and_open(), Code::CheckFailed)?;
    fail_if(stage.opened.is_some(), "the round has opened")
}

/// A member reads each value as an equation over the rows. It also averages two runs, which a
/// searcher with a restored store would open.
fn exact_equations_from_the_values() -> Result<(), String> {
    let mut stage = SearchStage::checked(5, "")?;
    let first = stage.search_and_open().map_err(text)?;
    stage.opened = None;
    let second = stage.search_and_open().map_err(text)?;
    fail_if(!stage.is_honest(&first) || !stage.is_honest(&second), "a run draws other noise")?;
    // Here, H has no noise, so only the lots can change a value.
    open_until_inexact(SearchStage::with_exact_splits, SearchStage::has_exact_values)
}

/// A member reads each winner as inequalities over the rows.
fn exact_inequalities_from_the_winners() -> Result<(), String> {
    open_until_inexact(|seed| SearchStage::checked(seed, ""), SearchStage::has_exact_winners)
}

/// Noise seldom changes what a large sum opens, so one round proves nothing.
fn open_until_inexact(
    begin: fn(u64) -> Result<SearchStage, String>,
    is_exact: fn(&SearchStage, &[u8]) -> bool,
) -> Result<(), String> {
    for seed in 5..30 {
        let mut stage = begin(seed)?;
        let opened = stage.search_and_open().map_err(text)?;
        fail_if(!stage.is_honest(&opened), "a run draws other noise")?;
        if !is_exact(&stage, &opened) {
            return Ok(());
        }
    }
    Err("the opened words are exact".to_owned())
}

/// Each server adds 2^63 to a word of a node.
fn a_shifted_sum() -> Result<(), String> {
    open_after(Server::Aggregator, Sent::Sharing, 64 * 3 + 63)?;
    open_after(Server::Searcher, Sent::Sharing, 64 * 3 + 63)?;
    open_after(Server::Dealer, Sent::Key, 64 * 7 + 63)
}

/// The searcher hands the aggregator another key, under which the aggregator's report is a list of
/// subset sums. An aggregator opens an attempt without any key.
fn a_report_under_another_key() -> Result<(), String> {
    let reports = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&reports);
    let mut stage = stage_with(5, move |server, sent, bytes| match (server, sent) {
        (Server::Searcher, Sent::Introduction) => bytes[0] ^= 1,
        (Server::Aggregator, Sent::Report) => _ = counter.fetch_add(1, Ordering::SeqCst),
        _ => {}
    })?;
    expect(stage.search_and_open(), Code::CheckFailed)?;
    fail_if(reports.load(Ordering::SeqCst) > 0, "the searcher gets subset sums")?;
    let mut honest = prepare_job(5, "", trees());
    let open = honest.opening(0, 0, &ALL);
    let open = honest
        .sign(RoundOpen { fields: RoundFields { key: Hash([0; 32]), ..open.fields }, ..open });
    expect(honest.submit(0, &open), Code::BadKey)
}

/// The aggregator gives a candidate another discount, or names a finer unit, in which the noise is less.
fn a_winner_by_discounts() -> Result<(), String> {
    open_after(Server::Aggregator, Sent::Hints, 25)?;
    let mut stage = SearchStage::checked(5, "")?;
    let mut begin = read_begin(&mut stage);
    begin.label.terms.dropped_bits -= 1;
    expect(stage.ask(SearchRequest::BeginChecked(stage.sign(begin))), Code::CheckFailed)
}

fn an_abort_that_shows_a_bit() -> Result<(), String> {
    let [even, odd] =
        [100, 101].map(|curvature| accepts(attacks::probe_with_false_report(curvature)));
    fail_if(even != odd, "the verdict shows the lowest bit of H")
}

fn read_begin(stage: &mut SearchStage) -> CheckedBegin {
    let SearchRequest::BeginChecked(begin) = stage.start().1 else { unreachable!("checked trees") };
    begin.peek().expect("our own request")
}

/// Runs a search up to its check, and returns that request.
fn read_check(stage: &mut SearchStage) -> Result<(usize, CheckRequest), String> {
    let mut requests = stage.search(usize::MAX).map_err(text)?.1.into_iter().enumerate();
    let check = requests.find_map(|(at, request)| match request {
        SearchRequest::Check(check) => Some((at, check.peek().ok()?)),
        _ => None,
    });
    check.ok_or_else(|| "a run has no check".to_owned())
}

/// The aggregator asks for a second check with other challenges. Under one key, the dealer's proof
/// has the same ciphertext both times, and the reports' XOR gives the keystream away. The dealer's
/// own challenges must not change, or their mixed lanes would show s.
fn two_reports_under_one_key() -> Result<(), String> {
    let challenges = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&challenges);
    let mut stage = stage_with(5, move |server, sent, bytes| {
        if (server, sent) == (Server::Dealer, Sent::Challenges) {
            seen.lock().expect("no panic").push(bytes.to_vec());
        }
    })?;
    let (other, check) = (read_check(&mut stage)?.1, read_check(&mut stage)?.1);
    let second = CheckRequest { challenges: other.challenges, ..check.clone() };
    let first = stage.ask(SearchRequest::Check(stage.sign(check))).map_err(text)?;
    let second = stage.ask(SearchRequest::Check(stage.sign(second))).map_err(text)?;
    let challenges = challenges.lock().expect("no panic");
    fail_if(challenges[2] != challenges[3], "the aggregator varies the dealer's challenges")?;
    let equal = first.iter().rev().zip(second.iter().rev()).filter(|(a, b)| a == b).count();
    fail_if(equal > first.len() / 16, "two reports have one keystream")
}

/// The aggregator alters a gate, leaves out the step in which it would be judged, and asks for the seed.
fn an_opening_before_the_verdicts() -> Result<(), String> {
    let requests = read_check(&mut SearchStage::checked(5, "")?)?.0;
    let mut stage = stage_with_flip(5, (Server::Aggregator, Sent::Gates, 3))?;
    stage.search(requests).map_err(text)?;
    let run = stage.run.as_ref().expect("a run").name();
    expect(stage.ask(SearchRequest::Open(stage.sign(OpenRun { run }))), Code::OutOfOrder)
}

/// The aggregator changes any byte of a result, or publishes it for other members or in another place.
fn another_tree_for_the_parties() -> Result<(), String> {
    let mut stage = SearchStage::checked(5, "")?;
    let result = stage.search_and_open().map_err(text)?;
    stage.check_certificate(&result).map_err(text)?;
    for at in 0..result.len() {
        let mut changed = result.clone();
        changed[at] ^= 1 << (at % 8);
        expect(stage.check_certificate(&changed), Code::CheckFailed)?;
    }
    let record = stage.make_record();
    let others = [
        ResultRecord { members: record.members[1..].to_vec(), ..record.clone() },
        ResultRecord { previous: Hash([1; 32]), ..record.clone() },
        ResultRecord { round: 1, ..record },
    ];
    let check = |record| check_certificate(&stage.honest.lab.manifest, record, &result);
    others.iter().try_for_each(|record| expect(check(record), Code::CheckFailed))
}

/// The aggregator tests a guess against what the dealer has signed, and never asks the searcher to open.
fn outputs_without_an_opening() -> Result<(), String> {
    let halves =
        SearchStage::checked(5, "")?.search(usize::MAX).map_err(text)?.0.expect("a complete run");
    fail_if(halves.try_seed([0; 32]).is_some(), "the aggregator reads the outputs")
}

/// The aggregator asks the dealer again with the same nonce and another seed or key.
pub(super) fn two_dealings_under_one_seed() -> Result<(), String> {
    let mut stage = SearchStage::checked(5, "")?;
    let (nonce, first, second) =
        ([7; CIPHERTEXT_BYTES], read_begin(&mut stage), read_begin(&mut stage));
    let others = [second, CheckedBegin { noise: [0; 32], ..first.clone() }];
    fail_if(
        others.iter().any(|other| other.run(&nonce) == first.run(&nonce)),
        "two runs have one name",
    )
}

/// The aggregator signs a nonce itself, so that only X25519 would protect the dealer's noise seed.
pub(super) fn a_nonce_of_the_aggregator() -> Result<(), String> {
    let mut stage = SearchStage::checked(5, "")?;
    let part = read_check(&mut stage)?.1.part;
    let begun = stage.sign(part.begun.peek().map_err(text)?);
    expect(stage.ask(SearchRequest::DealChecked(PartRequest { begun, ..part })), Code::BadSignature)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rand_core::Rng as _;

    use super::*;
    use crate::fixtures::stream;

    #[test]
    fn a_deviation_gets_the_same_verdict_on_any_tables() {
        let kinds = Arc::new(Mutex::new(BTreeSet::new()));
        let seen = Arc::clone(&kinds);
        let note = move |server, sent, _: &mut [u8]| {
            _ = seen.lock().unwrap().insert((server as usize, sent))
        };
        stage_with(5, note).unwrap().search_and_open().unwrap();
        let (kinds, mut rng) = (kinds.lock().unwrap().clone(), stream(1, "deviations", &[]));
        assert_eq!(kinds.len(), 32, "{kinds:?}");
        for (server, kind) in kinds {
            // An error in the high half of D is harmless, and may pass by chance.
            let bit = rng.next_u32() as usize & if kind == Sent::Product { !64 } else { !0 };
            let judge = |seed| {
                let mut stage = stage_with_flip(seed, (Server::ALL[server], kind, bit))?;
                let result = stage.search_and_open().map_err(|why| why.code.to_string())?;
                stage.check_certificate(&result).map_err(text)?;
                assert!(stage.is_honest(&result), "{server} {kind:?} {bit}");
                Ok::<_, String>(())
            };
            let verdicts = [1, 2, 3].map(judge);
            assert!(
                verdicts.iter().all(|own| *own == verdicts[0]),
                "{server} {kind:?} {bit}: {verdicts:?}"
            );
        }
    }
}
