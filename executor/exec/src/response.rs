//! Parses the responses of the `exec` protocol.
//!
//! Only a complete, well-typed response counts. After anything else, such as empty output, `[]`,
//! HTML or half a document, an effect is ambiguous and an observation is unknown.
//!
//! Only free text (`message`, `tail`) is redacted. Ids, slots, handles and keys are data and stay
//! as they are.

use executor_plugin::{Leased, Stopped};
use reconciler_model::{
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
    fields::{self, FieldError, Fields},
    power::add_fact,
    program::Program,
};

/// The pause after a rate limit that gives no `retry_after_ms`.
const RETRY_AFTER_DEFAULT_MS: u64 = 10_000;
/// The length limit of a lease id, slot name or host.
const ID_LEN_MAX: usize = 1_024;

/// A well-formed response.
#[derive(Debug)]
pub(crate) enum Response {
    /// `{"ok": …}`
    Ok(Value),
    /// `{"error": …}`
    Error(EffectFailure),
}

impl Response {
    /// Parses a response, and returns it with its `backend_id`.
    pub(super) fn read(bytes: &[u8], program: &Program) -> Result<(Self, Option<String>), String> {
        if bytes.iter().all(u8::is_ascii_whitespace) {
            return Err("the program wrote no response".to_owned());
        }
        let value: Value = serde_json::from_slice(bytes)
            .map_err(|error| format!("the program's response is not one JSON document: {error}"))?;
        let parse = || -> Result<_, FieldError> {
            let top = Fields::of(&value, "response")?;
            let (response, body) = match (top.object("ok")?, top.object("error")?) {
                (Some(ok), None) => (Self::Ok(top.need("ok")?.clone()), ok),
                (None, Some(error)) => (Self::Error(failure(&error, program)?), error),
                (None, None) | (Some(_), Some(_)) => {
                    return Err(top.wrong("ok", "present if and only if `error` is absent"));
                }
            };
            let holder = [&body, &top].into_iter().find(|at| at.find("backend_id").is_some());
            let backend_id = holder.map(|at| need_text(at, "backend_id")).transpose()?;
            Ok((response, backend_id.map(str::to_owned)))
        };
        parse().map_err(|error| invalid_response(&error, program))
    }
}

/// The message for a malformed response. It may quote a key that the program chose, so it is
/// redacted.
pub(super) fn invalid_response(error: &FieldError, program: &Program) -> String {
    program.scrubbed(&format!("the program's response is invalid: {error}"))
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

/// Parses the response to `create-lease`. `fence` is that of the request.
pub(super) fn leased(ok: &Value, fence: Fence) -> Result<Leased, FieldError> {
    let ok = Fields::of(ok, "ok")?;
    Ok(Leased { lease: lease(&ok, fence)?, endpoint: endpoint(&ok)? })
}

/// Parses the response to `lookup-endpoint`. The field is required, so that forgetting it does not
/// mean "not yet".
pub(super) fn looked_up(ok: &Value) -> Result<Option<Endpoint>, FieldError> {
    let ok = Fields::of(ok, "ok")?;
    ok.need("endpoint")?;
    endpoint(&ok)
}

/// Parses the response to `start-bootstrap`.
pub(super) fn started(ok: &Value) -> Result<ProviderMetadata, FieldError> {
    let ok = Fields::of(ok, "ok")?;
    match ok.object("handle")? {
        Some(facts) => handle(&facts),
        None => Err(FieldError::Missing(ok.at("handle"))),
    }
}

/// Parses the response to `cancel-bootstrap`.
pub(super) fn stopped(ok: &Value) -> Result<Stopped, FieldError> {
    let killed = Fields::of(ok, "ok")?.flag("killed")?.unwrap_or(false);
    Ok(if killed { Stopped::Killed } else { Stopped::Gracefully })
}

/// Parses the response to `inspect`. `known` is the recorded lease.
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
        // An unknown fence counts as the oldest, which lets this driver adopt the lease.
        lease: lease(&ok, known.map_or_else(Fence::default, |lease| lease.fence))?,
        endpoint: endpoint(&ok)?,
        workload: workload(&ok, program)?,
        hook: hook(&ok, program)?,
    })
}

/// Parses the response to `list-owned`.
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
            let why = program.scrubbed(&format!("a listing entry is invalid: {error}"));
            Listing::Partial(owned, Redacted::new(&why))
        }
        None if complete => Listing::Complete(owned),
        None => Listing::Partial(
            owned,
            Redacted::new("the program did not mark the listing as complete"),
        ),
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
        revision: entry.read("revision", "the revision given to create-lease", |it| {
            it.as_str()?.parse().ok()
        })?,
        lease: lease(&entry, Fence::new(fence))?,
        endpoint: endpoint(&entry)?,
        workload: workload(&entry, program)?,
        site: Site::default(),
    })
}

/// Parses the lease in `of`. `fence` is the default if neither the lease nor `of` has one.
fn lease(of: &Fields<'_>, fence: Fence) -> Result<LeaseFacts, FieldError> {
    let beside = of.number("fence")?;
    let of = of.object("lease")?.ok_or_else(|| FieldError::Missing(of.at("lease")))?;
    let within = of.number("fence")?;
    let mut lease = LeaseFacts {
        id: LeaseId::new(need_text(&of, "id")?),
        fence: within.or(beside).map_or(fence, Fence::new),
        handle: of
            .object("handle")?
            .map_or_else(|| Ok(ProviderMetadata::default()), |at| handle(&at))?,
    };
    if of.flag("can_stop")? == Some(true) {
        add_fact(&mut lease, ProviderMetadata::STOPPABLE, "true");
        if of.flag("stopped")? == Some(true) {
            add_fact(&mut lease, ProviderMetadata::STOPPED, "true");
        }
    }
    Ok(lease.with_price(of.read("price_per_hour", fields::AMOUNT, fields::amount)?))
}

fn handle(facts: &Fields<'_>) -> Result<ProviderMetadata, FieldError> {
    if facts.len() > limits::HANDLE_FACTS_MAX {
        return Err(facts.wrong("*", "at most 32 entries"));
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

/// Parses an exit: `code` or `signal`, and the `tail` of the output.
fn exited(of: &Fields<'_>, program: &Program) -> Result<(ExitStatus, Redacted), FieldError> {
    let small = |value: &Value| value.as_i64().and_then(|code| i32::try_from(code).ok());
    let code = of.read("code", "an integer", small)?;
    let signal = of.read("signal", "an integer", small)?;
    let status = match (code, signal) {
        (Some(code), _) => ExitStatus::Code(code),
        (None, Some(signal)) => ExitStatus::Signal(signal),
        (None, None) => ExitStatus::Unknown,
    };
    let tail = program.scrubbed(of.text("tail")?.unwrap_or_default());
    Ok((status, Redacted::new(&tail)))
}

/// Parses the state of the last hook, which is unreported if the field is missing.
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
        return Err(of.wrong(key, "a string of 1 to 1024 bytes without control characters"));
    }
    Ok(text)
}
