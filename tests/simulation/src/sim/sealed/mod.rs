//! Scripts attacks on the search of sealed trees, against real parties and authorities. The adversary is the aggregator.

mod checked;
mod stage;

use quorate_crypto::keys::Identity;
use quorate_protocols::checks::Check;
use quorate_protocols::job::Manifest;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::encapsulation::EncapsulationKey;
use quorate_protocols::round::messages::RoundFields;
use quorate_protocols::sealed::checked::{CheckedBegin, OpenedLabel, SearchTerms};
use quorate_protocols::sealed::{self, RunProgress, SearchRequest, check_sealed_policy};
use quorate_protocols::wire::{Signed, decode};
use quorate_protocols::workload::{BoostSpec, Workload};

pub use checked::LATER_CHECKS;
use stage::{SearchStage, trees};

use super::scenario::Scenario;

/// Each attack, with the check that stops it.
pub const CHECKS: [(Check, Scenario); 10] = [
    (Check::SealedKey, || a_histogram_from_the_keys(SearchStage::checked(5, "")?)),
    (Check::StepOnce, || two_answers_to_one_step(SearchStage::checked(5, "")?)),
    (Check::FreshRun, || the_same_masks_after_a_restart(SearchStage::checked(5, "")?)),
    (Check::RunBinding, checked::two_dealings_under_one_seed),
    (Check::OneSearch, || two_results_of_one_round(SearchStage::checked(5, "")?)),
    (Check::SealedShape, more_outputs_than_nodes),
    (Check::SealedPolicy, a_second_job_over_the_table),
    (Check::Signature, a_run_of_an_outsider),
    (Check::Signature, a_key_of_the_aggregator_as_the_dealers),
    (Check::Signature, checked::a_nonce_of_the_aggregator),
];

fn text(rejection: Rejection) -> String {
    rejection.to_string()
}

fn expect<T>(outcome: Result<T, Rejection>, code: Code) -> Result<(), String> {
    match outcome {
        Err(rejection) if rejection.code == code => Ok(()),
        Err(rejection) => Err(format!("{rejection}, {code} expected")),
        Ok(_) => Err(format!("not refused, {code} expected")),
    }
}

/// The aggregator subtracts all keys that it can get, and looks for the sums of the nodes.
fn a_histogram_from_the_keys(stage: SearchStage) -> Result<(), String> {
    let found = stage
        .add_in_the_clear()
        .into_iter()
        .zip(stage.sum.shares())
        .filter(|(sum, share)| sum == *share);
    match found.count() {
        0 => Ok(()),
        words => Err(format!("the aggregator reads {words} words of histograms")),
    }
}

/// The aggregator repeats the last step, which is harmless, and then an earlier one.
fn two_answers_to_one_step(mut stage: SearchStage) -> Result<(), String> {
    let requests = stage.search(5).map_err(text)?.1.split_off(1);
    let mut repeat = || stage.ask(requests[3].clone()).map_err(text);
    if repeat()? != repeat()? {
        return Err("a repeated step gets another answer".into());
    }
    expect(stage.ask(requests[2].clone()), Code::OutOfOrder)?;
    expect(stage.ask(requests[3].clone()), Code::UnknownRound)?;
    // Only that run has ended.
    stage.search_and_open().map(drop).map_err(text)
}

/// The aggregator repeats `Begin` after the searcher has lost its run, and would send other steps under the same masks.
fn the_same_masks_after_a_restart(mut stage: SearchStage) -> Result<(), String> {
    let begin = stage.start().1;
    let mut name_run =
        || stage.ask(begin.clone()).map(|_| stage.run.take().map(|run| run.name())).map_err(text);
    if name_run()? == name_run()? { Err("two runs have the same seeds".into()) } else { Ok(()) }
}

/// The aggregator opens a run before its last step, and begins another run after a whole one.
fn two_results_of_one_round(mut stage: SearchStage) -> Result<(), String> {
    stage.search(9).map_err(text)?;
    expect(
        stage.run.take().expect("a run").open(None, &stage.honest.lab.authorities[0].identity),
        Code::OutOfOrder,
    )?;
    let result = stage.search_and_open().map_err(text)?;
    if !stage.is_honest(&result) {
        return Err("an honest run opens other words than the rule".into());
    }
    expect(stage.search_and_open(), Code::Released)
}

/// The aggregator declares more nodes than the uploads have, to get further values, or another unit. It also asks the dealer to play
/// the searcher.
fn more_outputs_than_nodes() -> Result<(), String> {
    let mut stage = SearchStage::checked(5, "")?;
    let honest = stage.terms();
    let mut begin_with = |label: OpenedLabel| {
        let begin = stage.sign(CheckedBegin { label, ..honest.clone() });
        stage.ask(SearchRequest::BeginChecked(begin))
    };
    // The label binds the terms, so the parties would have to agree to them.
    let terms = SearchTerms { nodes: 40, ..honest.label.terms };
    expect(begin_with(OpenedLabel { terms, ..honest.label }), Code::CheckFailed)?;
    let fields = RoundFields { attempt: 9, ..honest.label.fields };
    expect(begin_with(OpenedLabel { fields, ..honest.label }), Code::NotFrozen)?;
    // The layout rejects them even then.
    expect(stage.write_tags(terms), Code::WrongLength)?;
    for dropped_bits in [honest.label.terms.dropped_bits - 1, u8::MAX] {
        expect(
            stage.write_tags(SearchTerms { dropped_bits, ..honest.label.terms }),
            Code::Malformed,
        )?;
    }
    stage.honest.authorities.swap(0, 1);
    stage.honest.lab.authorities.swap(0, 1);
    let begin = stage.sign(honest);
    expect(stage.ask(SearchRequest::BeginChecked(begin)), Code::WrongState)
}

/// Somebody else begins a run, whose opening would leave the round without a result.
fn a_run_of_an_outsider() -> Result<(), String> {
    let mut stage = SearchStage::checked(5, "")?;
    let begin = Signed::sign(stage.terms(), &Identity::from_bytes(&[9; 64])).signed().clone();
    expect(stage.ask(SearchRequest::BeginChecked(begin)), Code::BadSignature)
}

/// The aggregator asks the searcher to encapsulate to its own key, so that only X25519 would protect the searcher's masks.
fn a_key_of_the_aggregator_as_the_dealers() -> Result<(), String> {
    let mut stage = SearchStage::checked(5, "")?;
    let dealer = EncapsulationKey::sign(&stage.honest.lab.aggregator);
    let terms = CheckedBegin { dealer, ..stage.terms() };
    let begin = stage.sign(terms);
    expect(stage.ask(SearchRequest::BeginChecked(begin)), Code::BadSignature)
}

/// A creator asks for sealed trees that are fine enough to show rows.
fn a_second_job_over_the_table() -> Result<(), String> {
    let manifest = SearchStage::checked(5, "")?.honest.lab.manifest;
    let trees = || BoostSpec { sketch: true, ..trees() };
    let others = [
        BoostSpec { min_rows: 1, ..trees() },
        BoostSpec { gamma: 0.0, ..trees() },
        BoostSpec { l2: 0.25, ..trees() },
        BoostSpec { depth: 10, ..trees() },
        BoostSpec { sketch: false, ..trees() },
    ];
    let check = |spec| {
        check_sealed_policy(&Manifest { workload: Workload::Boost(spec), ..manifest.clone() })
    };
    check(trees()).map_err(text)?;
    others.into_iter().try_for_each(|spec| expect(check(spec), Code::BelowMinima))
}

/// Passes any bytes to the authorities as a request, to the aggregator as each kind of answer, and to a party as a result.
///
/// # Panics
/// If a receiver panics, or the aggregator takes the bytes for a dealing.
pub fn read_bytes(bytes: &[u8]) {
    let mut stage = SearchStage::checked(5, "").expect("an honest round");
    let _ = sealed::read_result(&stage.honest.lab.manifest, 0, bytes);
    assert!(stage.check_certificate(bytes).is_err());
    let (start, begin) = stage.start();
    stage.ask(begin).expect("an honest request");
    if let Ok(request) = decode::<SearchRequest>(bytes) {
        let _ = stage.ask(request);
    }
    if let Ok(RunProgress::Ask(run, _)) = start.take_answer(bytes) {
        assert!(run.take_answer(bytes).is_err());
    }
}

#[cfg(test)]
mod tests {
    use quorate_protocols::wire::encode;
    use rand_core::Rng as _;

    use super::*;

    #[test]
    fn the_default_training_has_few_rounds() {
        // Three rounds of counts, 50 bundles, and three more levels of the last one.
        assert_eq!(BoostSpec { sketch: true, ..trees() }.rounds(), 56);
    }

    #[test]
    fn no_damaged_request_makes_a_receiver_panic() {
        let mut stage = SearchStage::checked(5, "").unwrap();
        let mut requests = stage.search(usize::MAX).unwrap().1;
        requests.retain(|request| !matches!(request, SearchRequest::Step { number: 2.., .. }));
        for request in &requests {
            let original = encode(request);
            read_bytes(&original);
            for _ in 0..3 {
                let mut damaged = original.clone();
                let at = stage.rng.next_u32() as usize % original.len().min(200);
                damaged[at] ^= 1 << (stage.rng.next_u32() % 8);
                read_bytes(&damaged);
                read_bytes(&damaged[..at]);
            }
        }
    }
}
