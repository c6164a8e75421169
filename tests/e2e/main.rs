//! Services in this process, on loopback, with the SDK's parties and with hostile peers.

mod average;
mod boost;
mod budget;
mod by_name;
mod companions;
mod counted;
mod endings;
mod fit;
mod harness;
mod held_out;
mod hostile;
mod jobs;
mod judged;
mod named;
mod payments;
mod restart;
mod robust;
mod sight;
mod stats;
mod threshold;
mod threshold_lies;
mod threshold_noise;
mod threshold_shares;
mod uploads;
mod vertical;
mod worlds;
