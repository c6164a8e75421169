//! Packs two faults into the one text of the released `PartyError::ChangedPin`.

const OF_PARTY: &str = "party ";

/// The pin of a store that does not hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BrokenPin<'a> {
    /// The store belongs to the party with this name.
    Party(&'a str),
    /// The service with this pin shows other keys.
    Service(&'a str),
}

impl<'a> BrokenPin<'a> {
    pub(crate) fn pack(self) -> String {
        match self {
            Self::Party(name) => format!("{OF_PARTY}{name}"),
            Self::Service(pin) => pin.to_owned(),
        }
    }

    pub(crate) fn unpack(text: &'a str) -> Self {
        text.strip_prefix(OF_PARTY).map_or(Self::Service(text), Self::Party)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_released_text_keeps_both_faults_apart() {
        for (pin, text) in
            [(BrokenPin::Party("a"), "party a"), (BrokenPin::Service("authority a"), "authority a")]
        {
            assert_eq!((pin.pack().as_str(), BrokenPin::unpack(text)), (text, pin));
        }
    }
}
