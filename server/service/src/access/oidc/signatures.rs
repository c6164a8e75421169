//! Verifies the signatures of a login provider's tokens (RFC 7518, section 3; RFC 8037; RFC 9864).

use aws_lc_rs::signature::{
    ECDSA_P521_SHA512_FIXED, ED25519, UnparsedPublicKey, VerificationAlgorithm,
};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::errors::{Error, ErrorKind};
use jsonwebtoken::jwk::{Jwk, KeyOperations, PublicKeyUse};
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation, decode, encode};
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use super::{REASON_CHARS, refuse};
use crate::http::Problem;

/// The accepted algorithms, each with one of the same family that `jsonwebtoken` knows. None has a shared secret, which
/// would be public here.
const ALGORITHMS: [(&str, Algorithm); 11] = [
    ("RS256", Algorithm::RS256),
    ("RS384", Algorithm::RS384),
    ("RS512", Algorithm::RS512),
    ("PS256", Algorithm::PS256),
    ("PS384", Algorithm::PS384),
    ("PS512", Algorithm::PS512),
    ("ES256", Algorithm::ES256),
    ("ES384", Algorithm::ES384),
    ("ES512", Algorithm::ES384),
    ("EdDSA", Algorithm::EdDSA),
    ("Ed25519", Algorithm::EdDSA),
];

/// A token with an accepted algorithm, whose signature is not checked yet.
pub(super) struct UncheckedToken<'a> {
    text: &'a str,
    algorithm: &'static str,
    /// The header, with the algorithm as `jsonwebtoken` knows it.
    pub(super) header: Header,
}

impl<'a> UncheckedToken<'a> {
    pub(super) fn parse(text: &'a str) -> Result<Self, Problem> {
        let foreign = || refuse("this is not a token from the login provider");
        let header = text.split('.').next().and_then(|part| URL_SAFE_NO_PAD.decode(part).ok());
        let header = header.and_then(|bytes| serde_json::from_slice::<Value>(&bytes).ok());
        let mut header = header.ok_or_else(foreign)?;
        let name = header["alg"].as_str().ok_or_else(foreign)?;
        let Some((algorithm, known)) = ALGORITHMS.into_iter().find(|(own, _)| *own == name) else {
            let all = ALGORITHMS.map(|(name, _)| name).join(", ");
            return Err(refuse(format!(
                "tokens signed with {name:.REASON_CHARS$} are not accepted; let the login provider use one of {all}"
            )));
        };
        header["alg"] = json!(known);
        Ok(Self { text, algorithm, header: Header::deserialize(header).map_err(|_| foreign())? })
    }

    /// Returns the key in `jwk` if the token names it, and the provider allows it for this algorithm (RFC 7517, section 4).
    pub(super) fn read_key(&self, jwk: &Value) -> Option<DecodingKey> {
        let is_edwards = |name: &str| matches!(name, "EdDSA" | "Ed25519");
        let fits =
            |name: &str| name == self.algorithm || (is_edwards(name) && is_edwards(self.algorithm));
        let parsed = Jwk::deserialize(jwk).ok()?;
        let common = &parsed.common;
        let is_allowed = (self.header.kid.is_none() || self.header.kid == common.key_id)
            && common.public_key_use.as_ref().is_none_or(|own| *own == PublicKeyUse::Signature)
            && common
                .key_operations
                .as_ref()
                .is_none_or(|all| all.contains(&KeyOperations::Verify))
            && jwk["alg"].as_str().is_none_or(fits);
        let key = DecodingKey::from_jwk(&parsed).ok()?;
        (is_allowed && key.family() == self.header.alg.family()).then_some(key)
    }

    /// Checks the signature, and the claims by `rules`. Returns the claims.
    pub(super) fn verify(
        &self,
        key: &DecodingKey,
        mut rules: Validation,
    ) -> Result<Map<String, Value>, Error> {
        let algorithm: &dyn VerificationAlgorithm = match self.algorithm {
            "ES512" => &ECDSA_P521_SHA512_FIXED,
            "Ed25519" => &ED25519,
            _ => return Ok(decode(self.text, key, &rules)?.claims),
        };
        let (message, signature) = self.text.rsplit_once('.').ok_or(ErrorKind::InvalidToken)?;
        let signature = URL_SAFE_NO_PAD.decode(signature).map_err(|_| ErrorKind::InvalidToken)?;
        let key = UnparsedPublicKey::new(algorithm, key.try_get_as_bytes()?);
        key.verify(message.as_bytes(), &signature).map_err(|_| ErrorKind::InvalidSignature)?;
        // The library checks a header and claims only together with a signature that it knows, so it gets a signed copy.
        let claims: Value = jsonwebtoken::dangerous::insecure_decode_claims(self.text)?;
        let (header, secret) = (Header { alg: Algorithm::HS256, ..self.header.clone() }, [0; 32]);
        let copy = encode(&header, &claims, &EncodingKey::from_secret(&secret)?)?;
        rules.algorithms = vec![header.alg];
        Ok(decode(copy, &DecodingKey::from_secret(&secret)?, &rules)?.claims)
    }
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::rand::SystemRandom;
    use aws_lc_rs::signature::{
        ECDSA_P521_SHA512_FIXED_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _,
    };

    use super::*;

    fn encode_part(part: &Value) -> String {
        URL_SAFE_NO_PAD.encode(part.to_string())
    }

    fn is_accepted(text: &str, jwk: &Value) -> bool {
        let token = UncheckedToken::parse(text).unwrap();
        let rules = Validation::new(token.header.alg);
        token.read_key(jwk).is_some_and(|key| token.verify(&key, rules).is_ok())
    }

    #[test]
    fn es512_and_both_names_of_ed25519_are_verified() {
        let edwards = Ed25519KeyPair::generate().unwrap();
        let nist = EcdsaKeyPair::generate(&ECDSA_P521_SHA512_FIXED_SIGNING).unwrap();
        let (x, y) = nist.public_key().as_ref()[1..].split_at(66);
        let [x, y, point] =
            [x, y, edwards.public_key().as_ref()].map(|own| URL_SAFE_NO_PAD.encode(own));
        let okp = |alg| json!({ "kty": "OKP", "crv": "Ed25519", "alg": alg, "x": point });
        let ec = |alg| json!({ "kty": "EC", "crv": "P-521", "alg": alg, "x": x, "y": y });
        for (alg, jwk, other) in [
            ("ES512", ec("ES512"), ec("ES384")),
            ("Ed25519", okp("Ed25519"), ec("Ed25519")),
            ("Ed25519", okp("EdDSA"), okp("ES512")),
            ("EdDSA", okp("Ed25519"), okp("Ed448")),
        ] {
            let sign = |header: &Value, exp: u64| {
                let message = [header, &json!({ "exp": exp })].map(encode_part).join(".");
                let signature = match alg {
                    "ES512" => nist.sign(&SystemRandom::new(), message.as_bytes()).unwrap(),
                    _ => edwards.sign(message.as_bytes()),
                };
                (message, URL_SAFE_NO_PAD.encode(signature))
            };
            let (header, later) = (json!({ "alg": alg }), u64::from(u32::MAX));
            let (valid, expired) = (sign(&header, later), sign(&header, 1));
            let critical = sign(&json!({ "alg": alg, "crit": ["x"], "x": 1 }), later);
            let forged = (valid.0.clone(), expired.1.clone());
            let tokens = [valid, expired, critical, forged]
                .map(|(message, signature)| format!("{message}.{signature}"));
            assert_eq!(
                tokens.each_ref().map(|token| is_accepted(token, &jwk)),
                [true, false, false, false],
                "{jwk}"
            );
            assert!(!is_accepted(&tokens[0], &other), "{other}");
        }
    }

    #[test]
    fn an_algorithm_that_is_not_accepted_is_named() {
        for name in ["HS256", "none", "Ed448"] {
            let token = format!("{}.e30.", encode_part(&json!({ "alg": name })));
            let problem = UncheckedToken::parse(&token).err().unwrap();
            assert!(problem.detail().starts_with(&format!("tokens signed with {name} are not")));
        }
    }
}
