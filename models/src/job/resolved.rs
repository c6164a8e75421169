//! Implements a resolved job, and the manifest that follows from it.

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::keys::VerifyKey;
use quorate_crypto::schemes;
use quorate_crypto::sum::{Family, PadSuite, Ring, SchemeInfo};
use quorate_protocols::internal::are_weak_parameters_allowed;
use quorate_protocols::job::{
    AuthorityKey, Deadlines, MANIFEST_VERSION, Manifest, Privacy, ThresholdSpec,
};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{DEFAULT_CODE, JobTerms, Workload};
use quorate_protocols::{fedv, hybrid_alpha, masking, proved_bound, pv4fad, sealed, threshold};

use super::spec::JobSpec;
use crate::schema_file::inference::identifiers::refuse_identifiers;

/// A job with one workload, in which every default is chosen.
#[derive(Clone, Debug)]
pub struct Job {
    /// The keys outside the workload.
    pub(crate) general: JobSpec,
    pub(crate) workload: Workload,
    pub(crate) proves_bound: bool,
    /// Its `vertical_edition`, which is 1 for other jobs.
    pub(crate) vertical_edition: u8,
    /// Whether each party adds the whole noise, and not a share.
    pub(crate) has_whole_noise: bool,
}

impl Job {
    /// Returns what the job computes.
    #[must_use]
    pub const fn workload(&self) -> &Workload {
        &self.workload
    }

    /// Returns the most parties of a round.
    #[must_use]
    pub const fn max_parties(&self) -> u32 {
        self.general.max_parties
    }

    /// Rejects a schema that names people or accounts, so that it need not be sent to find out.
    ///
    /// # Errors
    /// As [`refuse_identifiers`]. [`Job::into_manifest`] reports all other faults.
    pub fn check_values(&self) -> Result<(), Rejection> {
        refuse_identifiers(&self.workload)
    }

    /// Returns the manifest for these authorities, in any order; `salt` is fresh randomness.
    ///
    /// # Errors
    /// [`Code::BadManifest`] with the setting that is wrong.
    pub fn into_manifest(
        self,
        tenant: Name,
        aggregator: VerifyKey,
        mut authorities: Vec<AuthorityKey>,
        salt: [u8; 16],
    ) -> Result<Manifest, Rejection> {
        self.check_values()?;
        let Self { general: keys, workload, proves_bound, vertical_edition, has_whole_noise } =
            self;
        let quorum = match keys.quorum {
            0 if workload.is_of_all() || keys.robust.is_some_and(|robust| robust.groups > 1) => {
                keys.max_parties
            }
            0 => {
                return Err(reject(
                    "quorum is missing; set it to the number of parties that must submit",
                ));
            }
            quorum => quorum,
        };
        let workload = settle_workload(&keys, workload, quorum)?;
        let scheme = find_scheme(&keys.scheme)?;
        let suite = match keys.pad_cipher.as_str() {
            "aes-256-ctr" => PadSuite::Aes256Ctr,
            "chacha20" => PadSuite::ChaCha20,
            other => {
                return Err(reject(format!(
                    "pad_cipher {other:?} is unknown; choose aes-256-ctr or chacha20"
                )));
            }
        };
        let ring = match keys.modulus_bits {
            32 => Ring::Z32,
            64 => Ring::Z64,
            other => return Err(reject(format!("modulus_bits is {other}; it must be 32 or 64"))),
        };
        authorities.sort_by(|a, b| a.name.cmp(&b.name));
        // A scoring job costs nothing, and needs only the authority with the model's tally.
        if matches!(&workload, Workload::Payments(spec) if spec.only_scores()) {
            authorities.truncate(1);
        }
        let has_several = authorities.len() > 1;
        let threshold = choose_holders(&keys, &workload, scheme, quorum)?;
        let quorum = match (scheme.family, threshold) {
            // So many have to unmask a sum, whatever the quorum.
            (Family::PairwiseMasking, Some(openers)) => quorum.max(openers.threshold),
            _ => quorum,
        };
        let protocol = match (scheme.family, &workload) {
            (Family::Threshold, Workload::Payments(_)) if has_several => {
                pv4fad::SEVERAL_AUTHORITIES_ID
            }
            (Family::Threshold, Workload::Payments(_)) => pv4fad::PROTOCOL_ID,
            (Family::Threshold, _) if has_several => threshold::SEVERAL_AUTHORITIES_ID,
            (Family::Threshold, _) => threshold::PROTOCOL_ID,
            (Family::PairwiseMasking, _) => masking::PROTOCOL_ID,
            _ if proves_bound => proved_bound::PROTOCOL_ID,
            _ if workload.is_sealed() => sealed::find_protocol(&workload),
            (_, Workload::Vertical(_)) => fedv::PROTOCOL_ID,
            _ => hybrid_alpha::PROTOCOL_ID,
        };
        let privacy = match keys.privacy {
            Some(table) => Privacy::Noise(table.into_noise(&workload, keys.frac_bits)?),
            None => Privacy::None,
        };
        let mut manifest = Manifest {
            version: match vertical_edition {
                2 => Manifest::SECOND_VERTICAL_EDITION,
                3 => Manifest::THIRD_VERTICAL_EDITION,
                4 => Manifest::FOURTH_VERTICAL_EDITION,
                5 => Manifest::FIFTH_VERTICAL_EDITION,
                _ if has_whole_noise => Manifest::WHOLE_NOISE_VERSION,
                _ => MANIFEST_VERSION,
            },
            tenant,
            title: keys.title,
            salt,
            aggregator,
            authorities,
            protocol,
            scheme: scheme.id,
            suite,
            ring,
            code: FixedPoint { frac_bits: keys.frac_bits, clip: keys.clip },
            max_parties: keys.max_parties,
            quorum,
            k_min: keys.k_min,
            colluders: keys.colluders,
            threshold,
            privacy,
            verified_sum: false,
            deadlines: Deadlines {
                collect_ms: millis("round_timeout_seconds", keys.round_timeout_seconds)?,
                grace_ms: millis("straggler_grace_seconds", keys.straggler_grace_seconds)?,
                key_ms: millis("key_seconds", keys.key_seconds)?,
                max_attempts: keys.max_attempts,
            },
            workload,
        };
        // With two parties behind exact counts each would learn the rows of the other.
        let least = keys.colluders.saturating_add(3);
        if manifest.shows_lone_party() && keys.max_parties >= least {
            manifest.quorum = least;
        }
        manifest.check_new()?;
        for round in manifest.workload.distinct_rounds() {
            let fitted = schemes::fit_to_shape(manifest.sum_scheme()?, &manifest.shape(round)?);
            manifest.scheme = fitted.info().id;
        }
        Ok(manifest)
    }
}

pub(super) fn reject(why: impl Into<String>) -> Rejection {
    Rejection::new(Code::BadManifest, why.into())
}

/// Returns the workload with the general keys that change it.
fn settle_workload(keys: &JobSpec, workload: Workload, quorum: u32) -> Result<Workload, Rejection> {
    // Exact sums of second derivatives are of all parties, and of three or more.
    let allows_newton = quorum == keys.max_parties
        && keys.max_parties > keys.colluders.saturating_add(2)
        && keys.privacy.is_none()
        && (FixedPoint { frac_bits: keys.frac_bits, clip: keys.clip }) == DEFAULT_CODE;
    let held_out_permille = held_out_permille(keys, &workload)?;
    let has_noise = keys.privacy.is_some();
    let fair = keys.fair.clone();
    let (parties, robust) = (keys.max_parties, keys.robust);
    let terms = JobTerms { parties, held_out_permille, has_noise, allows_newton, fair, robust };
    let workload = workload.settled(&terms);
    if keys.robust.is_some() && !workload.is_robust() {
        let why = "robust requires averaged weights; use [train] without steps, \
                   validation_fraction and fair";
        return Err(reject(why));
    }
    if keys.fair.is_some() && !workload.is_fair() {
        let why = "fair requires averaged weights; use [train] without validation_fraction, \
                   and measure the model with [evaluate]";
        return Err(reject(why));
    }
    Ok(workload)
}

fn list_served_schemes(is_wanted: impl Fn(&SchemeInfo) -> bool) -> String {
    let served = schemes::all().iter().map(|scheme| scheme.info()).filter(|info| info.served);
    served.filter(|info| is_wanted(info)).map(|info| info.name).collect::<Vec<_>>().join(", ")
}

fn find_scheme(name: &str) -> Result<&'static SchemeInfo, Rejection> {
    let is_allowed = |info: &&SchemeInfo| {
        info.served || (are_weak_parameters_allowed() && info.family == Family::Threshold)
    };
    schemes::by_name(name).map(|scheme| scheme.info()).filter(is_allowed).ok_or_else(|| {
        reject(format!(
            "scheme {name:?} is unknown; choose one of: {}",
            list_served_schemes(|_| true)
        ))
    })
}

/// Returns how many parties hold shares of a key or of masks, and how many of them open a sum.
fn choose_holders(
    keys: &JobSpec,
    workload: &Workload,
    scheme: &SchemeInfo,
    quorum: u32,
) -> Result<Option<ThresholdSpec>, Rejection> {
    match (scheme.family, keys.threshold) {
        (Family::Threshold, table) => {
            let mut table = table.unwrap_or_default();
            if let Workload::Payments(spec) = workload {
                // Every bank holds a share.
                table.holders.get_or_insert(u32::try_from(spec.banks.len()).unwrap_or(u32::MAX));
            }
            let floor = quorum.max(keys.k_min.saturating_add(keys.colluders));
            Ok(Some(table.into_spec(floor, keys.colluders)))
        }
        (_, Some(_)) => Err(reject(format!(
            "[threshold]: scheme {} has no key holders; remove the table or choose one of: {}",
            scheme.name,
            list_served_schemes(|info| info.family == Family::Threshold)
        ))),
        (Family::PairwiseMasking, None) => {
            Ok(Some(masking::openers(keys.max_parties, keys.colluders)))
        }
        (_, None) => Ok(None),
    }
}

/// The share of rows that is held out, in thousandths.
fn held_out_permille(keys: &JobSpec, workload: &Workload) -> Result<Option<u16>, Rejection> {
    let Some(share) = keys.validation_fraction else { return Ok(None) };
    let cure = match workload.held_out_fault() {
        Some(cure) => cure,
        None if keys.privacy.is_some() && !workload.has_private_trees() => "remove it",
        None if !(0.01..=0.5).contains(&share) => {
            return Err(reject(format!(
                "validation_fraction is {share}; choose one from 0.01 to 0.5"
            )));
        }
        None => {
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "from 10 to 500"
            )]
            return Ok(Some((share * 1000.0).round() as u16));
        }
    };
    let why = "validation_fraction requires averaged weights or boosted trees, without noise from the parties";
    Err(reject(format!("{why}; {cure}")))
}

/// Seconds, with fractions, as whole milliseconds; the manifest's own check bounds them.
fn millis(what: &str, seconds: f64) -> Result<u64, Rejection> {
    let ms = (seconds * 1000.0).round();
    if !(0.0..1e12).contains(&ms) {
        return Err(Rejection::new(
            Code::BadManifest,
            format!("{what} is {seconds}; it must be from 0 to 30 days"),
        ));
    }
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "whole, not negative and below 10^12"
    )]
    Ok(ms as u64)
}
