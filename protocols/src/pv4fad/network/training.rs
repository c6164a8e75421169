//! Training at the network: from join lists to the noised sums that the authority froze.

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::merkle::Hash;
use quorate_crypto::threshold::elgamal::choice::{CIPHERTEXT_BYTES, ChosenCiphertexts, Ciphers};
use zeroize::Zeroizing;

use super::layout::JoinSlot;
use super::{NetworkJob, NetworkOutput, NetworkTools, PaymentSides, VersionPhase, to_bank};
use crate::checks::{Check, holds};
use crate::machine::{Context, Output, Peer};
use crate::pv4fad::messages::{
    Assigned, AssignmentLogged, CellSumEvidence, CellSums, FlagAsk, FlagPart, FreezeAsk,
    JoinComplete, JoinEnd, JoinPart, JoinRow, NO_CELL, NoiseAsk, NoiseShare, RelayedMessage,
    SumAsk, assignment_hash,
};
use crate::pv4fad::{
    Keep, PaymentsJob, RowId, Side, bad_ciphertext, blob_hash, ciphers_hash, reply_ciphers,
    rows_hash, seed,
};
use crate::rejection::{Code, Culprit, Rejection};
use crate::wire::{Name, Signed, Verified, decode, encode};

/// Parts worked on in one step: what a step keeps and sends stays in memory until it is stored.
const STEP_PARTS: usize = if cfg!(test) { 3 } else { 64 };

impl NetworkJob {
    /// Whether a payment of the model version counts in its cells: its ordering side came, and all
    /// parts of its beneficiary bank. By accounts, a row counts if all parts of its list came.
    #[must_use]
    pub fn counts_payment(&self, world: &NetworkTools<'_>, payment: usize) -> bool {
        let (Some(sides), Some(row)) = (world.payments.get(payment), world.layout.row(payment))
        else {
            return false;
        };
        let PaymentSides { banks: [ordering, beneficiary], .. } = sides;
        self.counted(world, &(row, Some(payment))).is_some()
            && match sides.is_listed(&self.job, Side::Beneficiary) {
                true => self.is_complete(world, Side::Beneficiary, beneficiary),
                false => self.is_complete(world, Side::Ordering, ordering),
            }
    }

    /// Returns how many parts of encrypted flags have arrived, and how many there are.
    #[doc(hidden)]
    #[must_use]
    pub fn count_flag_parts(&self, layout: &super::PaymentLayout) -> [u32; 2] {
        let of_bank = |bank: &Name| Side::BOTH.map(|side| u32::from(layout.count(bank, side)));
        let all = self.job.banks.iter().flat_map(|bank| of_bank(&bank.party)).sum();
        [u32::try_from(self.flags.len()).unwrap_or(all), all]
    }

    /// Opens a model version: join lists for every bank. A scoring job begins as trained.
    ///
    /// # Errors
    /// [`Code::UnknownParty`] when the job names other keys of the network; [`Code::UnknownRound`].
    pub fn start(
        cx: &Context<'_>,
        world: &NetworkTools<'_>,
        job: PaymentsJob,
        version: u32,
    ) -> Result<(Self, Vec<NetworkOutput>), Rejection> {
        if job.network.verify != cx.identity.verify_key() {
            return Err(Rejection::new(
                Code::UnknownParty,
                "the job names other keys of the network",
            ));
        }
        if version >= job.versions {
            return Err(Rejection::new(Code::UnknownRound, "the job has no such model version"));
        }
        let mut outputs = Vec::new();
        let mut announced = BTreeMap::new();
        for bank in job.banks.iter().filter(|_| !job.only_scores()) {
            let mut ends = [Vec::new(), Vec::new()];
            for (side, end) in Side::BOTH.into_iter().zip(&mut ends) {
                for part in 0..world.layout.count(&bank.party, side) {
                    let rows = world.layout.part(&bank.party, side, part).iter();
                    let rows = rows.map(|slot| JoinRow::of_slot(world.payments, side, slot));
                    let part = JoinPart {
                        job: job.id(),
                        version,
                        bank: bank.party.clone(),
                        side,
                        part,
                        rows: rows.collect(),
                    };
                    let part = Signed::sign(part, cx.identity).signed().clone();
                    end.push(part.hash());
                    outputs.push(to_bank(&bank.party, RelayedMessage::JoinPart(part)));
                }
            }
            let end = join_end(cx, &job, version, &bank.party, ends);
            announced.insert(bank.party.clone(), end.hash());
            outputs.push(to_bank(&bank.party, RelayedMessage::JoinEnd(end)));
        }
        let phase = if job.only_scores() { VersionPhase::Trained } else { VersionPhase::Setup };
        let next = Self {
            job,
            version,
            phase,
            lost: BTreeSet::new(),
            joined: BTreeSet::new(),
            ends: announced,
            flags: BTreeMap::new(),
            inputs: BTreeMap::new(),
            chained: false,
            assigned: 0,
            evidence: Vec::new(),
            sent: 0,
            asked_sums: false,
            sums: None,
            logged: None,
            summed: None,
            shares: BTreeMap::new(),
            frozen: false,
            opening: None,
            opened: None,
            counts: None,
            closed: None,
            queries: BTreeMap::new(),
            failure: None,
            retries: 0,
        };
        Ok((next, outputs))
    }

    /// What the authority was given for its next answer is given again.
    pub(super) fn repeat(
        &mut self,
        world: &NetworkTools<'_>,
    ) -> Result<Vec<NetworkOutput>, Rejection> {
        if self.phase == VersionPhase::Flagged {
            (self.sent, self.asked_sums) = (0, false);
        }
        let mut outputs = Vec::new();
        if self.phase == VersionPhase::Summed && self.frozen {
            let to = Peer::Authority(self.job.authority.name.clone());
            for hash in self.shares.values() {
                let share = decode::<Signed<NoiseShare>>(&world.world.blob(hash)?)?;
                let message = RelayedMessage::NoiseShare(share);
                outputs.push(Output::Send { to: to.clone(), message });
            }
            self.frozen = false;
        }
        Ok(outputs)
    }

    pub(super) fn join(
        &mut self,
        signed: &Signed<JoinComplete>,
    ) -> Result<Vec<NetworkOutput>, Rejection> {
        let joined = self.job.by_bank(signed)?;
        self.is_of_version(joined.version)?;
        // W2 at the network: it is this list that the bank fixed.
        if self.ends.get(&joined.bank) != Some(&joined.end) {
            let why = "the bank joined another list than it was given";
            return Err(
                Rejection::new(Code::WrongLabel, why).blaming(Culprit::Party(joined.bank.clone()))
            );
        }
        self.joined.insert(joined.bank.clone());
        Ok(Vec::new())
    }

    /// W4: signed by its bank, for the part that was asked for, every ciphertext proven.
    pub(super) fn flag_part(
        &mut self,
        world: &NetworkTools<'_>,
        signed: &Signed<FlagPart>,
    ) -> Result<Vec<NetworkOutput>, Rejection> {
        let part = self.job.by_bank(signed)?;
        self.is_of_version(part.version)?;
        let bank = Culprit::Party(part.bank.clone());
        let rows = world.layout.part_rows(&part.bank, part.side, part.part);
        let known = self.flags.get(&(part.side, part.bank.clone(), part.part));
        let bytes = encode(signed);
        let hash = blob_hash(&bytes);
        if let Some(known) = known {
            if *known == hash {
                return Ok(Vec::new());
            }
            return Err(
                Rejection::new(Code::Duplicate, "a second answer for one part").blaming(bank)
            );
        }
        let has_inputs = self.job.has_inputs(part.side);
        let open = match has_inputs {
            false => self.inputs.is_empty(),
            true => self.inputs.contains_key(&(part.bank.clone(), part.part)),
        };
        if self.phase != VersionPhase::Joined || !open {
            return Err(Rejection::new(Code::Late, "parts of this side are not collected now"));
        }
        let inputs = self.kept_inputs(world, part.side, &part.bank, part.part)?;
        if rows.len() != self.job.part_len()
            || part.rows != rows_hash(&rows)
            || part.inputs != ciphers_hash(&inputs)
        {
            let why = "an answer for other rows or inputs";
            return Err(Rejection::new(Code::WrongLabel, why).blaming(bank));
        }
        let bindings = self.job.bit_bindings(self.version, part.side, &part.bank, &rows);
        let chosen =
            ChosenCiphertexts { ciphers: part.ciphers.clone(), proofs: part.proofs.clone() };
        let key = world.world.key;
        match has_inputs {
            false => key.check_bits(&bindings, &chosen),
            true => key.check_or(&bindings, &inputs, &chosen),
        }
        .map_err(|error| bad_ciphertext(&error, bank))?;
        self.flags.insert((part.side, part.bank.clone(), part.part), hash);
        Ok(vec![Output::Work(Keep { hash, bytes })])
    }

    /// Whether a bank has sent all parts of the sides that are collected now.
    pub(super) fn has_answered(&self, world: &NetworkTools<'_>, bank: &Name) -> bool {
        self.is_complete(world, Side::Ordering, bank)
            && (!self.chained || self.is_complete(world, Side::Beneficiary, bank))
    }

    pub(super) fn is_complete(&self, world: &NetworkTools<'_>, side: Side, bank: &Name) -> bool {
        let mut parts = 0..world.layout.count(bank, side);
        parts.all(|part| self.flags.contains_key(&(side, bank.clone(), part)))
    }

    fn kept_part(
        &self,
        world: &NetworkTools<'_>,
        hash: &Hash,
    ) -> Result<Signed<FlagPart>, Rejection> {
        decode(&world.world.blob(hash)?)
    }

    pub(super) fn ask_flags(
        &self,
        cx: &Context<'_>,
        bank: &Name,
        side: Side,
        part: u16,
        inputs: Vec<u8>,
    ) -> NetworkOutput {
        let (job, version) = (self.job.id(), self.version);
        let ask = FlagAsk { job, version, bank: bank.clone(), side, part, inputs };
        to_bank(bank, RelayedMessage::FlagAsk(Signed::sign(ask, cx.identity).signed().clone()))
    }

    /// Asks the next beneficiary banks, all of them in steps.
    pub(super) fn chain(
        &mut self,
        cx: &Context<'_>,
        world: &NetworkTools<'_>,
    ) -> Result<Vec<NetworkOutput>, Rejection> {
        let mut open = Vec::new();
        for bank in self.present() {
            let parts = 0..world.layout.count(&bank, Side::Beneficiary);
            open.extend(parts.map(|part| (bank.clone(), part)));
        }
        open.retain(|place| !self.inputs.contains_key(place));
        self.chained = open.len() <= STEP_PARTS;
        let mut ordering = BTreeMap::new();
        for ((side, ..), hash) in &self.flags {
            if *side == Side::Ordering {
                ordering.insert(*hash, self.kept_part(world, hash)?.peek()?.ciphers);
            }
        }
        let mut outputs = Vec::new();
        for (bank, part) in open.into_iter().take(STEP_PARTS) {
            let inputs = self.make_inputs(cx, world, &ordering, (&bank, part))?;
            let keep = Keep::of(inputs.clone());
            outputs.push(self.ask_flags(cx, &bank, Side::Beneficiary, part, inputs));
            self.inputs.insert((bank, part), keep.hash);
            outputs.push(Output::Work(keep));
        }
        Ok(outputs)
    }

    fn kept_inputs(
        &self,
        world: &NetworkTools<'_>,
        side: Side,
        bank: &Name,
        part: u16,
    ) -> Result<Vec<u8>, Rejection> {
        if !self.job.has_inputs(side) {
            return Ok(Vec::new());
        }
        let hash = self.inputs.get(&(bank.clone(), part));
        let hash = hash.ok_or_else(|| Rejection::new(Code::WrongState, "a part not asked for"))?;
        world.world.blob(hash)
    }

    /// The other side's ciphertexts for a beneficiary's part: the ordering bank's where it
    /// answered, fresh encryptions of 0 for padding and for rows that were lost.
    fn make_inputs(
        &self,
        cx: &Context<'_>,
        world: &NetworkTools<'_>,
        ordering: &BTreeMap<Hash, Vec<u8>>,
        (bank, part): (&Name, u16),
    ) -> Result<Vec<u8>, Rejection> {
        let row_bytes = usize::from(self.job.class_bits).saturating_mul(CIPHERTEXT_BYTES);
        let slots = world.layout.part(bank, Side::Beneficiary, part);
        let mut inputs = vec![0; slots.len().saturating_mul(row_bytes)];
        let mut holes = Vec::new();
        for ((row, payment), to) in slots.iter().zip(inputs.chunks_mut(row_bytes.max(1))) {
            let from = payment.and_then(|payment| {
                let (hash, at) = self.ordering_place(world, payment, row)?;
                ordering.get(&hash)?.chunks(row_bytes.max(1)).nth(at)
            });
            match from {
                Some(from) => to.copy_from_slice(from),
                None => holes.push((*row, to)),
            }
        }
        let label = self.job.label("padding", self.version);
        let parts: [&[u8]; 3] = [&label.0, bank.as_str().as_bytes(), &part.to_le_bytes()];
        let seed = seed(cx.identity, "quorate/pv-padding/1", &parts);
        let rows: Vec<RowId> = holes.iter().map(|(row, _)| *row).collect();
        let network = &self.job.network.party;
        let bindings = self.job.bit_bindings(self.version, Side::Ordering, network, &rows);
        let zeros = Zeroizing::new(vec![0; bindings.len()]);
        let padding = world
            .world
            .key
            .encrypt_bits(&bindings, &zeros, &seed)
            .map_err(|error| bad_ciphertext(&error, self.job.network_culprit()))?;
        for ((_, to), from) in holes.into_iter().zip(padding.ciphers.chunks(row_bytes.max(1))) {
            to.copy_from_slice(from);
        }
        Ok(inputs)
    }

    /// Where the ordering side of a payment is: the kept part and the place in it.
    fn ordering_place(
        &self,
        world: &NetworkTools<'_>,
        payment: usize,
        row: &RowId,
    ) -> Option<(Hash, usize)> {
        let [bank, _] = &world.payments.get(payment)?.banks;
        let slots = world.layout.parts(bank, Side::Ordering);
        let at = slots.binary_search_by_key(row, |(row, _)| *row).ok()?;
        let part = u16::try_from(at / world.layout.length).ok()?;
        let hash = self.flags.get(&(Side::Ordering, bank.clone(), part))?;
        Some((*hash, at % world.layout.length))
    }

    /// The payment of a row whose bank has answered, unless that needed an answer of its ordering bank, which is missing.
    fn counted(
        &self,
        world: &NetworkTools<'_>,
        (row, payment): &(RowId, Option<usize>),
    ) -> Option<usize> {
        payment.filter(|payment| {
            self.job.is_by_accounts() || self.ordering_place(world, *payment, row).is_some()
        })
    }

    /// Whether the ciphertexts of this side are added to cells.
    fn has_cells(&self, side: Side) -> bool {
        side == Side::Beneficiary || self.job.is_by_accounts()
    }

    /// How many banks, of either side, have payments that count, as the authority counts them.
    fn behind<'a>(&self, world: &NetworkTools<'a>) -> u32 {
        let mut behind = BTreeSet::new();
        for (bank, side) in
            self.job.banks.iter().flat_map(|bank| Side::BOTH.map(|side| (&bank.party, side)))
        {
            if self.has_cells(side) && self.is_complete(world, side, bank) {
                let rows = world.layout.parts(bank, side).iter();
                let payments = rows.filter_map(|row| world.payments.get(self.counted(world, row)?));
                let banks = |payment: &'a PaymentSides| {
                    let both = Side::BOTH.into_iter().zip(&payment.banks);
                    both.filter(|(side, _)| payment.is_listed(&self.job, *side))
                        .map(|(_, bank)| bank)
                };
                behind.extend(payments.flat_map(banks));
            }
        }
        u32::try_from(behind.len()).unwrap_or(u32::MAX)
    }

    /// Puts evidence together and adds up, part by part; after the last has the assignment logged.
    pub(super) fn assign(
        &mut self,
        cx: &Context<'_>,
        world: &NetworkTools<'_>,
    ) -> Result<Vec<NetworkOutput>, Rejection> {
        if self.assigned == self.flags.len() {
            return Ok(Vec::new());
        }
        // Before the one assignment of this version is logged: the authority would not sum it.
        let enough = self.assigned > 0 || self.behind(world) >= self.job.floor();
        if !holds(Check::Floor, enough) {
            let why = "fewer banks than the minimum have payments that count";
            return Ok(self.fail(Rejection::new(Code::SetTooSmall, why)));
        }
        self.phase = VersionPhase::Flagged;
        let mut outputs = Vec::new();
        let mut sums = match &self.sums {
            None => Ciphers::empty(self.job.coordinates()),
            Some(kept) => Ciphers::decode_sums(&world.world.blob(kept)?)
                .map_err(|error| bad_ciphertext(&error, self.job.network_culprit()))?,
        };
        let next = self.flags.iter().skip(self.assigned).take(STEP_PARTS);
        let next: Vec<_> = next.map(|(place, hash)| (place.clone(), *hash)).collect();
        self.assigned = self.assigned.saturating_add(next.len());
        for ((side, bank, number), hash) in next {
            let rows = world.layout.part_rows(&bank, side, number);
            let part = self.kept_part(world, &hash)?;
            let evidence = match self.has_cells(side) {
                false => CellSumEvidence::Ordering { rows, part },
                // A bank that was lost when it had answered for some of its parts: none of them
                // counts.
                true if !self.is_complete(world, side, &bank) => continue,
                true => {
                    let inputs = self.kept_inputs(world, side, &bank, number)?;
                    let cells = self.cells(world, world.layout.part(&bank, side, number));
                    self.add(&mut sums, &part.peek()?, &cells)?;
                    CellSumEvidence::Beneficiary { rows, inputs, part, cells }
                }
            };
            let keep = Keep::of(encode(&evidence));
            self.evidence.push(keep.hash);
            outputs.push(Output::Work(keep));
        }
        let keep = Keep::of(sums.to_bytes());
        self.sums = Some(keep.hash);
        outputs.push(Output::Work(keep));
        if self.assigned == self.flags.len() {
            let salt = self.salt(cx);
            let hash = assignment_hash(&self.job.id(), self.version, &salt, &self.evidence);
            let assigned = Assigned { job: self.job.id(), version: self.version, hash };
            let assigned = Signed::sign(assigned, cx.identity).signed().clone();
            let message = RelayedMessage::Assigned(assigned);
            outputs.push(Output::Send { to: Peer::Aggregator, message });
        }
        Ok(outputs)
    }

    fn salt(&self, cx: &Context<'_>) -> [u8; 32] {
        let label = self.job.label("assignment", self.version);
        *seed(cx.identity, "quorate/pv-salt/1", &[&label.0]).expose()
    }

    /// Random cells of a part, tree by tree; none for rows that do not count.
    pub(super) fn cells(&self, world: &NetworkTools<'_>, slots: &[JoinSlot]) -> Vec<u16> {
        let mut cells = Vec::with_capacity(slots.len().saturating_mul(usize::from(self.job.trees)));
        let counted: Vec<Option<usize>> =
            slots.iter().map(|row| self.counted(world, row)).collect();
        for tree in &world.layout.trees {
            let random = world.layout.cells.get(usize::from(*tree)).map_or(&[][..], Vec::as_slice);
            cells.extend(counted.iter().map(|payment| {
                let cell = payment.map(|payment| usize::from(world.cells.cell(*tree, payment)));
                cell.and_then(|cell| random.get(cell)).copied().unwrap_or(NO_CELL)
            }));
        }
        cells
    }

    fn add(&self, sums: &mut Ciphers, part: &FlagPart, cells: &[u16]) -> Result<(), Rejection> {
        let bad = |error| bad_ciphertext(&error, Culprit::Party(part.bank.clone()));
        let ciphers = Ciphers::decode(&part.ciphers).map_err(bad)?;
        for (tree, cells) in cells.chunks(self.job.part_len()).enumerate() {
            let cells: Vec<Option<u16>> =
                cells.iter().map(|cell| Some(*cell).filter(|cell| *cell != NO_CELL)).collect();
            let base = tree.saturating_mul(self.job.tree_width());
            sums.add_rows(base, &cells, &ciphers, usize::from(self.job.class_bits)).map_err(bad)?;
        }
        Ok(())
    }

    /// The assignment is logged.
    pub(super) fn log(
        &mut self,
        cx: &Context<'_>,
        signed: &Signed<AssignmentLogged>,
    ) -> Result<Vec<NetworkOutput>, Rejection> {
        let logged = self.job.by_aggregator(signed)?;
        self.is_of_version(logged.version)?;
        let salt = self.salt(cx);
        let own = assignment_hash(&self.job.id(), self.version, &salt, &self.evidence);
        if self.phase != VersionPhase::Flagged || logged.hash != own {
            return Err(Rejection::new(
                Code::WrongState,
                "not the assignment that was to be logged",
            ));
        }
        self.logged = Some(logged);
        Ok(Vec::new())
    }

    /// Once the assignment is logged the authority gets the evidence, in steps, then the request.
    pub(super) fn send_evidence(
        &mut self,
        cx: &Context<'_>,
        world: &NetworkTools<'_>,
    ) -> Result<Vec<NetworkOutput>, Rejection> {
        let Some(logged) = self.logged.as_ref().filter(|_| !self.asked_sums) else {
            return Ok(Vec::new());
        };
        let to = Peer::Authority(self.job.authority.name.clone());
        let mut outputs = Vec::new();
        for hash in self.evidence.iter().skip(self.sent).take(STEP_PARTS) {
            let evidence = Box::new(decode::<CellSumEvidence>(&world.world.blob(hash)?)?);
            outputs
                .push(Output::Send { to: to.clone(), message: RelayedMessage::Evidence(evidence) });
        }
        self.sent = self.sent.saturating_add(outputs.len());
        if self.sent == self.evidence.len() {
            self.asked_sums = true;
            let ask = SumAsk {
                job: self.job.id(),
                version: self.version,
                logged: logged.signed().clone(),
                salt: self.salt(cx),
                evidence: self.evidence.clone(),
            };
            let ask = Signed::sign(ask, cx.identity).signed().clone();
            outputs.push(Output::Send { to, message: RelayedMessage::SumAsk(ask) });
        }
        Ok(outputs)
    }

    /// The authority signed the sums: banks are asked for noise.
    pub(super) fn summed(
        &mut self,
        world: &NetworkTools<'_>,
        signed: &Signed<CellSums>,
    ) -> Result<Vec<NetworkOutput>, Rejection> {
        let summed = self.job.by_authority(signed)?;
        self.is_of_version(summed.version)?;
        let logged = self
            .logged
            .as_ref()
            .filter(|logged| self.phase == VersionPhase::Flagged && logged.hash == summed.assigned)
            .ok_or_else(|| Rejection::new(Code::WrongState, "no sums are expected"))?;
        let own = self.sums.map(|sums| world.world.blob(&sums)).transpose()?.unwrap_or_default();
        if ciphers_hash(&own) != summed.sums {
            return Err(Rejection::new(Code::WrongLabel, "the authority signed other sums")
                .blaming(Culprit::Authority(self.job.authority.name.clone())));
        }
        let ask = NoiseAsk { summed: signed.clone(), logged: logged.signed().clone() };
        let ask = |bank: &Name| to_bank(bank, RelayedMessage::NoiseAsk(ask.clone()));
        let outputs = self.present().iter().map(ask).collect();
        self.phase = VersionPhase::Summed;
        self.summed = Some(summed);
        Ok(outputs)
    }

    /// W9 at the network.
    pub(super) fn noise(
        &mut self,
        world: &NetworkTools<'_>,
        signed: &Signed<NoiseShare>,
    ) -> Result<Vec<NetworkOutput>, Rejection> {
        let share = self.job.by_bank(signed)?;
        self.is_of_version(share.version)?;
        let summed =
            self.summed.as_ref().filter(|_| self.phase == VersionPhase::Summed && !self.frozen);
        let summed =
            summed.ok_or_else(|| Rejection::new(Code::Late, "noise is not collected now"))?;
        let bank = || Culprit::Party(share.bank.clone());
        if share.summed != summed.hash() {
            return Err(Rejection::new(Code::WrongLabel, "noise for other sums").blaming(bank()));
        }
        let bytes = encode(signed);
        let hash = blob_hash(&bytes);
        match self.shares.get(&share.bank) {
            Some(known) if *known == hash => return Ok(Vec::new()),
            Some(_) => {
                let why = "a second noise share for one version";
                return Err(Rejection::new(Code::Duplicate, why).blaming(bank()));
            }
            None => {}
        }
        let binding = self.job.noise_binding(self.version, &share.summed, &share.bank);
        world
            .world
            .values
            .verify_reply(&self.job.noise_shape(), &binding, &share.reply)
            .map_err(|e| Rejection::new(Code::BadCiphertext, e.to_string()).blaming(bank()))?;
        self.shares.insert(share.bank.clone(), hash);
        let to = Peer::Authority(self.job.authority.name.clone());
        Ok(vec![
            Output::Work(Keep { hash, bytes }),
            Output::Send { to, message: RelayedMessage::NoiseShare(signed.clone()) },
        ])
    }

    pub(super) fn freeze(&mut self, cx: &Context<'_>) -> Result<Vec<NetworkOutput>, Rejection> {
        let summed = self.summed.as_ref().map(Verified::hash);
        let ask = FreezeAsk {
            job: self.job.id(),
            version: self.version,
            summed: summed.ok_or_else(|| Rejection::new(Code::WrongState, "no sums"))?,
            shares: self.shares.values().copied().collect(),
        };
        self.frozen = true;
        let to = Peer::Authority(self.job.authority.name.clone());
        let ask = Signed::sign(ask, cx.identity).signed().clone();
        Ok(vec![Output::Send { to, message: RelayedMessage::FreezeAsk(ask) }])
    }

    /// The sums with all frozen noise.
    pub(super) fn total(&self, world: &NetworkTools<'_>) -> Result<Vec<u8>, Rejection> {
        let missing = || Rejection::new(Code::Unavailable, "no sums are kept");
        let sums = world.world.blob(&self.sums.ok_or_else(missing)?)?;
        let mut total = Ciphers::decode_sums(&sums)
            .map_err(|error| bad_ciphertext(&error, self.job.network_culprit()))?;
        for hash in self.shares.values() {
            let share = decode::<Signed<NoiseShare>>(&world.world.blob(hash)?)?.peek()?;
            let bad = |error| bad_ciphertext(&error, Culprit::Party(share.bank.clone()));
            let noise = reply_ciphers(&share.reply, self.job.coordinates());
            total.add(&Ciphers::decode(noise).map_err(bad)?).map_err(bad)?;
        }
        Ok(total.to_bytes())
    }
}

fn join_end(
    cx: &Context<'_>,
    job: &PaymentsJob,
    version: u32,
    bank: &Name,
    parts: [Vec<Hash>; 2],
) -> Signed<JoinEnd> {
    let end = JoinEnd { job: job.id(), version, bank: bank.clone(), parts };
    Signed::sign(end, cx.identity).signed().clone()
}
