//! What the program's answers mean: only a complete, well-typed answer says anything (C1).
//!
//! Anything else, be it an empty string, `[]`, HTML or half a document, is doubt: an effect may have happened,
//! and an observation shows nothing.
//!
//! Only free text (`message`, `tail`) is redacted. Ids, slots, handles and keys are data and stay as they are.

use reconciler_core::{
    effect::{
        Certainty, EffectFailure, ExitStatus, FailureClass, HookSight, HookState, Inspection,
        Listing, OwnedLease, Site, WorkloadState,
    },
    id::{Fence, Uuid},
    limits,
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
    redact::Redacted,
    time::Millis,
};
use serde_json::Value;

use super::{
    fields::{FieldError, Fields},
    program::Program,
};
use crate::plugin::{Leased, Stopped};

/// Pause after a rate limit that names none.
const RETRY_AFTER_DEFAULT_MS: u64 = 10_000;
/// Longest lease id, slot name or host that is believed to be one.
const ID_LEN_MAX: usize = 1_024;

/// An answer that came whole: what the program says.
#[derive(Debug)]
pub(crate) enum Answer {
    /// `{"ok": …}`
    Ok(Value),
    /// `{"error": …}`
    Error(EffectFailure),
}

impl Answer {
    /// Reads the one document that an answer is, and its `backend_id`.
    pub(super) fn read(bytes: &[u8], program: &Program) -> Result<(Self, Option<String>), String> {
        if bytes.iter().all(u8::is_ascii_whitespace) {
            return Err("it answered nothing".to_owned());
        }
        let value: Value = serde_json::from_slice(bytes)
            .map_err(|error| format!("its answer is not one JSON document: {error}"))?;
        let said = || -> Result<_, FieldError> {
            let top = Fields::of(&value, "answer")?;
            let (answer, body) = match (top.object("ok")?, top.object("error")?) {
                (Some(ok), None) => (Self::Ok(top.need("ok")?.clone()), ok),
                (None, Some(error)) => (Self::Error(failure(&error, program)?), error),
                (None, None) | (Some(_), Some(_)) => {
                    return Err(top.wrong("ok", "there if `error` is not, and only then"));
                }
            };
            let holder = [&body, &top].into_iter().find(|at| at.find("backend_id").is_some());
            let backend_id = holder.map(|at| need_text(at, "backend_id")).transpose()?;
            Ok((answer, backend_id.map(str::to_owned)))
        };
        said().map_err(|error| not_understood(&error, program))
    }
}

/// The message for a malformed answer. It may quote a key that the program chose, so it is redacted.
pub(super) fn not_understood(error: &FieldError, program: &Program) -> String {
    program.scrubbed(&format!("its answer is not understood: {error}"))
}

fn failure(error: &Fields<'_>, program: &Program) -> Result<EffectFailure, FieldError> {
    let retry_after = error.number("retry_after_ms")?.unwrap_or(RETRY_AFTER_DEFAULT_MS);
    let class = match error.text("class")?.ok_or_else(|| FieldError::Missing(error.at("class")))? {
        "auth" => FailureClass::Auth,
        "quota" => FailureClass::Quota,
        "capacity" => FailureClass::Capacity,
        "rate-limited" => FailureClass::RateLimited { retry_after: Millis::new(retry_after) },
        "not-found" => FailureClass::NotFound,
        "invalid" => FailureClass::Invalid,
        "unavailable" => FailureClass::Unavailable,
        "timed-out" => FailureClass::TimedOut,
        "crashed" => FailureClass::Crashed,
        "workload" => FailureClass::Workload,
        "fenced" => FailureClass::Fenced,
        _ => return Err(error.wrong("class", "one of the documented classes")),
    };
    let certainty = match error.flag("definite")? {
        Some(true) => Certainty::Definite,
        Some(false) | None => Certainty::Ambiguous,
    };
    let message = error.text("message")?.unwrap_or("the program gave no message");
    let message = Redacted::new(&program.scrubbed(message));
    Ok(EffectFailure { certainty, class, message })
}

/// The answer of `create-lease`; `fence` is that of the request.
pub(super) fn leased(ok: &Value, fence: Fence) -> Result<Leased, FieldError> {
    let ok = Fields::of(ok, "ok")?;
    Ok(Leased { lease: lease(&ok, fence)?, endpoint: endpoint(&ok)? })
}

/// The answer of `lookup-endpoint`: the field must be there, so that a forgotten one is not "not yet".
pub(super) fn looked_up(ok: &Value) -> Result<Option<Endpoint>, FieldError> {
    let ok = Fields::of(ok, "ok")?;
    ok.need("endpoint")?;
    endpoint(&ok)
}

/// The answer of `start-bootstrap`.
pub(super) fn started(ok: &Value) -> Result<ProviderMetadata, FieldError> {
    let ok = Fields::of(ok, "ok")?;
    match ok.object("handle")? {
        Some(facts) => handle(&facts),
        None => Err(FieldError::Missing(ok.at("handle"))),
    }
}

/// The answer of `cancel-bootstrap`.
pub(super) fn stopped(ok: &Value) -> Result<Stopped, FieldError> {
    let killed = Fields::of(ok, "ok")?.flag("killed")?.unwrap_or(false);
    Ok(if killed { Stopped::Killed } else { Stopped::Gracefully })
}

/// The answer of `inspect`; `known` is what we knew of the lease.
pub(super) fn inspected(
    ok: &Value,
    known: Option<&LeaseFacts>,
    program: &Program,
) -> Result<Inspection, FieldError> {
    let ok = Fields::of(ok, "ok")?;
    if !ok.flag("present")?.ok_or_else(|| FieldError::Missing(ok.at("present")))? {
        return Ok(Inspection::Absent);
    }
    Ok(Inspection::Present {
        // An unknown fence counts as the oldest: what is older than ours may be adopted.
        lease: lease(&ok, known.map_or_else(Fence::default, |lease| lease.fence))?,
        endpoint: endpoint(&ok)?,
        workload: workload(&ok, program)?,
        hook: hook(&ok, program)?,
    })
}

/// The answer of `list-owned`.
pub(super) fn listed(ok: &Value, run: Uuid, program: &Program) -> Result<Listing, FieldError> {
    let ok = Fields::of(ok, "ok")?;
    let complete = ok.flag("complete")?.unwrap_or(false);
    let entries = ok.read("owned", "a list", Value::as_array)?;
    let entries = entries.ok_or_else(|| FieldError::Missing(ok.at("owned")))?;
    let mut owned = Vec::with_capacity(entries.len());
    let mut garbled = None;
    for (at, entry) in entries.iter().enumerate() {
        // A program may list a whole account. What it marks as another run's is not ours.
        let of_run = entry.get("run").and_then(Value::as_str).and_then(|text| text.parse().ok());
        if of_run.is_some_and(|of_run: Uuid| of_run != run) {
            continue;
        }
        match owned_lease(entry, &format!("ok.owned[{at}]"), program) {
            Ok(lease) => owned.push(lease),
            Err(error) => garbled = garbled.or(Some(error)),
        }
    }
    Ok(match garbled {
        Some(error) => {
            let why = program.scrubbed(&format!("an entry is not understood: {error}"));
            Listing::Partial(owned, Redacted::new(&why))
        }
        None if complete => Listing::Complete(owned),
        None => {
            Listing::Partial(owned, Redacted::new("the program does not say that it is complete"))
        }
    })
}

fn owned_lease(entry: &Value, path: &str, program: &Program) -> Result<OwnedLease, FieldError> {
    let entry = Fields::of(entry, path)?;
    let fence = entry.number("fence")?.ok_or_else(|| FieldError::Missing(entry.at("fence")))?;
    let slot = need_text(&entry, "slot")?;
    let attempt = need_text(&entry, "attempt")?;
    Ok(OwnedLease {
        slot: slot.parse().map_err(|_bad| entry.wrong("slot", "a slot such as web-0"))?,
        attempt: attempt.parse().map_err(|_bad| entry.wrong("attempt", "a UUID"))?,
        fence: Fence::new(fence),
        revision: entry.read("revision", "that of create-lease", |it| it.as_str()?.parse().ok())?,
        lease: lease(&entry, Fence::new(fence))?,
        endpoint: endpoint(&entry)?,
        workload: workload(&entry, program)?,
        site: Site::default(),
    })
}

/// The lease in `of`; the fence beside it or in it goes before `fence`.
fn lease(of: &Fields<'_>, fence: Fence) -> Result<LeaseFacts, FieldError> {
    let beside = of.number("fence")?;
    let of = of.object("lease")?.ok_or_else(|| FieldError::Missing(of.at("lease")))?;
    let within = of.number("fence")?;
    Ok(LeaseFacts {
        id: LeaseId::new(need_text(&of, "id")?),
        fence: within.or(beside).map_or(fence, Fence::new),
        handle: of
            .object("handle")?
            .map_or_else(|| Ok(ProviderMetadata::default()), |at| handle(&at))?,
    })
}

fn handle(facts: &Fields<'_>) -> Result<ProviderMetadata, FieldError> {
    if facts.len() > limits::HANDLE_FACTS_MAX {
        return Err(facts.wrong("*", "at most 32 facts"));
    }
    facts.all("a string", |value| value.as_str().map(ToOwned::to_owned)).map(ProviderMetadata::new)
}

fn endpoint(of: &Fields<'_>) -> Result<Option<Endpoint>, FieldError> {
    let Some(endpoint) = of.object("endpoint")? else { return Ok(None) };
    let port = |value: &Value| value.as_u64().and_then(|port| u16::try_from(port).ok());
    let ports = match endpoint.object("ports")? {
        Some(ports) => ports.all("a port from 0 to 65535", port)?,
        None => std::collections::BTreeMap::new(),
    };
    Ok(Some(Endpoint { host: need_text(&endpoint, "host")?.into(), ports: ports.into() }))
}

fn workload(of: &Fields<'_>, program: &Program) -> Result<WorkloadState, FieldError> {
    let Some(workload) = of.object("workload")? else { return Ok(WorkloadState::Unknown) };
    match need_text(&workload, "state")? {
        "absent" => Ok(WorkloadState::Absent),
        "unknown" => Ok(WorkloadState::Unknown),
        "running" => match workload.object("handle")? {
            Some(facts) => Ok(WorkloadState::Running { workload: handle(&facts)? }),
            None => Err(FieldError::Missing(workload.at("handle"))),
        },
        "exited" => {
            let (status, tail) = exited(&workload, program)?;
            Ok(WorkloadState::Exited { status, tail })
        }
        _ => Err(workload.wrong("state", "running, exited, absent or unknown")),
    }
}

/// How something ended: `code` or `signal`, and the `tail` of its output.
fn exited(of: &Fields<'_>, program: &Program) -> Result<(ExitStatus, Redacted), FieldError> {
    let small = |value: &Value| value.as_i64().and_then(|code| i32::try_from(code).ok());
    let code = of.read("code", "a whole number", small)?;
    let signal = of.read("signal", "a whole number", small)?;
    let status = match (code, signal) {
        (Some(code), _) => ExitStatus::Code(code),
        (None, Some(signal)) => ExitStatus::Signal(signal),
        (None, None) => ExitStatus::Unknown,
    };
    let tail = program.scrubbed(of.text("tail")?.unwrap_or_default());
    Ok((status, Redacted::new(&tail)))
}

/// The hook that was begun last; without the field nothing is said of any.
fn hook(of: &Fields<'_>, program: &Program) -> Result<HookSight, FieldError> {
    let Some(hook) = of.object("hook")? else { return Ok(HookSight::Untold) };
    let key = || {
        let wrong = || hook.wrong("key", "the key of the request");
        need_text(&hook, "key")?.parse().map_err(|_bad| wrong())
    };
    Ok(match need_text(&hook, "state")? {
        "none" => HookSight::Nothing,
        "running" => HookSight::Begun { key: key()?, state: HookState::Running },
        "exited" => {
            let (status, tail) = exited(&hook, program)?;
            HookSight::Begun { key: key()?, state: HookState::Ended { status, tail } }
        }
        _ => return Err(hook.wrong("state", "none, running or exited")),
    })
}

fn need_text<'a>(of: &Fields<'a>, key: &str) -> Result<&'a str, FieldError> {
    let text = of.text(key)?.ok_or_else(|| FieldError::Missing(of.at(key)))?;
    if text.is_empty() || text.len() > ID_LEN_MAX || text.chars().any(char::is_control) {
        return Err(of.wrong(key, "a plain text of 1 to 1024 bytes"));
    }
    Ok(text)
}
