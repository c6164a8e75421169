//! Builds the command line of a service in a [`Testbed`].

use std::ffi::OsStr;
use std::process::Command;

use super::{Testbed, fetch, wait_until};

/// A service before its start. Unless its arguments say otherwise, its store has its name, it listens on a free port,
/// and it is open.
#[derive(Debug)]
#[must_use = "`serve` starts the service"]
pub struct ServiceBuilder<'a> {
    testbed: &'a mut Testbed,
    name: String,
    command: Command,
}

impl Testbed {
    pub fn authority(&mut self, name: &str) -> ServiceBuilder<'_> {
        self.service(name, &format!("authority --name {name}"))
    }

    /// Prepares an aggregator for the authorities at these URLs.
    pub fn aggregator(&mut self, name: &str, authorities: &[&str]) -> ServiceBuilder<'_> {
        let flags = authorities.iter().flat_map(|url| ["--authority", url]);
        self.service(name, "aggregator").args(flags)
    }

    fn service(&mut self, name: &str, role: &str) -> ServiceBuilder<'_> {
        let mut command = self.command(role);
        command.env_remove("QUORATE_AGGREGATOR");
        ServiceBuilder { testbed: self, name: name.to_owned(), command }
    }
}

impl ServiceBuilder<'_> {
    /// Adds arguments that are separated by spaces.
    pub fn with(self, arguments: &str) -> Self {
        self.args(arguments.split_whitespace())
    }

    pub fn args(mut self, arguments: impl IntoIterator<Item: AsRef<OsStr>>) -> Self {
        self.command.args(arguments);
        self
    }

    pub fn envs<'v>(mut self, variables: impl IntoIterator<Item = (&'v str, String)>) -> Self {
        self.command.envs(variables);
        self
    }

    /// Listens at an address, or at that of a URL.
    pub fn at(self, address: &str) -> Self {
        self.args(["--listen", address.trim_start_matches("http://")])
    }

    fn has_flag(&self, flag: &str) -> bool {
        self.command.get_args().any(|word| word == flag)
    }

    /// Starts the service, waits until it listens, and returns its URL.
    ///
    /// A new aggregator has then met its authorities. One that returns to its address need not,
    /// because tests restart it while they are away.
    pub fn serve(mut self) -> String {
        let is_new_aggregator = self.has_flag("--authority") && !self.has_flag("--listen");
        let names_access = self.has_flag("--enrolment") || self.has_flag("--oidc-issuer");
        if !names_access && (self.testbed.is_open)(&self.name) {
            self.command.args(["--enrolment", "open"]);
        }
        if !self.has_flag("--store") {
            self.command.arg("--store").arg(self.testbed.path(&self.name));
        }
        let url = self.testbed.serve_command(&self.name, &mut self.command);
        if is_new_aggregator {
            let is_ready = || fetch(&url, "GET", "/readyz", "").is_ok_and(|body| body == "ready\n");
            wait_until("the aggregator to be ready", is_ready);
        }
        url
    }
}
