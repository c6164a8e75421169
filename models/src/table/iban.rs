//! Reads international bank account numbers (ISO 13616).

/// Countries and the length of their IBANs, from the registry of ISO 13616.
const IBAN_LENGTHS: &str = "AD24 AE23 AL28 AT20 AZ28 BA20 BE16 BG22 BH22 BI27 BR29 BY28 CH21 CR22 CY28 CZ24 DE22 DJ27 DK18 \
    DO28 EE20 EG29 ES24 FI18 FK18 FO18 FR27 GB22 GE22 GI23 GL18 GR27 GT28 HN28 HR21 HU28 IE22 IL23 IQ23 IS26 IT27 JO30 KW30 \
    KZ20 LB28 LC32 LI21 LT20 LU20 LV21 LY25 MC27 MD24 ME22 MK19 MN20 MR27 MT31 MU30 NI28 NL18 NO15 OM23 PK24 PL28 PS29 PT25 \
    QA29 RO24 RS22 RU33 SA24 SC31 SD18 SE24 SI19 SK24 SM27 SO23 ST25 SV28 TL23 TN24 TR26 UA29 VA22 VG24 XK20 YE30";

/// An account number at the beginning of a text.
pub(crate) struct Iban<'a> {
    /// Whether its check digits are right.
    pub(crate) is_valid: bool,
    pub(crate) rest: &'a str,
}

/// Returns the IBAN that a text begins with, written in groups or not. It has the length that its country sets.
pub(crate) fn iban_at(text: &str) -> Option<Iban<'_>> {
    let country = text
        .get(..2)
        .filter(|country| country.bytes().all(|b| b.is_ascii_alphabetic()))?
        .to_ascii_uppercase();
    let length = IBAN_LENGTHS
        .split_whitespace()
        .find_map(|entry| entry.strip_prefix(&country)?.parse::<usize>().ok())?;
    let (mut code, mut end) = (String::with_capacity(length), 0);
    for (at, c) in text.char_indices() {
        if code.len() == length {
            break;
        }
        match c {
            c if c.is_ascii_alphanumeric() => code.push(c.to_ascii_uppercase()),
            ' ' | '-' | '.' | '/' => {}
            _ => return None,
        }
        end = at + c.len_utf8();
    }
    let rest = text.get(end..)?;
    let (head, account) = code.split_at_checked(4)?;
    let has_check = head.bytes().skip(2).all(|b| b.is_ascii_digit());
    let digits = account.bytes().filter(u8::is_ascii_digit).count();
    if code.len() != length || !has_check || digits < 8 || rest.starts_with(char::is_alphanumeric) {
        return None;
    }
    // ISO 7064, MOD 97-10: letters count as 10 to 35.
    let remainder = account.chars().chain(head.chars()).fold(0, |sum, c| {
        let value = c.to_digit(36).unwrap_or(0);
        (sum * if value < 10 { 10 } else { 100 } + value) % 97
    });
    Some(Iban { is_valid: remainder == 1, rest })
}

/// Returns whether a text is a valid IBAN and nothing else.
pub(super) fn is_valid_iban(text: &str) -> bool {
    iban_at(text).is_some_and(|iban| iban.is_valid && iban.rest.is_empty())
}
