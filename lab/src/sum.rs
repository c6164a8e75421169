//! One secure sum with all its roles in one process: what each of them does, sends and holds.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use quorate_crypto::fixed::to_ring;
use quorate_crypto::keys::{KeyBinding, SharedKey};
use quorate_crypto::masking::{safe_threshold, with_members};
use quorate_crypto::schemes;
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{
    EncodedLen, KeyedNonce, Label, Nonce, PadSuite, Ring, StepInput, SumContext, SumScheme,
    SumShape,
};
use quorate_crypto::threshold::{HolderInput, PartyInput, ReplyBinding};
use serde::{Deserialize, Serialize};

use crate::clock::{forget_peak, peak_rss_bytes, process_ms};
use crate::keys::{MadeKey, draw, identity, make};
use crate::matrix::{MeasuredScheme, SchemeInfoRow};

/// Steps that all schemes have; where parties or holders unmask or decrypt, there is a third.
const SUBMIT: usize = 0;
const KEY: usize = 1;
const SHARE: usize = 2;

/// Holders of a threshold key, and how many of them open.
const HOLDERS: (u32, u32) = (3, 2);
const SEED: u64 = 1;

/// The size of a sum.
#[derive(
    clap::Args, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct SumCase {
    /// Number of invited parties.
    #[arg(long)]
    pub parties: u32,
    /// Number of invited parties that drop out before they submit.
    #[arg(long, default_value_t = 0)]
    pub gone: u32,
    /// Number of coordinates per vector.
    #[arg(long)]
    pub dim: u64,
    /// Size of one party's value, in bits, including the sign.
    #[arg(long)]
    pub bits: u32,
}

impl SumCase {
    fn shape(&self) -> anyhow::Result<SumShape> {
        ensure!((2..=64).contains(&self.bits), "values must have 2 to 64 bits");
        ensure!(self.gone + 2 <= self.parties, "at least two parties must remain after dropouts");
        choose_shape(self.parties, self.dim, self.bits)
    }
}

/// Returns the shape of a sum with one authority, in the 32-bit ring if it fits.
pub(crate) fn choose_shape(parties: u32, dim: u64, bits: u32) -> anyhow::Result<SumShape> {
    let sum_bits = bits.saturating_add(parties.next_power_of_two().trailing_zeros());
    ensure!(sum_bits <= 64, "sums of {sum_bits} bits do not fit a 64-bit ring");
    let ring = if sum_bits <= 32 { Ring::Z32 } else { Ring::Z64 };
    Ok(SumShape { ring, dim, parties, authorities: 1, bits })
}

/// Value `j` of a party: both extremes, 0 and -1 come first.
#[must_use]
pub const fn value(bits: u32, seed: u64, party: u64, j: u64) -> i64 {
    let shift = 64 - bits;
    match j {
        0 => i64::MAX >> shift,
        1 => i64::MIN >> shift,
        2 => 0,
        3 => -1,
        // The mixer's top bit is 0: the next one is the sign.
        _ => {
            let mixed = mix(mix(seed) ^ mix(party.wrapping_add(1)).rotate_left(20) ^ j);
            (mixed << 1).cast_signed() >> shift
        }
    }
}

/// The finalizer of SplitMix64: cheap, and enough for values nobody attacks.
#[must_use]
pub const fn mix(state: u64) -> u64 {
    let z = state.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    (z ^ (z >> 31)) >> 1
}

/// What one sum costs: CPU time of one party, one authority, one holder of a key, and the aggregator, by phase.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SumFigures {
    /// Messages that follow one another from the first key to the sum.
    pub message_rounds: usize,
    /// CPU time in milliseconds.
    pub ms: PhaseTimes,
    /// Bytes to and from the aggregator.
    pub bytes: SumTraffic,
    /// What one process held that played all roles, where the system tells it.
    pub memory_bytes: Option<u64>,
    /// Whether the opened sum is that of plain arithmetic.
    pub exact: bool,
}

/// CPU time in milliseconds; absent where a scheme has no such phase.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PhaseTimes {
    /// A party agreeing on or making keys.
    pub party_keys: Option<f64>,
    /// A party hiding its values.
    pub party_submit: f64,
    /// An authority agreeing on or making keys.
    pub authority_keys: Option<f64>,
    /// An authority releasing what opens the sum.
    pub authority_open: Option<f64>,
    /// A holder of a share giving its part of the opening.
    pub holder_open: Option<f64>,
    /// The aggregator taking in what all parties sent.
    pub aggregator_add: f64,
    /// The aggregator opening the sum.
    pub aggregator_open: f64,
}

/// Bytes between the aggregator and one of each role.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SumTraffic {
    /// Of a party's posts to keys, and of those that it reads.
    pub keys_up: u64,
    /// The same, from the aggregator.
    pub keys_down: u64,
    /// What a party submits.
    pub party_up: u64,
    /// The sum that it reads.
    pub party_down: u64,
    /// What an authority sends to open the sum.
    pub authority_up: u64,
    /// What it reads for it.
    pub authority_down: u64,
    /// The same for a holder of a share.
    pub holder_up: u64,
    /// What it reads for it.
    pub holder_down: u64,
}

/// Where a scheme's secrets come from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum KeySource {
    /// Each party shares a key with each authority.
    Shared,
    /// Holders make a key once for a job.
    Threshold,
    /// All parties make keys for each sum.
    Masks,
}

/// A scheme of the registry, or one's own.
pub(crate) struct Registered {
    scheme: &'static dyn SumScheme,
    kind: KeySource,
    /// Keys by number of holders.
    made: BTreeMap<(u32, u32), Arc<MadeKey>>,
}

impl Registered {
    pub(crate) fn new(scheme: &'static dyn SumScheme) -> Self {
        let id = scheme.info().id;
        let kind = match (schemes::threshold_by_id(id), schemes::keys_by_id(id)) {
            (Some(_), _) => KeySource::Threshold,
            (None, Some(_)) => KeySource::Masks,
            (None, None) => KeySource::Shared,
        };
        Self { scheme, kind, made: BTreeMap::new() }
    }

    fn key(&mut self, size: (u32, u32)) -> anyhow::Result<Arc<MadeKey>> {
        if let Some(known) = self.made.get(&size) {
            return Ok(Arc::clone(known));
        }
        let scheme = schemes::keys_by_id(self.scheme.info().id)
            .context("the scheme has no key generation protocol")?;
        let made = Arc::new(make(scheme, size, SEED, false)?);
        self.made.insert(size, Arc::clone(&made));
        Ok(made)
    }

    /// One contributor's bytes of a step.
    fn write(
        &self,
        step: usize,
        context: &SumContext,
        input: &StepInput<'_>,
        plain: &[u8],
        inbox: &[Vec<u8>],
    ) -> anyhow::Result<Vec<u8>> {
        let SumShape { ring, dim, .. } = context.shape;
        let len = self.scheme.encoded_len(&context.shape, step).context("no such step")?;
        let mut contributor = self.scheme.contributor(step, context, input)?;
        for message in inbox {
            contributor.absorb(0..dim, message)?;
        }
        let total = len.total(dim).context("too long")?;
        let mut out = vec![0; usize::try_from(total)?];
        let EncodedLen::PerCoordinate(width) = len else {
            contributor.write(0..dim, plain, &mut out)?;
            return Ok(out);
        };
        // As services do it: a part that stays in the cache.
        let part = (PART_BYTES / width.max(1)).max(1);
        let plains = plain.chunks(part * ring.word_bytes()).chain(core::iter::repeat(&[][..]));
        let mut start = 0;
        for (out, plain) in out.chunks_mut(part * width).zip(plains) {
            let end = start + (out.len() / width) as u64;
            contributor.write(start..end, plain, out)?;
            start = end;
        }
        Ok(out)
    }

    fn sum(&mut self, case: &SumCase) -> anyhow::Result<SumFigures> {
        let shape = case.shape()?;
        self.scheme = schemes::fit_to_shape(self.scheme, &shape);
        self.scheme.check(&shape)?;
        let before = forget_peak();
        let mut figures = match self.kind {
            KeySource::Shared => self.shared(case, shape),
            KeySource::Threshold => self.threshold(case, shape),
            KeySource::Masks => self.masks(case, shape),
        }?;
        let peak = before.and_then(|_| peak_rss_bytes());
        figures.memory_bytes = peak.zip(before).map(|(peak, before)| peak.saturating_sub(before));
        Ok(figures)
    }

    /// Functional encryption: keys between each party and the authority.
    fn shared(&self, case: &SumCase, shape: SumShape) -> anyhow::Result<SumFigures> {
        let authority = identity(SEED, 0);
        let parties: Vec<_> = (1..=u64::from(case.parties)).map(|n| identity(SEED, n)).collect();
        let binding = KeyBinding {
            tenant: "lab",
            authority: "authority",
            party: "party",
            authority_key: authority.exchange_key(),
            party_key: authority.exchange_key(),
            epoch: 1,
        };
        let (authority_keys, keys) = process_ms(|| {
            let keys =
                parties.iter().map(|party| authority.shared_key(&party.exchange_key(), &binding));
            keys.collect::<Result<Vec<SharedKey>, _>>()
        });
        let keys = keys?;
        let nonces = (0..).map(draw_nonce);
        let keyed: Vec<_> =
            keys.iter().zip(nonces).map(|(key, nonce)| KeyedNonce { key, nonce }).collect();
        let context = context(shape, Vec::new());
        let members = (case.parties - case.gone) as usize;
        let mut sum = MeasuredSum::new(self, context, case)?;
        for (i, keyed) in keyed.iter().take(members).enumerate() {
            let keys = core::slice::from_ref(keyed);
            sum.submit(i, &StepInput { keys, ..StepInput::default() })?;
        }
        let input =
            StepInput { keys: keyed.get(..members).unwrap_or_default(), ..StepInput::default() };
        let (ms, key) = process_ms(|| self.write(KEY, &sum.context, &input, &[], &[]));
        let key = key?;
        sum.figures.ms.party_keys = Some(authority_keys / f64::from(case.parties));
        sum.figures.ms.authority_keys = Some(authority_keys);
        sum.figures.ms.authority_open = Some(ms);
        sum.figures.bytes.authority_up = key.len() as u64;
        sum.figures.message_rounds = self.scheme.info().steps.len();
        sum.open(&[(KEY, key)])
    }

    /// Threshold encryption: one public key, an authority and some holders.
    fn threshold(&mut self, case: &SumCase, shape: SumShape) -> anyhow::Result<SumFigures> {
        let made = self.key(HOLDERS)?;
        let scheme = schemes::threshold_by_id(self.scheme.info().id).context("no such scheme")?;
        let key = scheme.load(&made.public)?;
        let members = case.parties - case.gone;
        let bindings: Vec<_> =
            (0..u64::from(members)).map(|i| ReplyBinding(draw("bench binding", SEED, i))).collect();
        let mut sum = MeasuredSum::new(self, context(shape, made.public.clone()), case)?;
        sum.keeps = true;
        for (i, binding) in bindings.iter().enumerate() {
            let seed = Secret::new(draw("bench reply", SEED, i as u64));
            let state = PartyInput { seed, binding: *binding }.to_state();
            sum.submit(i, &StepInput { state: state.expose(), ..StepInput::default() })?;
            // Only replies with a good proof are added.
            let reply = sum.kept.last().context("no reply")?;
            let (ms, checked) = process_ms(|| key.verify_reply(&shape, binding, reply));
            checked?;
            sum.figures.ms.aggregator_add += ms;
        }
        let replies: u64 = sum.kept.iter().map(|reply| reply.len() as u64).sum();
        let mut answers = Vec::new();
        for (number, share) in (0u64..).zip(&made.shares).take(made.threshold as usize + 1) {
            let input = HolderInput {
                share: Secret::new(share.expose().clone()),
                seed: Secret::new(draw("bench share", SEED, number)),
                bindings: bindings.clone(),
            };
            let state = input.to_state();
            let input = StepInput { state: state.expose(), ..StepInput::default() };
            let step = if number == 0 { KEY } else { SHARE };
            let (ms, bytes) = process_ms(|| self.write(step, &sum.context, &input, &[], &sum.kept));
            let bytes = bytes?;
            let SumFigures { ms: times, bytes: sent, .. } = &mut sum.figures;
            if number == 0 {
                times.authority_open = Some(ms);
                (sent.authority_up, sent.authority_down) = (bytes.len() as u64, replies);
            } else {
                times.holder_open = Some(ms);
                (sent.holder_up, sent.holder_down) = (bytes.len() as u64, replies);
            }
            answers.push((step, bytes));
        }
        sum.keys(&made);
        sum.figures.message_rounds = self.scheme.info().steps.len();
        sum.open(&answers)
    }

    /// Pairwise masks: all parties make keys, and some of them unmask the sum.
    fn masks(&mut self, case: &SumCase, shape: SumShape) -> anyhow::Result<SumFigures> {
        let made = self.key((case.parties, safe_threshold(case.parties, 0)))?;
        let members: Vec<u32> = (1..=case.parties - case.gone).collect();
        let mut sum = MeasuredSum::new(self, context(shape, made.public.clone()), case)?;
        sum.opening.public = with_members(&made.public, &members);
        for (i, share) in made.shares.iter().skip(1).take(members.len()).enumerate() {
            sum.submit(i, &StepInput { state: share.expose(), ..StepInput::default() })?;
        }
        let mut answers = vec![(KEY, Vec::new())];
        for share in made.shares.iter().skip(1).take(made.threshold as usize) {
            let input = StepInput { state: share.expose(), ..StepInput::default() };
            let (ms, bytes) = process_ms(|| self.write(SHARE, &sum.opening, &input, &[], &[]));
            let bytes = bytes?;
            sum.figures.ms.holder_open = Some(ms);
            sum.figures.bytes.holder_up = bytes.len() as u64;
            answers.push((SHARE, bytes));
        }
        sum.keys(&made);
        let key_steps = schemes::keys_by_id(self.scheme.info().id).map_or(0, |k| k.steps().len());
        sum.figures.message_rounds = key_steps + self.scheme.info().steps.len();
        sum.open(&answers)
    }
}

/// Bytes of a message that are made at a time.
const PART_BYTES: usize = 1 << 17;

pub(crate) fn draw_nonce(party: u64) -> Nonce {
    Nonce(draw("bench nonce", SEED, party).first_chunk().copied().unwrap_or_default())
}

pub(crate) fn context(shape: SumShape, public: Vec<u8>) -> SumContext {
    let label = Label(draw("bench label", SEED, 0));
    SumContext { label, shape, suite: PadSuite::Aes256Ctr, public: public.into() }
}

/// A sum that is being taken.
struct MeasuredSum<'a> {
    by: &'a Registered,
    context: SumContext,
    /// The context in which it is opened.
    opening: SumContext,
    bits: u32,
    opener: Option<Box<dyn quorate_crypto::sum::Opener + Send>>,
    members: u32,
    expected: Vec<i64>,
    /// CPU time of each party.
    times: Vec<f64>,
    /// Whether messages are kept for those who read them.
    keeps: bool,
    kept: Vec<Vec<u8>>,
    figures: SumFigures,
}

impl<'a> MeasuredSum<'a> {
    fn new(by: &'a Registered, context: SumContext, case: &SumCase) -> anyhow::Result<Self> {
        let mut figures = SumFigures::default();
        let len = by.scheme.encoded_len(&context.shape, SUBMIT).context("nobody submits")?;
        figures.bytes.party_up = len.total(case.dim).context("too long")?;
        figures.bytes.party_down = case.dim * context.shape.ring.word_bytes() as u64;
        Ok(Self {
            by,
            opening: context.clone(),
            context,
            bits: case.bits,
            opener: None,
            members: case.parties - case.gone,
            expected: vec![0; usize::try_from(case.dim)?],
            times: Vec::new(),
            keeps: false,
            kept: Vec::new(),
            figures,
        })
    }

    fn range(&self) -> Range<u64> {
        0..self.context.shape.dim
    }

    /// Party `i` submits, and the aggregator adds what it sent.
    fn submit(&mut self, i: usize, input: &StepInput<'_>) -> anyhow::Result<()> {
        let mut plain = Vec::new();
        let mut values = Vec::with_capacity(PART_BYTES);
        for (start, part) in (0u64..).step_by(PART_BYTES).zip(self.expected.chunks_mut(PART_BYTES))
        {
            values.clear();
            for (j, sum) in (start..).zip(part) {
                let value = value(self.bits, SEED, i as u64, j);
                *sum = sum.wrapping_add(value);
                values.push(value);
            }
            to_ring(&values, self.context.shape.ring, &mut plain);
        }
        let (ms, message) = process_ms(|| self.by.write(SUBMIT, &self.context, input, &plain, &[]));
        let message = message?;
        self.times.push(ms);
        let (range, members) = (self.range(), self.members);
        let (ms, added) = process_ms(|| -> anyhow::Result<()> {
            let opener = match &mut self.opener {
                Some(opener) => opener,
                none => {
                    let opener = none.insert(self.by.scheme.opener(&self.opening, members)?);
                    opener.begin(range);
                    opener
                }
            };
            Ok(opener.absorb(SUBMIT, &message)?)
        });
        added?;
        self.figures.ms.aggregator_add += ms;
        if self.keeps {
            self.kept.push(message);
        }
        Ok(())
    }

    /// What the making of keys cost one participant.
    fn keys(&mut self, made: &MadeKey) {
        let [authority, party] = made.each_ms;
        let SumFigures { ms, bytes, .. } = &mut self.figures;
        (ms.authority_keys, ms.party_keys) = (Some(authority), Some(party));
        [bytes.keys_up, bytes.keys_down] = made.bytes;
    }

    /// Opens the sum with what authorities and holders gave.
    fn open(mut self, answers: &[(usize, Vec<u8>)]) -> anyhow::Result<SumFigures> {
        let mut opener = self.opener.take().context("nobody submitted")?;
        let word = self.context.shape.ring.word_bytes();
        let mut out = vec![0; self.expected.len() * word];
        let (ms, opened) = process_ms(|| {
            answers.iter().try_for_each(|(step, bytes)| opener.absorb(*step, bytes))?;
            opener.finish(&mut out)
        });
        opened?;
        let mut expected = Vec::with_capacity(out.len());
        to_ring(&self.expected, self.context.shape.ring, &mut expected);
        self.times.sort_by(f64::total_cmp);
        self.figures.ms.party_submit =
            self.times.get(self.times.len() / 2).copied().unwrap_or_default();
        self.figures.ms.aggregator_open = ms;
        self.figures.exact = out == expected;
        Ok(self.figures)
    }
}

impl MeasuredScheme for Registered {
    fn about(&self) -> SchemeInfoRow {
        SchemeInfoRow::of(self.scheme.info())
    }

    fn measure(&mut self, case: &SumCase) -> anyhow::Result<SumFigures> {
        self.sum(case)
    }
}
