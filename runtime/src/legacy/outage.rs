//! Reads why a peer is unreachable. The released error has only a text, which the cause leads.

/// The start of every explanation that blames the proxy.
pub(crate) const FORWARD_PROXY: &str = "the forward proxy";

/// Why a request has failed in a way that may pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutageCause<'a> {
    /// The forward proxy opened no connection.
    ForwardProxy,
    /// The peer answered with this code, such as `OVERLOADED`.
    Answered(&'a str),
    /// No answer came.
    NoAnswer,
}

impl<'a> OutageCause<'a> {
    /// Reads the field `why` of `CallError::Unreachable`.
    #[must_use]
    pub fn of(why: &'a str) -> Self {
        let first = why.split(' ').next().unwrap_or_default();
        let is_in_code = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_';
        if why.starts_with(FORWARD_PROXY) {
            Self::ForwardProxy
        } else if !first.is_empty() && first.chars().all(is_in_code) {
            Self::Answered(first)
        } else {
            Self::NoAnswer
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_leads_the_text() {
        let by_proxy = format!("{FORWARD_PROXY} proxy:3128 is unreachable");
        assert_eq!(OutageCause::of(&by_proxy), OutageCause::ForwardProxy);
        assert_eq!(OutageCause::of("NOT_READY wait"), OutageCause::Answered("NOT_READY"));
        assert_eq!(["connection refused", ""].map(OutageCause::of), [OutageCause::NoAnswer; 2]);
    }
}
