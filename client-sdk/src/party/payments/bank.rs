//! The bank's side: it answers what the network asks, from its accounts.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use quorate_crypto::threshold::KeySecret;
use quorate_models::internal::code_key;
use quorate_protocols::internal::ForestLedger;
use quorate_protocols::machine::{AuditEvent, Output};
use quorate_protocols::pv4fad::bank::{BankJob, BankTools};
use quorate_protocols::pv4fad::messages::RelayedMessage;
use quorate_protocols::pv4fad::{JobTools, PaymentsJob};
use quorate_protocols::round::aggregator::Outcome;

use super::super::event::elapsed_ms;
use super::super::job::JoinedJob;
use super::super::{PartyError, PartyEvent};
use super::limits::book_accounts;
use super::stored_role::{Committed, PaymentsOutput, StoredRole};
use super::{PaymentsFinished, PreparedJobKey, off_thread};
use crate::accountant::BudgetError;
use crate::api::MAX_WAIT_MS;
use crate::machine::in_context;
use crate::payments::bank::AccountBook;
use crate::payments::kept::JobBlobs;
use crate::store::{Batch, Store, StoreError};

/// Kind of the stored machine, by job.
const BANK: &str = "payments-bank";

/// What the machine works with besides its state.
struct BankResources {
    keys: Arc<PreparedJobKey>,
    share: KeySecret,
    book: AccountBook,
    kept: JobBlobs,
    has_doubted: AtomicBool,
}

/// Returns whether the bank has handled a letter of `job`. Its first stored step only starts the machine.
pub(in crate::party) async fn has_answered(store: &Store, job: &str) -> Result<bool, StoreError> {
    Ok(store.machine_version(BANK, job).await? > 1)
}

/// Answers until the job ends.
pub(super) async fn run(
    run: &JoinedJob<'_>,
    job: PaymentsJob,
    keys: Arc<PreparedJobKey>,
    book: AccountBook,
) -> Result<PaymentsFinished, PartyError> {
    let party = run.party;
    let share = run.key_share().await??;
    let fresh = || {
        let bank = in_context(&party.keys.identity, |cx| {
            BankJob::new(cx, party.name.clone(), job.clone(), &party.trusted().minima)
        });
        Ok((bank?, Vec::new()))
    };
    let mut role = StoredRole::open(party, (BANK, &run.id), job.clone(), fresh).await?;
    let (kept, has_doubted) = (role.kept.clone(), AtomicBool::new(false));
    let tools = Arc::new(BankResources { keys, share, book, kept, has_doubted });
    let outcome = loop {
        let sent = role.send().await?;
        let mail = role.collect(Duration::from_millis(MAX_WAIT_MS), &sent).await?;
        for (number, letter) in &mail.letters {
            if let Some(message) = role.read(*number, letter).await? {
                answer(run, &mut role, &tools, *number, message).await?;
            }
        }
        if let Some(outcome) = mail.outcome {
            break outcome;
        }
    };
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
    let (machine, identity) = (role.machine().clone(), Arc::clone(&role.party.keys.identity));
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
    if let Some(detail) = doubt_book(&tools.book, &message)
        && !tools.has_doubted.swap(true, Ordering::Relaxed)
    {
        role.party.report(&PartyEvent::DataNote { detail });
    }
    let before = role.machine().clone();
    let accounts = match &message {
        RelayedMessage::QueryAsk(_, asked)
            if next.count_selections() > before.count_selections() && has_ledger =>
        {
            asked.peek()?.accounts.iter().map(|account| code_key(&account.account)).collect()
        }
        _ => Vec::new(),
    };
    let refusal = match book_accounts(run, &accounts).await {
        Ok((_turn, booked)) => match role.commit(next, said, Some(number), booked).await? {
            Committed::Done => None,
            Committed::Spent(rejection) => {
                let detail = rejection.detail.clone();
                role.party.report(&PartyEvent::BudgetSpent { round: message.version(), detail });
                Some(rejection)
            }
        },
        Err(BudgetError::Refused(rejection)) => {
            let (code, detail) = (rejection.code.as_str().to_owned(), rejection.detail.clone());
            role.party.report(&PartyEvent::Refused { code, detail });
            Some(rejection)
        }
        Err(BudgetError::Store(error)) => return Err(error.into()),
    };
    if let Some(rejection) = refusal {
        let audit_event = AuditEvent::job("refused", rejection.to_string());
        let identity = &role.party.keys.identity;
        let answer = in_context(identity, |cx| before.refuse(cx, &message, &rejection));
        let said: Vec<PaymentsOutput> = vec![Output::Log(audit_event), answer];
        role.commit(before, said, Some(number), Batch::new()).await?;
    }
    role.party.report(&PartyEvent::Handled { message: name, ms: elapsed_ms(start) });
    Ok(())
}

/// Returns a warning for the bank's owner if the `book` lacks most accounts of a `message`.
fn doubt_book(book: &AccountBook, message: &RelayedMessage) -> Option<String> {
    let accounts = match message {
        RelayedMessage::QueryAsk(_, asked) => asked.peek().ok()?.accounts,
        // Only payees have names, and padding has none.
        RelayedMessage::JoinPart(part) => {
            let rows = part.peek().ok()?.rows.into_iter();
            rows.map(|row| row.account).filter(|account| !account.name.is_empty()).collect()
        }
        _ => return None,
    };
    book.doubt(accounts.iter().map(|account| account.account.as_str()))
}

/// Erases lists, answers and the share of the key.
async fn end(
    run: &JoinedJob<'_>,
    role: &StoredRole<'_, BankJob>,
    outcome: &Outcome,
) -> Result<(), PartyError> {
    run.party.erase_job(run.hash, outcome.into(), false).await?;
    run.party.report(&PartyEvent::Finished {
        outcome: outcome.into(),
        rounds: 0,
        state: role.manifest().into(),
    });
    Ok(())
}
