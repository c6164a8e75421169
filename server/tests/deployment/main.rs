//! Deployments on several hosts, with several aggregators, and from the image and the chart. `make test-all` runs this program.

mod network;
mod packages;
mod replicas;
