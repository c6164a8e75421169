//! Keys, manifests and the bulk arithmetic of every role, without a network: what the simulator's
//! drivers, the scripted scenarios and the attacks share.

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::conformance::{open, write_message};
use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::keys::{Identity, KeyBinding, SharedKey};
use quorate_crypto::masking::{SecAggPlus, with_members};
use quorate_crypto::merkle::{CHUNK_BYTES, Hash, leaf_hash, root};
use quorate_crypto::schemes;
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{
    KeyedNonce, Label, Nonce, PadSuite, Ring, SchemeError, StepInput, SumContext, SumScheme,
};
use quorate_crypto::tag::TagKey;
use quorate_crypto::threshold::{AUTHORITY, HolderInput, KeySecret, PartyInput, ThresholdScheme};
use quorate_protocols::enrol::{Enroll, EnrollRequest, Enrolled};
use quorate_protocols::job::{
    AuthorityKey, Deadlines, Manifest, Privacy, RosterEntry, ThresholdSpec,
};
use quorate_protocols::machine::Context;
use quorate_protocols::payload::{MOMENT_BITS, OpenedSum, PayloadKind, plaintext_bytes, read_sum};
use quorate_protocols::policy::companions::CompanionHistory;
use quorate_protocols::policy::{Mechanism, NoiseSpec, Unit};
use quorate_protocols::rejection::{Code, Culprit, Rejection};
use quorate_protocols::round::authority::Directory;
use quorate_protocols::round::authority::{ComputeKey, KeyMember};
use quorate_protocols::round::encapsulation::{Encapsulation, EncapsulationKey};
use quorate_protocols::round::keying::{JobKey, Keying, PostWork};
use quorate_protocols::round::messages::reply_binding;
use quorate_protocols::round::totals::TagKeyShare;
use quorate_protocols::round::{STEP_KEY, STEP_PARTIAL, STEP_SUBMIT};
use quorate_protocols::wire::submission::{BlobRef, SubmitHeader};
use quorate_protocols::wire::{Name, Signed};
use quorate_protocols::workload::{
    Column, ColumnKind, EvaluatedSpec, LocalSpec, ModelSpec, Schema, TrainSpec, Workload,
};
use rand_chacha::ChaCha20Rng;
use rand_core::Rng;

pub use crate::fixtures::{certify, draw, name, stream};

/// Length and tree hash of `bytes`.
#[must_use]
pub fn bulk(bytes: &[u8]) -> BlobRef {
    let leaves: Vec<Hash> = bytes.chunks(CHUNK_BYTES).map(leaf_hash).collect();
    BlobRef { len: bytes.len() as u64, root: root(&leaves) }
}

/// One authority's keys and its enrolled parties.
pub struct AuthorityKeys {
    /// Its id.
    pub name: Name,
    /// Its keys.
    pub identity: Identity,
    /// Who is enrolled.
    pub directory: BTreeMap<Name, RosterEntry>,
    /// Organisations of parties that have others beside them.
    pub organisations: BTreeMap<Name, Name>,
    /// The epoch of its keys since the last recovery.
    pub first_epoch: u32,
    /// What earlier jobs have opened, where a test is about it.
    pub companions: Option<CompanionHistory>,
    /// The parties that have sent an encapsulation.
    pub hybrid: BTreeSet<Name>,
}

impl Directory for AuthorityKeys {
    fn enrolled(&self, party: &Name) -> Option<RosterEntry> {
        self.directory.get(party).cloned()
    }

    fn organisation(&self, party: &Name) -> Name {
        self.organisations.get(party).unwrap_or(party).clone()
    }

    fn first_epoch(&self) -> u32 {
        self.first_epoch
    }

    fn companions(&self) -> Option<&CompanionHistory> {
        self.companions.as_ref()
    }

    fn was_hybrid(&self, party: &RosterEntry, _: u32) -> bool {
        self.hybrid.contains(&party.party)
    }
}

/// One party's keys.
pub struct PartyKeys {
    /// Its keys as in rosters.
    pub entry: RosterEntry,
    /// Its secrets.
    pub identity: Identity,
    /// Certificates of these keys, in manifest order.
    pub certificates: Vec<Signed<Enrolled>>,
}

/// What kind of sums a lab runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SumKind {
    /// Plain sums of integer vectors.
    Sum,
    /// A moments round, then rounds of weights.
    Train,
    /// The same with counts of held-out rows, which have a last round of their own.
    Evaluated,
}

/// The size of a lab.
#[derive(Clone, Copy, Debug)]
pub struct LabSize {
    /// n.
    pub parties: u32,
    /// m.
    pub authorities: u32,
    /// Replies wanted.
    pub quorum: u32,
    /// c.
    pub colluders: u32,
    /// Sums.
    pub rounds: u32,
    /// Scheme id.
    pub scheme: u16,
    /// Kind of sums.
    pub kind: SumKind,
    /// N and T; with a threshold scheme only.
    pub threshold: Option<ThresholdSpec>,
    /// Rounds that the privacy budget of the data set allows, all its jobs together.
    pub budget: Option<u32>,
}

/// A deployment: all keys, and one job's manifest.
pub struct Lab {
    /// The seed everything follows from.
    pub seed: u64,
    /// The aggregator's keys.
    pub aggregator: Identity,
    /// The authorities, in manifest order.
    pub authorities: Vec<AuthorityKeys>,
    /// The parties, by name.
    pub parties: Vec<PartyKeys>,
    /// The job.
    pub manifest: Manifest,
}

/// The public keys of a party's epoch.
#[must_use]
pub fn entry(party: &Name, epoch: u32, identity: &Identity) -> RosterEntry {
    RosterEntry::of(party, epoch, identity)
}

impl Lab {
    /// All keys and the manifest; every party is enrolled at every authority.
    #[must_use]
    pub fn new(seed: u64, size: &LabSize) -> Self {
        let mut rng = stream(seed, "keys", &[]);
        let aggregator = Identity::generate(&mut rng);
        let authorities: Vec<AuthorityKeys> = (0..size.authorities)
            .map(|a| AuthorityKeys {
                name: name(&format!("authority-{a}")),
                identity: Identity::generate(&mut rng),
                directory: BTreeMap::new(),
                organisations: BTreeMap::new(),
                first_epoch: 0,
                companions: None,
                hybrid: BTreeSet::new(),
            })
            .collect();
        let manifest = manifest(seed, size, &aggregator, &authorities);
        let mut lab = Self { seed, aggregator, authorities, parties: Vec::new(), manifest };
        for p in 0..size.parties {
            let party = name(&format!("bank-{p}"));
            let identity = Identity::generate(&mut rng);
            let entry = entry(&party, 1, &identity);
            lab.parties.push(PartyKeys { entry, identity, certificates: Vec::new() });
            let party = p as usize;
            let request = lab.enrolment(party, None);
            lab.parties[party].certificates =
                (0..lab.authorities.len()).map(|a| lab.enrol(a, &request).unwrap()).collect();
        }
        lab
    }

    /// The enrolment request of a party's present keys.
    #[must_use]
    pub fn enrolment(&self, party: usize, previous: Option<&Identity>) -> EnrollRequest {
        let keys = &self.parties[party];
        let enroll = Enroll { tenant: self.manifest.tenant.clone(), entry: keys.entry.clone() };
        EnrollRequest::new(enroll, &keys.identity, previous)
    }

    /// Authority `a` checks a request, enrols the keys and certifies them.
    ///
    /// # Errors
    /// Those of [`EnrollRequest::check`].
    pub fn enrol(
        &mut self,
        a: usize,
        request: &EnrollRequest,
    ) -> Result<Signed<Enrolled>, Rejection> {
        let authority = &mut self.authorities[a];
        let party = request.enroll.peek()?.entry.party;
        let checked = request.check(&self.manifest.tenant, authority.directory.get(&party))?;
        authority.directory.insert(party, checked.entry.clone());
        Ok(certify(&authority.name, &authority.identity, &self.manifest.tenant, &checked.entry))
    }

    /// Moves a party and authority `a` to suite 2, and returns the party's message.
    pub fn encapsulate(&mut self, party: usize, a: usize) -> Signed<Encapsulation> {
        let (party, authority) = (&self.parties[party], &mut self.authorities[a]);
        let key = EncapsulationKey(authority.identity.encapsulation_key());
        let own = (&party.identity, &party.entry);
        let signed = Encapsulation::make(own, authority.identity.exchange_key(), &key).unwrap();
        let secret = Encapsulation::verify(&signed, authority).unwrap().open(&authority.identity);
        authority.identity.add_hybrid(&party.entry.exchange, secret.unwrap());
        authority.hybrid.insert(party.entry.party.clone());
        signed
    }

    /// Returns every authority's share of the job's key for tags.
    #[must_use]
    pub fn tag_shares(&self, party: usize) -> Vec<Signed<TagKeyShare>> {
        let party = &self.parties[party].entry.party;
        let issue = |keys: &AuthorityKeys| {
            TagKeyShare::issue(&self.manifest, (&keys.name, &keys.identity), keys, party).unwrap()
        };
        self.authorities.iter().map(issue).collect()
    }

    /// Returns the job's key for tags, as a party computes it.
    #[must_use]
    pub fn tag_key(&self, party: usize) -> TagKey {
        let PartyKeys { entry, identity, .. } = &self.parties[party];
        TagKeyShare::combine(&self.manifest, (identity, entry), &self.tag_shares(party)).unwrap()
    }

    /// The registered scheme.
    #[must_use]
    pub fn scheme(&self) -> &'static dyn SumScheme {
        self.manifest.sum_scheme().unwrap()
    }

    fn context(&self, round: u32, label: Label) -> SumContext {
        let shape = self.manifest.shape(round).unwrap();
        SumContext { label, shape, suite: self.manifest.suite, public: Default::default() }
    }

    fn key_context(&self, key: &JobKey, round: u32, label: Label) -> SumContext {
        SumContext { public: key.public().into(), ..self.context(round, label) }
    }

    /// One post to the threshold key, and the secret it leaves.
    ///
    /// # Errors
    /// The scheme's.
    pub fn key_post(
        &self,
        identity: &Identity,
        secret: &[u8],
        work: &PostWork,
        seed: [u8; 32],
    ) -> Result<(Vec<u8>, Vec<u8>), SchemeError> {
        let keying = Keying::read(&self.manifest, &work.transcript).unwrap();
        let scheme = self.manifest.key_making().unwrap();
        let (secret, seed) = (Secret::new(secret.to_vec()), Secret::new(seed));
        keying.with_setup(&self.manifest, |setup, posts| {
            let before: Vec<_> = posts.iter().filter(|p| p.step < work.step).cloned().collect();
            let me = (work.number, identity);
            scheme
                .post(setup, usize::from(work.step), me, &secret, &before, &seed)
                .map(|(post, kept)| (post, kept.expose().clone()))
        })
    }

    /// A participant's share, from what its last post left.
    ///
    /// # Errors
    /// The scheme's.
    pub fn key_share(
        &self,
        key: &JobKey,
        (number, identity): (u32, &Identity),
        secret: &[u8],
    ) -> Result<KeySecret, SchemeError> {
        let scheme = self.manifest.key_making().unwrap();
        let secret = Secret::new(secret.to_vec());
        key.keying().with_setup(&self.manifest, |setup, posts| {
            scheme.share(setup, (number, identity), &secret, posts)
        })
    }

    /// What a party sends of `plaintext` behind the masks that `key` gives it.
    #[must_use]
    pub fn mask(
        &self,
        key: &JobKey,
        me: (u32, &Identity),
        secret: &[u8],
        (round, label): (u32, Label),
        plaintext: &[u8],
    ) -> Vec<u8> {
        let share = self.key_share(key, me, secret).unwrap();
        let context = self.key_context(key, round, label);
        self.contribute(STEP_SUBMIT, &context, share.expose(), plaintext, &[]).unwrap()
    }

    /// A party's shares of the masks that are left in the sum over a frozen set.
    #[must_use]
    pub fn answer(
        &self,
        key: &JobKey,
        me: (u32, &Identity),
        secret: &[u8],
        work: &ComputeKey,
    ) -> Vec<u8> {
        let share = self.key_share(key, me, secret).unwrap();
        let members = work.members.iter().map(|member| &member.party);
        let context = self.opening_context(key, (work.round, work.label), members);
        self.contribute(STEP_PARTIAL, &context, share.expose(), &[], &[]).unwrap()
    }

    /// The context in which a sum over `members` is opened.
    fn opening_context<'a>(
        &self,
        key: &JobKey,
        (round, label): (u32, Label),
        members: impl Iterator<Item = &'a Name>,
    ) -> SumContext {
        let mut context = self.key_context(key, round, label);
        if self.manifest.is_masked() {
            let numbers: Vec<u32> = members.map(|name| key.holder(name).unwrap()).collect();
            context.public = with_members(key.public(), &numbers);
        }
        context
    }

    /// What party `party` encrypts of `plaintext` under the job's threshold key.
    #[must_use]
    pub fn reply(
        &self,
        party: &PartyKeys,
        key: &JobKey,
        round: u32,
        (label, nonce): (Label, Nonce),
        plaintext: &[u8],
    ) -> Vec<u8> {
        let binding = reply_binding(&label, &party.entry.party, &nonce);
        let message = [binding.0, bulk(plaintext).root.0].concat();
        let seed = *party.identity.derive_seed("quorate/reply-seed/1", &message).expose();
        let state = PartyInput { seed: Secret::new(seed), binding }.to_state();
        let context = self.key_context(key, round, label);
        self.contribute(STEP_SUBMIT, &context, state.expose(), plaintext, &[]).unwrap()
    }

    /// Whether the aggregator takes a reply: its form and proof.
    ///
    /// # Errors
    /// [`Code::BadCiphertext`], naming the sender.
    pub fn verify_reply(
        &self,
        key: &JobKey,
        round: u32,
        header: &SubmitHeader,
        reply: &[u8],
    ) -> Result<(), Rejection> {
        let binding = reply_binding(&header.label, &header.party, &header.nonce);
        let shape = self.manifest.shape(round).unwrap();
        let scheme = self.manifest.threshold_scheme().unwrap();
        let checked =
            scheme.load(key.public()).and_then(|key| key.verify_reply(&shape, &binding, reply));
        checked.map_err(|error| bad_reply(&header.party, &error))
    }

    /// The partial decryption of the sum of `replies`, of the authority or of a holder: every proof is
    /// checked first.
    ///
    /// # Errors
    /// [`Code::BadCiphertext`], naming the sender of a wrong reply.
    pub fn partial(
        &self,
        key: &JobKey,
        (number, identity): (u32, &Identity),
        secret: &[u8],
        work: &ComputeKey,
        replies: &[Vec<u8>],
    ) -> Result<Vec<u8>, Rejection> {
        let label = work.label;
        let share = self.key_share(key, (number, identity), secret).unwrap();
        let binding = |m: &KeyMember| reply_binding(&label, &m.party, &m.nonce);
        let input = HolderInput {
            share: Secret::new(share.expose().clone()),
            seed: identity.derive_seed("quorate/share-seed/1", &label.0),
            bindings: work.members.iter().map(binding).collect(),
        };
        let step = if number == AUTHORITY { STEP_KEY } else { STEP_PARTIAL };
        let context = self.key_context(key, work.round, label);
        let state = input.to_state();
        self.contribute(step, &context, state.expose(), &[], replies)
            .map_err(|(at, error)| bad_reply(&work.members[at].party, &error))
    }

    /// One contributor's bytes of fixed length, or the message of its inbox that it refuses.
    fn contribute(
        &self,
        step: usize,
        context: &SumContext,
        state: &[u8],
        plaintext: &[u8],
        inbox: &[Vec<u8>],
    ) -> Result<Vec<u8>, (usize, SchemeError)> {
        let scheme = self.scheme();
        let input = StepInput { state, ..StepInput::default() };
        let mut contributor = scheme.contributor(step, context, &input).unwrap();
        for (at, message) in inbox.iter().enumerate() {
            contributor.absorb(0..context.shape.dim, message).map_err(|error| (at, error))?;
        }
        let len = scheme.encoded_len(&context.shape, step).unwrap();
        let len = len.total(context.shape.dim).unwrap();
        let mut out = vec![0; usize::try_from(len).unwrap()];
        contributor.write(0..context.shape.dim, plaintext, &mut out).unwrap();
        Ok(out)
    }

    /// The ring words that replies and partial decryptions open to.
    ///
    /// # Errors
    /// [`Code::BadShare`], naming whose partial decryption is wrong; [`Code::Overflow`].
    pub fn open_shares(
        &self,
        key: &JobKey,
        round: u32,
        label: Label,
        replies: &[Vec<u8>],
        authority: &[u8],
        partials: &[(Name, Vec<u8>)],
    ) -> Result<Vec<u8>, Rejection> {
        let context = self.key_context(key, round, label);
        self.open_with(key, &context, replies, &[authority.to_vec()], partials)
    }

    /// The ring words that masked vectors of `members` and shares of masks open to.
    ///
    /// # Errors
    /// As [`Lab::open_shares`].
    pub fn unmask(
        &self,
        key: &JobKey,
        (round, label): (u32, Label),
        masked: &[(Name, Vec<u8>)],
        keys: &[Vec<u8>],
        shares: &[(Name, Vec<u8>)],
    ) -> Result<Vec<u8>, Rejection> {
        let names = masked.iter().map(|(name, _)| name);
        let context = self.opening_context(key, (round, label), names);
        let vectors: Vec<Vec<u8>> = masked.iter().map(|(_, bytes)| bytes.clone()).collect();
        self.open_with(key, &context, &vectors, keys, shares)
    }

    fn open_with(
        &self,
        key: &JobKey,
        context: &SumContext,
        replies: &[Vec<u8>],
        keys: &[Vec<u8>],
        partials: &[(Name, Vec<u8>)],
    ) -> Result<Vec<u8>, Rejection> {
        let all = 0..context.shape.dim;
        let members = u32::try_from(replies.len()).unwrap();
        let mut opener = self.scheme().opener(context, members).unwrap();
        opener.begin(all);
        for reply in replies {
            opener.absorb(STEP_SUBMIT, reply).unwrap();
        }
        let wrong = |culprit: Culprit, why: &dyn core::fmt::Display| {
            Rejection::new(Code::BadShare, format!("a partial decryption is wrong: {why}"))
                .blaming(culprit)
        };
        for (authority, bytes) in self.authorities.iter().zip(keys) {
            let blame = |error| wrong(Culprit::Authority(authority.name.clone()), &error);
            opener.absorb(STEP_KEY, bytes).map_err(blame)?;
        }
        for (holder, partial) in partials {
            let blame = |why: &dyn core::fmt::Display| wrong(Culprit::Party(holder.clone()), why);
            // The opener takes any holder's partial decryption: it must be the sender's own.
            let number = key.holder(holder).unwrap().to_le_bytes();
            if partial.first_chunk() != Some(&number) {
                return Err(blame(&"another holder's number"));
            }
            opener.absorb(STEP_PARTIAL, partial).map_err(|error| blame(&error))?;
        }
        let word = self.manifest.ring.word_bytes();
        let mut out = vec![0; usize::try_from(context.shape.dim).unwrap() * word];
        match opener.finish(&mut out) {
            Ok(()) => Ok(out),
            Err(error @ SchemeError::Share { from }) => {
                let holder = &key.keying().holders()[from as usize - 1];
                Err(wrong(Culprit::Party(holder.party.clone()), &error))
            }
            Err(error) => Err(Rejection::new(Code::Overflow, error.to_string())),
        }
    }

    fn binding<'a>(&'a self, a: usize, member: &'a RosterEntry) -> KeyBinding<'a> {
        KeyBinding {
            tenant: self.manifest.tenant.as_str(),
            authority: self.authorities[a].name.as_str(),
            party: member.party.as_str(),
            authority_key: self.authorities[a].identity.exchange_key(),
            party_key: member.exchange,
            epoch: member.epoch,
        }
    }

    /// What party `party` encrypts of `plaintext`.
    #[must_use]
    pub fn seal(
        &self,
        party: &PartyKeys,
        round: u32,
        label: Label,
        nonce: Nonce,
        plaintext: &[u8],
    ) -> Vec<u8> {
        self.seal_with(&self.shared_keys(party), round, label, nonce, plaintext)
    }

    /// Returns the keys that a party shares with the authorities.
    #[must_use]
    pub fn shared_keys(&self, party: &PartyKeys) -> Vec<SharedKey> {
        let PartyKeys { entry, identity, .. } = party;
        (0..self.authorities.len())
            .map(|a| {
                let peer = self.authorities[a].identity.exchange_key();
                identity.shared_key(&peer, &self.binding(a, entry)).unwrap()
            })
            .collect()
    }

    /// What someone with these shared keys encrypts of `plaintext`.
    #[must_use]
    pub fn seal_with(
        &self,
        keys: &[SharedKey],
        round: u32,
        label: Label,
        nonce: Nonce,
        plaintext: &[u8],
    ) -> Vec<u8> {
        let keyed: Vec<_> = keys.iter().map(|key| KeyedNonce { key, nonce }).collect();
        let context = self.context(round, label);
        write_message(self.scheme(), STEP_SUBMIT, &context, &keyed, plaintext, 3).unwrap()
    }

    /// The functional key authority `a` computes.
    #[must_use]
    pub fn functional_key(&self, a: usize, work: &ComputeKey) -> Vec<u8> {
        if self.manifest.is_sealed() {
            let AuthorityKeys { name, identity, .. } = &self.authorities[a];
            return quorate_protocols::sealed::make_key(&self.manifest, work, (name, identity))
                .unwrap();
        }
        let shared: Vec<SharedKey> = work
            .members
            .iter()
            .map(|member| {
                let binding = KeyBinding {
                    tenant: self.manifest.tenant.as_str(),
                    authority: self.authorities[a].name.as_str(),
                    party: member.party.as_str(),
                    authority_key: self.authorities[a].identity.exchange_key(),
                    party_key: member.exchange,
                    epoch: member.epoch,
                };
                self.authorities[a].identity.shared_key(&member.exchange, &binding).unwrap()
            })
            .collect();
        let keyed: Vec<_> = shared
            .iter()
            .zip(&work.members)
            .map(|(key, member)| KeyedNonce { key, nonce: member.nonce })
            .collect();
        let context = self.context(work.round, work.label);
        write_message(self.scheme(), STEP_KEY, &context, &keyed, &[], 5).unwrap()
    }

    /// The ring words that ciphertexts and keys open to.
    ///
    /// # Errors
    /// The scheme's.
    pub fn open(
        &self,
        round: u32,
        label: Label,
        ciphertexts: Vec<Vec<u8>>,
        keys: Vec<Vec<u8>>,
    ) -> Result<Vec<u8>, SchemeError> {
        let members = u32::try_from(ciphertexts.len()).unwrap();
        let context = self.context(round, label);
        open(self.scheme(), &context, members, &[ciphertexts, keys], 4)
    }

    /// What `members` contributions opened to `sum` say.
    ///
    /// # Errors
    /// [`Code::CheckSlot`] when no honest contributions add up to it.
    pub fn read(&self, round: u32, members: usize, sum: &[u8]) -> Result<OpenedSum, Rejection> {
        let Manifest { ring, code, workload, .. } = &self.manifest;
        let payload = self.manifest.payload(round)?;
        read_sum(&payload, *ring, code, workload.max_rows(), members as u64, sum)
            .map_err(|e| Rejection::new(Code::CheckSlot, e.to_string()))
    }

    /// The contribution of `party` in `round`, a function of the model state, as training is.
    #[must_use]
    pub fn plaintext(&self, party: usize, round: u32, state: Hash) -> Vec<u8> {
        let mut rng = stream(
            self.seed,
            "plaintext",
            &[&(party as u64).to_le_bytes(), &round.to_le_bytes(), &state.0],
        );
        let Manifest { ring, code, workload, .. } = &self.manifest;
        let payload = self.manifest.payload(round).unwrap();
        let max_rows = workload.max_rows();
        let rows = draw(&mut rng, 1, max_rows);
        let signed = |rng: &mut ChaCha20Rng, bound: u128| {
            let bound = i128::try_from(bound).unwrap();
            i64::try_from(i128::from(rng.next_u64()) % (2 * bound + 1) - bound).unwrap()
        };
        let body: Vec<i64> = match payload.kind {
            PayloadKind::Moments { columns } => {
                let values: Vec<Vec<i64>> = (0..columns)
                    .map(|_| (0..rows).map(|_| signed(&mut rng, 1 << MOMENT_BITS)).collect())
                    .collect();
                let first = values.iter().map(|column| column.iter().sum());
                let second = values.iter().map(|column| column.iter().map(|q| q * q).sum());
                first.chain(second).collect()
            }
            PayloadKind::Counts { cells } => {
                (0..cells).map(|_| draw(&mut rng, 0, rows).cast_signed()).collect()
            }
            // Sums that the rule of a search has room for.
            PayloadKind::Sealed { .. } => {
                (0..payload.body_len()).map(|_| draw(&mut rng, 0, 9).cast_signed() << 16).collect()
            }
            PayloadKind::HeldOut { weights, .. } => {
                let bound = payload.unit(code).unwrap() * u128::from(rows);
                let mut body: Vec<i64> = (0..weights).map(|_| signed(&mut rng, bound)).collect();
                let counts = weights..payload.body_len();
                body.extend(counts.map(|_| draw(&mut rng, 0, rows).cast_signed()));
                body
            }
            _ => {
                let bound = payload.unit(code).unwrap() * u128::from(rows);
                (0..payload.body_len()).map(|_| signed(&mut rng, bound)).collect()
            }
        };
        plaintext_bytes(&payload, *ring, code, max_rows, rows, &body).unwrap()
    }
}

fn bad_reply(party: &Name, error: &SchemeError) -> Rejection {
    Rejection::new(Code::BadCiphertext, format!("the reply of {party}: {error}"))
        .blaming(Culprit::Party(party.clone()))
}

/// Whether this scheme's keys are made and used by holders.
#[must_use]
pub fn is_threshold(scheme: u16) -> bool {
    schemes::threshold_by_id(scheme).is_some()
}

/// Whether this scheme's parties mask pairwise.
#[must_use]
pub fn is_masked(scheme: u16) -> bool {
    scheme == SecAggPlus.info().id
}

/// A privacy table whose budget allows `rounds` rounds.
#[must_use]
pub fn noise(rounds: u32) -> NoiseSpec {
    let table = NoiseSpec {
        unit: Unit::Party,
        mechanism: Mechanism::Gaussian,
        multiplier: 4.0,
        clip: 1.0,
        epsilon: 1.0,
        delta: 1e-6,
        data_set: name("customers"),
    };
    // Between what this many rounds cost and what one more would.
    let epsilon = f64::midpoint(table.epsilon_of(rounds), table.epsilon_of(rounds + 1));
    NoiseSpec { epsilon, ..table }
}

/// A driver's context.
pub fn context<'a>(now_ms: u64, identity: &'a Identity, rng: &'a mut ChaCha20Rng) -> Context<'a> {
    Context { now_ms, identity, rng }
}

fn manifest(
    seed: u64,
    size: &LabSize,
    aggregator: &Identity,
    authorities: &[AuthorityKeys],
) -> Manifest {
    let mut rng = stream(seed, "manifest", &[]);
    let mut salt = [0; 16];
    rng.fill_bytes(&mut salt);
    let ddh = size.scheme == 2;
    let threshold = is_threshold(size.scheme);
    let workload = match size.kind {
        // Short sums of values that a discrete logarithm is quickly found for.
        SumKind::Sum if threshold => {
            Workload::Sum { dim: 3, rounds: size.rounds, max_abs: 1 << 13 }
        }
        // Wide values: two plaintexts of one run are never equal by chance.
        SumKind::Sum => Workload::Sum {
            dim: if ddh { 2 } else { draw(&mut rng, 3, 7) },
            rounds: size.rounds,
            max_abs: 1 << 27,
        },
        SumKind::Train => Workload::Train(training(seed, size)),
        SumKind::Evaluated => {
            let train = training(seed, size);
            Workload::Evaluated(EvaluatedSpec { train, held_out_permille: 200 })
        }
    };
    let small = size.kind == SumKind::Sum && seed.is_multiple_of(2);
    let keys_of = |keys: &AuthorityKeys| AuthorityKey::of(&keys.name, 1, &keys.identity);
    let authorities = Vec::from_iter(authorities.iter().map(keys_of));
    let protocol = match size.scheme {
        scheme if is_masked(scheme) => quorate_protocols::masking::PROTOCOL_ID,
        _ if threshold && authorities.len() > 1 => {
            quorate_protocols::threshold::SEVERAL_AUTHORITIES_ID
        }
        _ if threshold => quorate_protocols::threshold::PROTOCOL_ID,
        _ => quorate_protocols::hybrid_alpha::PROTOCOL_ID,
    };
    Manifest {
        title: "simulated".into(),
        salt,
        scheme: size.scheme,
        suite: if seed.is_multiple_of(3) { PadSuite::ChaCha20 } else { PadSuite::Aes256Ctr },
        ring: if small { Ring::Z32 } else { Ring::Z64 },
        code: FixedPoint { frac_bits: 20, clip: 8.0 },
        max_parties: size.parties,
        quorum: size.quorum,
        colluders: size.colluders,
        threshold: size.threshold,
        privacy: size.budget.map_or(Privacy::None, |rounds| Privacy::Noise(noise(rounds))),
        deadlines: Deadlines { collect_ms: 1500, grace_ms: 150, key_ms: 900, max_attempts: 60 },
        ..Manifest::plain(name("lab"), aggregator.verify_key(), authorities, protocol, workload)
    }
}

fn training(seed: u64, size: &LabSize) -> TrainSpec {
    TrainSpec {
        schema: Schema {
            columns: vec![Column {
                name: "amount".into(),
                kind: ColumnKind::Numeric { offset: 0.0, scale_log2: 4 },
            }],
            target: "default".into(),
            classes: vec!["no".into(), "yes".into()],
        },
        model: ModelSpec::Logistic { l2: 0.0 },
        rounds: size.rounds.saturating_sub(1).max(1),
        local: LocalSpec { epochs: 1, batch: 0, learning_rate: 0.5, prox_mu: 0.0 },
        steps: None,
        max_rows: 6,
        seed,
    }
}

/// Threshold schemes that a test can make many keys of: the full-size Paillier key, which takes a
/// search for primes, is stood in for by its small laboratory twin of the same code.
pub fn quick_threshold_schemes() -> impl Iterator<Item = &'static dyn ThresholdScheme> {
    schemes::threshold().iter().copied().filter(|scheme| scheme.info().name != "paillier")
}
