//! What operators hand out as one word: where a service is and how to recognise it, alone, with an
//! invitation, or with a token for its interface.
//!
//! A line is a prefix that says what it is, and in base64url the content in postcard with four bytes of its
//! hash behind it, so that a line that was not copied whole is told from one that a service refuses.

use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use quorate_crypto::keys::VerifyKey;
use quorate_crypto::secret::Secret;
use quorate_protocols::wire::{Name, decode, encode};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use utoipa::ToSchema;
use zeroize::Zeroizing;

/// Longest line read, in bytes.
pub const MAX_LINE_BYTES: usize = 8 << 10;
/// The header that shows an invitation.
pub const INVITATION_HEADER: &str = "quorate-invitation";

const ADDRESS: &str = "quorate-address-1.";
const INVITATION: &str = "quorate-invitation-1.";
const TOKEN: &str = "quorate-token-1.";
/// Bytes of the hash behind the content.
const CHECK: usize = 4;

/// What a service is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ServiceKind {
    /// A key authority.
    Authority,
    /// An aggregator.
    Aggregator,
}

impl ServiceKind {
    /// As people read it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Authority => "authority",
            Self::Aggregator => "aggregator",
        }
    }
}

/// What somebody knows of a service before it is asked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownService {
    /// What it is.
    pub kind: ServiceKind,
    /// Its name; an aggregator is called `aggregator`.
    pub name: Name,
    /// Where it is.
    pub url: String,
    /// Tenant it serves.
    pub tenant: Name,
    /// Its signature key, by which it is recognised.
    pub verify: VerifyKey,
    /// The certificate (DER) under which its own must stand; without one those that this system trusts.
    pub root: Option<Vec<u8>>,
}

impl KnownService {
    /// Returns whether an address names this service, with or without TLS.
    #[must_use]
    pub fn is_at(&self, url: &str) -> bool {
        let [own, other] =
            [self.url.as_str(), url].map(|url| url.split_once("://").map(|own| own.1));
        own == other
    }
}

/// The role of an invitee.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Invited {
    /// A party.
    Party,
    /// The aggregator.
    Aggregator,
}

/// A right to enrol keys once.
pub struct Invitation {
    /// Names it to the service.
    pub id: [u8; 8],
    /// Whom it is for.
    pub role: Invited,
    /// Under which name.
    pub name: Name,
    /// The organisation behind that name.
    pub organisation: Name,
    /// When it ends, in seconds since 1970 by the service's clock.
    pub expires_s: u64,
    /// The least epoch that the keys must have.
    pub epoch: u32,
    secret: Secret<[u8; 16]>,
}

/// A right to use a service's interface.
pub struct Token {
    secret: Secret<[u8; 32]>,
}

quorate_crypto::assert_secret!(Invitation, Token);

/// The content of an [`Invitation`].
#[derive(Serialize, Deserialize)]
struct InvitationWire([u8; 8], Invited, Name, Name, u64, u32, [u8; 16]);

/// One word of an operator.
pub enum InvitationLine {
    /// Where a service is.
    Address(KnownService),
    /// The same, and an invitation to it.
    Invitation(KnownService, Invitation),
    /// The same, and a token for it.
    Token(KnownService, Token),
}

/// Why a text is no line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LineError {
    /// It is something else.
    #[error(
        "this is not a Quorate invitation or token, which begins with {INVITATION}, {ADDRESS} or {TOKEN}, and is printed by \
         `quorate invite` or `quorate token create`"
    )]
    Foreign,
    /// It was cut or changed on its way.
    #[error(
        "INVITATION_ALTERED: this invitation or token is incomplete or was changed; copy the whole line again"
    )]
    Altered,
}

impl Invitation {
    /// A fresh invitation.
    #[must_use]
    pub fn new(
        (role, name, organisation): (Invited, Name, Name),
        expires_s: u64,
        epoch: u32,
        (id, secret): ([u8; 8], [u8; 16]),
    ) -> Self {
        Self { id, role, name, organisation, expires_s, epoch, secret: Secret::new(secret) }
    }

    /// What shows this invitation with a request, and only with that one: the secret itself never travels.
    #[must_use]
    pub fn proof(&self, body: &[u8]) -> String {
        let tag = mac(self.secret.expose(), body).finalize().into_bytes();
        format!("{}.{}", hex::encode(self.id), hex::encode(tag))
    }

    /// The secret, for whoever stores it to check proofs.
    #[must_use]
    pub const fn secret(&self) -> &Secret<[u8; 16]> {
        &self.secret
    }
}

fn mac(secret: &[u8; 16], body: &[u8]) -> Hmac<Sha256> {
    let mac = Hmac::<Sha256>::new_from_slice(secret);
    let mut mac = mac.unwrap_or_else(|_| unreachable!("HMAC takes keys of any length"));
    mac.update(b"quorate/invitation/1");
    mac.update(body);
    mac
}

/// The id and the tag of a proof, as in the header.
#[must_use]
pub fn read_proof(text: &str) -> Option<([u8; 8], [u8; 32])> {
    let (id, tag) = text.split_once('.')?;
    let (mut id_out, mut tag_out) = ([0; 8], [0; 32]);
    hex::decode_to_slice(id, &mut id_out).ok()?;
    hex::decode_to_slice(tag, &mut tag_out).ok()?;
    Some((id_out, tag_out))
}

/// Whether `tag` was made from this secret for this body; in constant time.
#[must_use]
pub fn proves(secret: &[u8; 16], body: &[u8], tag: &[u8; 32]) -> bool {
    mac(secret, body).verify_slice(tag).is_ok()
}

impl Token {
    /// A token of these 32 random bytes.
    #[must_use]
    pub const fn new(secret: [u8; 32]) -> Self {
        Self { secret: Secret::new(secret) }
    }

    /// What a service stores of it.
    #[must_use]
    pub fn digest(&self) -> [u8; 32] {
        let mut hash = Sha256::new();
        hash.update(b"quorate/token/1");
        hash.update(self.secret.expose());
        hash.finalize().into()
    }
}

impl InvitationLine {
    /// The service that it names.
    #[must_use]
    pub const fn service(&self) -> &KnownService {
        match self {
            Self::Address(service) | Self::Invitation(service, _) | Self::Token(service, _) => {
                service
            }
        }
    }

    /// The word as it is handed out.
    #[must_use]
    pub fn to_text(&self) -> Zeroizing<String> {
        let (prefix, service, grant) = match self {
            Self::Address(service) => (ADDRESS, service, Zeroizing::default()),
            Self::Invitation(service, i) => {
                let (name, organisation) = (i.name.clone(), i.organisation.clone());
                let wire = (i.id, i.role, name, organisation, i.expires_s, i.epoch);
                let secret = *i.secret.expose();
                let wire = InvitationWire(wire.0, wire.1, wire.2, wire.3, wire.4, wire.5, secret);
                (INVITATION, service, Zeroizing::new(encode(&wire)))
            }
            Self::Token(service, token) => {
                (TOKEN, service, Zeroizing::new(encode(token.secret.expose())))
            }
        };
        let mut bytes = Zeroizing::new(encode(service));
        bytes.reserve_exact(grant.len() + CHECK);
        bytes.extend_from_slice(&grant);
        let check = check(prefix, &bytes);
        bytes.extend_from_slice(&check);
        let mut text =
            Zeroizing::new(String::with_capacity(prefix.len() + bytes.len() * 4 / 3 + 4));
        text.push_str(prefix);
        URL_SAFE_NO_PAD.encode_string(&*bytes, &mut text);
        text
    }
}

/// The first bytes of a hash of prefix and content.
fn check(prefix: &str, bytes: &[u8]) -> [u8; CHECK] {
    let mut hash = Sha256::new();
    hash.update(prefix);
    hash.update(bytes);
    let hash: [u8; 32] = hash.finalize().into();
    let [a, b, c, d, ..] = hash;
    [a, b, c, d]
}

impl FromStr for InvitationLine {
    type Err = LineError;

    /// Reads a line; mail programs and terminals may have broken it into several.
    fn from_str(text: &str) -> Result<Self, LineError> {
        if text.len() > MAX_LINE_BYTES {
            return Err(LineError::Foreign);
        }
        let mut whole = Zeroizing::new(String::with_capacity(text.len()));
        whole.extend(text.chars().filter(|c| !c.is_whitespace()));
        let prefix =
            [ADDRESS, INVITATION, TOKEN].into_iter().find(|prefix| whole.starts_with(prefix));
        let prefix = prefix.ok_or(LineError::Foreign)?;
        let altered = |_| LineError::Altered;
        let content = whole.get(prefix.len()..).unwrap_or_default();
        let bytes =
            Zeroizing::new(URL_SAFE_NO_PAD.decode(content).map_err(|_| LineError::Altered)?);
        let at = bytes.len().checked_sub(CHECK).ok_or(LineError::Altered)?;
        let (bytes, sum) = bytes.split_at(at);
        if check(prefix, bytes) != sum {
            return Err(LineError::Altered);
        }
        match prefix {
            ADDRESS => decode(bytes).map(Self::Address).map_err(altered),
            INVITATION => {
                let (service, wire): (KnownService, InvitationWire) =
                    decode(bytes).map_err(altered)?;
                let InvitationWire(id, role, name, organisation, expires_s, epoch, secret) = wire;
                let whom = (role, name, organisation);
                Ok(Self::Invitation(service, Invitation::new(whom, expires_s, epoch, (id, secret))))
            }
            _ => {
                let (service, secret): (KnownService, [u8; 32]) = decode(bytes).map_err(altered)?;
                Ok(Self::Token(service, Token::new(secret)))
            }
        }
    }
}

/// All lines in a text as people pass it on: broken by a mail program, quoted, with words around them.
///
/// # Errors
/// [`LineError`] of the first that cannot be read; [`LineError::Foreign`] when there is none.
pub fn lines_in(text: &str) -> Result<Vec<InvitationLine>, LineError> {
    let around = |c: char| !(c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'));
    let mut found: Vec<(Zeroizing<String>, Result<InvitationLine, LineError>)> = Vec::new();
    for row in text.lines() {
        let begins = [ADDRESS, INVITATION, TOKEN].into_iter().filter_map(|prefix| row.find(prefix));
        let begin = begins.min();
        if begin.is_some() {
            found.push((Zeroizing::default(), Err(LineError::Altered)));
        }
        // What follows a whole line is not part of it.
        let Some((whole, line @ Err(_))) = found.last_mut() else { continue };
        let row = row.get(begin.unwrap_or(0)..).unwrap_or_default().trim_matches(around);
        whole.push_str(row.split_whitespace().next().unwrap_or_default().trim_matches(around));
        *line = whole.parse();
    }
    if found.is_empty() {
        return Err(LineError::Foreign);
    }
    found.into_iter().map(|(_, line)| line).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn service() -> KnownService {
        KnownService {
            kind: ServiceKind::Authority,
            name: Name::new("auth-1").unwrap(),
            url: "https://auth-1.example:7101".to_owned(),
            tenant: Name::new("default").unwrap(),
            verify: VerifyKey([7; 32]),
            root: Some(vec![1; 300]),
        }
    }

    fn invitation() -> InvitationLine {
        let (name, organisation) = (Name::new("bank-7").unwrap(), Name::new("bank").unwrap());
        let whom = (Invited::Party, name, organisation);
        InvitationLine::Invitation(service(), Invitation::new(whom, 99, 3, ([1; 8], [2; 16])))
    }

    #[test]
    fn lines_come_back_however_they_were_broken() {
        let text = invitation().to_text();
        let broken: String = text
            .as_bytes()
            .chunks(70)
            .map(|part| format!("  {}\r\n", core::str::from_utf8(part).unwrap()))
            .collect();
        for text in [text.as_str(), &broken] {
            let Ok(InvitationLine::Invitation(of, read)) = text.parse() else { panic!("{text}") };
            assert_eq!(of, service());
            assert_eq!((read.id, read.expires_s, read.epoch), ([1; 8], 99, 3));
            assert_eq!((read.name.as_str(), read.organisation.as_str()), ("bank-7", "bank"));
            let (id, tag) = read_proof(&read.proof(b"body")).unwrap();
            assert_eq!(id, [1; 8]);
            assert!(proves(&[2; 16], b"body", &tag));
            assert!(!proves(&[2; 16], b"bodz", &tag) && !proves(&[3; 16], b"body", &tag));
        }
        let token = InvitationLine::Token(service(), Token::new([9; 32])).to_text();
        let Ok(InvitationLine::Token(_, read)) = token.parse() else { panic!("no token") };
        assert_eq!(read.digest(), Token::new([9; 32]).digest());
        assert!(matches!(
            InvitationLine::Address(service()).to_text().parse(),
            Ok(InvitationLine::Address(_))
        ));
    }

    #[test]
    fn lines_are_found_in_a_letter() {
        let (one, two) = (invitation().to_text(), InvitationLine::Address(service()).to_text());
        let (head, tail) = one.split_at(60);
        for letter in [
            format!("{}\n{}\n", *one, *two),
            format!("bank-7  {}\r\nbank-8  {}  # for all\r\n", *one, *two),
            format!("Hello,\n\n> \"{head}\n> {tail}\"\n>\n> <{}>\n\nRegards", *two),
        ] {
            let found = lines_in(&letter).map_err(|error| format!("{error}: {letter}")).unwrap();
            assert!(matches!(
                found.as_slice(),
                [InvitationLine::Invitation(..), InvitationLine::Address(_)]
            ));
        }
        assert_eq!(lines_in(head).err(), Some(LineError::Altered));
        assert_eq!(lines_in("Hello,\nworld").err(), Some(LineError::Foreign));
    }

    #[test]
    fn a_changed_or_cut_line_is_told_from_another_text() {
        let text = invitation().to_text();
        for at in INVITATION.len()..text.len() {
            let mut other = text.as_bytes().to_vec();
            other[at] = if other[at] == b'A' { b'B' } else { b'A' };
            let read = core::str::from_utf8(&other).unwrap().parse::<InvitationLine>();
            assert_eq!(read.err(), Some(LineError::Altered), "{at}");
            assert_eq!(
                text[..at].parse::<InvitationLine>().err(),
                Some(LineError::Altered),
                "{at}"
            );
        }
        for other in ["", "quorate", "http://127.0.0.1:7101", &"a".repeat(MAX_LINE_BYTES + 1)] {
            assert_eq!(other.parse::<InvitationLine>().err(), Some(LineError::Foreign), "{other}");
        }
        // An invitation is no token, whatever its prefix says.
        let renamed = text.replacen(INVITATION, TOKEN, 1);
        assert_eq!(renamed.parse::<InvitationLine>().err(), Some(LineError::Altered));
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 300, rng_seed: proptest::test_runner::RngSeed::Fixed(7), ..ProptestConfig::default() })]

        #[test]
        fn no_text_breaks_the_reader(text in "(quorate-(address|invitation|token)-1\\.)?[A-Za-z0-9_-]{0,80}") {
            let _ = text.parse::<InvitationLine>();
        }
    }
}
