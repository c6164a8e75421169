//! What stands for traces in a program without the feature `otlp`.

use std::time::SystemTime;

use quorate_crypto::merkle::Hash;
use quorate_protocols::machine::AuditEvent;
use quorate_runtime::api::PhaseMillis;

use crate::commands::lacks;

pub(crate) fn begin(_url: &str, _service: String) -> anyhow::Result<()> {
    Err(lacks("--otlp", "otlp"))
}

pub const fn is_on() -> bool {
    false
}

pub(crate) fn step<'a>(_: &Hash, _: SystemTime, _: impl Iterator<Item = &'a AuditEvent>) {}

pub const fn round(_: &Hash, _: u32, _: u64, _: &PhaseMillis) {}
