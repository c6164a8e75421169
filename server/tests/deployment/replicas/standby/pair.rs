//! Two processes of one authority behind one address.

use std::net::SocketAddr;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use quorate_tests::balance;
use quorate_tests::testbed::{PATIENCE, Testbed, isolated_command};

use super::link::{DatabaseLink, LinkState};

/// What happens to the active process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    Killed,
    Paused,
    /// Clients reach the process, but its packets to the database are lost.
    Partitioned,
    /// Clients reach the process, but its connections to the database end.
    Disconnected,
}

impl Fault {
    pub(super) const ALL: [Self; 4] =
        [Self::Killed, Self::Paused, Self::Partitioned, Self::Disconnected];
}

pub(super) struct AuthorityPair {
    name: &'static str,
    /// The common address. It leads to any process that accepts a connection, even to a deposed one.
    pub(super) url: String,
    addresses: [SocketAddr; 2],
    links: [DatabaseLink; 2],
}

impl AuthorityPair {
    pub(super) async fn new(name: &'static str, database: &str) -> Self {
        // A standby's port is closed, so others could take it on 127.0.0.1.
        let [a, b, ..] = getrandom::u32().unwrap().to_le_bytes();
        let addresses = [2, 3].map(|last| SocketAddr::from(([127, a, b, last], 17101)));
        let url = format!("http://{}", balance(addresses.into()));
        let links = [DatabaseLink::start(database).await, DatabaseLink::start(database).await];
        Self { name, url, addresses, links }
    }

    /// Declares that the database has a synchronous replica.
    pub(super) fn declare_synchronous(&mut self) {
        self.links.iter_mut().for_each(|link| link.url += "?synchronous_replication=true");
    }

    /// Returns the name of a process, which is also its folder.
    pub(super) fn process(&self, copy: usize) -> String {
        format!("{}-{copy}", self.name)
    }

    pub(super) fn own_url(&self, copy: usize) -> String {
        format!("http://{}", self.addresses[copy])
    }

    /// Returns the flags that open the store of a process.
    pub(super) fn store_flags(&self, copy: usize) -> String {
        format!(
            "--store {} --store-key key --database {}",
            self.process(copy),
            self.links[copy].url
        )
    }

    /// Returns the command of a process, without the flags of its store.
    pub(super) fn command(&self, testbed: &Testbed, copy: usize) -> Command {
        testbed.write("key", &"k".repeat(32));
        let (program, flag) = testbed.choose_program("authority --name");
        let mut command = isolated_command(program);
        command.current_dir(testbed.folder()).args(flag.split(' ')).arg(self.name);
        command.args(["--enrolment", "open", "--listen", &self.addresses[copy].to_string()]);
        command
    }

    pub(super) fn start(&self, testbed: &mut Testbed, copy: usize) {
        let mut command = self.command(testbed, copy);
        testbed.start_command(&self.process(copy), command.args(self.store_flags(copy).split(' ')));
    }

    /// Waits until one of these processes is ready, and returns it.
    pub(super) async fn find_ready(&self, copies: &[usize]) -> Result<usize> {
        let begun = Instant::now();
        loop {
            for &copy in copies {
                let ready = reqwest::get(format!("{}/readyz", self.own_url(copy))).await;
                if ready.is_ok_and(|ready| ready.status().is_success()) {
                    return Ok(copy);
                }
            }
            ensure!(begun.elapsed() < PATIENCE, "no process of {} is ready", self.name);
            tokio::time::sleep(Duration::from_millis(25)).await;
        }
    }

    pub(super) fn harm(&self, testbed: &mut Testbed, copy: usize, fault: Fault) {
        match fault {
            Fault::Killed => testbed.kill(&self.process(copy)),
            Fault::Paused => testbed.signal(&self.process(copy), "-STOP"),
            Fault::Partitioned => self.set_link(copy, LinkState::Silent),
            Fault::Disconnected => self.set_link(copy, LinkState::Closed),
        }
    }

    pub(super) fn heal(&self, testbed: &mut Testbed, copy: usize, fault: Fault) {
        match fault {
            Fault::Killed => self.start(testbed, copy),
            Fault::Paused => testbed.signal(&self.process(copy), "-CONT"),
            Fault::Partitioned | Fault::Disconnected => self.set_link(copy, LinkState::Open),
        }
    }

    fn set_link(&self, copy: usize, state: LinkState) {
        self.links[copy].state.send_replace(state);
    }
}
