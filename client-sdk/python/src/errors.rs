//! Errors as Python raises them, each with the service's code.

use std::ffi::CString;

use pyo3::exceptions::{PyException, PyUserWarning};
use pyo3::prelude::*;
use pyo3::{PyTypeInfo, create_exception};
use quorate_client::api::JobOutcome;
use quorate_client::party::PartyError;
use quorate_client::transport::CallError;
use quorate_client::vectors::EngineError;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::text::restore_marks;

create_exception!(
    quorate_client,
    Error,
    PyException,
    "The base class of Quorate's errors. Programs can check its attribute `code`."
);
create_exception!(
    quorate_client,
    Refused,
    Error,
    "A service or this party rejected the request, and retrying does not help."
);
create_exception!(
    quorate_client,
    Repeated,
    Error,
    "These values were already submitted to another sum."
);
create_exception!(
    quorate_client,
    BudgetSpent,
    Error,
    "The job would exceed the privacy budget of the data set."
);
create_exception!(
    quorate_client,
    JobEnded,
    Error,
    "The job ended before it produced the requested result."
);
create_exception!(
    quorate_client,
    WorseModel,
    Error,
    "A model did not replace a file whose model is clearly better on this party's rows."
);
create_exception!(quorate_client, Unreachable, Error, "A service could not be reached.");

/// An error of type `T` with a code.
fn coded<T: PyTypeInfo>(py: Python<'_>, code: &str, text: String) -> PyErr {
    let error = PyErr::from_type(T::type_object(py), restore_marks(&text));
    // Nothing keeps an attribute from an exception.
    let _ = error.value(py).setattr("code", code);
    error
}

/// Warns the caller of a function of the package.
pub(crate) fn warn(py: Python<'_>, warnings: Vec<String>) -> PyResult<()> {
    let kind = py.get_type::<PyUserWarning>();
    warnings.into_iter().try_for_each(|warning| {
        let text = CString::new(restore_marks(&warning).replace('\0', " ")).unwrap_or_default();
        PyErr::warn(py, &kind, &text, 2)
    })
}

/// A mistake in what was given.
pub(crate) fn misused(py: Python<'_>, text: impl ToString) -> PyErr {
    coded::<Error>(py, "CONFIG", text.to_string())
}

fn of_refusal(py: Python<'_>, code: &str, text: String) -> PyErr {
    if code == Code::LabelReuse.as_str() {
        return coded::<Repeated>(py, code, text);
    }
    if code == Code::BudgetSpent.as_str() {
        return coded::<BudgetSpent>(py, code, text);
    }
    coded::<Refused>(py, code, text)
}

pub(crate) fn of_call(py: Python<'_>, error: &CallError) -> PyErr {
    match error {
        CallError::Refused { problem, .. } => of_refusal(py, &problem.code, error.to_string()),
        CallError::Unreachable { .. } => {
            let text = format!("{error}. Is the service running, and is this its address?");
            coded::<Unreachable>(py, "UNREACHABLE", text)
        }
        _ => coded::<Error>(py, "BAD_ANSWER", error.to_string()),
    }
}

pub(crate) fn of_party(py: Python<'_>, error: &PartyError) -> PyErr {
    match error {
        PartyError::Refused(Rejection { code, .. }) => {
            of_refusal(py, code.as_str(), error.to_string())
        }
        PartyError::NoConsent { .. } => {
            let text = format!("{error}. In Python: party.approve(job), or party.decide(...)");
            coded::<Refused>(py, "NO_CONSENT", text)
        }
        PartyError::SeenAlone { .. } => {
            misused(py, format!("{error}. In Python: Party(..., seen_alone=True)"))
        }
        PartyError::Repeated { round, before } => {
            let text = format!(
                "these values were given to job {before} already, and the other parties do not repeat theirs: whoever \
                 sees both sums of round {round} could subtract them. Nothing was sent. Give other values to another job, \
                 repeat this one at all parties, or open the party with allow_repeats=True if showing them is acceptable"
            );
            coded::<Repeated>(py, Code::LabelReuse.as_str(), text)
        }
        PartyError::VoidSum { round, why } => {
            let text = format!(
                "round {round}: {why}. So this bank made the sum void, and the job ended. The other banks do not learn whose \
                 numbers are beyond the limits. Correct the numbers, or create a job with wider limits and open all parties \
                 with allow_repeats=True"
            );
            coded::<JobEnded>(py, Code::DataUnfit.as_str(), text)
        }
        PartyError::Ended(outcome) => {
            let (code, text) = match outcome {
                JobOutcome::Done => (
                    "DONE",
                    "the job is done and accepts no more vectors; create another job".to_owned(),
                ),
                JobOutcome::Cancelled => {
                    ("CANCELLED", "the job was cancelled; create another job".to_owned())
                }
                JobOutcome::Failed { code, detail } => {
                    (code.as_str(), format!("the job failed: {detail}"))
                }
            };
            coded::<JobEnded>(py, code, text)
        }
        PartyError::Call(call) => of_call(py, call),
        PartyError::RevealingScores(_) => coded::<Refused>(py, "PARTY_LEFT", error.to_string()),
        PartyError::NameTaken { .. } => coded::<Refused>(py, "NAME_TAKEN", error.to_string()),
        other => misused(py, other),
    }
}

/// Converts the error of a round of vectors. Different names or shapes have the code `WRONG_LENGTH`.
pub(crate) fn of_round(py: Python<'_>, error: &PartyError) -> PyErr {
    match error {
        PartyError::Engine(EngineError::Refused(Rejection { code: Code::WrongLength, .. })) => {
            coded::<Error>(py, Code::WrongLength.as_str(), error.to_string())
        }
        other => of_party(py, other),
    }
}

pub(crate) fn of_worse_model(py: Python<'_>, error: &impl ToString) -> PyErr {
    coded::<WorseModel>(py, "WORSE_MODEL", error.to_string())
}

/// An error of work on tables, which may be that of a party.
pub(crate) fn of_any(py: Python<'_>, error: &anyhow::Error) -> PyErr {
    match error.downcast_ref::<PartyError>() {
        Some(error) => of_party(py, error),
        None => misused(py, format!("{error:#}")),
    }
}
