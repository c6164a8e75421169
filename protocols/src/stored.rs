//! Machines as a store keeps them, in a format that grows.
//!
//! | format | bytes |
//! |---|---|
//! | 1 | the machine |
//! | 2, 3 | 0, 2, the machine |
//! | 4 | 0, 4, the machine |
//! | 5 | 0, 5, the machine |
//! | 6 | 0, 6, the machine |
//!
//! Format 5 is format 4 with submission headers that have an extension, and format 6 has further fields. Only format 6 is written.
//!
//! Fields that a machine gained since an earlier format stand at its end, and their first values are encoded
//! as zeros: `None`, 0, `false`, nothing in a list. So a state of that format is one of this that lacks
//! them. No state of format 1 begins with 0: its first field is a version or the length of a name.

use quorate_crypto::merkle::Hash;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::rejection::{Code, Rejection};
use crate::round::messages::ResultRecord;
use crate::tlog::entry::LoggedStep;
use crate::wire::{Verified, decode_own, encode};
use crate::workload::Purpose;

/// What a written state begins with.
const HEADER: [u8; 2] = [0, 6];

/// Kind of the records of opened models.
pub const OPENED_MODEL: &str = "opened-model";
/// Kind of the records of an aggregator's signed results, by round.
pub const RESULT: &str = "signed-result";
/// Kind of the records of values that a party submitted.
pub const SUBMITTED: &str = "submitted-values";

/// Something that a machine has to remember for as long as its job, and need not hold: its driver
/// keeps it as a record of the job, so that a state does not grow with every round.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// What it is.
    pub kind: &'static str,
    /// Its name within the job; sorted as its round where it has one.
    pub key: String,
    /// Its bytes.
    pub value: Vec<u8>,
}

impl Record {
    /// A model over which a sum was opened.
    #[must_use]
    pub fn opened_model(purpose: Purpose, model: &Hash) -> Self {
        let purpose = purpose.opens_as();
        let key = format!("{purpose:?}/{model}");
        Self { kind: OPENED_MODEL, key, value: encode(&(purpose, model)) }
    }

    /// The root of a plaintext that a party submitted.
    #[must_use]
    pub fn submitted(root: &Hash) -> Self {
        Self { kind: SUBMITTED, key: root.to_string(), value: root.0.to_vec() }
    }

    /// A round's result.
    #[must_use]
    pub fn result(result: &Verified<ResultRecord>) -> Self {
        let key = Self::result_key(result.round);
        Self { kind: RESULT, key, value: encode(result.signed()) }
    }

    /// Name of a round's result.
    #[must_use]
    pub fn result_key(round: u32) -> String {
        format!("{round:010}")
    }

    pub(crate) fn as_opened_model(&self) -> Option<(Purpose, Hash)> {
        (self.kind == OPENED_MODEL).then(|| decode_own(&self.value).ok()).flatten()
    }

    pub(crate) fn as_submitted(&self) -> Option<Hash> {
        let root = <[u8; 32]>::try_from(self.value.as_slice()).ok()?;
        (self.kind == SUBMITTED).then_some(Hash(root))
    }
}

/// A machine that a driver stores.
pub trait Stored: Serialize + DeserializeOwned {
    /// Bytes that the first values of the fields added since format 1 take.
    const SINCE_1: usize = 0;
    /// The same since format 3: these are among the others.
    const SINCE_3: usize = 0;
    /// The same since format 5: these are among those since format 3.
    const SINCE_5: usize = 0;
    /// Kind of the job's record, with an empty name, that the driver [recalls](Self::recall) whenever it loads the machine.
    #[doc(hidden)]
    const LOADED_RECORD: Option<&'static str> = None;

    /// Takes out what the driver keeps as records from now on, in the commit of this state.
    ///
    /// A driver that calls this has to [`recall`](Self::recall) what an event is about before the
    /// machine handles it.
    fn archive(&mut self) -> Vec<Record> {
        Vec::new()
    }

    /// Puts back one record that the store has, for the next event.
    fn recall(&mut self, _record: &Record) {}

    /// Completes a step that the machine has just reported in an audit event, for the entry in the service's log.
    ///
    /// Returns `None` if the machine has no such steps. The event then gets an entry without a public part.
    fn describe_step(&self, _step: LoggedStep) -> Option<LoggedStep> {
        None
    }

    /// The machine's stored bytes.
    #[must_use]
    fn to_state(&self) -> Vec<u8> {
        [&HEADER, encode(self).as_slice()].concat()
    }

    /// The machine in `state`, of any format.
    ///
    /// # Errors
    /// [`Code::StateUnreadable`] when the bytes are no machine of this kind, or of a later format.
    fn from_state(state: &[u8]) -> Result<Self, Rejection> {
        let unreadable = |why: &str| Rejection::new(Code::StateUnreadable, why);
        let (machine, missing) = match state {
            [0, 6, machine @ ..] => (machine, 0),
            [0, 4 | 5, machine @ ..] => (machine, Self::SINCE_5),
            [0, 2, machine @ ..] => (machine, Self::SINCE_3),
            [0, ..] => return Err(unreadable("the state was stored by a later version")),
            _ => (state, Self::SINCE_1),
        };
        let machine = if missing == 0 {
            decode_own(machine)
        } else {
            let whole = machine.len().saturating_add(missing);
            let mut grown = Vec::with_capacity(whole);
            grown.extend_from_slice(machine);
            grown.resize(whole, 0);
            decode_own(&grown)
        };
        machine.map_err(|_| unreadable("the stored state is damaged"))
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct First(String, Vec<u32>);

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Third(String, Vec<u32>, Option<String>, u64, Vec<u8>);

    impl Stored for Third {
        const SINCE_1: usize = 3;
        const SINCE_3: usize = 1;
    }

    #[test]
    fn a_state_of_an_earlier_format_gains_the_new_fields() {
        let old = encode(&First("bank-1".to_owned(), vec![7, 300]));
        let read = Third::from_state(&old).unwrap();
        assert_eq!(read, Third("bank-1".to_owned(), vec![7, 300], None, 0, Vec::new()));
        let second = encode(&("bank-1", [7u32, 300].as_slice(), None::<String>, 5u64));
        let second = Third::from_state(&[&[0, 2], &second[..]].concat()).unwrap();
        assert_eq!(second, Third("bank-1".to_owned(), vec![7, 300], None, 5, Vec::new()));
        assert_eq!(read.to_state(), [&[0, 6], &encode(&read)[..]].concat());
        for news in [vec![], vec![0], vec![7, 0, 0]] {
            let now = Third("bank-1".to_owned(), vec![7, 300], None, 0, news);
            assert_eq!(Third::from_state(&now.to_state()).unwrap(), now);
        }
    }

    #[test]
    fn states_of_formats_4_and_5_gain_the_fields_of_format_6() {
        #[derive(Debug, PartialEq, Serialize, Deserialize)]
        struct Newest(String, bool, Vec<u8>);
        impl Stored for Newest {
            const SINCE_5: usize = 1;
        }
        for format in [4, 5] {
            let state = [&[0, format], &encode(&("a", true))[..]].concat();
            assert_eq!(Newest::from_state(&state), Ok(Newest("a".to_owned(), true, Vec::new())));
        }
    }

    #[test]
    fn cut_long_and_later_states_are_refused() {
        let old = encode(&First("bank-1".to_owned(), vec![7, 300]));
        let now = Third::from_state(&old).unwrap().to_state();
        for len in 0..now.len() {
            assert!(Third::from_state(&now[..len]).is_err(), "{len} bytes");
        }
        assert!(Third::from_state(&[&now[..], &[0]].concat()).is_err());
        assert!(Third::from_state(&[&old[..], &[0]].concat()).is_err());
        let later = [&[0, 7], &now[2..]].concat();
        assert!(Third::from_state(&later).unwrap_err().detail.contains("later version"));
    }
}
