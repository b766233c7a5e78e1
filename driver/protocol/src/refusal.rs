//! A refused request, with a code that programs decide by and a message for people.

use checkpoint::etcd::Member;
use reconciler_core::{
    hazard::Hazard,
    id::{GroupId, OperationId, ProviderName},
    redact::excerpt,
    time::Timestamp,
};
use serde::{Deserialize, Serialize, de::IgnoredAny};

use crate::{RefusalKind, legacy, released};

/// A refused request. Nothing was changed, unless the code is [`RefusalCode::OutcomeUnknown`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
#[serde(from = "Received")]
pub struct Refusal {
    /// The category, which determines the HTTP status and the exit code.
    pub kind: RefusalKind,
    /// The error message, in lower case without a full stop.
    pub message: String,
    /// The changes since the plan was made, one line each.
    pub moved: Vec<String>,
    /// A suggested fix.
    pub hint: Option<String>,
    #[serde(flatten)]
    pub code: RefusalCode,
}

/// The cause of a refusal. In JSON it is the field `code`, and its data are fields beside that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "code", rename_all = "kebab-case")]
pub enum RefusalCode {
    /// The change names a group or slot that is not declared. A long name is shortened.
    UnknownSubject { name: String },
    /// The hash is not that of the current plan.
    PlanStale,
    /// The plan was confirmed before.
    PlanUsed,
    /// A guardrail forbids the plan.
    Guardrail,
    /// A guardrail allows the plan only if `typed` is given as its confirmation.
    ConfirmationRequired { typed: String },
    /// No maintenance window is open. `until` is `None` if no window ever allows the change.
    OutsideWindow { until: Option<Timestamp> },
    /// The plan would exceed `budget.max_per_hour`.
    OverBudget,
    /// A `ttl` or `budget.max_total` has been reached.
    Expired,
    /// Drift that a person must resolve blocks the plan.
    Drift,
    /// `provider` has leases on a backend that it no longer points to.
    BackendMoved { provider: ProviderName },
    /// The plan creates or destroys nodes on `provider`, which cannot be listed.
    NotListed { provider: ProviderName },
    /// The provider cannot get the image of `group`.
    ImageUnavailable { group: GroupId },
    /// An image fails the `[supply]` policy.
    SupplyCheck,
    /// A secret that the plan needs cannot be read.
    SecretUnavailable,
    /// The nodes do not fit on the hosts or the provider.
    NoCapacity,
    /// A fixed port is taken.
    PortInUse,
    /// The group cannot change until `operation` has been rolled back.
    RollbackInProgress { operation: OperationId },
    /// Another release is preparing or running a migration. Plan again when it is done.
    DeployInProgress { deploying: Box<crate::history::Deploying> },
    /// A release with a newer commit is deployed.
    NewerRelease { release: u64 },
    /// A standby received the request.
    NotLeader { leader: Option<Box<Member>> },
    /// The driver has stopped.
    DriverStopped,
    /// The request was cut off or its commit has no result, so a change may or may not have been applied.
    OutcomeUnknown,
    /// The driver has no such route, perhaps because it is older than the client.
    NoRoute,
    /// Only the kind is known. A code that is newer than this version is read as this one.
    Other,
    /// The change would do harm, and `--allow` with this code overrides the check. `advice` has the
    /// lines that repair the file.
    #[serde(untagged)]
    Hazard { code: Hazard, advice: Vec<String> },
}

/// Creates a refusal with the code [`RefusalCode::Other`] and no hint. A long message is truncated.
pub fn refuse(kind: RefusalKind, message: impl Into<String>) -> Refusal {
    let message = excerpt(&message.into()).into_owned();
    Refusal { kind, message, moved: Vec::new(), hint: None, code: RefusalCode::Other }
}

impl Refusal {
    /// Refuses a change that would do harm. `next_step` says what to do with the lines of `advice`.
    pub fn hazard(
        hazard: Hazard,
        message: impl Into<String>,
        advice: Vec<String>,
        next_step: &str,
    ) -> Self {
        refuse(RefusalKind::Forbidden, message)
            .with_hint(format!("{next_step}; to go on as it is, add `--allow {hazard}`"))
            .with_code(RefusalCode::Hazard { code: hazard, advice })
    }

    /// The lines to show between the message and the hint.
    pub fn details(&self) -> &[String] {
        if let RefusalCode::Hazard { advice, .. } = &self.code { advice } else { &self.moved }
    }

    #[must_use]
    pub fn with_code(self, code: RefusalCode) -> Self {
        Self { code, ..self }
    }

    #[must_use]
    pub fn with_hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }

    pub fn driver_stopped() -> Self {
        refuse(RefusalKind::Unavailable, "the driver has stopped")
            .with_code(RefusalCode::DriverStopped)
    }

    /// The answer to a change that was submitted to the journal, but has no result because of `cause`.
    pub fn outcome_unknown(kind: RefusalKind, cause: &str) -> Self {
        refuse(kind, format!("{cause}; the change may or may not have been applied"))
            .with_hint("check `levelhead status` before you repeat the change")
            .with_code(RefusalCode::OutcomeUnknown)
    }

    pub fn plan_used() -> Self {
        let message = "this plan was confirmed before; a plan can be applied only once";
        Self::stale(message).with_code(RefusalCode::PlanUsed)
    }

    /// The refusal of an outdated hash. `moved` says what has changed since.
    pub fn plan_stale(moved: Vec<String>) -> Self {
        let refusal = Self::stale("the hash does not match the current plan");
        Self { moved, code: RefusalCode::PlanStale, ..refusal }
    }

    fn stale(message: &str) -> Self {
        refuse(RefusalKind::Stale, message)
            .with_hint("plan again, review the result and confirm the new hash")
    }
}

/// The JSON of a refusal from a driver of any release.
#[derive(Deserialize)]
struct Received {
    #[serde(flatten)]
    refusal: released::Refusal,
    /// An old standby sends this without a code.
    leader: Option<Box<Member>>,
    #[serde(flatten)]
    code: Option<RefusalCode>,
    #[serde(flatten)]
    name: Option<CodeName>,
}

/// Matches any code, also one that is newer than this version.
#[derive(Deserialize)]
struct CodeName {
    #[serde(rename = "code")]
    _code: IgnoredAny,
}

impl From<Received> for Refusal {
    fn from(Received { refusal, leader, code, name }: Received) -> Self {
        let code = match code {
            // The field above has taken the leader.
            Some(RefusalCode::NotLeader { .. }) => RefusalCode::NotLeader { leader },
            Some(code) => code,
            None if name.is_some() => RefusalCode::Other,
            None => legacy::refusal::code(&refusal, leader),
        };
        Self::from(refusal).with_code(code)
    }
}
