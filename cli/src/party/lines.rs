//! What a party reports, for people and for machines.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::{Mutex, PoisonError};

use quorate_client::api::{Hex32, JobOutcome};
use quorate_client::judge::compare::{JointAndOwn, ModelQuality};
use quorate_client::party::PartyEvent;
use quorate_protocols::text::quote;
use quorate_protocols::wire::Name;

use super::progress;
use super::throttle::describe_work;
use crate::job::outcome_text;
use crate::job_ids::short;

/// Fewer cases tell little of which model is better.
const FEW_CASES: usize = 100;

/// Lines after which a warning has left the screen.
const SCREEN: usize = 25;

/// The warnings of each running job, with the number of lines since.
static WARNINGS: Mutex<BTreeMap<String, Vec<(String, usize)>>> = Mutex::new(BTreeMap::new());

/// What the party waits for, if that was its last event.
static WAIT: Mutex<Option<String>> = Mutex::new(None);

tokio::task_local! {
    /// The job that a task works on, where a party has several at a time.
    pub(super) static JOB: Hex32;
}

/// Remembers what the party waits for.
pub(super) fn record_wait(event: &PartyEvent) {
    *WAIT.lock().unwrap_or_else(PoisonError::into_inner) = match event {
        PartyEvent::Waiting { why } => Some(why.clone()),
        _ => None,
    };
}

/// Returns the error of a party that a signal has stopped. It repeats the wait, because a scheduler may show only the last line.
pub(super) fn describe_stop() -> String {
    let wait = WAIT.lock().unwrap_or_else(PoisonError::into_inner).take();
    let wait = wait.map(|why| format!(". It was waiting: {why}")).unwrap_or_default();
    format!("the party was stopped before its job ended; run the same command to continue{wait}")
}

/// A closed pipe ends the printing, not the party.
fn print(line: &str) {
    progress::suspend(|| {
        let mut out = std::io::stdout().lock();
        let _ = writeln!(out, "{line}").and_then(|()| out.flush());
    });
}

pub(super) fn print_json(event: &PartyEvent) {
    print_object(event);
}

/// Prints an object as one line of JSON.
pub(super) fn print_object(object: &impl serde::Serialize) {
    let Ok(line) = serde_json::to_string(object) else { return };
    match (JOB.try_with(Hex32::to_string), line.strip_suffix('}')) {
        (Ok(job), Some(open)) => print(&format!("{open},\"of\":\"{job}\"}}")),
        _ => print(&line),
    }
}

/// Prints a line that belongs to no event.
pub(super) fn print_text(text: &str) {
    print(&(JOB.try_with(|job| format!("{}: ", short(job))).unwrap_or_default() + text));
}

pub(super) fn print_line(event: &PartyEvent) {
    let job = JOB.try_with(|job| format!("{}: ", short(job))).unwrap_or_default();
    let mut warnings = WARNINGS.lock().unwrap_or_else(PoisonError::into_inner);
    let events = match progress::is_shown() {
        true => progress::select_events(&job, event),
        false => super::throttle::select_events(&job, event),
    };
    for event in events {
        for line in lines_of(&event, warnings.entry(job.clone()).or_default()) {
            print(&format!("{job}{line}"));
        }
    }
    warnings.retain(|_, known| !known.is_empty());
}

/// Returns the lines of an event. Warnings from the beginning of a long job are repeated at its end, where people look.
fn lines_of(event: &PartyEvent, warnings: &mut Vec<(String, usize)>) -> Vec<String> {
    warnings.iter_mut().for_each(|(_, lines_ago)| *lines_ago += 1);
    let mut lines = Vec::new();
    match event {
        PartyEvent::DataLost { detail, .. } | PartyEvent::DataNote { detail } => {
            warnings.push((detail.clone(), 0))
        }
        PartyEvent::Finished { .. } => {
            let far = warnings.drain(..).filter(|(_, lines_ago)| *lines_ago > SCREEN);
            lines.extend(far.map(|(detail, _)| format!("remember: {detail}")));
        }
        _ => {}
    }
    lines.push(line(event));
    lines
}

/// An event in words.
fn line(event: &PartyEvent) -> String {
    match event {
        PartyEvent::Connected { party, epoch } => {
            format!("{party}: enrolled, key epoch {epoch}")
        }
        PartyEvent::ClockSkew { peer, skew_ms } => {
            let seconds = skew_ms / 1000;
            format!(
                "warning: the clock of {peer} differs from this machine's by {seconds} s; check both clocks"
            )
        }
        PartyEvent::Joined { job, title, rounds: 0, .. } => {
            format!("job {job} ({}): joined", quote(title))
        }
        PartyEvent::Joined { job, title, round, rounds } => {
            format!("job {job} ({}): round {round} of {rounds} is next", quote(title))
        }
        PartyEvent::RoundEntered { round, attempt: 0 } => format!("round {round}: opened"),
        PartyEvent::RoundEntered { round, attempt } => {
            format!("round {round}: opened again, attempt {attempt}")
        }
        PartyEvent::Trained { round, ms } => format!("round {round}: trained in {ms} ms"),
        PartyEvent::Sealed { round, bytes, ms } => {
            format!("round {round}: encrypted to {bytes} bytes in {ms} ms")
        }
        PartyEvent::Receipt { round, bytes, ms } => {
            format!("round {round}: {bytes} bytes submitted in {ms} ms, receipt checked")
        }
        PartyEvent::KeyAccepted { key, holder } => {
            let share = if *holder { ", this party holds a share" } else { "" };
            format!("threshold key {key}: complete{share}")
        }
        PartyEvent::KeyPosted { step, ms } => {
            format!("threshold key: step {step} made in {ms} ms")
        }
        PartyEvent::Shared { round, members, bytes, ms } => format!(
            "round {round}: partial decryption of {members} replies, {bytes} bytes, in {ms} ms"
        ),
        PartyEvent::BudgetSpent { round, detail } => {
            format!("round {round}: the privacy budget is spent, nothing was sent: {detail}")
        }
        PartyEvent::Result { round, members, included, rows, loss, .. } => {
            let rows = rows.map_or(String::new(), |rows| format!(", {rows} rows"));
            let loss = loss.map_or(String::new(), |loss| format!(", loss {loss:.5}"));
            let missed = if *included { "" } else { ", without us" };
            format!("round {round}: sum of {members} parties{rows}{loss}{missed}")
        }
        PartyEvent::Evaluated(evaluation) => evaluation.to_string(),
        PartyEvent::Compared(compared) => comparison_text(compared),
        PartyEvent::ComparedErrors(errors) => format!(
            "on {} of our rows that were held out:\n  joint model: RMSE {:.4}\n  our own rows alone: RMSE {:.4}",
            errors.rows, errors.joint_rmse, errors.own_rmse
        ),
        PartyEvent::RowsCompared { common, unmatched, repeated, unnamed } => {
            let few = *common < unmatched + repeated + unnamed;
            format!(
                "{}{common} rows are common to all parties; excluded from this party's table: {unmatched} that \
                 others lack, {repeated} with a duplicate identifier, {unnamed} without an identifier",
                if few { "warning: only " } else { "" }
            )
        }
        PartyEvent::Handled { message, .. } => {
            describe_work(message).unwrap_or_default().to_owned()
        }
        PartyEvent::Phase { phase, lost } if lost.is_empty() => describe_phase(phase).to_owned(),
        PartyEvent::Phase { phase, lost } => {
            let lost: Vec<&str> = lost.iter().map(Name::as_str).collect();
            format!("{}, without {}", describe_phase(phase), lost.join(", "))
        }
        PartyEvent::Scored { query, rows, ms } => {
            format!("query {query}: {rows} payments scored in {ms} ms")
        }
        PartyEvent::Refused { code, detail } => format!("refused: {code}: {detail}"),
        PartyEvent::Waiting { why } => format!("waiting: {why}"),
        PartyEvent::Progress { detail, .. } => detail.clone(),
        PartyEvent::Finished { outcome: JobOutcome::Done, rounds, state } => {
            format!("done after {rounds} rounds, result {state}")
        }
        PartyEvent::Finished { outcome, rounds, .. } => {
            format!("ended after {rounds} rounds: the job {}", outcome_text(outcome))
        }
        PartyEvent::VoidsSum { round, why } => format!(
            "warning: round {round}: {why}. This party invalidates the sum for everybody, and nobody else \
             learns why. Correct the numbers, or ask for a job with wider limits, which all parties must join \
             with --allow-reuse. Two such sums can reveal a party's numbers"
        ),
        PartyEvent::DataLost { detail, .. } | PartyEvent::DataNote { detail } => {
            format!("warning: {detail}")
        }
        PartyEvent::Left { job, code } => {
            let job = short(job);
            format!(
                "job {job}: notifying the other parties that this party does not take part ({code})"
            )
        }
        PartyEvent::Unchanged { round, job } => {
            let job = short(job);
            format!(
                "round {round}: the values are the same as in job {job}, so its sum is reused and nothing is sent"
            )
        }
        PartyEvent::PassedBy { job, title, why } => {
            let job = short(job);
            format!("job {job} ({}) is skipped: {why}", quote(title))
        }
        PartyEvent::ModelKept { model, result } => {
            format!("{model} keeps its model; the result of this job is in {result}")
        }
        other => format!("{other:?}"),
    }
}

/// Returns what the network of a payments job does in a phase.
pub(crate) fn describe_phase(phase: &str) -> &str {
    match phase {
        "joined" => "collecting the banks' encrypted flags",
        "flagged" => "the authority checks the encrypted counts",
        "summed" => "collecting the banks' shares of the noise",
        "frozen" => "decrypting the counts",
        "trained" => "the model is trained",
        "serving" => "scoring payments",
        "failed" => "the training has failed",
        other => other,
    }
}

/// What the party's owner gains, in words.
fn comparison_text(compared: &JointAndOwn) -> String {
    let JointAndOwn { rows, positives, joint, own } = compared;
    let of = |standing: &ModelQuality| {
        let precision = standing.average_precision.map(|x| format!("average precision {x:.3}"));
        let recall = standing.recall.map(|x| format!("recall {x:.3}"));
        let others =
            [format!("AUC {:.3}", standing.auc), format!("log loss {:.4}", standing.log_loss)];
        precision.into_iter().chain(recall).chain(others).collect::<Vec<_>>().join(", ")
    };
    let found = positives.map_or(String::new(), |found| {
        format!(", {found} of them positive (recall at that number of alerts)")
    });
    let verdict = match positives {
        _ if compared.gains() => "",
        Some(..FEW_CASES) => {
            "\nthe joint model does no better here than our own rows alone, but there are too few cases to be \
             sure"
        }
        _ => "\nwarning: the joint model does no better here than our own rows alone",
    };
    format!(
        "on {rows} of our rows that were held out{found}; they are drawn at random unless the job has a validation date:\n  joint model: {}\n  our own rows alone: {}{verdict}",
        of(joint),
        of(own)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_title_keeps_its_marks_and_shows_its_controls() {
        let title = "जून ไม่ใช่\u{1b}".to_owned();
        let job = Hex32([0; 32]);
        let joined = PartyEvent::Joined { job, title, round: 0, rounds: 0 };
        let lines = lines_of(&joined, &mut Vec::new());
        assert_eq!(lines, [format!(r#"job {job} ("जून ไม่ใช่\u001B"): joined"#)]);
    }

    #[test]
    fn the_end_of_a_long_job_repeats_its_warnings() {
        for (rounds, repeated) in [(1, 0), (100, 1)] {
            let mut warnings = Vec::new();
            lines_of(&PartyEvent::DataNote { detail: "7 rows".to_owned() }, &mut warnings);
            for round in 0..rounds {
                lines_of(&PartyEvent::RoundEntered { round, attempt: 0 }, &mut warnings);
            }
            let end =
                PartyEvent::Finished { outcome: JobOutcome::Done, rounds, state: Hex32([0; 32]) };
            let lines = lines_of(&end, &mut warnings);
            assert_eq!(lines.iter().filter(|line| *line == "remember: 7 rows").count(), repeated);
            assert!(warnings.is_empty() && lines.last().unwrap().starts_with("done"));
        }
    }

    #[test]
    fn events_read_as_sentences() {
        let event = PartyEvent::Result {
            round: 3,
            attempt: 0,
            members: 4,
            included: false,
            rows: Some(100),
            loss: Some(0.25),
            state: None,
        };
        assert_eq!(line(&event), "round 3: sum of 4 parties, 100 rows, loss 0.25000, without us");
        let json = serde_json::to_value(&event).unwrap();
        assert_eq!((json["event"].as_str(), json["members"].as_u64()), (Some("result"), Some(4)));
    }
}
