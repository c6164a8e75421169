//! Implements the searcher of checked trees, which judges both other servers before it opens.

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_crypto::search::checked::{InputKey, Proof, Server, Share};
use quorate_crypto::search::{RunSecret, SecretUse};
use quorate_crypto::secret::Secret;
use rand_core::CryptoRng;
use zeroize::Zeroizing;

use super::super::authority::{
    OpenedSearch, agree_as_searcher, check_place, check_unopened, sum_pads,
};
use super::super::round::TAG_WORDS;
use super::certificate::{Opening, Outputs, SEARCHER_DOMAIN, Subject, hash_seed};
use super::dealer::{admit, bind_answer, name_subject};
use super::deviation::{Deviation, Sent};
use super::holder::{Holder, Introduced, PartRun, Statement, derive_output_seed};
use super::messages::{CheckedBegin, DealerReport, Introduction, LastStep, RunBegun};
use super::noise::NoiseSeed;
use super::terms::{Part, hash_hints};
use crate::checks::LaterCheck;
use crate::rejection::{Code, Rejection};
use crate::round::authority::AuthorityJob;
use crate::round::totals::derive_share;
use crate::wire::{Signature, Signed, decode_first, decode_own, encode};

/// A checked run at the searcher.
pub(in super::super) struct CheckedSearcher {
    holder: Holder,
    subject: Subject,
    /// The label's id of the tag keys, and the key that checks the dealer.
    keys: (Hash, InputKey),
    noise: NoiseSeed,
    /// The searcher's half of each shared word.
    halves: Zeroizing<Vec<u64>>,
    /// The parts that have passed their checks, their hints, and their outputs less both masks.
    passed: (u32, Vec<u8>, Outputs),
    current: Option<(PartRun, Statement)>,
}

impl CheckedSearcher {
    /// Begins a run, and returns it with the answer.
    pub(in super::super) fn begin(
        (job, opened): (&AuthorityJob, Option<&OpenedSearch>),
        identity: &Identity,
        begin: &Signed<CheckedBegin>,
        rng: &mut dyn CryptoRng,
    ) -> Result<(Self, Vec<u8>), Rejection> {
        let (manifest, (begin, set, round)) = (job.manifest(), admit(job, (0, identity), begin)?);
        check_unopened(opened, set.round)?;
        let name = &check_place(manifest, (0, identity))?[0].name;
        let offer = (&begin.exchange, &*begin.ciphertexts[0], &begin.dealer);
        let (run, nonce, secrets) =
            agree_as_searcher((manifest, identity), offer, |nonce| begin.run(nonce), rng)?;
        // The aggregator holds the sums plus these pads.
        let words = round.layout.sealed.end + round.layout.open + TAG_WORDS;
        let mut halves = round.select(&sum_pads((manifest, &set), (name, identity), 0..words)?)?;
        halves.iter_mut().for_each(|pad| *pad = pad.wrapping_neg());
        let key = InputKey::derive(&derive_share(identity, &manifest.hash()), Server::Dealer);
        let noise = round.choose_seed(Server::Searcher, identity);
        let deviation = Deviation::of(Server::Searcher, manifest);
        let begun = deviation.pass(Sent::Nonce, RunBegun { run, nonce, key_name: key.name() });
        let introduction =
            Introduction { key: *key.0.expose(), noise: *noise.expose(), other_name: [0; 32] };
        let introduction = encode(&deviation.pass(Sent::Introduction, introduction));
        let introduction = secrets[0].seal(SecretUse::Introduction, 0, introduction);
        let own = Self {
            subject: name_subject(&begin, &set, run),
            holder: Holder::new((Server::Searcher, deviation), (run, round), secrets),
            keys: (begin.label.fields.key, key),
            noise,
            halves,
            passed: Default::default(),
            current: None,
        };
        Ok((own, encode(&(Signed::sign(begun, identity).signed(), introduction))))
    }

    /// Returns the round, the run, and the secret that encrypts its steps.
    pub(in super::super) const fn describe(&self) -> (u32, Hash, &RunSecret) {
        (self.holder.round.layout.round, self.holder.run, &self.holder.secrets[0])
    }

    pub(in super::super) fn is_midway(&self, len: usize) -> bool {
        self.current.as_ref().is_some_and(|(part, _)| part.is_midway(len))
    }

    /// Answers the plaintext of a step.
    pub(in super::super) fn answer(&mut self, request: &[u8]) -> Result<Vec<u8>, Rejection> {
        let (mut rest, mut answer) = (request, Vec::new());
        let (mut own, mut statement) = match self.current.take() {
            Some((own, statement)) if own.is_complete() => {
                return self.judge(&own, statement, request);
            }
            Some(current) => current,
            None => {
                let part =
                    self.holder.round.find_part(self.passed.0).ok_or_else(|| self.holder.fail())?;
                let statement = Statement::new(self.holder.run, &part);
                (self.begin_part(part, &mut rest, &mut answer)?, statement)
            }
        };
        self.holder.exchange(&mut own, (&mut rest, None), &mut answer)?;
        if !rest.is_empty() {
            return Err(self.holder.fail());
        }
        [request, &answer].into_iter().for_each(|message| statement.absorb(message));
        if own.is_complete() {
            let (proof, challenges) = self.holder.prove(&mut own, statement);
            let sealed = self.holder.secrets[1].seal(
                SecretUse::Challenges,
                own.part.number,
                encode(&challenges),
            );
            answer.extend(encode(&(proof, sealed)));
        }
        self.current = Some((own, statement));
        Ok(answer)
    }

    /// Takes the dealer's introduction, the hints and the aggregator's sharing, and answers with ours.
    fn begin_part(
        &mut self,
        part: Part,
        rest: &mut &[u8],
        answer: &mut Vec<u8>,
    ) -> Result<PartRun, Rejection> {
        let mut read = || {
            let sealed: Vec<u8>;
            (sealed, *rest) = decode_first(rest).ok()?;
            let opened =
                self.holder.secrets[1].open(SecretUse::Introduction, part.number, &sealed)?;
            let introduction: Introduction = decode_own(&Zeroizing::new(opened)).ok()?;
            let hints = rest.split_off(..part.shape.count_hint_bytes())?;
            Some((introduction, hints, rest.split_off(..8 * part.count_words())?))
        };
        let (introduction, hints, theirs) = read().ok_or_else(|| self.holder.fail())?;
        let Introduced { keys, noise } = Introduced {
            keys: [introduction.key, *self.keys.1.0.expose()].map(|key| InputKey(Secret::new(key))),
            noise: [*self.noise.expose(), introduction.noise].map(Secret::new),
        };
        self.holder.check_keys(
            self.keys.0,
            &[keys[0].name(), Hash(introduction.other_name), keys[1].name()],
        )?;
        *answer = self.holder.share(&part, &self.halves);
        let shares = self.holder.find_shares(&part, Some([answer, theirs]));
        self.holder.add_tags(&part, &keys, &shares);
        self.passed.1.extend(hints);
        self.holder.begin_part(part, (&shares, &noise), hints.to_vec())
    }

    fn derive_seed(&self) -> Secret<[u8; 32]> {
        derive_output_seed(&self.holder.secrets[1], Share::SearcherAndDealer)
    }

    /// Judges the aggregator and the dealer in a part, and answers with the difference of s.
    fn judge(
        &mut self,
        own: &PartRun,
        statement: Statement,
        request: &[u8],
    ) -> Result<Vec<u8>, Rejection> {
        let holder = &self.holder;
        let step: LastStep = decode_own(request).map_err(|_| holder.fail())?;
        let [dealing, seed, check] = step.hashes;
        let opened = bind_answer(&holder.secrets[1], &check).open(
            SecretUse::Report,
            own.part.number,
            &step.of_dealer,
        );
        let of_dealer = opened.and_then(|own| decode_own::<DealerReport<Proof>>(&own).ok());
        let of_dealer = of_dealer.ok_or_else(|| holder.fail())?;
        let dealt = Statement::new(holder.run, &own.part).then(dealing);
        let [m, difference] = holder.find_outputs(own);
        let has_hints = !own.part.is_last || hash_hints(&self.passed.1) == holder.round.terms.hints;
        let is_right =
            holder.judge(own, (Server::Aggregator, statement), (&step.proof, &of_dealer.testimony))
                & holder.judge(own, (Server::Dealer, dealt), (&of_dealer.own, &step.testimony))
                & (step.difference.hash() == of_dealer.difference)
                & (step.difference.count() == m.count())
                & (seed == hash_seed(self.derive_seed().expose()))
                & LaterCheck::BoundHints.holds(has_hints);
        if !is_right {
            return Err(holder.fail());
        }
        let difference = holder.deviation.pass(Sent::Difference, difference);
        self.passed.2.append(m.add(&step.difference).add(&difference));
        self.passed.0 += 1;
        Ok(encode(&difference))
    }

    /// Returns the opening, once every part has passed (R18).
    pub(in super::super) fn open(self, identity: &Identity) -> Result<Vec<u8>, Rejection> {
        let holder = &self.holder;
        if !LaterCheck::OpenChecked.holds(holder.round.find_part(self.passed.0).is_none()) {
            return Err(Rejection::new(Code::OutOfOrder, "the search has steps left"));
        }
        let (salt, opens_counts) =
            (holder.secrets[0].derive_output_seed(), holder.round.terms.opens_counts);
        let signed = self.subject.with_outputs(salt.expose(), opens_counts, &self.passed.2);
        let signature = Signature(identity.sign(SEARCHER_DOMAIN, &signed));
        let opening = Opening { seed: *self.derive_seed().expose(), signature };
        Ok(encode(&holder.deviation.pass(Sent::Opening, opening)))
    }
}
