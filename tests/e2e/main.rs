//! Services in this process, on loopback, with the SDK's parties and with hostile peers.

mod admission;
mod alignment;
mod at_rest;
mod average;
mod boost;
mod bound;
mod budget;
mod by_name;
mod cheating_servers;
mod clock;
mod companions;
mod differencing_guard;
mod endings;
mod exclusions;
mod fit;
mod harness;
mod held_out;
mod histogram;
mod hostile;
mod jobs;
mod judged;
#[path = "../replay/libc.rs"]
mod libc;
mod named;
mod payment_alerts;
mod payment_scorer;
mod payments;
#[path = "../protection.rs"]
mod protection;
mod redaction;
mod restart;
mod robust;
mod sight;
mod slow_parties;
mod stats;
#[path = "../switches.rs"]
mod switches;
mod threshold;
mod threshold_lies;
mod threshold_noise;
mod threshold_shares;
mod totals;
mod transfers;
mod trimming;
mod uploads;
mod vertical;
mod vertical_trees;
mod worlds;
