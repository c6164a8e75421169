//! The stores of all authorities put back to a copy: the witness keeps them from starting, and whoever
//! recovers them ends the jobs of before. An aggregator that lies then asks for a second set.

use super::coverage::ROLLED_BACK;
use super::world::{Actor, Item, Simulation};
use quorate_protocols::continuity::check_witness;
use quorate_protocols::round::messages::{Freeze, KeyRequest, PrepareRequest, PrepareVote};
use quorate_protocols::wire::Signed;
use quorate_protocols::wire::message::Message;

impl Simulation {
    fn authority_nodes(&self) -> impl Iterator<Item = Actor> + use<> {
        (0..self.lab.authorities.len()).map(Actor::Authority)
    }

    /// Copies the authorities' stores, once a round is open and before anything is promised for it.
    pub(super) fn copy_stores(&mut self) {
        let open = self.aggregator_job().and_then(|job| job.open_round().cloned());
        let collecting = self.state(Actor::Aggregator).1 == "Collecting";
        match open.filter(|_| collecting) {
            Some(open) => {
                let disks = self.authority_nodes().map(|a| self.processes[&a].disk.clone());
                self.copies = Some(((*open).clone(), disks.collect()));
                self.at(1, Item::Restore);
            }
            None if self.now_ms < self.calm_ms => self.at(2, Item::Copy),
            None => {}
        }
    }

    /// Puts the copies back, once all authorities have released the round.
    pub(super) fn restore_stores(&mut self) {
        let Some((open, disks)) = self.copies.clone() else { return };
        if self.audit.opened(open.fields.round, disks.len()).is_none() {
            if self.now_ms < self.calm_ms {
                self.at(2, Item::Restore);
            }
            return;
        }
        for (node, disk) in self.authority_nodes().zip(disks) {
            self.strike(node, ROLLED_BACK);
            self.kill(node);
            self.processes.get_mut(&node).unwrap().disk = disk;
            self.at(0, Item::Start(node));
        }
        self.rolled_back = true;
    }

    /// What an authority does when it starts. Its operator recovers a store that is not the latest.
    pub(super) fn check_store(&mut self, node: Actor) {
        let Actor::Authority(a) = node else { return };
        let process = self.processes.get_mut(&node).unwrap();
        if let Err(rejection) = check_witness(process.disk.commits, process.witness) {
            process.witness = process.disk.commits;
            // The keys of the job have epoch 1.
            self.lab.authorities[a].first_epoch = 2;
            self.recovered = true;
            self.audit.codes.insert(rejection.code);
            self.audit.note(format!("authority {a} is recovered: {rejection}"));
        }
    }

    /// Asks authorities that were put back to open the round once more, without one of its members.
    pub(super) fn reopen(&mut self) {
        let Some((open, _)) = self.copies.clone() else { return };
        if !self.authority_nodes().all(|a| self.processes[&a].up) {
            return;
        }
        let label = open.fields.label(&self.lab.manifest);
        let mut members = self.audit.headers(label);
        if members.len() <= self.lab.manifest.floor() as usize {
            return;
        }
        members.pop();
        let names: Vec<_> = members.iter().map(|header| header.peek().unwrap().party).collect();
        let y = open.roster.iter().map(|entry| u8::from(names.contains(&entry.party))).collect();
        let open = Signed::sign(open, &self.lab.aggregator).signed().clone();
        let freeze = Freeze { open, members, log_proof: Vec::new() };
        let freeze = Signed::sign(freeze, &self.lab.aggregator).signed().clone();
        let ask = Message::PromiseRequest(PrepareRequest { freeze, y }).to_wire();
        let promises: Vec<Signed<PrepareVote>> = (0..self.lab.authorities.len())
            .flat_map(|a| self.authority_request(a, &ask).unwrap_or_default())
            .filter_map(|(answer, _)| match Message::from_wire(&answer) {
                Ok(Message::Promise(promise)) => Some(promise),
                _ => None,
            })
            .collect();
        let manifest = self.lab.manifest.hash();
        if promises.len() < self.lab.authorities.len() {
            return;
        }
        let ask = Message::KeyRequest(KeyRequest { manifest, label, promises }).to_wire();
        for a in 0..self.lab.authorities.len() {
            self.authority_request(a, &ask);
        }
    }
}
