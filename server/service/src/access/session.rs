//! What browsers keep: the token of a login in a cookie, and a login under way.

use axum::http::HeaderMap;
use axum::http::header::COOKIE;
use quorate_runtime::invitations::{InvitationLine, KnownService, Token};
use zeroize::Zeroizing;

const TOKEN: &str = "quorate-token";
const LOGIN: &str = "quorate-login";
/// The cookie that forgets the token.
pub const NONE: &str = "quorate-token=; Path=/console; HttpOnly; SameSite=Strict; Max-Age=0";

/// The cookie that keeps a token for as long as the browser is open.
pub fn cookie(service: KnownService, token: Token, secure: bool) -> Zeroizing<String> {
    // A certificate can be longer than browsers take.
    let token = InvitationLine::Token(KnownService { root: None, ..service }, token).to_text();
    session(&token, secure)
}

/// The same for a session that the service has signed.
pub fn session(session: &str, secure: bool) -> Zeroizing<String> {
    let secure = if secure { "; Secure" } else { "" };
    format!("{TOKEN}={session}; Path=/console; HttpOnly; SameSite=Strict{secure}").into()
}

/// The cookie of a login under way. It comes back with a browser that another site sends here.
pub fn pending(login: &str, secure: bool) -> Zeroizing<String> {
    let secure = if secure { "; Secure" } else { "" };
    format!("{LOGIN}={login}; Path=/console/sso; HttpOnly; SameSite=Lax; Max-Age=600{secure}")
        .into()
}

fn read<'a>(headers: &'a HeaderMap, wanted: &str) -> Option<&'a str> {
    let all = headers.get_all(COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut all =
        all.flat_map(|value| value.split(';')).filter_map(|one| one.trim().split_once('='));
    all.find(|(name, value)| *name == wanted && !value.is_empty()).map(|(_, value)| value)
}

/// The token in a browser's cookie.
pub(super) fn token(headers: &HeaderMap) -> Option<&str> {
    read(headers, TOKEN)
}

/// The login that a browser began.
pub fn login(headers: &HeaderMap) -> Option<&str> {
    read(headers, LOGIN)
}
