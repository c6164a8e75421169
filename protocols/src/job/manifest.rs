//! A job's manifest: everything that is fixed before its first round, and hashed into every label.

use quorate_crypto::fe::pad::Pad;
use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::keys::{ExchangeKey, Identity, VerifyKey};
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::sum::{PadSuite, Ring, SumScheme as _};
use serde::{Deserialize, Serialize};

use crate::policy::{Charge, NoiseSpec};
use crate::wire::{Name, encode};
use crate::workload::{DEFAULT_CODE, Workload};

/// Version of manifests this build writes and reads.
pub const MANIFEST_VERSION: u16 = 2;
/// Most authorities of one job.
pub const MAX_AUTHORITIES: usize = 4;
/// Most parties of one round.
pub const MAX_PARTIES: u32 = 1024;

/// One key authority as a manifest names it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuthorityKey {
    /// Its id.
    pub name: Name,
    /// Epoch of its keys.
    pub epoch: u32,
    /// Its signature key.
    pub verify: VerifyKey,
    /// Its key for key agreement.
    pub exchange: ExchangeKey,
}

impl AuthorityKey {
    /// The public half of an authority's keys.
    #[must_use]
    pub fn of(name: &Name, epoch: u32, keys: &Identity) -> Self {
        let (verify, exchange) = (keys.verify_key(), keys.exchange_key());
        Self { name: name.clone(), epoch, verify, exchange }
    }
}

/// How long things take. The aggregator's clock decides; authorities only refuse by theirs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deadlines {
    /// Time for parties to train and submit, from the opening of a round, in milliseconds.
    pub collect_ms: u64,
    /// Once the floor is reached, how long stragglers are still waited for, in milliseconds.
    pub grace_ms: u64,
    /// After a round's deadline, how long authorities still promise, in milliseconds.
    pub key_ms: u64,
    /// Attempts of one round before the job fails.
    pub max_attempts: u16,
}

/// Differential privacy of a job.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Privacy {
    /// No noise: the opened sums are exact.
    None,
    /// Every party adds its share of the noise.
    Noise(NoiseSpec),
}

impl Privacy {
    /// The noise, if there is any.
    #[must_use]
    pub const fn noise(&self) -> Option<&NoiseSpec> {
        match self {
            Self::None => None,
            Self::Noise(noise) => Some(noise),
        }
    }
}

/// The key holders of a threshold job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ThresholdSpec {
    /// N, parties that hold a share of the key: the first by name of those that are there.
    pub holders: u32,
    /// T, those needed to open, besides the authority; over c.
    pub threshold: u32,
}

/// The longest title of a job.
pub const MAX_TITLE_BYTES: usize = 200;

/// All that is fixed before round 0.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Manifest {
    /// [`MANIFEST_VERSION`], unless it marks the edition of a vertical job, or that each party adds the whole noise.
    pub version: u16,
    /// Tenant of the deployment.
    pub tenant: Name,
    /// For people; at most 200 bytes.
    pub title: String,
    /// Random: two jobs are never the same.
    pub salt: [u8; 16],
    /// The aggregator's signature key.
    pub aggregator: VerifyKey,
    /// 1 to 4 authorities, all needed to open, sorted by name.
    pub authorities: Vec<AuthorityKey>,
    /// Registered protocol.
    pub protocol: u16,
    /// Registered scheme.
    pub scheme: u16,
    /// Pad generator.
    pub suite: PadSuite,
    /// Ring of the sums.
    pub ring: Ring,
    /// Code of reals.
    pub code: FixedPoint,
    /// Most parties of one round: n in every overflow bound.
    pub max_parties: u32,
    /// Replies wanted.
    pub quorum: u32,
    /// Honest contributors that must stand behind an opened sum; at least 2.
    pub k_min: u32,
    /// c, colluders tolerated among the parties.
    pub colluders: u32,
    /// Key holders; in threshold protocols only.
    pub threshold: Option<ThresholdSpec>,
    /// Noise.
    pub privacy: Privacy,
    /// Always `false`. Parties verify totals without a setting, because earlier versions reject this one.
    pub verified_sum: bool,
    /// Time limits.
    pub deadlines: Deadlines,
    /// What is summed.
    pub workload: Workload,
}

impl Manifest {
    /// A job with nothing special: two parties, sums in the clear under `pad`, no noise. Simulators and benches
    /// begin with it and set what they look at; a service makes manifests from what people ask for.
    #[must_use]
    pub fn plain(
        tenant: Name,
        aggregator: VerifyKey,
        authorities: Vec<AuthorityKey>,
        protocol: u16,
        workload: Workload,
    ) -> Self {
        Self {
            version: MANIFEST_VERSION,
            tenant,
            title: String::new(),
            salt: [0; 16],
            aggregator,
            authorities,
            protocol,
            scheme: Pad.info().id,
            suite: PadSuite::Aes256Ctr,
            ring: Ring::Z64,
            code: DEFAULT_CODE,
            max_parties: 2,
            quorum: 2,
            k_min: 2,
            colluders: 0,
            threshold: None,
            privacy: Privacy::None,
            verified_sum: false,
            deadlines: Deadlines {
                collect_ms: 8_000,
                grace_ms: 2_000,
                key_ms: 60_000,
                max_attempts: 3,
            },
            workload,
        }
    }

    /// The job's id: a hash of all fields.
    #[must_use]
    pub fn hash(&self) -> Hash {
        hash_parts("quorate/manifest/2", &[&encode(self)])
    }

    /// r_min = max(quorum, k_min + c): fewer replies open nothing. Where groups of parties have sums of their own, the
    /// quorum is that of the job; each has c + 3 parties, since of two each would learn the other's values.
    #[must_use]
    pub fn floor(&self) -> u32 {
        match self.workload.groups() {
            0 | 1 => self.quorum.max(self.k_min.saturating_add(self.colluders)),
            _ => self.k_min.max(3).saturating_add(self.colluders),
        }
    }

    /// h = r_min - c - 1, the honest parties that hide one more. They divide shared noise.
    #[must_use]
    pub fn noise_divisor(&self) -> u32 {
        self.floor().saturating_sub(self.colluders).saturating_sub(1)
    }

    /// The authority of this name.
    #[must_use]
    pub fn authority(&self, name: &Name) -> Option<&AuthorityKey> {
        self.authorities.iter().find(|authority| authority.name == *name)
    }

    /// The charge of a round, if the job adds noise.
    #[must_use]
    pub fn charge(&self, round: u32) -> Option<Charge> {
        let noise = self.charged_noise().filter(|_| self.workload.is_charged(round));
        noise.map(|noise| Charge { job: self.hash(), round, noise })
    }

    /// Returns what a party must have paid before it uploads in a round. A ledger takes each charge only once.
    ///
    /// # Security
    /// The uncharged round costs a row as much as all earlier ones, which a new or restored store may have missed.
    #[doc(hidden)]
    #[must_use]
    pub fn list_upload_charges(&self, round: u32) -> Vec<Charge> {
        let first = if self.workload.is_charged(round) { round } else { 0 };
        (first..=round).filter_map(|paid| self.charge(paid)).collect()
    }

    /// Returns the noise as budgets record it. They only tell Gaussian noise, which allows a tighter
    /// epsilon, from any other, such as the exponential mechanism of private trees.
    pub(crate) fn charged_noise(&self) -> Option<NoiseSpec> {
        let mut noise = self.privacy.noise()?.clone();
        if self.workload.has_private_trees() {
            noise.mechanism = crate::policy::Mechanism::Laplace;
        }
        Some(noise)
    }
}
