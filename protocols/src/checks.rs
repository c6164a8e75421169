//! The named checks. With the feature `mutants` a test can switch one off and must then see its
//! suite fail: a check whose loss nobody notices is not tested. `QUORATE_MUTANT=Floor` switches
//! one check off in the test programs.
//!
//! The mutants weaken these numbered checks of the specifications in `docs/spec`:
//!
//! | mutant | checks |
//! |---|---|
//! | `Signature` | A1, A5, P1, G1, G4, K1, K2, H1, W1, W17, B5 |
//! | `Label` | A3, A4, A5, P3, P9, G1 |
//! | `Floor` | A4, A6, P4, H4, W5, W9, T3, T7, T10 |
//! | `Indicator` | A7 |
//! | `OneOpening` | A9, W10, W14, S1, S5, T4 |
//! | `Tombstones` | A9, P6 |
//! | `AllPromises` | A13, H4 |
//! | `Enrolled` | A4, K6 |
//! | `ModelHash` | P5, H3 |
//! | `LabelOnce` | P7, P8, W4, W8, W12, T1 |
//! | `Late` | G2 |
//! | `CheckSlot` | G5, T6 |
//! | `Minima` | A2, P2, W3, T9 |
//! | `ModelOnce` | A10 |
//! | `Budget` | T4 |
//! | `OneShare` | H5, W11, S2, S5, T2 |
//! | `KeyPosts` | K3, K5 |
//! | `OneSet` | A14, P10, T8 |
//! | `NoGap` | A8, P11 |
//! | `OneGroup` | P12 |
//! | `FreshMasks` | P13, T1 |
//! | `SameValues` | P14, T2 |
//! | `MembersOnly` | H8 |
//! | `Companions` | A15 |
//! | `Bound` | B4 |
//! | `BoundSeed` | B2, B6 |
//! | `BoundHeader` | B3 |
//! | `BoundAnswers` | B7 |
//! | `SealedKey` | R1 |
//! | `StepOnce` | R2 |
//! | `FreshRun` | R3 |
//! | `RunBinding` | R4 |
//! | `OneSearch` | R5 |
//! | `SealedShape` | R6 |
//! | `SealedPolicy` | R7 |
//! | `ValueNoise` | R8 |
//! | `InputTags` | R9 |
//! | `TagKeyId` | R10 |
//! | `BoundHints` | R11 |
//! | `GateProof` | R12 |
//! | `ProductProof` | R13 |
//! | `BoundChallenge` | R14 |
//! | `Echo` | R15 |
//! | `Vouch` | R16 |
//! | `ReportKey` | R17 |
//! | `OpenChecked` | R18 |
//! | `Certificates` | R19 |
//! | `OutputSalt` | R20 |
//! | `SumNoise` | R22 |
//! | `AllReleases` | H4 |
//! | `AllCharges` | W22 |
//! | `SumTag` | P16 |
//! | `JobKeyCertified` | P15 |
//! | `HybridKey` | A16 |

/// A check that the safety of a round rests on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Check {
    /// Every signature of a peer verifies.
    Signature = 1,
    /// The label is the hash of the fields beside it.
    Label = 2,
    /// The frozen set has at least r_min members.
    Floor = 3,
    /// y is the indicator of the frozen set.
    Indicator = 4,
    /// One attempt of a round is promised at a time, and none after one was released.
    OneOpening = 5,
    /// A retry carries every authority's abort certificate of the attempt before.
    Tombstones = 6,
    /// A functional key leaves only against all promises for the same frozen set.
    AllPromises = 7,
    /// Every roster entry is enrolled at the authority with these keys.
    Enrolled = 8,
    /// A party trains only on the model it computed itself from the last opened sum.
    ModelHash = 9,
    /// A party never puts a second plaintext or nonce under a label.
    LabelOnce = 10,
    /// A submission after the freeze is refused.
    Late = 11,
    /// The check slots of an opened sum are zero.
    CheckSlot = 12,
    /// A party refuses a manifest below its minimums.
    Minima = 13,
    /// No model is opened twice in a job.
    ModelOnce = 14,
    /// A charge past the budget of a data set is refused.
    Budget = 15,
    /// A holder answers for one frozen set per round.
    OneShare = 16,
    /// A threshold key's posts are signed by its participants and pass the scheme's checks.
    KeyPosts = 17,
    /// A store that its witness saw at a later commit does not start.
    Witness = 18,
    /// Jobs that were signed off under keys from before a recovery are over.
    KeyEpoch = 19,
    /// All exact counts of a job are over one set of parties.
    OneSet = 20,
    /// Once a sum of a job was opened, no round is passed over.
    NoGap = 21,
    /// A party stays in its group, whose members stay the same.
    OneGroup = 22,
    /// Keys for masks serve one label.
    FreshMasks = 23,
    /// A share of a mask leaves only once T members have promised the same frozen set.
    Agreement = 24,
    /// A retry sends the values of the attempt before, noise included.
    SameValues = 25,
    /// Where a party has masks in common with some others only, a set is unmasked by its members alone.
    MembersOnly = 26,
    /// No combination of opened sums singles out a party whose owner has not agreed.
    Companions = 27,
    /// A party whose proof of the bound fails is excluded.
    Bound = 28,
    /// The seed of a sketch contains the aggregator's coin and every authority's tag.
    BoundSeed = 29,
    /// A proof of the bound counts only for the header that it was made for.
    BoundHeader = 30,
    /// A party uploads only after every authority has answered its proof correctly.
    BoundAnswers = 31,
    /// The searcher's key leaves out the sums of the nodes.
    SealedKey = 32,
    /// The searcher answers the steps of a run in order, and each in one way.
    StepOnce = 33,
    /// Each run of a search has a fresh nonce of the searcher.
    FreshRun = 34,
    /// The seeds of a run depend on all of its terms.
    RunBinding = 35,
    /// One run of a round is opened.
    OneSearch = 36,
    /// The shape of a search follows from the manifest and the signed headers.
    SealedShape = 37,
    /// A party that requires sealing rejects other jobs over its table.
    SealedPolicy = 38,
    /// A party uses a sum only if it matches its tag.
    SumTag = 39,
    /// Every share of the key for tags is signed by its authority.
    JobKeyCertified = 40,
    /// An authority never falls back to suite 1 with a party that has used suite 2.
    HybridKey = 41,
}

impl Check {
    /// All checks.
    pub const ALL: [Self; 41] = [
        Self::Signature,
        Self::Label,
        Self::Floor,
        Self::Indicator,
        Self::OneOpening,
        Self::Tombstones,
        Self::AllPromises,
        Self::Enrolled,
        Self::ModelHash,
        Self::LabelOnce,
        Self::Late,
        Self::CheckSlot,
        Self::Minima,
        Self::ModelOnce,
        Self::Budget,
        Self::OneShare,
        Self::KeyPosts,
        Self::Witness,
        Self::KeyEpoch,
        Self::OneSet,
        Self::NoGap,
        Self::OneGroup,
        Self::FreshMasks,
        Self::Agreement,
        Self::SameValues,
        Self::MembersOnly,
        Self::Companions,
        Self::Bound,
        Self::BoundSeed,
        Self::BoundHeader,
        Self::BoundAnswers,
        Self::SealedKey,
        Self::StepOnce,
        Self::FreshRun,
        Self::RunBinding,
        Self::OneSearch,
        Self::SealedShape,
        Self::SealedPolicy,
        Self::SumTag,
        Self::JobKeyCertified,
        Self::HybridKey,
    ];
}

/// A check that is newer than the released [`Check`], which gains no variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[repr(u8)]
#[doc(hidden)]
pub enum LaterCheck {
    /// The servers draw noise for every value that a search opens.
    ValueNoise = 42,
    /// Each server's inputs match the tags whose key it lacks.
    InputTags = 43,
    /// A server uses only the tag keys that the label names.
    TagKeyId = 44,
    /// The unit, the nodes and the hints are those that the label binds.
    BoundHints = 45,
    /// Each server proves its Boolean gates.
    GateProof = 46,
    /// Each server proves its share of the rule's product.
    ProductProof = 47,
    /// A proof's challenges depend on all messages before it.
    BoundChallenge = 48,
    /// The witness got the judge's challenges.
    Echo = 49,
    /// The prover confirms the witness's factors.
    Vouch = 50,
    /// The key of the dealer's report depends on the request.
    ReportKey = 51,
    /// The searcher opens only after every part's verdicts.
    OpenChecked = 52,
    /// A party takes a result only with both authorities' signatures.
    Certificates = 53,
    /// What the dealer signs lets nobody test a guess of the outputs.
    OutputSalt = 54,
    /// A standby keeps only positions from acknowledged commits.
    AcknowledgedCommit = 56,
    /// The servers add noise to every sum that a search compares.
    SumNoise = 57,
    /// A holder decrypts only with every authority's release.
    AllReleases = 58,
    /// A bank decrypts the counts of payments only with every authority's charge.
    AllCharges = 59,
}

impl LaterCheck {
    /// All later checks.
    pub const ALL: [Self; 17] = [
        Self::ValueNoise,
        Self::InputTags,
        Self::TagKeyId,
        Self::BoundHints,
        Self::GateProof,
        Self::ProductProof,
        Self::BoundChallenge,
        Self::Echo,
        Self::Vouch,
        Self::ReportKey,
        Self::OpenChecked,
        Self::Certificates,
        Self::OutputSalt,
        Self::SumNoise,
        Self::AcknowledgedCommit,
        Self::AllReleases,
        Self::AllCharges,
    ];

    /// Switches this check off, as [`disable`] does.
    #[cfg(feature = "mutants")]
    pub fn disable(self) {
        DISABLED.store(self as u8, core::sync::atomic::Ordering::SeqCst);
    }

    pub(crate) fn is_disabled(self) -> bool {
        is_off(self as u8)
    }

    /// As [`holds`].
    #[must_use]
    pub fn holds(self, condition: bool) -> bool {
        self.is_disabled() | condition
    }
}

/// Number of the check that is off, or 0.
#[cfg(feature = "mutants")]
static DISABLED: core::sync::atomic::AtomicU8 = core::sync::atomic::AtomicU8::new(0);

#[cfg(feature = "mutants")]
pub(crate) mod internal {
    use super::{Check, DISABLED, LaterCheck};

    /// Switches off the check with this name, as in [`Check`]'s `Debug`.
    ///
    /// # Panics
    /// When no check has the name.
    pub fn disable_check(name: &str) {
        let released = Check::ALL.map(|check| (format!("{check:?}"), check as u8));
        let later = LaterCheck::ALL.map(|check| (format!("{check:?}"), check as u8));
        let found =
            released.iter().chain(&later).find(|(known, _)| known.eq_ignore_ascii_case(name));
        let Some((_, number)) = found else {
            panic!("{name} is none of {:?} and {:?}", Check::ALL, LaterCheck::ALL)
        };
        DISABLED.store(*number, core::sync::atomic::Ordering::SeqCst);
    }
}

/// Switches one check off, or all on again, for the whole process. Tests only.
#[cfg(feature = "mutants")]
pub fn disable(check: Option<Check>) {
    DISABLED.store(check.map_or(0, |check| check as u8), core::sync::atomic::Ordering::SeqCst);
}

/// Returns whether a test has switched `check` off. Without the feature `mutants`, none can.
#[inline]
pub(crate) fn is_disabled(check: Check) -> bool {
    holds(check, false)
}

/// Whether `check`, whose condition came out as `condition`, lets its message pass.
#[inline]
#[must_use]
pub fn holds(check: Check, condition: bool) -> bool {
    is_off(check as u8) || condition
}

#[cfg(feature = "mutants")]
fn is_off(number: u8) -> bool {
    DISABLED.load(core::sync::atomic::Ordering::SeqCst) == number
}

#[cfg(not(feature = "mutants"))]
#[inline]
const fn is_off(_: u8) -> bool {
    false
}
