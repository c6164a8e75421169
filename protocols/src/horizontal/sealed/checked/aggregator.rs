//! Implements the aggregator of checked trees, which carries all messages and judges the searcher.

use std::sync::Arc;

use quorate_crypto::kem::KemSecret;
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_crypto::search::SecretUse;
use quorate_crypto::search::checked::{Challenges, InputKey, Proof, Server, Share};
use quorate_crypto::secret::Secret;
use rand_core::CryptoRng;
use zeroize::{Zeroize as _, Zeroizing};

use super::super::aggregator::{AggregatorHalves, MaskedSum, RunProgress, SearchRun};
use super::super::messages::{ServerPair, malformed};
use super::super::request::SearchRequest;
use super::certificate::{Certificate, DEALER_DOMAIN, Outputs, PendingResult, Subject, hash_seed};
use super::dealer::bind_answer;
use super::deviation::Sent;
use super::holder::{Holder, Introduced, PartRun, Statement, derive_output_seed};
use super::messages::{
    CheckRequest, CheckedBegin, Commitment, DealerReport, Introduction, LastStep, PartRequest,
    RunBegun, cover_seed,
};
use super::noise::NoiseSeed;
use super::terms::{CheckedRound, OpenedLabel, Part, SearchTerms};
use crate::job::Manifest;
use crate::rejection::Rejection;
use crate::round::encapsulation::EncapsulationKey;
use crate::wire::{Name, Signature, Signed, Verified, decode_first, decode_own, encode};

/// A run that waits for the searcher's nonce. It takes one only: with a second one, a searcher could
/// get two answers under the same masks.
pub struct CheckedStart {
    sum: Arc<MaskedSum>,
    round: CheckedRound,
    members: Vec<Name>,
    identity: Arc<Identity>,
    /// The keys of this run, and what it has encapsulated to the searcher and the dealer.
    keys: (Identity, [KemSecret; 2]),
    begin: Signed<CheckedBegin>,
}

impl CheckedStart {
    /// Draws the keys of a new run of the attempt with this `label` and these `members`.
    ///
    /// # Errors
    /// [`Code::BadKey`](crate::rejection::Code::BadKey) if an authority's key is invalid.
    pub fn begin(
        (manifest, sum): (&Manifest, Arc<MaskedSum>),
        (label, members): (OpenedLabel, Vec<Name>),
        (identity, [searcher, dealer]): (Arc<Identity>, &[Verified<EncapsulationKey>; 2]),
        rng: &mut dyn CryptoRng,
    ) -> Result<RunProgress, Rejection> {
        let round = CheckedRound::new(
            manifest,
            sum.layout.clone(),
            label.fields.label(manifest),
            label.terms,
        )?;
        let (keys, first, second) =
            (Identity::generate(rng), searcher.encapsulate(rng)?, dealer.encapsulate(rng)?);
        let noise = round.choose_seed(Server::Aggregator, &identity);
        let begin = CheckedBegin {
            label,
            exchange: keys.exchange_key(),
            noise: *cover_seed(&second.0, noise.expose()).expose(),
            ciphertexts: [first.1, second.1],
            dealer: dealer.signed().clone(),
        };
        let begin =
            Signed::sign(sum.deviation.pass(Sent::Begin, begin), &identity).signed().clone();
        let (request, keys) =
            (SearchRequest::BeginChecked(begin.clone()), (keys, [first.0, second.0]));
        Ok(RunProgress::Ask(Box::new(Self { sum, round, members, identity, keys, begin }), request))
    }
}

impl SearchRun for CheckedStart {
    fn take_answer(self: Box<Self>, answer: &[u8]) -> Result<RunProgress, Rejection> {
        let Self { sum, round, members, identity, keys: (keys, encapsulated), begin } = *self;
        let (begun, introduction): (Signed<RunBegun>, Vec<u8>) = decode_own(answer)?;
        let ([searcher, dealer], terms) = (&sum.peers, begin.peek()?);
        let nonce = begun.verify(&searcher.verify).map_err(|_| malformed("the nonce"))?;
        let run = terms.run(&nonce.nonce);
        let secrets = [
            ServerPair::AggregatorAndSearcher.agree(
                (&keys, &searcher.exchange),
                &encapsulated[0],
                &run,
            )?,
            ServerPair::AggregatorAndDealer.agree(
                (&keys, &dealer.exchange),
                &encapsulated[1],
                &run,
            )?,
        ];
        let opened = secrets[0].open(SecretUse::Introduction, 0, &introduction);
        let opened = Zeroizing::new(opened.ok_or_else(|| malformed("the nonce"))?);
        let run = CheckedRun {
            introduction: decode_own(&opened)?,
            noise: round.choose_seed(Server::Aggregator, &identity),
            subject: Subject::of((&terms.label, round.label), &members, run),
            key_id: terms.label.fields.key,
            halves: round.select(&sum.words)?,
            hints: SearchTerms::with_hints(&sum.plan).1,
            holder: Holder::new((Server::Aggregator, sum.deviation.clone()), (run, round), secrets),
            request: PartRequest { begin, begun, part: 0 },
            sum,
            identity,
            step: 0,
            masked: Outputs::default(),
            phase: Phase::Dealing,
        };
        Ok(Box::new(run).ask_dealing())
    }
}

/// The dealer's answer for a part.
struct Dealt {
    commitment: Commitment,
    hash: Hash,
    plaintext: Vec<u8>,
    /// Where the dealing's next exchange begins.
    used: usize,
}

/// What a run waits for.
enum Phase {
    Dealing,
    /// The searcher's sharing, given ours and the hints.
    Sharing(Box<(Part, Dealt, Statement, Introduced)>, [Vec<u8>; 2]),
    Exchange(Box<(PartRun, Dealt, Statement)>),
    /// The dealer's reports, given our proof and the searcher's, and the hash of the request.
    Reports(Box<(PartRun, Dealt, Statement)>, Box<[Proof; 2]>, Hash),
    /// The difference of s, given its hash and m plus the difference of a.
    Verdict(Box<Commitment>, Hash, Outputs),
}

/// A run at the aggregator. It lives in memory only, and ends with its first error.
struct CheckedRun {
    sum: Arc<MaskedSum>,
    identity: Arc<Identity>,
    holder: Holder,
    subject: Subject,
    key_id: Hash,
    /// What the searcher has introduced.
    introduction: Introduction,
    noise: NoiseSeed,
    /// The aggregator's half of each shared word.
    halves: Zeroizing<Vec<u64>>,
    /// The hints of the parts that have not begun.
    hints: Vec<u8>,
    request: PartRequest,
    step: u32,
    masked: Outputs,
    phase: Phase,
}

impl CheckedRun {
    fn ask_dealing(self: Box<Self>) -> RunProgress {
        let request = self.holder.deviation.pass(Sent::Deal, self.request.clone());
        RunProgress::Ask(self, SearchRequest::DealChecked(request))
    }

    fn ask_searcher(mut self: Box<Self>, message: Vec<u8>, phase: Phase) -> RunProgress {
        let sealed = self.holder.secrets[0].seal(SecretUse::Request, self.step, message);
        let request = SearchRequest::Step { run: self.holder.run, number: self.step, sealed };
        self.phase = phase;
        RunProgress::Ask(self, request)
    }

    fn open_step(&mut self, answer: &[u8]) -> Result<Vec<u8>, Rejection> {
        let opened = self.holder.secrets[0].open(SecretUse::Answer, self.step, answer);
        self.step += 1;
        opened.ok_or_else(|| malformed("the searcher's answer"))
    }

    fn derive_seed(&self) -> Secret<[u8; 32]> {
        derive_output_seed(&self.holder.secrets[1], Share::AggregatorAndDealer)
    }

    /// Takes a dealing, and sends the searcher the dealer's introduction, the hints and our sharing.
    fn take_dealing(mut self: Box<Self>, answer: &[u8]) -> Result<RunProgress, Rejection> {
        let (holder, number) = (&self.holder, self.request.part);
        let plaintext = holder.secrets[1].open(SecretUse::Dealing, number, answer);
        let (mut plaintext, part) = plaintext
            .zip(holder.round.find_part(number))
            .ok_or_else(|| malformed("the dealing"))?;
        let (mut commitment, rest) =
            decode_first::<Commitment>(&plaintext).map_err(|_| holder.fail())?;
        let (used, hash) = (plaintext.len() - rest.len(), Statement::hash_message(&plaintext));
        let introduced = Introduced {
            keys: [commitment.key, self.introduction.key].map(|key| InputKey(Secret::new(key))),
            noise: [self.introduction.noise, *self.noise.expose()].map(Secret::new),
        };
        commitment.key.iter_mut().chain(plaintext.iter_mut().take(used)).for_each(u8::zeroize);
        let [of_searcher, of_dealer] = introduced.keys.each_ref().map(InputKey::name);
        holder.check_keys(self.key_id, &[commitment.other_name, of_searcher, of_dealer])?;
        let signed =
            self.subject.with_seeds([hash_seed(self.derive_seed().expose()), commitment.seed_hash]);
        if !self.sum.peers[1].verify.verify(DEALER_DOMAIN, &signed, &commitment.signature.0) {
            return Err(holder.fail());
        }
        let mut hints =
            Vec::from_iter(self.hints.drain(..part.shape.count_hint_bytes().min(self.hints.len())));
        holder.deviation.alter(Sent::Hints, &mut hints);
        let sharing = holder.share(&part, &self.halves);
        let message = [&*encode(&commitment.for_searcher), &hints, &sharing].concat();
        let mut statement = Statement::new(holder.run, &part);
        statement.absorb(&message);
        let state = (part, Dealt { commitment, hash, plaintext, used }, statement, introduced);
        Ok(self.ask_searcher(message, Phase::Sharing(Box::new(state), [sharing, hints])))
    }

    /// Takes the searcher's exchanges, which follow `skipped` bytes, and at last its proof.
    fn take_exchanges(
        mut self: Box<Self>,
        mut state: Box<(PartRun, Dealt, Statement)>,
        (answer, skipped): (&[u8], usize),
    ) -> Result<RunProgress, Rejection> {
        let (holder, (own, dealt, statement)) = (&self.holder, &mut *state);
        let (mut rest, mut message) = (answer.split_at(skipped).1, Vec::new());
        let mut dealing = dealt.plaintext.split_at(dealt.used).1;
        holder.exchange(own, (&mut rest, Some(&mut dealing)), &mut message)?;
        dealt.used = dealt.plaintext.len() - dealing.len();
        statement.absorb(answer.split_at(answer.len() - rest.len()).0);
        if rest.is_empty() && !message.is_empty() {
            statement.absorb(&message);
            return Ok(self.ask_searcher(message, Phase::Exchange(state)));
        }
        let is_over = own.is_complete() && message.is_empty() && dealing.is_empty();
        let proved = decode_own::<(Proof, Vec<u8>)>(rest).ok().filter(|_| is_over);
        let (theirs, of_searcher) = proved.ok_or_else(|| holder.fail())?;
        let (ours, challenges) = holder.prove(own, *statement);
        let request = CheckRequest { part: self.request.clone(), challenges, of_searcher };
        let request = Signed::sign(request, &self.identity).signed().clone();
        self.phase = Phase::Reports(state, Box::new([ours, theirs]), request.hash());
        Ok(RunProgress::Ask(self, SearchRequest::Check(request)))
    }

    /// Judges the searcher, and sends it all that it needs to judge the other two.
    fn take_reports(
        self: Box<Self>,
        (own, dealt, statement): (PartRun, Dealt, Statement),
        ([proof, theirs], check): ([Proof; 2], Hash),
        answer: &[u8],
    ) -> Result<RunProgress, Rejection> {
        let holder = &self.holder;
        let opened = bind_answer(&holder.secrets[1], &check).open(
            SecretUse::Report,
            own.part.number,
            answer,
        );
        let opened = opened.ok_or_else(|| malformed("the dealer's report"))?;
        let DealerReport { testimony, difference: expected, own: (challenges, of_dealer) } =
            decode_own::<DealerReport<(Challenges, Vec<u8>)>>(&opened)
                .map_err(|_| holder.fail())?;
        if !holder.judge(&own, (Server::Searcher, statement), (&theirs, &testimony)) {
            return Err(holder.fail());
        }
        let [m, difference] = holder.find_outputs(&own);
        let difference = holder.deviation.pass(Sent::Difference, difference);
        let hashes =
            holder.deviation.pass(Sent::Digest, [dealt.hash, dealt.commitment.seed_hash, check]);
        let (testimony, masked) =
            (holder.testify(&own, Server::Dealer, &challenges)?, m.add(&difference));
        let message = encode(&LastStep { proof, testimony, difference, hashes, of_dealer });
        Ok(self.ask_searcher(message, Phase::Verdict(Box::new(dealt.commitment), expected, masked)))
    }

    fn finish(self, commitment: &Commitment) -> RunProgress {
        let Holder { run, round, secrets, .. } = &self.holder;
        let certificate = Certificate {
            run: *run,
            seeds: [*self.derive_seed().expose(), [0; 32]],
            salt: *secrets[0].derive_output_seed().expose(),
            signatures: [Signature([0; 64]), commitment.signature],
            nodes: u32::try_from(round.shape.nodes).unwrap_or(u32::MAX).to_le_bytes(),
            opens_counts: round.terms.opens_counts,
        };
        let pending = PendingResult {
            subject: self.subject,
            searcher: self.sum.peers[0].verify,
            masked: self.masked,
            seed_hash: commitment.seed_hash,
            certificate,
        };
        RunProgress::Done(AggregatorHalves::of_checked(*run, pending))
    }
}

impl SearchRun for CheckedRun {
    fn is_midway(&self, len: usize) -> bool {
        matches!(&self.phase, Phase::Exchange(state) if state.0.is_midway(len))
    }

    fn take_answer(mut self: Box<Self>, answer: &[u8]) -> Result<RunProgress, Rejection> {
        match core::mem::replace(&mut self.phase, Phase::Dealing) {
            Phase::Dealing => self.take_dealing(answer),
            Phase::Sharing(state, [ours, hints]) => {
                let (answer, (part, dealt, statement, introduced)) =
                    (self.open_step(answer)?, *state);
                let theirs = answer.get(..ours.len()).ok_or_else(|| self.holder.fail())?;
                let shares = self.holder.find_shares(&part, Some([&ours, theirs]));
                self.holder.add_tags(&part, &introduced.keys, &shares);
                let own = self.holder.begin_part(part, (&shares, &introduced.noise), hints)?;
                self.take_exchanges(Box::new((own, dealt, statement)), (&answer, ours.len()))
            }
            Phase::Exchange(state) => {
                let answer = self.open_step(answer)?;
                self.take_exchanges(state, (&answer, 0))
            }
            Phase::Reports(state, proofs, check) => {
                self.take_reports(*state, (*proofs, check), answer)
            }
            Phase::Verdict(commitment, expected, masked) => {
                let difference = decode_own::<Outputs>(&self.open_step(answer)?).ok();
                let difference = difference
                    .filter(|own| own.hash() == expected && own.count() == masked.count());
                self.masked.append(masked.add(&difference.ok_or_else(|| self.holder.fail())?));
                self.request.part += 1;
                Ok(match self.holder.round.find_part(self.request.part) {
                    Some(_) => self.ask_dealing(),
                    None => self.finish(&commitment),
                })
            }
        }
    }
}
