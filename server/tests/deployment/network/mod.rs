//! A deployment as its operators set it up: services and banks on hosts of their own, which reach each other
//! over TLS and know each other by lines.
//!
//! The hosts are addresses in a network namespace that each test makes for itself, so that no caller is on
//! loopback. Needs Linux, `unshare`, `ip`, `openssl` and `faketime`, which `make test-rest` installs.

mod backups;
mod drills;
mod joining;
mod manual;
mod moving;
mod restores;
mod revocations;
mod transport;
mod world;
mod years;
