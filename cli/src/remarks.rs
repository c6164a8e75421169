//! Prints remarks, or hands them to a command that selects among them.

use quorate_client::internal::{Remark, RemarkLevel};
use quorate_service::commands::messages::{MessageLevel, tell};

/// Receives the remarks of a step as they arise, so that a later failure loses none.
pub(super) type RemarkSink<'a> = dyn FnMut(Remark) + Send + 'a;

pub(super) fn print_remark(remark: Remark) {
    let level = match remark.level {
        RemarkLevel::Note => MessageLevel::Note,
        RemarkLevel::Warning | RemarkLevel::Doubt => MessageLevel::Warning,
        RemarkLevel::Fault => MessageLevel::Error,
    };
    tell(level, remark.text);
}
