//! What a manifest says of vertical jobs.

use quorate_crypto::sum::Ring;

use super::linear::label_sampler;
use super::trees::residual_bits;
use super::{PROTOCOL_ID, label_account};
use crate::job::Manifest;
use crate::rejection::{Code, Rejection};
use crate::wire::Name;
use crate::workload::{LabelPrivacy, VerticalSpec, Workload};

impl Manifest {
    /// The `version` of a vertical job of the second edition.
    #[doc(hidden)]
    pub const SECOND_VERTICAL_EDITION: u16 = 3;

    /// The `version` of a vertical job of the third edition, which has all rules of the second.
    #[doc(hidden)]
    pub const THIRD_VERTICAL_EDITION: u16 = 4;

    /// The `version` of a vertical job of the fourth edition, in which blanks in an identifier do not count.
    #[doc(hidden)]
    pub const FOURTH_VERTICAL_EDITION: u16 = 5;

    /// The `version` of a vertical job of the fifth edition, which is the fourth with batches that keep their size.
    #[doc(hidden)]
    pub const FIFTH_VERTICAL_EDITION: u16 = 6;

    /// Returns the `vertical_edition` of the job, which is 1 for other jobs too.
    #[doc(hidden)]
    #[must_use]
    pub const fn vertical_edition(&self) -> u8 {
        match self.version {
            Self::SECOND_VERTICAL_EDITION if self.is_vertical() => 2,
            Self::THIRD_VERTICAL_EDITION if self.is_vertical() => 3,
            Self::FOURTH_VERTICAL_EDITION if self.is_vertical() => 4,
            Self::FIFTH_VERTICAL_EDITION if self.is_vertical() => 5,
            _ => 1,
        }
    }

    /// Returns the rows of a full batch, if the job is a linear one with so many `labelled` common rows.
    #[doc(hidden)]
    #[must_use]
    pub fn count_batch_rows(&self, labelled: u32) -> u32 {
        match super::spec(self) {
            Ok(spec) if matches!(self.vertical_edition(), 3 | 4) => spec.grow_batch(labelled),
            Ok(spec) => spec.batch,
            Err(_) => 0,
        }
    }

    /// Returns whether a vertical job aligns only by oblivious transfer, and lets a linear training end in a last model.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_second_vertical_edition(&self) -> bool {
        self.vertical_edition() >= 2
    }

    /// Returns whether a linear training also opens the final scores of its labelled rows, for the last model.
    #[doc(hidden)]
    #[must_use]
    pub fn scores_labelled_rows(&self) -> bool {
        let is_fit = |spec: &VerticalSpec| {
            spec.trees().is_none() && spec.needs_target() && spec.outputs() == 1
        };
        self.has_second_vertical_edition() && super::spec(self).is_ok_and(is_fit)
    }

    /// Returns how many of the rows with and without a label a linear job scores at its end.
    pub(crate) fn count_scored_rows(&self, (trained, scored): (u32, u32)) -> u32 {
        if self.scores_labelled_rows() { trained.saturating_add(scored) } else { scored }
    }

    /// Whether parties of this job hold different columns.
    #[must_use]
    pub const fn is_vertical(&self) -> bool {
        self.protocol == PROTOCOL_ID
    }
}

/// The account of a vertical job's labels, if it hides them; `None` for other jobs.
pub(crate) fn account(manifest: &Manifest) -> Option<Option<Name>> {
    let Workload::Vertical(spec) = &manifest.workload else { return None };
    let hidden = matches!(spec.labels, LabelPrivacy::Noise { .. });
    Some(hidden.then(|| label_account(&spec.holder)))
}

/// Whether a manifest trains over columns if its protocol does, and can.
///
/// # Errors
/// [`Code::BadManifest`].
pub(crate) fn check(manifest: &Manifest) -> Result<(), Rejection> {
    let bad = |why: &str| Err(Rejection::new(Code::BadManifest, why));
    let vertical = manifest.is_vertical();
    let Workload::Vertical(spec) = &manifest.workload else {
        return if vertical { bad("the protocol trains over columns: [vertical]") } else { Ok(()) };
    };
    if !vertical {
        return bad("only the protocol fedv trains over columns of different parties");
    }
    // Trees always use 32-bit words, so either size may stand in their job file.
    let has_words = manifest.ring == Ring::Z64 || spec.trees().is_some();
    if manifest.sum_scheme()?.info().name != "pad" || !has_words {
        return bad("vertical jobs are served with scheme pad and 64-bit words");
    }
    if manifest.max_parties as usize != spec.blocks.len() {
        return bad("max_parties must be the number of blocks");
    }
    if !spec.fits_messages(manifest.authorities.len()) {
        return bad(
            "a batch's scores, or the rows' bits, do not fit a message: lower batch, the number of \
             classes or max_rows",
        );
    }
    if spec.blocks.len() > 2 && manifest.floor() >= manifest.max_parties {
        return bad(
            "max(quorum, k_min + c) passive parties must stand behind every opened score: name \
             that many blocks besides the label holder's",
        );
    }
    manifest.workload.check().map_err(|e| Rejection::new(Code::BadManifest, e.to_string()))?;
    if spec.trees().is_some() {
        if manifest.authorities.len() > 2 {
            return bad(
                "model.boost works with one or two authorities; create the job at an aggregator with two",
            );
        }
        return residual_bits(spec, 0).map(drop);
    }
    if spec.needs_target() && label_sampler(spec).is_err() {
        return bad(&format!(
            "labels: the noise for this epsilon over {} epochs is too wide to sample; raise epsilon or use fewer epochs",
            spec.epochs
        ));
    }
    Ok(())
}
