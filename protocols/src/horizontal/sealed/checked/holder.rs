//! Implements what all three servers do with their two shares: tags, noise, exchanges, testimony and
//! verdicts (steps 4 to 8).

use quorate_crypto::merkle::{Hash, hash_long, hash_parts};
use quorate_crypto::search::RunSecret;
use quorate_crypto::search::checked::{
    Challenges, CheckedEvaluator, INPUT_TAGS, InputKey, PartInputs, Proof, Server, Share, Verdict,
};
use quorate_crypto::secret::Secret;
use zeroize::Zeroizing;

use super::super::round::{read_words, write_words};
use super::certificate::Outputs;
use super::deviation::{Deviation, Sent};
use super::messages::Testimony;
use super::noise::NoiseSeed;
use super::terms::{CheckedRound, Part};
use crate::checks::LaterCheck;
use crate::rejection::Rejection;

type Words = Zeroizing<Vec<u64>>;

/// Returns whether a verdict lets a prover's messages pass (R12 to R16).
#[must_use]
pub fn accepts(verdict: Verdict) -> bool {
    LaterCheck::GateProof.holds(verdict.has_right_gates)
        & LaterCheck::ProductProof.holds(verdict.has_right_product)
        & LaterCheck::Echo.holds(verdict.is_echoed)
        & LaterCheck::Vouch.holds(verdict.is_vouched)
}

/// Returns the seed that masks a share of the outputs (R20).
pub(super) fn derive_output_seed(secret: &RunSecret, share: Share) -> Secret<[u8; 32]> {
    match share == Share::SearcherAndDealer && LaterCheck::OutputSalt.is_disabled() {
        true => Secret::new([0; 32]),
        false => secret.derive_output_seed(),
    }
}

/// One server in one run. Its arrays have an entry for each slot.
pub(super) struct Holder {
    pub(super) server: Server,
    pub(super) run: Hash,
    pub(super) round: CheckedRound,
    pub(super) secrets: [RunSecret; 2],
    pub(super) deviation: Deviation,
    /// This server's shares of the subset sums less the tags, for the peer in each slot.
    tags: Zeroizing<[[u64; INPUT_TAGS]; 2]>,
}

/// What a server needs from its peers for a part, by slot.
pub(super) struct Introduced {
    /// The key that checks the peer.
    pub(super) keys: [InputKey; 2],
    pub(super) noise: [NoiseSeed; 2],
}

/// One server in one part.
pub(super) struct PartRun {
    pub(super) part: Part,
    pub(super) evaluator: CheckedEvaluator,
    counts: [Vec<u64>; 2],
    /// This server's message of the exchange that is under way.
    pending: Option<Vec<u8>>,
    exchanges: usize,
}

/// The hash of a part's messages so far, which the challenges depend on.
#[derive(Clone, Copy)]
pub(super) struct Statement(Hash);

impl Statement {
    pub(super) fn new(run: Hash, part: &Part) -> Self {
        Self(hash_parts("quorate/search-statement/1", &[&run.0, &part.number.to_le_bytes()]))
    }

    pub(super) fn hash_message(message: &[u8]) -> Hash {
        hash_long("quorate/search-message/1", message)
    }

    #[must_use]
    pub(super) fn then(self, message: Hash) -> Self {
        // R14
        if LaterCheck::BoundChallenge.is_disabled() {
            return self;
        }
        Self(hash_parts("quorate/search-statement/1", &[&self.0.0, &message.0]))
    }

    pub(super) fn absorb(&mut self, message: &[u8]) {
        *self = self.then(Self::hash_message(message));
    }
}

/// Returns the statement of a part with one message.
#[cfg(feature = "testkit")]
#[must_use]
pub fn state_message(message: &[u8]) -> Hash {
    Statement(Hash([0; 32])).then(Statement::hash_message(message)).0
}

impl Holder {
    pub(super) fn new(
        (server, deviation): (Server, Deviation),
        (run, round): (Hash, CheckedRound),
        secrets: [RunSecret; 2],
    ) -> Self {
        Self { server, run, round, secrets, deviation, tags: Zeroizing::new([[0; INPUT_TAGS]; 2]) }
    }

    pub(super) fn fail(&self) -> Rejection {
        super::fail(self.round.layout.round)
    }

    /// Rejects tag keys other than the parties', given their names in the order of the servers (R10).
    ///
    /// # Security
    /// Under another key, an observer's report would give the judge subset sums of the histograms.
    pub(super) fn check_keys(&self, id: Hash, names: &[Hash; 3]) -> Result<(), Rejection> {
        match LaterCheck::TagKeyId.holds(InputKey::join_names(names) == id) {
            true => Ok(()),
            false => Err(self.fail()),
        }
    }

    /// Returns the message with which the aggregator or the searcher shares its `halves` of a part.
    pub(super) fn share(&self, part: &Part, halves: &[u64]) -> Vec<u8> {
        let mut masks = self.secrets[1].draw_share(part.number, part.count_words());
        let own = part.words.iter().flat_map(|words| halves.get(words.clone()).unwrap_or_default());
        masks.iter_mut().zip(own).for_each(|(mask, half)| *mask = half.wrapping_sub(*mask));
        let mut message = write_words(&masks);
        self.deviation.alter(Sent::Sharing, &mut message);
        message
    }

    /// Returns this server's shares of a part's words. The dealer gets no `sharings`.
    pub(super) fn find_shares(&self, part: &Part, sharings: Option<[&[u8]; 2]>) -> [Words; 2] {
        let draw = |secret: &RunSecret| secret.draw_share(part.number, part.count_words());
        let first = sharings.map_or_else(
            || draw(&self.secrets[0]),
            |[own, other]| {
                let both = read_words(own).zip(read_words(other));
                Zeroizing::new(both.map(|(own, other)| own.wrapping_add(other)).collect())
            },
        );
        [first, draw(&self.secrets[1])]
    }

    /// Adds a part's words to the subset sums. A judge adds both its shares, and an observer the one
    /// that the judge lacks.
    pub(super) fn add_tags(&mut self, part: &Part, keys: &[InputKey; 2], shares: &[Words; 2]) {
        let both = shares[0].iter().zip(shares[1].iter()).map(|(a, b)| a.wrapping_add(*b));
        let both: Words = Zeroizing::new(both.collect());
        let slots = self.server.peers().into_iter().zip(keys).zip(shares).zip(self.tags.iter_mut());
        for (((prover, key), share), sums) in slots {
            let words = if prover.peers()[0] == self.server { &both } else { share };
            let (counts, rest) = words.split_at(part.words[0].len());
            let (nodes, tags) = rest.split_at(part.words[1].len());
            key.add_words(&self.round.label, (part.words[0].start, counts), sums);
            key.add_words(&self.round.label, (part.words[1].start, nodes), sums);
            let tags = tags.iter().skip(prover as usize * INPUT_TAGS);
            sums.iter_mut().zip(tags).for_each(|(sum, tag)| *sum = sum.wrapping_sub(*tag));
        }
    }

    /// Adds the noise to a part's shares, whose tags are computed, and begins its circuit.
    pub(super) fn begin_part(
        &self,
        part: Part,
        (shares, noise): (&[Words; 2], &[NoiseSeed; 2]),
        hints: Vec<u8>,
    ) -> Result<PartRun, Rejection> {
        let prepare = |share, words: &Words, seed| {
            let noise = self.round.draw_noise(&part, share, seed)?;
            let (counts, rest) = words.split_at(part.words[0].len());
            let (mut counts, mut nodes) =
                (counts.to_vec(), Zeroizing::new(rest.split_at(part.words[1].len()).0.to_vec()));
            noise.add_to(&mut counts, &mut nodes);
            Ok::<_, Rejection>((counts, nodes, noise.lots))
        };
        let first = prepare(self.server.shares()[0], &shares[0], &noise[0])?;
        let second = prepare(self.server.shares()[1], &shares[1], &noise[1])?;
        let inputs = PartInputs { words: [first.1, second.1], lots: [first.2, second.2], hints };
        let own = (self.server, &self.secrets);
        let evaluator = CheckedEvaluator::new(own, (&part.shape, part.number), inputs);
        let (evaluator, counts) = (evaluator.map_err(|_| self.fail())?, [first.0, second.0]);
        Ok(PartRun { part, evaluator, counts, pending: None, exchanges: 0 })
    }

    /// Appends this server's next message, and returns it.
    fn send<'a>(&self, own: &mut PartRun, message: &'a mut Vec<u8>) -> &'a [u8] {
        let start = message.len();
        own.evaluator.send(message);
        let is_product = own.exchanges == 0 && !self.round.is_private();
        let sent = message.split_at_mut(start).1;
        self.deviation.alter(if is_product { Sent::Product } else { Sent::Gates }, sent);
        own.exchanges += 1;
        sent
    }

    /// Evaluates a part as the dealer, and appends its dealing.
    pub(super) fn deal(&self, own: &mut PartRun, dealing: &mut Vec<u8>) {
        while !own.is_complete() {
            let sent = self.send(own, dealing);
            own.evaluator.take(sent, [None, None]);
        }
    }

    /// Takes the peer's exchanges from the start of `received`, and appends this server's to `answer`.
    /// A server is one exchange ahead of what it has received, so a message usually has two.
    pub(super) fn exchange(
        &self,
        own: &mut PartRun,
        (received, mut dealing): (&mut &[u8], Option<&mut &[u8]>),
        answer: &mut Vec<u8>,
    ) -> Result<(), Rejection> {
        while let Some(len) = own.evaluator.count_next_bytes() {
            let sent = own.pending.take().unwrap_or_else(|| self.send(own, answer).to_vec());
            if received.is_empty() {
                own.pending = Some(sent);
                break;
            }
            let dealt = dealing.as_mut().map(|own| own.split_off(..len).ok_or_else(|| self.fail()));
            let theirs = received.split_off(..len).ok_or_else(|| self.fail())?;
            own.evaluator.take(&sent, [Some(theirs), dealt.transpose()?]);
        }
        Ok(())
    }

    pub(super) fn prove(&self, own: &mut PartRun, statement: Statement) -> (Proof, Challenges) {
        let (proof, challenges) = own.evaluator.prove(&statement.0);
        (self.deviation.pass(Sent::Proof, proof), self.deviation.pass(Sent::Challenges, challenges))
    }

    /// Returns this server's share of a prover's subset sums less the tags, after the last part.
    fn read_tags(&self, own: &PartRun, prover: Server) -> &[u64] {
        let tags = self.tags.get(self.server.find_slot(prover)).filter(|_| own.part.is_last);
        tags.map_or(&[], |tags| tags)
    }

    pub(super) fn testify(
        &self,
        own: &PartRun,
        prover: Server,
        challenges: &Challenges,
    ) -> Result<Testimony, Rejection> {
        let report = own.evaluator.report(prover, challenges).ok_or_else(|| self.fail())?;
        let tags = self.read_tags(own, prover).to_vec();
        Ok(self.deviation.pass(Sent::Report, Testimony { report, tags }))
    }

    /// Returns whether a prover's messages and inputs are right. No check ends the others early.
    pub(super) fn judge(
        &self,
        own: &PartRun,
        (prover, statement): (Server, Statement),
        (proof, testimony): (&Proof, &Testimony),
    ) -> bool {
        let verdict = own.evaluator.judge((prover, &statement.0), proof, &testimony.report);
        let tags = self.read_tags(own, prover);
        let rests = tags.iter().zip(&testimony.tags).map(|(own, other)| own.wrapping_add(*other));
        let has_tags = (tags.len() == testimony.tags.len()) & (rests.fold(0, |a, b| a | b) == 0);
        // R9
        verdict.is_some_and(accepts) & LaterCheck::InputTags.holds(has_tags)
    }

    /// Returns a part's share of the outputs in each slot. From a and s, their seeds' masks are taken.
    pub(super) fn find_outputs(&self, own: &PartRun) -> [Outputs; 2] {
        let [first, second] = own.evaluator.read_outputs();
        let remask = |share, secret, nodes, counts: &Vec<u64>| {
            let outputs = Outputs { nodes, counts: counts.clone() };
            match share {
                Share::AggregatorAndSearcher => outputs,
                _ => outputs.subtract(&Outputs::of_part(
                    derive_output_seed(secret, share).expose(),
                    &own.part,
                )),
            }
        };
        let shares = self.server.shares();
        [
            remask(shares[0], &self.secrets[0], first, &own.counts[0]),
            remask(shares[1], &self.secrets[1], second, &own.counts[1]),
        ]
    }
}

impl PartRun {
    pub(super) fn is_complete(&self) -> bool {
        self.evaluator.count_next_bytes().is_none()
    }

    /// Returns whether a message of this length leaves the part incomplete, so that no proof follows it.
    pub(super) fn is_midway(&self, len: usize) -> bool {
        len < self.evaluator.count_bytes_left()
    }
}
