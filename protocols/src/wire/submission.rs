//! A vector that a party submits: its signed header, and the aggregator's receipt.

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::{Label, Nonce};
use serde::{Deserialize, Serialize};

use super::{Body, Name, Signature, Signed, Verified};
use crate::postcard_body;
use crate::rejection::{Code, Rejection};

/// Length and tree hash of a vector that travels apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlobRef {
    /// Bytes.
    pub len: u64,
    /// Root over its 1 MiB chunks.
    pub root: Hash,
}

/// Bytes of an encoded [`SubmitHeader`], without its signature.
pub const SUBMIT_HEADER_BYTES: usize = 192;
const SUBMIT_VERSION: u16 = 1;
/// Bytes of an encoded [`SubmitExtension`].
pub const SUBMIT_EXTENSION_BYTES: usize = 32;
/// Bytes that only the sender can compute, behind a ciphertext whose header has an extension.
pub const BLIND_BYTES: usize = 32;

/// What a party signs about its ciphertext. Encoded in exactly 192 bytes, which a [`SubmitExtension`] may follow:
///
/// | bytes | field |
/// |---|---|
/// | 0..2 | version = 1, little-endian |
/// | 2..4 | scheme id |
/// | 4..36 | manifest hash |
/// | 36..68 | label |
/// | 68..132 | party name, padded with zeros |
/// | 132..136 | epoch |
/// | 136..152 | nonce |
/// | 152..160 | ciphertext length in bytes |
/// | 160..192 | tree hash of the ciphertext |
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SubmitHeader {
    /// Scheme of the ciphertext.
    pub scheme: u16,
    /// The job.
    pub manifest: Hash,
    /// Label it is encrypted under.
    pub label: Label,
    /// Its sender.
    pub party: Name,
    /// Epoch of the sender's keys.
    pub epoch: u32,
    /// Fresh randomness that enters the pad.
    pub nonce: Nonce,
    /// The ciphertext.
    pub ciphertext: BlobRef,
}

impl Body for SubmitHeader {
    const DOMAIN: &'static str = "quorate/submit/1";

    fn to_bytes(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(SUBMIT_HEADER_BYTES);
        out.extend_from_slice(&SUBMIT_VERSION.to_le_bytes());
        out.extend_from_slice(&self.scheme.to_le_bytes());
        out.extend_from_slice(&self.manifest.0);
        out.extend_from_slice(&self.label.0);
        out.extend_from_slice(self.party.as_str().as_bytes());
        out.resize(132, 0);
        out.extend_from_slice(&self.epoch.to_le_bytes());
        out.extend_from_slice(&self.nonce.0);
        out.extend_from_slice(&self.ciphertext.len.to_le_bytes());
        out.extend_from_slice(&self.ciphertext.root.0);
        out
    }

    fn from_bytes(bytes: &[u8]) -> Result<Self, Rejection> {
        fn take<'a, const N: usize>(rest: &mut &'a [u8]) -> Result<&'a [u8; N], Rejection> {
            let (head, tail) = rest
                .split_first_chunk::<N>()
                .ok_or_else(|| Rejection::new(Code::Malformed, "the header is cut short"))?;
            *rest = tail;
            Ok(head)
        }
        let Some((mut rest, extension)) = bytes.split_at_checked(SUBMIT_HEADER_BYTES) else {
            return Err(Rejection::new(Code::Malformed, "a submit header has 192 bytes"));
        };
        if !extension.is_empty() {
            SubmitExtension::from_bytes(extension)?;
        }
        if u16::from_le_bytes(*take(&mut rest)?) != SUBMIT_VERSION {
            return Err(Rejection::new(Code::UnsupportedVersion, "unknown submit header version"));
        }
        let scheme = u16::from_le_bytes(*take(&mut rest)?);
        let manifest = Hash(*take(&mut rest)?);
        let label = Label(*take(&mut rest)?);
        let name: &[u8; 64] = take(&mut rest)?;
        let used = name.iter().position(|b| *b == 0).unwrap_or(name.len());
        let (text, padding) = name.split_at(used);
        if padding.iter().any(|b| *b != 0) {
            return Err(Rejection::new(Code::Malformed, "the name's padding is not zero"));
        }
        let text = core::str::from_utf8(text)
            .map_err(|_| Rejection::new(Code::Malformed, "the name is not text"))?;
        Ok(Self {
            scheme,
            manifest,
            label,
            party: Name::new(text)?,
            epoch: u32::from_le_bytes(*take(&mut rest)?),
            nonce: Nonce(*take(&mut rest)?),
            ciphertext: BlobRef {
                len: u64::from_le_bytes(*take(&mut rest)?),
                root: Hash(*take(&mut rest)?),
            },
        })
    }
}

/// What a party says of the data behind a submission, signed with its [`SubmitHeader`]. Encoded in exactly 32 bytes:
///
/// | bytes | field |
/// |---|---|
/// | 0..16 | id of the data set |
/// | 16..20 | version of the data set, little-endian |
/// | 20 | 1 if the owner agreed that the others may learn this party's own figures, else 0 |
/// | 21..32 | 0 |
///
/// # Security
/// A header with an extension belongs to a ciphertext with [`BLIND_BYTES`] behind it, unless the scheme encrypts under a
/// public key. Authorities know the pads and see the signed tree hash of the ciphertext: without these bytes they could
/// try values until the hash matches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SubmitExtension {
    /// Id of the data set; 0 for the only one of a party.
    pub data_set: [u8; 16],
    /// Version of the data set; 0 where versions do not count.
    pub version: u32,
    /// Whether the owner agreed that the others may learn this party's own figures.
    pub seen_alone: bool,
}

impl SubmitExtension {
    /// Its bytes.
    #[must_use]
    pub fn to_bytes(self) -> [u8; SUBMIT_EXTENSION_BYTES] {
        let mut out = [0; SUBMIT_EXTENSION_BYTES];
        let fields = self.data_set.into_iter().chain(self.version.to_le_bytes());
        out.iter_mut()
            .zip(fields.chain([self.seen_alone.into()]))
            .for_each(|(to, from)| *to = from);
        out
    }

    fn from_bytes(bytes: &[u8]) -> Result<Self, Rejection> {
        let malformed = || Rejection::new(Code::Malformed, "not the extension of a submit header");
        let (data_set, rest) = bytes.split_first_chunk().ok_or_else(malformed)?;
        let (version, rest) = rest.split_first_chunk().ok_or_else(malformed)?;
        let (seen_alone, rest) = rest.split_first().ok_or_else(malformed)?;
        let read = Self {
            data_set: *data_set,
            version: u32::from_le_bytes(*version),
            seen_alone: *seen_alone == 1,
        };
        let right = *seen_alone <= 1
            && bytes.len() == SUBMIT_EXTENSION_BYTES
            && rest.iter().all(|byte| *byte == 0);
        if right { Ok(read) } else { Err(malformed()) }
    }
}

impl Signed<SubmitHeader> {
    /// Signs a header with its extension.
    #[must_use]
    pub fn sign_extended(
        value: SubmitHeader,
        extension: SubmitExtension,
        identity: &Identity,
    ) -> Verified<SubmitHeader> {
        let body = [value.to_bytes().as_slice(), &extension.to_bytes()].concat();
        let signature = Signature(identity.sign(SubmitHeader::DOMAIN, &body));
        Verified { value, signed: Self::from_parts(body, signature) }
    }

    /// Whether an extension follows the header.
    #[must_use]
    pub fn is_extended(&self) -> bool {
        self.body().len() > SUBMIT_HEADER_BYTES
    }

    /// The extension, which parties before format 5 do not send.
    ///
    /// # Errors
    /// [`Code::Malformed`].
    pub fn extension(&self) -> Result<Option<SubmitExtension>, Rejection> {
        let extension = self.body().get(SUBMIT_HEADER_BYTES..).filter(|_| self.is_extended());
        extension.map(SubmitExtension::from_bytes).transpose()
    }

    /// Header and signature: 256 bytes, or 288 with an extension.
    #[must_use]
    pub fn to_wire(&self) -> Vec<u8> {
        let mut out = self.body().to_vec();
        out.extend_from_slice(&self.signature().0);
        out
    }

    /// Reads 256 bytes, or 288 with an extension.
    ///
    /// # Errors
    /// [`Code::Malformed`].
    pub fn from_wire(bytes: &[u8]) -> Result<Self, Rejection> {
        const EXTENDED: usize = SUBMIT_HEADER_BYTES + SUBMIT_EXTENSION_BYTES;
        match bytes.split_last_chunk::<64>() {
            Some((body, signature)) if matches!(body.len(), SUBMIT_HEADER_BYTES | EXTENDED) => {
                Ok(Self::from_parts(body.to_vec(), Signature(*signature)))
            }
            _ => {
                Err(Rejection::new(Code::Malformed, "a signed submit header has 256 or 288 bytes"))
            }
        }
    }
}

/// The aggregator holds this submission, durably and in full.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The label.
    pub label: Label,
    /// The party.
    pub party: Name,
    /// Hash of the signed header.
    pub header: Hash,
}
postcard_body!(Receipt, "quorate/receipt/1");

#[cfg(test)]
mod tests {
    use super::*;

    fn header() -> SubmitHeader {
        SubmitHeader {
            scheme: 1,
            manifest: Hash([2; 32]),
            label: Label([3; 32]),
            party: Name::new("bank-1").unwrap(),
            epoch: 4,
            nonce: Nonce([5; 16]),
            ciphertext: BlobRef { len: 72, root: Hash([6; 32]) },
        }
    }

    #[test]
    fn an_extension_follows_the_header_and_is_signed_with_it() {
        let identity = Identity::from_bytes(&[7; 64]);
        let extension = SubmitExtension { data_set: [8; 16], version: 9, seen_alone: true };
        let signed = Signed::sign_extended(header(), extension, &identity);
        let wire = signed.signed().to_wire();
        assert_eq!((wire.len(), &wire[..192]), (288, header().to_bytes().as_slice()));
        assert_eq!(wire[192..224], [[8; 16].as_slice(), &[9, 0, 0, 0, 1], &[0; 11]].concat());
        let read = Signed::<SubmitHeader>::from_wire(&wire).unwrap();
        let verified = read.verify(&identity.verify_key()).unwrap();
        assert_eq!((&*verified, read.extension()), (&header(), Ok(Some(extension))));
        // Neither the extension nor the header alone is what was signed.
        for forged in [&wire[..256], &[&wire[..192], &wire[224..]].concat()] {
            let forged = Signed::<SubmitHeader>::from_wire(forged).unwrap();
            assert!(forged.verify(&identity.verify_key()).is_err());
        }
        let bare = Signed::sign(header(), &identity);
        assert_eq!((bare.signed().to_wire().len(), bare.signed().extension()), (256, Ok(None)));
    }

    #[test]
    fn an_extension_has_one_encoding() {
        let good = SubmitExtension { seen_alone: true, ..SubmitExtension::default() }.to_bytes();
        assert!(SubmitExtension::from_bytes(&good).is_ok());
        for len in 0..good.len() {
            assert!(SubmitExtension::from_bytes(&good[..len]).is_err(), "{len} bytes");
        }
        assert!(SubmitExtension::from_bytes(&[&good[..], &[0]].concat()).is_err());
        for (at, byte) in [(20, 2), (21, 1), (31, 1)] {
            let mut bad = good;
            bad[at] = byte;
            assert!(SubmitExtension::from_bytes(&bad).is_err(), "byte {at}");
        }
    }
}
