//! Implements the first round of sealed trees among real parties and authorities, and its search.

use std::sync::Arc;

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_crypto::search::{NodeHints, NodeNoise, SplitRule};
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{Label, Ring};
use quorate_crypto::tag::TagKey;
use quorate_protocols::job::Manifest;
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::encapsulation::EncapsulationKey;
use quorate_protocols::round::messages::{BlobRef, ResultRecord, RoundFields};
use quorate_protocols::sealed::checked::{
    self, CheckedBegin, CheckedStart, FailedCheck, OpenedLabel,
};
use quorate_protocols::sealed::{
    self, AggregatorHalves, MaskedSum, OpenedSearch, RunProgress, SearchRequest, SearchRun,
    SearcherRun,
};
use quorate_protocols::wire::{Body, Name, Signed, encode};
use quorate_protocols::workload::{
    BoostSpec, Column, ColumnKind, DEFAULT_CODE, JobTerms, Schema, Workload,
};
use rand_chacha::ChaCha20Rng;

use super::super::lab::{Lab, SumKind};
use super::super::scenario::{ALL, collected, size};
use super::super::stage::{HonestSide, indicator};
use super::text;
use crate::fixtures::stream;

pub(super) fn trees() -> BoostSpec {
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
pub(super) struct SearchStage {
    pub(super) honest: HonestSide,
    fields: RoundFields,
    label: Label,
    pub(super) sum: Arc<MaskedSum>,
    pub(super) run: Option<SearcherRun>,
    dealt: Option<checked::DealtPart>,
    pub(super) opened: Option<OpenedSearch>,
    pub(super) rng: ChaCha20Rng,
}

/// Returns the roles of a job whose tables follow from `seed`.
pub(super) fn prepare_job(seed: u64, title: &str, trees: BoostSpec) -> HonestSide {
    let mut lab = Lab::new(seed, &size(SumKind::Sum, 1));
    let workload = Workload::Boost(trees).settled(&JobTerms { parties: 5, ..JobTerms::default() });
    lab.manifest = Manifest {
        title: title.to_owned(),
        protocol: sealed::find_protocol(&workload),
        workload,
        code: DEFAULT_CODE,
        ring: Ring::Z64,
        max_parties: 5,
        quorum: 5,
        ..lab.manifest
    };
    HonestSide::of(lab, seed)
}

impl SearchStage {
    /// Returns a round without noise on its sums, which would hide that the values lack theirs. No service runs one.
    pub(super) fn with_exact_splits(seed: u64) -> Result<Self, String> {
        Self::new(prepare_job(seed, "", BoostSpec { edition: 6, ..trees() }))
    }

    /// The servers deviate as [`checked::deviate`] has set for the `title`.
    pub(super) fn checked(seed: u64, title: &str) -> Result<Self, String> {
        Self::new(prepare_job(seed, title, trees()))
    }

    fn new(mut honest: HonestSide) -> Result<Self, String> {
        let (open, members) = collected(&mut honest)?;
        let (freeze, open) = (honest.freeze(&open, &members), open.peek().map_err(text)?);
        let (y, label) =
            (indicator(&open.roster, &members), open.fields.label(&honest.lab.manifest));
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
        let (sum, rng) = (Arc::new(sum), stream(5, "search", &[]));
        Ok(Self {
            honest,
            fields: open.fields,
            label,
            sum,
            run: None,
            dealt: None,
            opened: None,
            rng,
        })
    }

    /// Returns the sum of the uploads, which no role may learn.
    fn add_uploads(&self) -> OpenedSum {
        let mut sums = Vec::new();
        for party in ALL {
            let plain = self.honest.lab.plaintext(party, 0, self.honest.model.hash());
            let words = plain.as_chunks().0.iter().skip(4).map(|word| i64::from_le_bytes(*word));
            sums.resize(words.len(), 0);
            sums.iter_mut().zip(words).for_each(|(sum, word)| *sum += word);
        }
        OpenedSum { rows: sums.remove(0).unsigned_abs(), body: sums }
    }

    /// Returns the sums of the nodes.
    pub(super) fn add_in_the_clear(&self) -> Vec<u64> {
        let words = self.add_uploads().body.into_iter().take(self.sum.shares().len());
        words.map(i64::cast_unsigned).collect()
    }

    fn read(&self, result: &[u8]) -> OpenedSum {
        sealed::read_result(&self.honest.lab.manifest, 0, result).expect("a result")
    }

    fn read_trees(&self) -> (&BoostSpec, SplitRule, Vec<i64>) {
        let Workload::Boost(spec) = &self.honest.lab.manifest.workload else {
            unreachable!("sealed trees")
        };
        let sums = self.add_in_the_clear().into_iter().map(u64::cast_signed);
        (spec, spec.split_rule(spec.pair_bits), sums.collect())
    }

    /// Returns whether the roots of a result have the values of the rule without noise. They do not
    /// depend on the discounts.
    pub(super) fn has_exact_values(&self, result: &[u8]) -> bool {
        let ((_, rule, sums), none) = (self.read_trees(), NodeNoise::default());
        let hints = NodeHints { is_root: true, ..NodeHints::default() };
        let exact =
            sums.chunks(sums.len() / 4).map(|node| rule.decide_vartime(node, &hints, &none));
        exact
            .zip(self.read(result).body)
            .all(|(own, word)| (own ^ word.cast_unsigned()) & 0x7f == 0)
    }

    /// Returns whether a result has the winners of the rule without noise.
    pub(super) fn has_exact_winners(&self, result: &[u8]) -> bool {
        let (spec, rule, sums) = self.read_trees();
        let exact = self.honest.model.boost().expect("trees").reveal(spec, &sums, &[]);
        let read =
            |word: &i64| rule.read_decision(spec.count_candidates(), word.cast_unsigned()).winner;
        exact.iter().map(read).eq(self.read(result).body.iter().map(read))
    }

    /// Returns whether a result is that of the rule, with the noise that follows from all servers' keys.
    pub(super) fn is_honest(&self, result: &[u8]) -> bool {
        let Lab { manifest, aggregator, authorities, .. } = &self.honest.lab;
        let keys = [aggregator, &authorities[0].identity, &authorities[1].identity];
        let sum = (&self.honest.model, &self.add_uploads());
        sealed::open_in_clear(manifest, (0, self.label), sum, keys) == Ok(self.read(result))
    }

    fn list_members(&self) -> Vec<Name> {
        self.honest.roster(&ALL).into_iter().map(|entry| entry.party).collect()
    }

    /// Returns the record with which the aggregator would publish a result.
    pub(super) fn make_record(&self) -> ResultRecord {
        let RoundFields { manifest, round, attempt, previous_result: previous, .. } = self.fields;
        let (label, members, none) = (self.label, self.list_members(), Hash([0; 32]));
        let sum = BlobRef { len: 0, root: none };
        ResultRecord { manifest, label, round, attempt, previous, freeze: none, members, sum }
    }

    /// Checks a result as a party does.
    pub(super) fn check_certificate(&self, result: &[u8]) -> Result<(), Rejection> {
        checked::check_certificate(&self.honest.lab.manifest, &self.make_record(), result)
    }

    /// Answers a request as the authorities' route does.
    pub(super) fn ask(&mut self, request: SearchRequest) -> Result<Vec<u8>, Rejection> {
        let (jobs, keys) = (&self.honest.authorities, &self.honest.lab.authorities);
        let (state, searcher) = ((&jobs[0], self.opened.as_ref()), &keys[0].identity);
        let mut take_run = |name| {
            let run = self.run.take_if(|run| run.name() == name);
            run.ok_or_else(|| Rejection::new(Code::UnknownRound, "no such run"))
        };
        let (run, answer) = match request {
            SearchRequest::BeginChecked(begin) => {
                SearcherRun::begin(state, searcher, &begin, &mut self.rng)?
            }
            SearchRequest::Step { run, number, sealed } => take_run(run)?.step(number, sealed)?,
            SearchRequest::Key => return Ok(encode(&EncapsulationKey::sign(searcher))),
            SearchRequest::DealChecked(request) => {
                let (answer, dealt) = checked::deal_part(&jobs[1], &keys[1].identity, &request)?;
                self.dealt = Some(dealt);
                return Ok(answer);
            }
            SearchRequest::Check(request) => {
                return checked::check_part(
                    &jobs[1],
                    &keys[1].identity,
                    &request,
                    self.dealt.take(),
                );
            }
            SearchRequest::Failed(notice) => {
                return Err(FailedCheck::read(&notice, jobs[0].manifest()));
            }
            SearchRequest::Open(request) => {
                let opened = take_run(request.peek()?.run)?.open(state.1, searcher)?;
                return Ok(self.opened.insert(opened).halves.clone());
            }
        };
        self.run = Some(run);
        Ok(answer)
    }

    pub(super) fn start(&mut self) -> (Box<dyn SearchRun>, SearchRequest) {
        let Lab { manifest, aggregator, authorities, .. } = &self.honest.lab;
        let keys = [0, 1].map(|place| {
            let identity = &authorities[place].identity;
            Signed::sign(EncapsulationKey(identity.encapsulation_key()), identity)
        });
        let sum = Arc::clone(&self.sum);
        let terms = self.honest.find_terms(0).expect("checked trees");
        let label = OpenedLabel { fields: self.fields, model: self.honest.model.hash(), terms };
        let own = (Arc::new(Identity::from_bytes(aggregator.to_bytes().expose())), &keys);
        let begun =
            CheckedStart::begin((manifest, sum), (label, self.list_members()), own, &mut self.rng);
        let Ok(RunProgress::Ask(run, request)) = begun else { unreachable!("honest keys") };
        (run, request)
    }

    /// Returns the terms of an honest run.
    pub(super) fn terms(&mut self) -> CheckedBegin {
        let SearchRequest::BeginChecked(begin) = self.start().1 else {
            unreachable!("the first request")
        };
        begin.peek().expect("our own request")
    }

    /// Lays a party's plaintext out by these terms, as every role does.
    pub(super) fn write_tags(&self, terms: checked::SearchTerms) -> Result<(), Rejection> {
        let mut plaintext = self.honest.lab.plaintext(0, 0, self.honest.model.hash());
        let key = TagKey::of_search(&[Secret::new([1; 32]), Secret::new([2; 32])]);
        terms.write_tags((&self.honest.lab.manifest, 0, self.label), &key, &mut plaintext)
    }

    pub(super) fn sign<T: Body>(&self, body: T) -> Signed<T> {
        Signed::sign(body, &self.honest.lab.aggregator).signed().clone()
    }

    /// Runs a search up to its opening, or until so many requests were answered. Also returns these.
    pub(super) fn search(
        &mut self,
        most: usize,
    ) -> Result<(Option<AggregatorHalves>, Vec<SearchRequest>), Rejection> {
        let (start, begin) = self.start();
        let (mut progress, mut requests) = (RunProgress::Ask(start, begin), Vec::new());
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

    /// Returns the round's result.
    pub(super) fn search_and_open(&mut self) -> Result<Vec<u8>, Rejection> {
        let halves = self.search(usize::MAX)?.0.expect("a complete run");
        let answer = self.ask(self.sum.ask_opening(&halves, &self.honest.lab.aggregator))?;
        self.sum.finish(&halves, &answer)
    }
}
