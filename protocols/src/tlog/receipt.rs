//! Implements two proofs that an entry is in a log: C2SP's [`tlog-proof`](https://c2sp.org/tlog-proof), and the COSE receipt
//! of [RFC 9942](https://www.rfc-editor.org/rfc/rfc9942).

use core::fmt;
use core::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::{Hash, leaf_hash};

use super::note::{CheckpointNote, malformed, parse_number, parse_proof, write_proof};
use super::tree::is_included;
use crate::rejection::Rejection;

const HEADER: &str = "c2sp.org/tlog-proof@v1\n";

/// An entry with its inclusion proof. Its text form is a `tlog-proof` whose extra data is the entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryProof {
    pub entry: Vec<u8>,
    pub index: u64,
    pub proof: Vec<Hash>,
    pub note: CheckpointNote,
}

impl EntryProof {
    /// Returns whether the proof leads from the entry to the checkpoint. The caller must check who signed the checkpoint.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        is_included(leaf_hash(&self.entry), self.index, self.note.checkpoint().tree(), &self.proof)
    }

    /// Returns the same proof as a receipt of inclusion for the tree `RFC9162_SHA256`. The root is the detached payload.
    #[must_use]
    pub fn to_receipt(&self, keys: &Identity) -> Vec<u8> {
        const ALGORITHM: u64 = 1;
        const CLAIMS: u64 = 15;
        const ISSUER: u64 = 1;
        const TREE_KIND: u64 = 395;
        const PROOFS: u64 = 396;
        const EDDSA: u64 = 8;
        const RFC9162_SHA256: u64 = 1;
        const INCLUSION: u64 = 1;
        const COSE_SIGN1: u64 = 18;
        let checkpoint = self.note.checkpoint();
        let protected = Cbor::default().map(3).number(ALGORITHM).negative(EDDSA);
        let protected = protected.number(CLAIMS).map(1).number(ISSUER).text(&checkpoint.origin);
        let protected = protected.number(TREE_KIND).number(RFC9162_SHA256).0;
        let path = Cbor::default().array(3).number(checkpoint.size).number(self.index);
        let path = path.array(self.proof.len());
        let path = self.proof.iter().fold(path, |path, hash| path.bytes(&hash.0)).0;
        // RFC 9052, section 4.4.
        let signed = Cbor::default().array(4).text("Signature1").bytes(&protected);
        let signature = keys.sign_for_log(&signed.bytes(&[]).bytes(&checkpoint.root.0).0);
        let receipt = Cbor::default().tag(COSE_SIGN1).array(4).bytes(&protected);
        let receipt = receipt.map(1).number(PROOFS).map(1).negative(INCLUSION).array(1);
        receipt.bytes(&path).null().bytes(&signature).0
    }
}

impl fmt::Display for EntryProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{HEADER}extra {}\nindex {}", STANDARD.encode(&self.entry), self.index)?;
        write_proof(f, &self.proof)?;
        write!(f, "\n{}", self.note)
    }
}

impl FromStr for EntryProof {
    type Err = Rejection;

    fn from_str(text: &str) -> Result<Self, Rejection> {
        let bad = || malformed("expected a tlog-proof with an entry as its extra data");
        let parts = text.strip_prefix(HEADER).and_then(|rest| rest.split_once("\n\n"));
        let (head, note) = parts.ok_or_else(bad)?;
        let mut lines = head.split('\n');
        let mut field =
            |name| lines.next().and_then(|line| line.strip_prefix(name)).ok_or_else(bad);
        let entry = STANDARD.decode(field("extra ")?).map_err(|_| bad())?;
        let index = parse_number(field("index ")?)?;
        Ok(Self { entry, index, proof: parse_proof(lines)?, note: note.parse()? })
    }
}

/// A writer of the few CBOR items in a receipt, in their shortest encoding (RFC 8949, section 4.2.1).
#[derive(Default)]
struct Cbor(Vec<u8>);

impl Cbor {
    fn head(mut self, major: u8, value: u64) -> Self {
        let bytes = value.to_be_bytes();
        let (info, length) = match value {
            0..24 => (bytes[7], 0),
            24..0x100 => (24, 1),
            0x100..0x1_0000 => (25, 2),
            0x1_0000..0x1_0000_0000 => (26, 4),
            _ => (27, 8),
        };
        self.0.push((major << 5) | info);
        self.0.extend(bytes.into_iter().skip(8 - length));
        self
    }

    fn number(self, value: u64) -> Self {
        self.head(0, value)
    }

    /// Writes -`value`.
    fn negative(self, value: u64) -> Self {
        self.head(1, value - 1)
    }

    fn string(self, major: u8, bytes: &[u8]) -> Self {
        let mut this = self.head(major, bytes.len() as u64);
        this.0.extend(bytes);
        this
    }

    fn bytes(self, bytes: &[u8]) -> Self {
        self.string(2, bytes)
    }

    fn text(self, text: &str) -> Self {
        self.string(3, text.as_bytes())
    }

    fn array(self, items: usize) -> Self {
        self.head(4, items as u64)
    }

    fn map(self, pairs: u64) -> Self {
        self.head(5, pairs)
    }

    fn tag(self, tag: u64) -> Self {
        self.head(6, tag)
    }

    fn null(self) -> Self {
        self.head(7, 22)
    }
}
