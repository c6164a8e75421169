//! A bank's side: bits of its own rows, noise, picks and partial decryptions.
//!
//! All its answers are functions of its keys and of what it is asked, so a repeated question gets
//! the same bytes, and a second question under one label is refused.

pub(crate) mod counts;
mod strict;

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::SchemeError;
use quorate_crypto::threshold::elgamal::ElGamal;
use quorate_crypto::threshold::elgamal::choice::{CIPHERTEXT_BYTES, Ciphers};
use quorate_crypto::threshold::{KeySecret, ThresholdScheme};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use self::counts::rate_rows;
use super::counting::RowLimit;
use super::messages::{
    Account, CellSums, FlagAsk, FlagPart, JoinComplete, JoinEnd, JoinPart, JoinRow, NoiseAsk,
    NoiseShare, OpenAsk, OpeningRelease, Opens, PickedRows, QueryAccounts, QueryTable,
    RelayedMessage, SealedPartial,
};
use super::{
    JobTools, Keep, MAX_QUERY_ROWS, PaymentsJob, RowId, Side, bad_ciphertext, blob_hash,
    ciphers_hash, rows_hash, seed,
};
use crate::checks::{Check, holds};
use crate::job::AcceptanceMinimums;
use crate::machine::{AuditEvent, Bug, Context, Output, Peer};
use crate::rejection::{Code, Culprit, Rejection};
use crate::test_switches::find_test_seed;
use crate::wire::{Name, Signed, Verified, decode, encode};

/// An output of this machine.
pub type BankOutput = Output<RelayedMessage, Keep>;

/// What a bank knows of accounts.
pub trait Accounts {
    /// Severity of an account on a side, 0 to L: of its flags, and on the beneficiary's side of a
    /// name that does not match; L for an account that the bank does not have, or as its own rules
    /// say.
    fn severity(&self, side: Side, account: &Account) -> u8;

    /// Returns the spelling of an account's number under which the bank counts its rows and queries.
    ///
    /// # Security
    /// The network chooses the spelling. If [`Accounts::severity`] finds one account under several spellings, this method must
    /// return the same text for all of them. Otherwise the network can exceed the limits for each account, on which the noise relies.
    fn normalise_number(&self, number: &str) -> Zeroizing<String> {
        Zeroizing::new(number.to_owned())
    }
}

/// What a bank uses besides its state.
#[derive(Clone, Copy)]
pub struct BankTools<'a> {
    /// Key and kept bytes.
    pub world: JobTools<'a>,
    /// Its share of the key.
    pub share: &'a KeySecret,
    /// Its accounts.
    pub accounts: &'a dyn Accounts,
}

/// One model version.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct BankVersion {
    /// Parts that came: hash of the signed part, under which it is kept.
    parts: BTreeMap<(Side, u16), (Hash, Hash)>,
    /// The list's end, and where the classes of its rows are kept.
    joined: Option<(Hash, Hash)>,
    /// The inputs that each part was answered for.
    answered: BTreeMap<(Side, u16), Hash>,
    /// The sums that noise was given for.
    noised: Option<Hash>,
    /// Hash of the own signed noise share.
    share: Option<Hash>,
    /// The release that was answered; in a strict job what was frozen instead.
    released: Option<Hash>,
}

/// One query.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct BankQuery {
    /// Hash of the table.
    table: Hash,
    /// For each side on which this bank picked: hash of the accounts asked about, and where the
    /// signed answer is kept.
    asked: BTreeMap<Side, (Hash, Hash)>,
    released: Option<Hash>,
}

/// One payments job at a bank.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BankJob {
    me: Name,
    job: PaymentsJob,
    versions: BTreeMap<u32, BankVersion>,
    queries: BTreeMap<u64, BankQuery>,
    /// Times that an account was asked about, under a keyed hash.
    asked: BTreeMap<Hash, u32>,
    /// Rows that were asked about, on either side.
    rows: u64,
    /// Whether the job began before 0.8.0, and so counts payers first and pays with its noise.
    #[serde(skip)]
    is_earlier: bool,
}

impl BankJob {
    /// A bank joins a job whose terms it accepts.
    ///
    /// # Errors
    /// [`Code::UnknownParty`] when the job does not name it with these keys; [`Code::BelowMinima`].
    pub fn new(
        cx: &Context<'_>,
        me: Name,
        job: PaymentsJob,
        minimums: &AcceptanceMinimums,
    ) -> Result<Self, Rejection> {
        job.check_minima(minimums)?;
        let entry = job.bank(&me)?;
        let own = entry.verify == cx.identity.verify_key()
            && entry.exchange == cx.identity.exchange_key();
        if !own {
            return Err(Rejection::new(
                Code::UnknownParty,
                "the job names other keys of this bank",
            ));
        }
        let (versions, queries, asked, rows) = Default::default();
        Ok(Self { me, job, versions, queries, asked, rows, is_earlier: false })
    }

    /// Handles a message of the network.
    ///
    /// # Errors
    /// None: a wrong message is refused.
    pub fn handle(
        self,
        cx: &mut Context<'_>,
        world: &BankTools<'_>,
        message: &RelayedMessage,
    ) -> Result<(Self, Vec<BankOutput>), Bug> {
        let mut next = self.clone();
        let outcome = self.job.check_kind(message).and_then(|()| match message {
            RelayedMessage::JoinPart(part) => next.join_part(part),
            RelayedMessage::JoinEnd(end) => next.join_end(cx, world, end),
            RelayedMessage::FlagAsk(ask) => next.flags(cx, world, ask),
            RelayedMessage::NoiseAsk(ask) => next.noise(cx, world, ask),
            RelayedMessage::QueryAsk(table, accounts) => next.pick(cx, world, table, accounts),
            RelayedMessage::OpenAsk(ask) => next.open(cx, world, ask),
            RelayedMessage::Frozen(record) => next.frozen(record),
            other => Err(Rejection::new(Code::WrongState, format!("a bank takes no {other:?}"))),
        });
        Ok(match outcome {
            Ok(outputs) => (next, outputs),
            Err(rejection) => {
                let audit_event = AuditEvent::job("refused", rejection.to_string());
                let refused = self.job.refused(cx, &self.me, message, &rejection);
                let answer = self.to_network(refused);
                (self, vec![Output::Log(audit_event), Output::Reject(rejection), answer])
            }
        })
    }

    /// Returns the machine of a job that began before 0.8.0, if it `is_earlier`. The setting is not stored.
    #[doc(hidden)]
    #[must_use]
    pub fn count_as_before(self, is_earlier: bool) -> Self {
        Self { is_earlier, ..self }
    }

    /// Returns how many selections the bank has made. A repeated query adds none.
    #[doc(hidden)]
    #[must_use]
    pub const fn count_selections(&self) -> u64 {
        self.rows
    }

    /// The answer to a message whose step could not be stored, such as for a spent budget.
    #[must_use]
    pub fn refuse(
        &self,
        cx: &Context<'_>,
        message: &RelayedMessage,
        rejection: &Rejection,
    ) -> BankOutput {
        self.to_network(self.job.refused(cx, &self.me, message, rejection))
    }

    fn to_network(&self, message: RelayedMessage) -> BankOutput {
        Output::Send { to: Peer::Party(self.job.network.party.clone()), message }
    }

    fn blame(&self, code: Code, why: &str) -> Rejection {
        Rejection::new(code, why).blaming(self.job.network_culprit())
    }

    fn addressed(&self, bank: &Name) -> Result<(), Rejection> {
        if *bank == self.me {
            Ok(())
        } else {
            Err(Rejection::new(Code::UnknownParty, "addressed to another bank"))
        }
    }

    /// W2: parts of 1,024 rows, before the list ends, one content each.
    fn join_part(&mut self, signed: &Signed<JoinPart>) -> Result<Vec<BankOutput>, Rejection> {
        let part = self.job.by_network(signed)?;
        self.addressed(&part.bank)?;
        if part.rows.len() != self.job.part_len() {
            return Err(self.blame(Code::WrongLength, "a part has 1,024 rows"));
        }
        if u64::from(part.part) >= self.job.most_parts() {
            return Err(self.blame(Code::WrongLength, "more parts than the job has rows"));
        }
        let bytes = encode(signed);
        let hashes = (signed.hash(), blob_hash(&bytes));
        let version = self.versions.entry(part.version).or_default();
        let known = version.parts.get(&(part.side, part.part)).copied();
        let closed = version.joined.is_some();
        if known == Some(hashes) {
            return Ok(Vec::new());
        }
        if known.is_some() || closed {
            return Err(self.blame(Code::Duplicate, "this part of the join list is fixed already"));
        }
        version.parts.insert((part.side, part.part), hashes);
        Ok(vec![Output::Work(Keep::of(bytes))])
    }

    /// W2, W3: the list is complete, no row is in it twice on one side, and its classes are fixed:
    /// an account's rows beyond its limit are clean.
    fn join_end(
        &mut self,
        cx: &Context<'_>,
        world: &BankTools<'_>,
        signed: &Signed<JoinEnd>,
    ) -> Result<Vec<BankOutput>, Rejection> {
        let end = self.job.by_network(signed)?;
        self.addressed(&end.bank)?;
        let version = self.versions.get(&end.version).cloned().unwrap_or_default();
        let mut outputs = Vec::new();
        match version.joined {
            Some((known, _)) if known == signed.hash() => {}
            Some(_) => return Err(self.blame(Code::Duplicate, "the join list ended already")),
            None => {
                let listed = Side::BOTH.iter().zip(&end.parts).flat_map(|(side, parts)| {
                    (0u16..).zip(parts).map(move |(number, hash)| ((*side, number), *hash))
                });
                let here = version.parts.iter().map(|(place, (hash, _))| (*place, *hash));
                if !listed.eq(here) {
                    return Err(Rejection::new(
                        Code::OutOfOrder,
                        "the join list is not complete here",
                    ));
                }
                let classes = self.classify(world, &version)?;
                let keep = Keep::of(classes.to_vec());
                let place = self.versions.entry(end.version).or_default();
                place.joined = Some((signed.hash(), keep.hash));
                outputs.push(Output::Log(AuditEvent::of(
                    "rows.joined",
                    end.version,
                    0,
                    format!("{} parts", version.parts.len()),
                )));
                outputs.push(Output::Work(keep));
            }
        }
        let joined = JoinComplete {
            job: self.job.id(),
            version: end.version,
            bank: self.me.clone(),
            end: signed.hash(),
        };
        let joined = Signed::sign(joined, cx.identity).signed().clone();
        outputs.push(self.to_network(RelayedMessage::Joined(joined)));
        Ok(outputs)
    }

    /// Severities of all rows, part by part.
    fn classify(
        &self,
        world: &BankTools<'_>,
        version: &BankVersion,
    ) -> Result<Zeroizing<Vec<u8>>, Rejection> {
        let mut seen = BTreeSet::new();
        let rows = version.parts.iter().flat_map(|((side, _), (_, blob))| {
            match world.world.blob(blob).and_then(|bytes| kept_part(&bytes)) {
                Ok(part) => part.rows.into_iter().map(|row| Ok((*side, row))).collect(),
                Err(rejection) => vec![Err(rejection)],
            }
        });
        let rows = rows.map(|row| match row {
            Ok((side, JoinRow { row, .. })) if !seen.insert((side, row)) => {
                Err(self.blame(Code::Duplicate, "a row is twice in the join list"))
            }
            row => row,
        });
        let limit = match self.job.row_limit() {
            RowLimit::Divided(most) if self.is_earlier => RowLimit::PayerFirst(most),
            limit => limit,
        };
        rate_rows(&self.job, limit, world.accounts, rows)
    }

    /// Bits of one part: encrypted, or on the forest's beneficiary side ORed with the inputs (W4).
    fn flags(
        &mut self,
        cx: &Context<'_>,
        world: &BankTools<'_>,
        signed: &Signed<FlagAsk>,
    ) -> Result<Vec<BankOutput>, Rejection> {
        let ask = self.job.by_network(signed)?;
        self.addressed(&ask.bank)?;
        let place = (ask.side, ask.part);
        let known = self.versions.get(&ask.version).and_then(|version| {
            let (_, classes) = version.joined?;
            let (_, blob) = version.parts.get(&place)?;
            let before = version.parts.range(..place).count();
            Some((classes, *blob, before, version.answered.get(&place).copied()))
        });
        let (classes, blob, before, answered) =
            known.ok_or_else(|| Rejection::new(Code::WrongState, "no such part was joined"))?;
        let inputs = ciphers_hash(&ask.inputs);
        if !holds(Check::LabelOnce, answered.is_none_or(|answered| answered == inputs)) {
            return Err(self.blame(Code::LabelReuse, "this part was answered for other inputs"));
        }
        let bits = usize::from(self.job.class_bits);
        let length = self.job.part_len();
        let expected = match self.job.has_inputs(ask.side) {
            false => 0,
            true => length.saturating_mul(bits).saturating_mul(CIPHERTEXT_BYTES),
        };
        if ask.inputs.len() != expected {
            return Err(self.blame(Code::WrongLength, "inputs of another length"));
        }
        let rows: Vec<RowId> =
            kept_part(&world.world.blob(&blob)?)?.rows.iter().map(|row| row.row).collect();
        let classes = Zeroizing::new(world.world.blob(&classes)?);
        let own = classes.iter().skip(before.saturating_mul(length)).take(length);
        let levels = 1..=u8::try_from(bits).unwrap_or(u8::MAX);
        let mut thermometer = Zeroizing::new(Vec::with_capacity(length.saturating_mul(bits)));
        for severity in own {
            thermometer.extend(levels.clone().map(|level| u8::from(*severity >= level)));
        }
        let bindings = self.job.bit_bindings(ask.version, ask.side, &self.me, &rows);
        let label = self.job.label("flags", ask.version);
        let parts: [&[u8]; 4] = [&label.0, &[ask.side.byte()], &ask.part.to_le_bytes(), &inputs.0];
        let seed = seed(cx.identity, "quorate/pv-flag-seed/1", &parts);
        let key = world.world.key;
        let chosen = match self.job.has_inputs(ask.side) {
            false => key.encrypt_bits(&bindings, &thermometer, &seed),
            true => key.or_bits(&bindings, &ask.inputs, &thermometer, &seed),
        }
        .map_err(|error| bad_ciphertext(&error, self.job.network_culprit()))?;
        let part = FlagPart {
            job: self.job.id(),
            version: ask.version,
            bank: self.me.clone(),
            side: ask.side,
            part: ask.part,
            rows: rows_hash(&rows),
            inputs,
            ciphers: chosen.ciphers,
            proofs: chosen.proofs,
        };
        let mut outputs =
            Vec::from_iter(self.charge_once(ask.version).filter(|_| !self.is_earlier));
        self.versions.entry(ask.version).or_default().answered.insert(place, inputs);
        let part = Signed::sign(part, cx.identity).signed().clone();
        outputs.push(self.to_network(RelayedMessage::FlagPart(part)));
        Ok(outputs)
    }

    /// Returns the charge of a model version, unless it is paid.
    ///
    /// # Security
    /// The bank pays with its first flags. Otherwise the network could count them for free, under the noise of the other banks.
    fn charge_once(&self, version: u32) -> Option<BankOutput> {
        let known = self.versions.get(&version)?;
        let is_paid = known.noised.is_some() || !(known.answered.is_empty() || self.is_earlier);
        self.job.charge(version).filter(|_| !is_paid).map(Output::Charge)
    }

    /// W8: noise for sums that the authority signed, of the assignment that was logged before;
    /// once.
    fn noise(
        &mut self,
        cx: &Context<'_>,
        world: &BankTools<'_>,
        ask: &NoiseAsk,
    ) -> Result<Vec<BankOutput>, Rejection> {
        let logged = self.job.by_aggregator(&ask.logged)?;
        let summed: Verified<CellSums> = self.job.by_authority(&ask.summed)?;
        if logged.hash != summed.assigned || logged.version != summed.version {
            return Err(self.blame(Code::NotFrozen, "sums of an assignment that is not logged"));
        }
        let hash = summed.hash();
        let known = self
            .versions
            .get(&summed.version)
            .filter(|version| version.joined.is_some())
            .ok_or_else(|| {
            Rejection::new(Code::WrongState, "this bank joined no such version")
        })?;
        if !holds(Check::LabelOnce, known.noised.is_none_or(|before| before == hash)) {
            return Err(Rejection::new(
                Code::LabelReuse,
                "noise was given for other sums of this version",
            )
            .blaming(self.job.network_culprit()));
        }
        let label = self.job.label("noise", summed.version);
        let mut values = Zeroizing::new(vec![0i64; self.job.coordinates()]);
        let drawn = find_test_seed("bank", self.me.as_str(), summed.version)
            .unwrap_or_else(|| seed(cx.identity, "quorate/pv-noise-draw/1", &[&label.0, &hash.0]));
        self.job.add_noise(&mut ChaCha20Rng::from_seed(*drawn.expose()), &mut values)?;
        let shape = self.job.noise_shape();
        let mut reply = vec![0; ElGamal.reply_bytes(&shape).unwrap_or(0)];
        let binding = self.job.noise_binding(summed.version, &hash, &self.me);
        let seed = seed(cx.identity, "quorate/pv-noise-seed/1", &[&label.0, &hash.0]);
        world.world.values.encrypt(&shape, &binding, &values, &seed, &mut reply).map_err(scheme)?;
        let share = NoiseShare {
            job: self.job.id(),
            version: summed.version,
            bank: self.me.clone(),
            summed: hash,
            reply,
        };
        let share = Signed::sign(share, cx.identity).signed().clone();
        let mut outputs = Vec::from_iter(self.charge_once(summed.version));
        let version = self.versions.entry(summed.version).or_default();
        if version.noised.is_none() {
            version.noised = Some(hash);
            version.share = Some(blob_hash(&encode(&share)));
            let note = format!("{} coordinates", self.job.coordinates());
            outputs.push(Output::Log(AuditEvent::of("noise.added", summed.version, 0, note)));
        }
        outputs.push(self.to_network(RelayedMessage::NoiseShare(share)));
        Ok(outputs)
    }

    /// W12, W13: a table that names this bank, once per side; accounts within their limit.
    fn pick(
        &mut self,
        cx: &Context<'_>,
        world: &BankTools<'_>,
        table: &Signed<QueryTable>,
        accounts: &Signed<QueryAccounts>,
    ) -> Result<Vec<BankOutput>, Rejection> {
        let content = accounts.hash();
        let table = self.job.by_network(table)?;
        let accounts = self.job.by_network(accounts)?;
        let side = accounts.side;
        let fields = &table.fields;
        let named = match side {
            Side::Ordering => &fields.ordering,
            Side::Beneficiary => &fields.beneficiary,
        };
        self.addressed(named)?;
        let rows = fields.rows.len();
        if accounts.table != table.hash()
            || accounts.version != table.version
            || fields.version != table.version
            || accounts.accounts.len() != rows
            || !(1..=MAX_QUERY_ROWS).contains(&rows)
        {
            return Err(self.blame(Code::WrongLength, "a query's parts do not belong together"));
        }
        // What a pick's randomness follows from names its row: the same row twice, with the same candidates,
        // would give equal bytes to accounts of equal class.
        if fields.rows.iter().collect::<BTreeSet<_>>().len() != rows {
            return Err(self.blame(Code::Duplicate, "a query names a row twice"));
        }
        self.is_frozen(table.version)?;
        let (classes, lanes) = (self.job.classes(), self.job.lanes());
        let (width, candidates) = match side {
            Side::Ordering => {
                (classes.saturating_mul(lanes), self.job.candidates(&table.reply, rows))
            }
            Side::Beneficiary => (lanes, accounts.candidates.as_slice().into()),
        };
        let row_bytes = classes.saturating_mul(width).saturating_mul(CIPHERTEXT_BYTES);
        if candidates.len() != rows.saturating_mul(row_bytes) {
            return Err(self.blame(Code::WrongLength, "candidates of another length"));
        }
        let known = self.queries.get(&fields.query);
        let same_table = known.is_none_or(|known| known.table == table.hash());
        let before = known.and_then(|known| known.asked.get(&side).copied());
        let once = same_table && before.is_none_or(|(before, _)| before == content);
        if !holds(Check::LabelOnce, once) {
            return Err(self.blame(Code::LabelReuse, "this query had another content before"));
        }
        if let Some((_, answer)) = before.filter(|(before, _)| *before == content) {
            // What was found then, whatever the accounts have become since.
            let picked = decode::<Signed<PickedRows>>(&world.world.blob(&answer)?)?;
            return Ok(vec![self.to_network(RelayedMessage::Picked(picked))]);
        }
        self.count_accounts(cx, world, &accounts.accounts)?;
        let (mut ciphers, mut proofs) = (Vec::new(), Vec::new());
        let each =
            fields.rows.iter().zip(&accounts.accounts).zip(candidates.chunks(row_bytes.max(1)));
        for ((row, account), candidates) in each {
            let most = u8::try_from(self.job.class_bits).unwrap_or(u8::MAX);
            let class = u32::from(world.accounts.severity(side, account).min(most));
            let binding = self.job.pick_binding(&table.hash(), side, &self.me, row);
            let seed = seed(
                cx.identity,
                "quorate/pv-pick-seed/1",
                &[&binding, &ciphers_hash(candidates).0],
            );
            let chosen = world
                .world
                .key
                .select(&binding, candidates, classes, class, &seed)
                .map_err(|error| bad_ciphertext(&error, self.job.network_culprit()))?;
            ciphers.extend(chosen.ciphers);
            proofs.extend(chosen.proofs);
        }
        let picked = PickedRows {
            job: self.job.id(),
            version: table.version,
            bank: self.me.clone(),
            table: table.hash(),
            side,
            ciphers,
            proofs,
        };
        let picked = Signed::sign(picked, cx.identity).signed().clone();
        let keep = Keep::of(encode(&picked));
        let query = self.queries.entry(fields.query).or_insert_with(|| BankQuery {
            table: table.hash(),
            asked: BTreeMap::new(),
            released: None,
        });
        query.asked.insert(side, (content, keep.hash));
        let note = format!("query {}: {rows} rows, {side:?}", fields.query);
        let audit_event = Output::Log(AuditEvent::of("query.answered", table.version, 0, note));
        Ok(vec![audit_event, Output::Work(keep), self.to_network(RelayedMessage::Picked(picked))])
    }

    /// W13: no account is asked about more often than the job says, nor more rows on both sides than
    /// all its queries can have.
    fn count_accounts(
        &mut self,
        cx: &Context<'_>,
        world: &BankTools<'_>,
        accounts: &[Account],
    ) -> Result<(), Rejection> {
        self.rows = self.rows.saturating_add(accounts.len() as u64);
        if self.rows > self.job.most_queried().saturating_mul(2) {
            let why = "more rows were asked about than the job's queries can have";
            return Err(Rejection::new(Code::BudgetSpent, why));
        }
        for account in accounts {
            let times = self.asked.entry(keyed(cx, world, account)).or_default();
            *times = times.saturating_add(1);
            if *times > self.job.queries.per_account {
                return Err(Rejection::new(
                    Code::BudgetSpent,
                    "an account has reached the job's query limit",
                ));
            }
        }
        Ok(())
    }

    /// W11: what the authority signed is of the sums that this bank gave noise for, and with its own
    /// share if with any of its name.
    fn honours(
        &self,
        version: u32,
        summed: &Hash,
        shares: &[(Name, Hash)],
    ) -> Result<(), Rejection> {
        let version = self.versions.get(&version).cloned().unwrap_or_default();
        let mine = shares.iter().find(|(bank, _)| *bank == self.me).map(|(_, hash)| hash);
        let honoured = mine.is_none_or(|mine| Some(*mine) == version.share)
            && version.noised.is_none_or(|noised| noised == *summed);
        if honoured {
            return Ok(());
        }
        let why = "the release carries another noise share than this bank's";
        Err(Rejection::new(Code::ReceiptBroken, why)
            .blaming(Culprit::Authority(self.job.authority.name.clone())))
    }

    /// W11: a partial decryption of what the authority released, once per model version and query.
    fn open(
        &mut self,
        cx: &Context<'_>,
        world: &BankTools<'_>,
        ask: &OpenAsk,
    ) -> Result<Vec<BankOutput>, Rejection> {
        let release: Verified<OpeningRelease> = self.job.by_authority(&ask.release)?;
        if ciphers_hash(&ask.ciphers) != release.ciphers {
            return Err(
                self.blame(Code::NotFrozen, "other ciphertexts than the authority released")
            );
        }
        let hash = release.hash();
        let authority = Culprit::Authority(self.job.authority.name.clone());
        // S6: in a strict job no counts are opened, whoever asks.
        if !self.job.opens(&release.opens) {
            let why = "a release of what this job never opens";
            return Err(Rejection::new(Code::WrongState, why).blaming(authority));
        }
        let before = match &release.opens {
            Opens::Model { summed, shares } => {
                self.honours(release.version, summed, shares)?;
                &mut self.versions.entry(release.version).or_default().released
            }
            Opens::Query { query, table } | Opens::Pooled { query, table, .. } => {
                if let Opens::Pooled { frozen, .. } = &release.opens {
                    self.is_frozen(release.version)?;
                    let known = self.versions.get(&release.version).and_then(|v| v.released);
                    if !holds(Check::OneShare, known == Some(*frozen)) {
                        let why = "pairs of other sums than this version's";
                        return Err(Rejection::new(Code::Difference, why).blaming(authority));
                    }
                }
                let query = self.queries.entry(*query).or_insert_with(|| BankQuery {
                    table: *table,
                    asked: BTreeMap::new(),
                    released: None,
                });
                // The network numbers queries and the authority releases them: which of the two is
                // wrong, these bytes do not say.
                if !holds(Check::OneShare, query.table == *table) {
                    return Err(Rejection::new(
                        Code::WrongLabel,
                        "the release is of another table than this query's",
                    ));
                }
                &mut query.released
            }
        };
        if !holds(Check::OneShare, before.is_none_or(|before| before == hash)) {
            return Err(Rejection::new(Code::Difference, "another opening was answered before")
                .blaming(authority));
        }
        *before = Some(hash);
        let ciphers = Ciphers::decode_sums(&ask.ciphers)
            .map_err(|error| bad_ciphertext(&error, self.job.network_culprit()))?;
        let seed = seed(cx.identity, "quorate/pv-partial-seed/1", &[&hash.0]);
        let bytes =
            world.world.key.partial(&hash.0, &ciphers, world.share, &seed).map_err(scheme)?;
        let partial = SealedPartial {
            job: self.job.id(),
            version: release.version,
            bank: self.me.clone(),
            release: hash,
            bytes,
        };
        let partial = Signed::sign(partial, cx.identity).signed().clone();
        Ok(vec![self.to_network(RelayedMessage::Partial(partial))])
    }
}

/// An account's number under a key that only this bank has.
fn keyed(cx: &Context<'_>, world: &BankTools<'_>, account: &Account) -> Hash {
    let number = world.accounts.normalise_number(&account.account);
    Hash(*seed(cx.identity, "quorate/pv-account/1", &[number.as_bytes()]).expose())
}

/// A kept part of the join list.
fn kept_part(bytes: &[u8]) -> Result<JoinPart, Rejection> {
    decode::<Signed<JoinPart>>(bytes)?.peek()
}

fn scheme(error: SchemeError) -> Rejection {
    Rejection::new(Code::BadKey, error.to_string())
}
