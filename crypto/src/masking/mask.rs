//! Masks, and a party hiding its vector behind them.

use core::ops::Range;

use curve25519_dalek::ristretto::RistrettoPoint;
use curve25519_dalek::scalar::Scalar;
use hkdf::Hkdf;
use sha2::Sha256;
use zeroize::Zeroizing;

use super::keys::{MaskingGroup, SecretKind, Secrets};
use crate::fe::keystream::{Keystream, KeystreamBlock};
use crate::fe::{check_len, count};
use crate::secret::Secret;
use crate::sum::{Contributor, SchemeError, SumContext, SumShape};

/// A mask under `secret`, bound to the sum and to the parties it belongs to.
fn mask(context: &SumContext, secret: &[u8; 32], parties: [u32; 2]) -> Keystream {
    let [first, second] = parties.map(u32::to_le_bytes);
    let mut key = Secret::new([0u8; 32]);
    Hkdf::<Sha256>::new(None, secret)
        .expand_multi_info(
            &[
                b"quorate/masking/mask/1",
                &[context.suite.number()],
                &context.shape.ring.bits().to_le_bytes(),
                &context.label.0,
                &first,
                &second,
            ],
            key.expose_mut(),
        )
        .unwrap_or_else(|_| unreachable!("32 bytes is a legal HKDF length"));
    Keystream::new(context.suite, key.expose())
}

/// The mask of party `number` alone, b behind it.
pub(super) fn own_mask(context: &SumContext, number: u32, b: &Scalar) -> Keystream {
    mask(context, b.as_bytes(), [number; 2])
}

/// Masks to add and to take off.
#[derive(Default)]
pub(super) struct Masks {
    pub(super) plus: Vec<Keystream>,
    pub(super) minus: Vec<Keystream>,
}

impl Masks {
    /// Adds what party `number`, whose m is known, has in common with `other`: as `number` adds it to its vector.
    pub(super) fn pairwise(
        &mut self,
        context: &SumContext,
        (number, m): (u32, &Scalar),
        (other, key): (u32, &RistrettoPoint),
    ) {
        let common = Zeroizing::new(m * key);
        let common = Zeroizing::new(common.compress().to_bytes());
        let stream = mask(context, &common, [number.min(other), number.max(other)]);
        if number < other { self.plus.push(stream) } else { self.minus.push(stream) }
    }

    /// Applies them to words from byte `position` on.
    pub(super) fn apply(
        &mut self,
        scratch: &mut KeystreamBlock,
        shape: &SumShape,
        position: u64,
        out: &mut [u8],
    ) -> Result<(), SchemeError> {
        let ended = |_| SchemeError::Shape("more coordinates than one keystream covers");
        scratch.add_pads(&mut self.plus, shape.ring, position, out).map_err(ended)?;
        scratch.sub_pads(&mut self.minus, shape.ring, position, out).map_err(ended)
    }
}

/// A party masking its vector.
pub(super) struct Masker {
    shape: SumShape,
    masks: Masks,
    scratch: KeystreamBlock,
}

impl Masker {
    pub(super) fn new(context: &SumContext, share: &[u8]) -> Result<Self, SchemeError> {
        let (group, _) =
            MaskingGroup::read(&context.public).ok_or(SchemeError::Key("no keys for masks"))?;
        let secrets = Secrets::read(share, &group)?;
        let (me, m) = (secrets.number, secrets.secret(SecretKind::Pairwise));
        let mut masks = Masks::default();
        masks.plus.push(own_mask(context, me, &secrets.secret(SecretKind::Own)));
        for (other, posted) in group.neighbours(me) {
            let key = posted.key(SecretKind::Pairwise);
            let key = key.ok_or(SchemeError::Key("a mask key that is not a valid point"))?;
            masks.pairwise(context, (me, &m), (other, &key));
        }
        Ok(Self { shape: context.shape, masks, scratch: KeystreamBlock::default() })
    }
}

impl Contributor for Masker {
    fn write(
        &mut self,
        range: Range<u64>,
        plain: &[u8],
        out: &mut [u8],
    ) -> Result<(), SchemeError> {
        let (count, width) = (count(&range, &self.shape)?, self.shape.ring.word_bytes());
        check_len(plain, count, width)?;
        check_len(out, count, width)?;
        out.copy_from_slice(plain);
        let position = range.start.saturating_mul(width as u64);
        let masked = self.masks.apply(&mut self.scratch, &self.shape, position, out);
        if masked.is_err() {
            // Half-masked words must not leave.
            out.fill(0);
        }
        masked
    }
}
