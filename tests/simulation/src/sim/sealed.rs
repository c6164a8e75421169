//! Scripts attacks on the search of sealed trees, against real parties and authorities. The adversary is the aggregator.

use std::sync::Arc;

use quorate_crypto::kem::CIPHERTEXT_BYTES;
use quorate_crypto::keys::Identity;
use quorate_crypto::search::{NodeHints, NodeNoise};
use quorate_crypto::sum::Label;
use quorate_protocols::checks::{Check, LaterCheck};
use quorate_protocols::job::Manifest;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::encapsulation::EncapsulationKey;
use quorate_protocols::sealed::{
    self, AggregatorHalves, AggregatorStart, Begin, MaskedSum, OpenedSearch, RunProgress,
    SearchRequest, SearcherRun, check_sealed_policy,
};
use quorate_protocols::wire::{Signed, decode, encode};
use quorate_protocols::workload::{
    BoostSpec, Column, ColumnKind, DEFAULT_CODE, JobTerms, Schema, Workload,
};
use rand_chacha::ChaCha20Rng;

use super::lab::{Lab, SumKind};
use super::scenario::{ALL, Scenario, collected, size};
use super::stage::{HonestSide, indicator};
use crate::fixtures::stream;

/// Each attack, with the check that stops it.
pub const CHECKS: [(Check, Scenario); 9] = [
    (Check::SealedKey, a_histogram_from_the_keys),
    (Check::StepOnce, two_answers_to_one_step),
    (Check::FreshRun, the_same_masks_after_a_restart),
    (Check::RunBinding, two_dealings_under_one_seed),
    (Check::OneSearch, two_results_of_one_round),
    (Check::SealedShape, more_outputs_than_nodes),
    (Check::SealedPolicy, a_second_job_over_the_table),
    (Check::Signature, a_run_of_an_outsider),
    (Check::Signature, a_key_of_the_aggregator_as_the_dealers),
];

/// The same for the later checks.
pub const LATER_CHECKS: [(LaterCheck, Scenario); 1] =
    [(LaterCheck::ValueNoise, exact_equations_from_the_values)];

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

fn trees() -> BoostSpec {
    let column = |name: &str| Column {
        name: name.into(),
        kind: ColumnKind::Numeric { offset: 0.0, scale_log2: 0 },
    };
    let schema = Schema {
        columns: ["a", "b"].map(column).into(),
        target: "t".into(),
        classes: vec!["0".into(), "1".into()],
    };
    BoostSpec { sketch: false, ..BoostSpec::default_for(schema).with_sealed_defaults() }
}

/// The first round of sealed trees, once both authorities have released their keys.
struct SearchStage {
    honest: HonestSide,
    label: Label,
    sum: Arc<MaskedSum>,
    run: Option<SearcherRun>,
    opened: Option<OpenedSearch>,
    rng: ChaCha20Rng,
}

impl SearchStage {
    fn new() -> Result<Self, String> {
        let mut lab = Lab::new(5, &size(SumKind::Sum, 1));
        let workload =
            Workload::Boost(trees()).settled(&JobTerms { parties: 5, ..JobTerms::default() });
        lab.manifest = Manifest {
            workload,
            code: DEFAULT_CODE,
            protocol: sealed::PROTOCOL_ID,
            max_parties: 5,
            quorum: 5,
            ..lab.manifest
        };
        let mut honest = HonestSide::of(lab, 5);
        let (open, members) = collected(&mut honest)?;
        let (freeze, fields) = (honest.freeze(&open, &members), open.peek().map_err(text)?);
        let (y, label) =
            (indicator(&fields.roster, &members), fields.fields.label(&honest.lab.manifest));
        let votes = [
            honest.promise(0, &freeze, &y).map_err(text)?,
            honest.promise(1, &freeze, &y).map_err(text)?,
        ];
        let round = (0, members[0].ciphertext.len() as u64);
        let mut sum = MaskedSum::new(&honest.lab.manifest, round, &honest.model).map_err(text)?;
        members.iter().for_each(|member| sum.add_upload(&member.ciphertext));
        for authority in 0..2 {
            sum.subtract_key(&honest.key(authority, label, &votes).map_err(text)?);
        }
        sum.check().map_err(text)?;
        Ok(Self {
            honest,
            label,
            sum: Arc::new(sum),
            run: None,
            opened: None,
            rng: stream(5, "search", &[]),
        })
    }

    /// Returns the sums of the nodes, which no role may learn.
    fn add_in_the_clear(&self) -> Vec<u64> {
        let mut sums = vec![0u64; self.sum.shares().len()];
        for party in ALL {
            let plain = self.honest.lab.plaintext(party, 0, self.honest.model.hash());
            let words = plain.as_chunks().0.iter().skip(5).map(|word| u64::from_le_bytes(*word));
            sums.iter_mut().zip(words).for_each(|(sum, word)| *sum = sum.wrapping_add(word));
        }
        sums
    }

    /// Returns the noise of the round, which takes the keys of two servers.
    fn find_noise(&self) -> Vec<NodeNoise> {
        let Lab { manifest, aggregator, authorities, .. } = &self.honest.lab;
        let keys = [aggregator, &authorities[0].identity];
        sealed::derive_noise(manifest, (0, self.label), &self.honest.model, keys)
            .expect("a round of sealed trees")
    }

    /// Returns the values of the roots with this noise. They do not depend on the discounts.
    fn decide_values(&self, noise: &[NodeNoise]) -> Vec<u64> {
        let Workload::Boost(spec) = &self.honest.lab.manifest.workload else {
            unreachable!("sealed trees")
        };
        let sums = Vec::from_iter(self.add_in_the_clear().into_iter().map(u64::cast_signed));
        let (rule, hints) =
            (spec.split_rule(spec.pair_bits), NodeHints { is_root: true, ..NodeHints::default() });
        let nodes = sums.chunks(sums.len() / 4).zip(noise);
        read_values(&Vec::from_iter(
            nodes.map(|(node, own)| rule.decide_vartime(node, &hints, *own)),
        ))
    }

    /// Answers a request as the authorities' route does.
    fn ask(&mut self, request: SearchRequest) -> Result<Vec<u8>, Rejection> {
        let (jobs, keys) = (&self.honest.authorities, &self.honest.lab.authorities);
        let mut take_run =
            || self.run.take().ok_or_else(|| Rejection::new(Code::UnknownRound, "no run"));
        match request {
            SearchRequest::Begin(begin) => {
                let (run, nonce) = SearcherRun::begin(
                    (&jobs[0], self.opened.as_ref()),
                    &keys[0].identity,
                    &begin,
                    &mut self.rng,
                )?;
                self.run = Some(run);
                Ok(nonce)
            }
            SearchRequest::Key => Ok(encode(&EncapsulationKey::sign(&keys[0].identity))),
            SearchRequest::Deal { begin, nonce, part } => {
                sealed::deal(&jobs[1], &keys[1].identity, (&begin, &nonce), part)
            }
            SearchRequest::Step { number, sealed, .. } => {
                let (run, answer) = take_run()?.step(number, sealed)?;
                self.run = Some(run);
                Ok(answer)
            }
            SearchRequest::Open(_) => {
                let opened = take_run()?.open(self.opened.as_ref())?;
                Ok(self.opened.insert(opened).halves.clone())
            }
        }
    }

    fn start(&mut self) -> (AggregatorStart, SearchRequest) {
        let Lab { aggregator, authorities, .. } = &self.honest.lab;
        let keys = [0, 1].map(|place| {
            let identity = &authorities[place].identity;
            Signed::sign(EncapsulationKey(identity.encapsulation_key()), identity)
        });
        AggregatorStart::new(Arc::clone(&self.sum), self.label, (aggregator, &keys), &mut self.rng)
            .expect("honest keys")
    }

    /// Returns the terms of an honest run.
    fn terms(&mut self) -> Begin {
        let SearchRequest::Begin(begin) = self.start().1 else {
            unreachable!("a run begins with Begin")
        };
        begin.peek().expect("our own request")
    }

    fn sign(&self, terms: Begin) -> Signed<Begin> {
        Signed::sign(terms, &self.honest.lab.aggregator).signed().clone()
    }

    /// Runs a search up to its opening, or until so many requests after the first were answered. Also returns these requests.
    fn search(
        &mut self,
        most: usize,
    ) -> Result<(Option<AggregatorHalves>, Vec<SearchRequest>), Rejection> {
        let (start, begin) = self.start();
        let (mut progress, mut requests) = (start.take_nonce(&self.ask(begin)?)?, Vec::new());
        loop {
            progress = match progress {
                RunProgress::Done(halves) => return Ok((Some(halves), requests)),
                RunProgress::Ask(..) if requests.len() == most => return Ok((None, requests)),
                RunProgress::Ask(run, request) => {
                    requests.push(request.clone());
                    run.take_answer(&self.ask(request)?)?
                }
            };
        }
    }

    fn search_and_open(&mut self) -> Result<Vec<u64>, Rejection> {
        let halves = self.search(usize::MAX)?.0.expect("a complete run");
        halves.combine(&self.ask(halves.request(&self.honest.lab.aggregator))?)
    }
}

/// Returns whether each node splits, and its own value.
fn read_values(words: &[u64]) -> Vec<u64> {
    words.iter().map(|word| word & 0x7f).collect()
}

/// A member reads each value as an equation over the rows. It also averages two runs, which a
/// searcher with a restored store would open.
fn exact_equations_from_the_values() -> Result<(), String> {
    let mut stage = SearchStage::new()?;
    let first = stage.search_and_open().map_err(text)?;
    stage.opened = None;
    if stage.search_and_open().map_err(text)? != first {
        return Err("a second run of the round draws other noise".into());
    }
    match read_values(&first) == stage.decide_values(&[[0; 3]; 4]) {
        true => Err("the opened values are exact".into()),
        false => Ok(()),
    }
}

/// The aggregator subtracts all keys that it can get, and looks for the sums of the nodes.
fn a_histogram_from_the_keys() -> Result<(), String> {
    let stage = SearchStage::new()?;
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
fn two_answers_to_one_step() -> Result<(), String> {
    let mut stage = SearchStage::new()?;
    let requests = stage.search(4).map_err(text)?.1;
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
fn the_same_masks_after_a_restart() -> Result<(), String> {
    let mut stage = SearchStage::new()?;
    let begin = stage.start().1;
    let mut name_run =
        || stage.ask(begin.clone()).map(|_| stage.run.take().map(|run| run.name())).map_err(text);
    if name_run()? == name_run()? { Err("two runs have the same seeds".into()) } else { Ok(()) }
}

/// The aggregator asks the dealer again with the same nonce and another key, and so with other masks of its own.
fn two_dealings_under_one_seed() -> Result<(), String> {
    let mut stage = SearchStage::new()?;
    let (nonce, first, second) = ([7; CIPHERTEXT_BYTES], stage.terms(), stage.terms());
    let others =
        [second, Begin { nodes: 1, ..first.clone() }, Begin { candidates: 1, ..first.clone() }];
    match others.iter().any(|other| other.run(&nonce) == first.run(&nonce)) {
        true => Err("the searcher's seed does not depend on all terms of its run".into()),
        false => Ok(()),
    }
}

/// The aggregator opens a run before its last step, and begins another run after a whole one.
fn two_results_of_one_round() -> Result<(), String> {
    let mut stage = SearchStage::new()?;
    stage.search(9).map_err(text)?;
    expect(stage.run.take().expect("a run").open(None), Code::OutOfOrder)?;
    let words = stage.search_and_open().map_err(text)?;
    if read_values(&words) != stage.decide_values(&stage.find_noise()) {
        return Err("an honest run opens other words than the rule".into());
    }
    expect(stage.search_and_open(), Code::Released)
}

/// The aggregator declares every candidate a node, to get a value of each. It also asks each authority to play the other's part.
fn more_outputs_than_nodes() -> Result<(), String> {
    let mut stage = SearchStage::new()?;
    let honest = stage.terms();
    let begin = stage.sign(Begin { nodes: 40, candidates: 1, ..honest.clone() });
    expect(stage.ask(SearchRequest::Begin(begin.clone())), Code::WrongLength)?;
    expect(
        stage.ask(SearchRequest::Deal { begin, nonce: vec![0; CIPHERTEXT_BYTES], part: 0 }),
        Code::WrongLength,
    )?;
    let Workload::Boost(trees) = &stage.honest.lab.manifest.workload else {
        unreachable!("the stage trains trees")
    };
    for dropped_bits in [honest.dropped_bits - 1, trees.pair_bits + 1] {
        let begin = stage.sign(Begin { dropped_bits, ..honest.clone() });
        expect(stage.ask(SearchRequest::Begin(begin)), Code::Malformed)?;
    }
    let begin = stage.sign(Begin { label: Label([1; 32]), ..honest.clone() });
    expect(stage.ask(SearchRequest::Begin(begin)), Code::NotFrozen)?;
    stage.honest.authorities.swap(0, 1);
    stage.honest.lab.authorities.swap(0, 1);
    let begin = stage.sign(honest);
    expect(stage.ask(SearchRequest::Begin(begin.clone())), Code::WrongState)?;
    expect(
        stage.ask(SearchRequest::Deal { begin, nonce: vec![0; CIPHERTEXT_BYTES], part: 0 }),
        Code::WrongState,
    )
}

/// Somebody else begins a run, whose opening would leave the round without a result.
fn a_run_of_an_outsider() -> Result<(), String> {
    let mut stage = SearchStage::new()?;
    let begin = Signed::sign(stage.terms(), &Identity::from_bytes(&[9; 64])).signed().clone();
    expect(stage.ask(SearchRequest::Begin(begin)), Code::BadSignature)
}

/// The aggregator asks the searcher to encapsulate to its own key, so that only X25519 would protect the searcher's masks.
fn a_key_of_the_aggregator_as_the_dealers() -> Result<(), String> {
    let mut stage = SearchStage::new()?;
    let dealer = EncapsulationKey::sign(&stage.honest.lab.aggregator);
    let terms = Begin { dealer, ..stage.terms() };
    let begin = stage.sign(terms);
    expect(stage.ask(SearchRequest::Begin(begin)), Code::BadSignature)
}

/// A creator asks for exact trees over a table, or for sealed trees that are fine enough to show rows.
fn a_second_job_over_the_table() -> Result<(), String> {
    let manifest = SearchStage::new()?.honest.lab.manifest;
    let trees = || BoostSpec { sketch: true, ..trees() };
    let others = [
        trees().into_exact(),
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
    let mut stage = SearchStage::new().expect("an honest round");
    let _ = sealed::read_result(&stage.honest.lab.manifest, 0, bytes);
    let (start, begin) = stage.start();
    stage.ask(begin).expect("an honest request");
    if let Ok(request) = decode::<SearchRequest>(bytes) {
        let _ = stage.ask(request);
    }
    if let Ok(RunProgress::Ask(run, _)) = start.take_nonce(bytes) {
        assert!(run.take_answer(bytes).is_err());
    }
}

#[cfg(test)]
mod tests {
    use rand_core::Rng as _;

    use super::*;

    #[test]
    fn the_default_training_has_few_rounds() {
        // Three rounds of counts, 50 bundles, and three more levels of the last one.
        assert_eq!(BoostSpec { sketch: true, ..trees() }.rounds(), 56);
    }

    #[test]
    fn no_damaged_request_makes_a_receiver_panic() {
        let mut stage = SearchStage::new().unwrap();
        let mut requests = stage.search(2).unwrap().1;
        requests.push(stage.start().1);
        for request in &requests {
            let original = encode(request);
            read_bytes(&original);
            for _ in 0..8 {
                let mut damaged = original.clone();
                let at = stage.rng.next_u32() as usize % original.len().min(200);
                damaged[at] ^= 1 << (stage.rng.next_u32() % 8);
                read_bytes(&damaged);
                read_bytes(&damaged[..at]);
            }
        }
    }
}
