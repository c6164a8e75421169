//! Errors, warnings and notes on standard error: sentences for people, or JSON for a parent
//! process.

use std::ffi::OsString;
use std::fmt::Display;
use std::io::Write as _;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_protocols::text::{escape_hidden, restore_marks};
use serde::{Deserialize, Serialize};

/// The flag with which `quorate train` and the Python package ask for one JSON object per message.
/// It is no part of the documented command line, and can change in any release.
pub const JSON_MESSAGES: &str = "--json-messages";

static IS_JSON: AtomicBool = AtomicBool::new(false);

/// What a [`Message`] means to its reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MessageLevel {
    /// Where the command has written its result.
    Saved,
    Note,
    Warning,
    /// Why the command has failed.
    Error,
}

/// One message, which may have several lines.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    pub level: MessageLevel,
    pub text: String,
}

/// Removes [`JSON_MESSAGES`] from a command line and obeys it. This precedes parsing, whose errors
/// are messages too.
pub(super) fn take_json_flag(line: &mut Vec<OsString>) {
    let mut flags = line.iter().take_while(|word| *word != "--");
    if let Some(at) = flags.position(|word| word == JSON_MESSAGES) {
        line.remove(at);
        IS_JSON.store(true, Ordering::Relaxed);
    }
}

/// Returns whether a parent process has asked for messages in JSON.
pub fn is_json() -> bool {
    IS_JSON.load(Ordering::Relaxed)
}

/// Prints a message.
pub fn tell(level: MessageLevel, text: impl Display) {
    let text = escape_hidden(&restore_marks(&text.to_string()));
    match level {
        _ if is_json() => tell_parent(&Message { level, text }),
        MessageLevel::Saved => tell_plain(text),
        MessageLevel::Note => tell_plain(format_args!("note: {text}")),
        MessageLevel::Warning => tell_plain(format_args!("warning: {text}")),
        MessageLevel::Error => tell_plain(format_args!("error: {text}")),
    }
}

/// Formats a warning, and prints it with [`tell`].
#[doc(hidden)]
#[macro_export]
macro_rules! warning {
    ($($text:tt)*) => {
        $crate::commands::messages::tell(
            $crate::commands::messages::MessageLevel::Warning,
            format_args!($($text)*),
        )
    };
}

/// Formats a note, and prints it with [`tell`].
#[doc(hidden)]
#[macro_export]
macro_rules! note {
    ($($text:tt)*) => {
        $crate::commands::messages::tell(
            $crate::commands::messages::MessageLevel::Note,
            format_args!($($text)*),
        )
    };
}

/// Prints a value as JSON if a parent process has asked for that, and otherwise nothing.
pub fn tell_parent(value: &impl Serialize) {
    if is_json()
        && let Ok(line) = serde_json::to_string(value)
    {
        tell_plain(line);
    }
}

/// Prints a line that only people read, such as progress. Standard error may be closed or full.
pub fn tell_plain(line: impl Display) {
    // One write, so that the log's thread cannot split the line.
    let _ = std::io::stderr().write_all(format!("{line}\n").as_bytes());
}
