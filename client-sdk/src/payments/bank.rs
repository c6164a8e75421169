//! The bank's side: it answers what the network asks, from its accounts.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_crypto::threshold::KeySecret;
use quorate_models::internal::{PaymentRules, RequestedAccounts};
use quorate_models::payments::bank::AccountBook;
use quorate_protocols::internal::ForestLedger;
use quorate_protocols::machine::{AuditEvent, Output};
use quorate_protocols::pv4fad::bank::{Accounts as _, BankJob, BankTools};
use quorate_protocols::pv4fad::messages::{JoinPart, RelayedMessage};
use quorate_protocols::pv4fad::{JobTools, PaymentsJob};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::round::aggregator::Outcome;
use quorate_runtime::kept::JobBlobs;

use super::charges::require_charges;
use super::limits::book_accounts;
use super::stored_role::{Committed, PaymentsOutput, StoredRole};
use super::{PaymentsFinished, PreparedJobKey};
use crate::accountant::BudgetError;
use crate::api::MAX_WAIT_MS;
use crate::erasure::erase_job;
use crate::error::PartyError;
use crate::event::{PartyEvent, elapsed_ms};
use crate::horizontal::job::JoinedJob;
use crate::machine::in_context;
use crate::peers::Peers;
use crate::policy::key_rules::load_rules;
use crate::store::{Batch, Store, StoreError};
use crate::work::off_thread;

/// Kind of the stored machine, by job.
const BANK: &str = "payments-bank";

/// What the machine works with besides its state.
struct BankResources {
    keys: Arc<PreparedJobKey>,
    share: KeySecret,
    book: AccountBook,
    kept: JobBlobs,
    rules: PaymentRules,
}

/// Tells the bank's owner how well its table matches the requested accounts.
#[derive(Default)]
struct MatchReport {
    accounts: RequestedAccounts,
    has_warned: bool,
}

impl MatchReport {
    fn add(&mut self, book: &AccountBook, message: &RelayedMessage) -> Option<()> {
        let (side, accounts) = match message {
            RelayedMessage::QueryAsk(_, asked) => {
                asked.peek().ok().map(|own| (own.side, own.accounts))?
            }
            RelayedMessage::JoinPart(part) => {
                let JoinPart { side, rows, .. } = part.peek().ok()?;
                (
                    side,
                    rows.into_iter()
                        .filter(|row| !row.is_padding())
                        .map(|row| row.account)
                        .collect(),
                )
            }
            _ => return None,
        };
        accounts.iter().for_each(|own| self.accounts.add(book, side, &own.account, &own.name));
        Some(())
    }

    fn warn(&mut self, peers: &Peers) {
        if !self.has_warned {
            for detail in self.accounts.count().list_warnings() {
                self.has_warned = true;
                peers.report(&PartyEvent::DataNote { detail });
            }
        }
    }
}

/// Returns whether the bank has handled a letter of `job`. Its first stored step only starts the machine.
pub(crate) async fn has_answered(store: &Store, job: &str) -> Result<bool, StoreError> {
    Ok(store.machine_version(BANK, job).await? > 1)
}

/// Answers until the job ends.
pub(super) async fn run(
    run: &JoinedJob<'_>,
    job: PaymentsJob,
    keys: Arc<PreparedJobKey>,
    book: AccountBook,
) -> Result<PaymentsFinished, PartyError> {
    let peers = run.peers;
    let share = run.key_share().await??;
    let fresh = || {
        let bank = in_context(&peers.keys.identity, |cx| {
            BankJob::new(cx, peers.name.clone(), job.clone(), &peers.trusted().minima)
        });
        Ok((bank?, Vec::new()))
    };
    let mut role = StoredRole::open(peers, run.policy, (BANK, &run.id), job.clone(), fresh).await?;
    let (kept, rules) = (role.kept.clone(), load_rules(&peers.store, &run.manifest).await?);
    let tools = Arc::new(BankResources { keys, share, book: book.under(rules), kept, rules });
    let mut report = MatchReport::default();
    let outcome = loop {
        let sent = role.send().await?;
        let mail = role.collect(Duration::from_millis(MAX_WAIT_MS), &sent).await?;
        for (number, letter) in &mail.letters {
            if let Some(message) = role.read(*number, letter).await? {
                report.add(&tools.book, &message);
                if matches!(message, RelayedMessage::JoinEnd(_)) {
                    report.warn(peers);
                }
                match require_charges(run, &job, &message).await? {
                    Ok(()) => answer(run, &mut role, &tools, *number, message).await?,
                    Err(rejection) => {
                        report_refusal(peers, &rejection);
                        refuse(&mut role, *number, &message, &rejection).await?;
                    }
                }
            }
        }
        if let Some(outcome) = mail.outcome {
            break outcome;
        }
    };
    report.warn(peers);
    peers.report(&PartyEvent::AccountsMatched(report.accounts.count()));
    end(run, &role, &outcome).await?;
    Ok(PaymentsFinished { outcome, network: None })
}

/// Handles one letter.
async fn answer(
    run: &JoinedJob<'_>,
    role: &mut StoredRole<'_, BankJob>,
    tools: &Arc<BankResources>,
    number: u64,
    message: RelayedMessage,
) -> Result<(), PartyError> {
    let start = Instant::now();
    let name = message.name().to_owned();
    let machine = role.machine().clone().count_as_before(tools.rules == PaymentRules::Earlier);
    let identity = Arc::clone(&role.peers.keys.identity);
    let shared = Arc::clone(tools);
    let (message, stepped) = off_thread(move || {
        let (key, values) = (&shared.keys.choice, shared.keys.values.as_ref());
        let world = JobTools { key, values, blobs: &shared.kept };
        let world = BankTools { world, share: &shared.share, accounts: &shared.book };
        let stepped = in_context(&identity, |cx| machine.handle(cx, &world, &message));
        (message, stepped)
    })
    .await?;
    let (next, mut said) = stepped?;
    let has_ledger = ForestLedger::identify(&run.manifest).is_some();
    // The bank has paid for such a training when it opened the ledger.
    said.retain(|output| !(has_ledger && matches!(output, Output::Charge(_))));
    let accounts = match &message {
        RelayedMessage::QueryAsk(_, asked)
            if next.count_selections() > role.machine().count_selections() && has_ledger =>
        {
            asked
                .peek()?
                .accounts
                .iter()
                .map(|own| tools.book.normalise_number(&own.account).to_string())
                .collect()
        }
        _ => Vec::new(),
    };
    let refusal = match book_accounts(run, &accounts).await {
        Ok((_turn, booked)) => match role.commit(next, said, Some(number), booked).await? {
            Committed::Done => None,
            Committed::Spent(rejection) => {
                let detail = rejection.detail.clone();
                role.peers.report(&PartyEvent::BudgetSpent { round: message.version(), detail });
                Some(rejection)
            }
        },
        Err(BudgetError::Refused(rejection)) => {
            report_refusal(role.peers, &rejection);
            Some(rejection)
        }
        Err(BudgetError::Store(error)) => return Err(error.into()),
    };
    if let Some(rejection) = refusal {
        refuse(role, number, &message, &rejection).await?;
    }
    role.peers.report(&PartyEvent::Handled { message: name, ms: elapsed_ms(start) });
    Ok(())
}

fn report_refusal(peers: &Peers, rejection: &Rejection) {
    let code = rejection.code.as_str().to_owned();
    peers.report(&PartyEvent::Refused { code, detail: rejection.detail.clone() });
}

/// Answers a letter with a rejection, and leaves the machine as it was.
async fn refuse(
    role: &mut StoredRole<'_, BankJob>,
    number: u64,
    message: &RelayedMessage,
    rejection: &Rejection,
) -> Result<(), PartyError> {
    let machine = role.machine().clone();
    let audit_event = AuditEvent::job("refused", rejection.to_string());
    let identity = &role.peers.keys.identity;
    let answer = in_context(identity, |cx| machine.refuse(cx, message, rejection));
    let said: Vec<PaymentsOutput> = vec![Output::Log(audit_event), answer];
    role.commit(machine, said, Some(number), Batch::new()).await.map(drop)
}

/// Erases lists, answers and the share of the key.
async fn end(
    run: &JoinedJob<'_>,
    role: &StoredRole<'_, BankJob>,
    outcome: &Outcome,
) -> Result<(), PartyError> {
    erase_job(&run.peers.store, run.hash, outcome.into(), false).await?;
    run.peers.report(&PartyEvent::Finished {
        outcome: outcome.into(),
        rounds: 0,
        state: role.manifest().into(),
    });
    Ok(())
}
