//! Who calls a service: short-lived JSON web tokens, signed with the caller's identity key.
//!
//! They pass a balancer that ends TLS, which a client's certificate does not. Each is for one service, named
//! by its key, and lives five minutes by that service's clock.

use std::collections::HashMap;
use std::fmt;
use std::str::FromStr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use quorate_crypto::keys::{Identity, VerifyKey};
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_protocols::wire::Name;
use serde::{Deserialize, Serialize};

/// How long a token lives, in seconds.
pub const LIFE_S: u64 = 300;
/// How far clocks may differ, in seconds.
const LEEWAY_S: u64 = 30;

/// Someone with an identity key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// A party.
    Party(Name),
    /// A key authority.
    Authority(Name),
    /// The aggregator.
    Aggregator,
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Party(name) => write!(f, "party:{name}"),
            Self::Authority(name) => write!(f, "authority:{name}"),
            Self::Aggregator => f.write_str("aggregator"),
        }
    }
}

impl FromStr for Subject {
    type Err = CallerError;

    fn from_str(text: &str) -> Result<Self, CallerError> {
        let name = |text| Name::new(text).map_err(|_| CallerError::Malformed);
        match text.split_once(':') {
            Some(("party", party)) => Ok(Self::Party(name(party)?)),
            Some(("authority", authority)) => Ok(Self::Authority(name(authority)?)),
            None if text == "aggregator" => Ok(Self::Aggregator),
            _ => Err(CallerError::Malformed),
        }
    }
}

/// Why a token proves nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallerError {
    /// It is no token of this kind.
    #[error("this is not a token of a party or service")]
    Malformed,
    /// Its time is over, or has not begun.
    #[error("this token has expired or is not valid yet; correct the clock of its issuer")]
    Expired,
    /// It is for another service.
    #[error("this token was made for another service")]
    Foreign,
    /// The caller's key did not sign it.
    #[error("this token is not signed by the key that is known for its issuer")]
    BadSignature,
}

/// What a token says.
#[derive(Serialize, Deserialize)]
struct Claims {
    sub: String,
    aud: String,
    iat: u64,
    exp: u64,
}

/// A token of `subject` for the service with this key, from `now_s` on by the service's clock.
#[must_use]
pub fn sign(subject: &Subject, identity: &Identity, service: &VerifyKey, now_s: u64) -> String {
    let claims = Claims {
        sub: subject.to_string(),
        aud: hex::encode(service.0),
        iat: now_s,
        exp: now_s.saturating_add(LIFE_S),
    };
    let claims = serde_json::to_vec(&claims).unwrap_or_default();
    let header = URL_SAFE_NO_PAD.encode(br#"{"alg":"EdDSA","typ":"JWT"}"#);
    let input = format!("{header}.{}", URL_SAFE_NO_PAD.encode(claims));
    let signature = URL_SAFE_NO_PAD.encode(identity.sign_token(&input));
    format!("{input}.{signature}")
}

/// Whom a token claims to be of: to learn whose key to check it with.
///
/// # Errors
/// [`CallerError::Malformed`].
pub fn claimed(token: &str) -> Result<Subject, CallerError> {
    let claims: Claims = jsonwebtoken::dangerous::insecure_decode_claims(token)
        .map_err(|_| CallerError::Malformed)?;
    claims.sub.parse()
}

/// Checks the tokens of one service's callers.
pub struct TokenChecker {
    /// The keys of the service.
    audiences: Vec<VerifyKey>,
    /// The hash and the expiry of the last good token of each key. A caller sends one token with thousands of requests.
    accepted: Mutex<HashMap<VerifyKey, (Hash, u64)>>,
}

impl TokenChecker {
    /// Accepts tokens for any of these keys of a service.
    #[must_use]
    pub fn new(audiences: Vec<VerifyKey>) -> Self {
        Self { audiences, accepted: Mutex::default() }
    }

    /// Checks a token of the caller with this key.
    ///
    /// # Errors
    /// [`CallerError`].
    pub fn check(&self, token: &str, caller: &VerifyKey) -> Result<(), CallerError> {
        self.check_at(token, caller, crate::clock::now_ms() / 1000)
    }

    fn check_at(&self, token: &str, caller: &VerifyKey, now_s: u64) -> Result<(), CallerError> {
        let hash = hash_parts("quorate/caller-token/1", &[token.as_bytes()]);
        let known = self.lock().get(caller).copied().filter(|(known, _)| *known == hash);
        let expiry = match known {
            Some((_, expiry)) => expiry,
            None => verify(token, caller, &self.audiences)?,
        };
        // A maker cannot give its token a longer life, or one that begins later.
        if !(now_s.saturating_sub(LEEWAY_S)..=now_s + LIFE_S + LEEWAY_S).contains(&expiry) {
            return Err(CallerError::Expired);
        }
        self.lock().insert(*caller, (hash, expiry));
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<VerifyKey, (Hash, u64)>> {
        self.accepted.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns when a token expires, if the `caller` has signed it for this `service`.
fn verify(token: &str, caller: &VerifyKey, service: &[VerifyKey]) -> Result<u64, CallerError> {
    let mut validation = Validation::new(Algorithm::EdDSA);
    validation.validate_exp = false;
    let names: Vec<String> = service.iter().map(|key| hex::encode(key.0)).collect();
    validation.set_audience(&names);
    validation.set_required_spec_claims(&["exp", "aud", "sub"]);
    let key = DecodingKey::from_ed_der(&caller.0);
    match jsonwebtoken::decode::<Claims>(token, &key, &validation) {
        Ok(token) => Ok(token.claims.exp),
        Err(error) => Err(match error.kind() {
            ErrorKind::InvalidAudience => CallerError::Foreign,
            ErrorKind::InvalidSignature => CallerError::BadSignature,
            _ => CallerError::Malformed,
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::now_ms;

    fn check(token: &str, caller: &VerifyKey, service: &[VerifyKey]) -> Result<(), CallerError> {
        TokenChecker::new(service.to_vec()).check(token, caller)
    }

    #[test]
    fn a_token_that_was_good_still_expires_and_vouches_for_no_other() {
        let (me, other) = (Identity::from_bytes(&[1; 64]), Identity::from_bytes(&[2; 64]));
        let service = VerifyKey([3; 32]);
        let checker = TokenChecker::new(vec![service]);
        let [token, forged] =
            [&me, &other].map(|signer| sign(&Subject::Aggregator, signer, &service, 1000));
        for (token, signer, now_s, outcome) in [
            (&token, &me, 1000, Ok(())),
            (&token, &me, 1000 + LIFE_S + LEEWAY_S, Ok(())),
            (&token, &me, 1001 + LIFE_S + LEEWAY_S, Err(CallerError::Expired)),
            (&token, &me, 999 - LEEWAY_S, Err(CallerError::Expired)),
            (&token, &other, 1000, Err(CallerError::BadSignature)),
            (&forged, &me, 1000, Err(CallerError::BadSignature)),
        ] {
            assert_eq!(checker.check_at(token, &signer.verify_key(), now_s), outcome, "{now_s}");
        }
    }

    #[test]
    fn a_token_is_good_for_one_service_and_five_minutes() {
        let (me, other) = (Identity::from_bytes(&[1; 64]), Identity::from_bytes(&[2; 64]));
        let (service, elsewhere) = (VerifyKey([3; 32]), VerifyKey([4; 32]));
        let subject = Subject::Party(Name::new("bank-1").unwrap());
        let now = now_ms() / 1000;
        let token = sign(&subject, &me, &service, now);
        assert_eq!(claimed(&token), Ok(subject.clone()));
        let key = me.verify_key();
        assert_eq!(check(&token, &key, &[service]), Ok(()));
        assert_eq!(check(&token, &key, &[elsewhere]), Err(CallerError::Foreign));
        assert_eq!(check(&token, &other.verify_key(), &[service]), Err(CallerError::BadSignature));
        for (begun, outcome) in [
            (now - LIFE_S - LEEWAY_S - 5, Err(CallerError::Expired)),
            (now - LIFE_S, Ok(())),
            (now + 3600, Err(CallerError::Expired)),
        ] {
            assert_eq!(check(&sign(&subject, &me, &service, begun), &key, &[service]), outcome);
        }
        let mut altered = token.into_bytes();
        let last = altered.len() - 10;
        altered[last] = if altered[last] == b'A' { b'B' } else { b'A' };
        assert!(check(core::str::from_utf8(&altered).unwrap(), &key, &[service]).is_err());
        for other in ["", "a.b.c", "x"] {
            assert_eq!(claimed(other), Err(CallerError::Malformed));
            assert_eq!(check(other, &key, &[service]), Err(CallerError::Malformed));
        }
    }

    #[test]
    fn subjects_read_back() {
        let name = Name::new("a-1").unwrap();
        for subject in [Subject::Party(name.clone()), Subject::Authority(name), Subject::Aggregator]
        {
            assert_eq!(subject.to_string().parse(), Ok(subject));
        }
        assert_eq!("party:A B".parse::<Subject>(), Err(CallerError::Malformed));
    }
}
