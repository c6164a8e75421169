//! Implements [`JobSettings`], the one home of a job's settings, and the manifest that follows from them.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::keys::VerifyKey;
use quorate_crypto::schemes;
use quorate_crypto::sum::{Family, PadSuite, Ring};
use quorate_protocols::job::{AuthorityKey, Deadlines, MANIFEST_VERSION, Manifest, Privacy};
use quorate_protocols::masking;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::{self, Name};
use quorate_protocols::workload::{DEFAULT_CODE, JobTerms, Workload};

use super::spec::{JobSpec, has_newer_table, one_workload_required, packed};
use crate::learn::identifiers::refuse_identifiers;

/// The value of `scheme` that stands for `pad` with `prove_bound`. Aggregators from before that key reject it.
pub(super) const BOUNDED_SCHEME: &str = "pad-bounded";

/// All settings of a job. Job files and the released [`JobSpec`] convert into it, and a new setting is a new field.
pub(super) struct JobSettings {
    /// The keys that [`JobSpec`] has a field for. `scheme` names a real scheme.
    pub(super) keys: JobSpec,
    pub(super) proves_bound: bool,
    /// The workload, if no table of `keys` can hold it.
    pub(super) workload: Option<Workload>,
}

impl From<JobSpec> for JobSettings {
    fn from(mut keys: JobSpec) -> Self {
        let proves_bound = keys.scheme == BOUNDED_SCHEME;
        if proves_bound {
            "pad".clone_into(&mut keys.scheme);
        }
        Self { keys, proves_bound, workload: None }
    }
}

impl JobSpec {
    /// The manifest of a new job of these authorities, in any order; `salt` is fresh randomness.
    ///
    /// # Errors
    /// [`Code::BadManifest`] with the setting that is wrong.
    pub fn into_manifest(
        self,
        tenant: Name,
        aggregator: VerifyKey,
        authorities: Vec<AuthorityKey>,
        salt: [u8; 16],
    ) -> Result<Manifest, Rejection> {
        JobSettings::from(self).into_manifest(tenant, aggregator, authorities, salt)
    }

    /// Rejects a job whose schema names people or accounts, so that the schema need not be sent to find out.
    ///
    /// # Errors
    /// [`Code::BadManifest`], as [`refuse_identifiers`] has it. [`JobSpec::into_manifest`] reports all other faults.
    pub fn check_values(&self) -> Result<(), Rejection> {
        take_workload(&mut self.clone(), None)
            .map_or(Ok(()), |workload| refuse_identifiers(&workload))
    }
}

impl JobSettings {
    /// Sets the workload that no released table can hold.
    pub(super) fn set_workload(&mut self, workload: Workload) -> Result<(), Rejection> {
        if self.keys.next.is_some() || self.workload.replace(workload).is_some() {
            return Err(Rejection::new(Code::BadManifest, one_workload_required()));
        }
        Ok(())
    }

    /// Returns the released form, which carries the proof in `scheme` and a newer workload in `next`. No further setting may
    /// travel this way: a job with such a setting must be rejected here.
    pub(super) fn into_spec(self) -> JobSpec {
        let Self { mut keys, proves_bound, workload } = self;
        if proves_bound {
            BOUNDED_SCHEME.clone_into(&mut keys.scheme);
        }
        JobSpec { next: workload.as_ref().map(packed).or(keys.next), ..keys }
    }

    pub(super) fn into_manifest(
        self,
        tenant: Name,
        aggregator: VerifyKey,
        mut authorities: Vec<AuthorityKey>,
        salt: [u8; 16],
    ) -> Result<Manifest, Rejection> {
        let bad = |why: String| Rejection::new(Code::BadManifest, why);
        let Self { mut keys, proves_bound, workload } = self;
        let workload = take_workload(&mut keys, workload)?;
        refuse_identifiers(&workload)?;
        let quorum = match keys.quorum {
            0 if workload.is_of_all() || keys.robust.is_some_and(|own| own.groups > 1) => {
                keys.max_parties
            }
            0 => {
                return Err(bad(
                    "quorum is missing; set it to the number of parties that must submit"
                        .to_owned(),
                ));
            }
            quorum => quorum,
        };
        // Exact sums of second derivatives are of all parties, and of three or more.
        let allows_newton = quorum == keys.max_parties
            && keys.max_parties > keys.colluders.saturating_add(2)
            && keys.privacy.is_none()
            && (FixedPoint { frac_bits: keys.frac_bits, clip: keys.clip }) == DEFAULT_CODE;
        let held_out_permille = held_out_permille(&keys, &workload)?;
        let has_noise = keys.privacy.is_some();
        let fair = keys.fair.clone();
        let (parties, robust) = (keys.max_parties, keys.robust);
        let terms = JobTerms { parties, held_out_permille, has_noise, allows_newton, fair, robust };
        let workload = workload.settled(&terms);
        if keys.robust.is_some() && !workload.is_robust() {
            let why = "robust requires averaged weights; use [train] without steps, validation_fraction and fair";
            return Err(bad(why.to_owned()));
        }
        if keys.fair.is_some() && !workload.is_fair() {
            let why = "fair requires averaged weights; use [train] without validation_fraction, and measure the model with [evaluate]";
            return Err(bad(why.to_owned()));
        }
        let served = || schemes::all().iter().filter(|scheme| scheme.info().served);
        let named = schemes::by_name(&keys.scheme).filter(|scheme| {
            let info = scheme.info();
            info.served || (cfg!(feature = "testkit") && info.family == Family::Threshold)
        });
        let scheme = named.ok_or_else(|| {
            let known: Vec<&str> = served().map(|scheme| scheme.info().name).collect();
            bad(format!("scheme {:?} is unknown; choose one of: {}", keys.scheme, known.join(", ")))
        })?;
        let suite = match keys.suite.as_str() {
            "aes-256-ctr" => PadSuite::Aes256Ctr,
            "chacha20" => PadSuite::ChaCha20,
            other => {
                return Err(bad(format!(
                    "pad_cipher {other:?} is unknown; choose aes-256-ctr or chacha20"
                )));
            }
        };
        let ring = match keys.ring {
            32 => Ring::Z32,
            64 => Ring::Z64,
            other => return Err(bad(format!("modulus_bits is {other}; it must be 32 or 64"))),
        };
        authorities.sort_by(|a, b| a.name.cmp(&b.name));
        let info = scheme.info();
        let openers = (info.family == Family::PairwiseMasking)
            .then(|| masking::openers(keys.max_parties, keys.colluders));
        // So many have to unmask a sum, whatever the quorum.
        let quorum = quorum.max(openers.map_or(0, |spec| spec.threshold));
        let (protocol, threshold) = match (info.family, keys.threshold) {
            (Family::Threshold, table) => {
                if let [_, _, ..] = authorities.as_slice() {
                    return Err(bad(format!(
                        "scheme {} supports only one authority, but this aggregator uses {}; create the job on an aggregator \
                         with one authority",
                        info.name,
                        authorities.len()
                    )));
                }
                let floor = quorum.max(keys.k_min.saturating_add(keys.colluders));
                let mut table = table.unwrap_or_default();
                let protocol = match &workload {
                    Workload::Payments(spec) => {
                        // Every bank holds a share.
                        let banks = u32::try_from(spec.banks.len()).unwrap_or(u32::MAX);
                        table.holders = table.holders.or(Some(banks));
                        quorate_protocols::pv4fad::PROTOCOL_ID
                    }
                    _ => quorate_protocols::threshold::PROTOCOL_ID,
                };
                (protocol, Some(table.into_spec(floor, keys.colluders)))
            }
            (Family::PairwiseMasking, None) => (masking::PROTOCOL_ID, openers),
            (_, Some(_)) => {
                let schemes = served().filter(|scheme| scheme.info().family == Family::Threshold);
                let names: Vec<&str> = schemes.map(|scheme| scheme.info().name).collect();
                return Err(bad(format!(
                    "[threshold]: scheme {} has no key holders; remove the table or choose one of: {}",
                    info.name,
                    names.join(", ")
                )));
            }
            (_, None) if workload.is_sealed() && !proves_bound => {
                (quorate_protocols::sealed::PROTOCOL_ID, None)
            }
            (_, None) if proves_bound => (quorate_protocols::proved_bound::PROTOCOL_ID, None),
            (_, None) if matches!(workload, Workload::Vertical(_)) => {
                (quorate_protocols::fedv::PROTOCOL_ID, None)
            }
            (_, None) => (quorate_protocols::hybrid_alpha::PROTOCOL_ID, None),
        };
        let privacy = match keys.privacy {
            Some(table) => Privacy::Noise(table.into_noise(&workload, keys.frac_bits)?),
            None => Privacy::None,
        };
        let mut manifest = Manifest {
            version: MANIFEST_VERSION,
            tenant,
            title: keys.title,
            salt,
            aggregator,
            authorities,
            protocol,
            scheme: info.id,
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
                collect_ms: millis("round_timeout_seconds", keys.collect_seconds)?,
                grace_ms: millis("straggler_grace_seconds", keys.grace_seconds)?,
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
        Ok(manifest)
    }
}

/// Takes the workload out, of which there is one.
pub(super) fn take_workload(
    keys: &mut JobSpec,
    newer: Option<Workload>,
) -> Result<Workload, Rejection> {
    let bad = |why: &str| Err(Rejection::new(Code::BadManifest, why));
    let next = match &keys.next {
        None => None,
        Some(packed) => {
            let bytes = URL_SAFE_NO_PAD.decode(packed).ok();
            match bytes.and_then(|bytes| wire::decode::<Workload>(&bytes).ok()) {
                Some(next)
                    if next.continued().is_some()
                        || next.matches_names()
                        || next.scaling().is_some()
                        || matches!(next, Workload::FullAudit(_))
                        || has_newer_table(&next) =>
                {
                    Some(next)
                }
                _ => {
                    return bad(
                        "next is not a packed workload that this version supports, or it exceeds 4 MiB; create it with `quorate job create --from MODEL.json`",
                    );
                }
            }
        }
    };
    let tables = [
        keys.sum.take().map(Workload::from),
        keys.train.take().map(Workload::from),
        keys.tree.take().map(Workload::from),
        keys.bayes.take().map(Workload::from),
        keys.vertical.take().map(Workload::Vertical),
        keys.payments.take().map(Workload::Payments),
        keys.average.take().map(Workload::from),
        keys.stats.take().map(Workload::from),
        keys.boost.take().map(Workload::from),
        keys.tune.take().map(Workload::from),
        keys.evaluate.take().map(Workload::from),
        keys.audit.take().map(Workload::from),
        next,
        newer,
    ];
    let mut workloads = tables.into_iter().flatten();
    match (workloads.next(), workloads.next()) {
        (Some(workload), None) => Ok(workload),
        _ => bad(&one_workload_required()),
    }
}

/// The share of rows that is held out, in thousandths.
fn held_out_permille(keys: &JobSpec, workload: &Workload) -> Result<Option<u16>, Rejection> {
    let Some(share) = keys.held_out else { return Ok(None) };
    let cure = match workload.held_out_fault() {
        Some(cure) => cure,
        None if keys.privacy.is_some() => "remove it or [privacy]",
        None if !(0.01..=0.5).contains(&share) => "choose a share from 0.01 to 0.5",
        None => {
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "from 10 to 500"
            )]
            return Ok(Some((share * 1000.0).round() as u16));
        }
    };
    let why = "validation_fraction requires averaged weights or boosted trees, without noise";
    Err(Rejection::new(Code::BadManifest, format!("{why}; {cure}")))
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
