//! Describes one drift, and the command that ends it.

use alloc::{format, string::String};
use core::fmt;

pub use reconciler_model::drift::{DriftKind, Repair, Severity};

use super::detail::{self, Value};
use crate::{
    hold::Hold,
    id::{GroupId, LogicalNodeId, ProviderName},
};

/// The object that has drifted. Providers sort first, then groups, then slots.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DriftSubject {
    /// A provider.
    Provider(ProviderName),
    /// A whole group.
    Group(GroupId),
    /// One slot.
    Slot(LogicalNodeId),
}

/// One difference between the desired and the observed state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Drift {
    /// The object that has drifted.
    pub subject: DriftSubject,
    /// The kind of difference.
    pub kind: DriftKind,
    /// How serious it is.
    pub severity: Severity,
    /// How it gets repaired.
    pub repair: Repair,
    /// The desired value.
    pub expected: String,
    /// The observed value.
    pub found: String,
    /// An explanation for the user.
    pub reason: &'static str,
    /// Whether the drift comes from a hold, which can be released.
    is_held: bool,
    detail: String,
}

impl Drift {
    pub(super) fn new(
        subject: DriftSubject,
        kind: DriftKind,
        (expected, found): (impl Into<Value>, impl Into<Value>),
        reason: &'static str,
    ) -> Self {
        let (severity, repair) = (kind.severity(), kind.repair());
        let (expected, found) = (expected.into(), found.into());
        let detail = detail::format(&expected, &found);
        let (expected, found) = (expected.text, found.text);
        Self { subject, kind, severity, repair, expected, found, reason, is_held: false, detail }
    }

    /// Marks the drift as coming from a hold.
    pub(super) fn of_hold(mut self) -> Self {
        self.is_held = true;
        self
    }

    /// Marks the drift as blocked by a hold, so that an operator must repair it.
    pub(super) fn held(mut self) -> Self {
        self.severity = self.severity.max(Severity::Error);
        self.repair = self.repair.max(Repair::Person);
        self.of_hold()
    }

    /// The desired and observed values in the stable form `desired=…;observed=…`.
    pub fn detail(&self) -> String {
        self.detail.clone()
    }

    /// The command that an operator should run next, if the driver cannot repair the drift.
    pub fn way_out(&self) -> Option<String> {
        let subject = &self.subject;
        match (self.repair, &self.subject) {
            (Repair::Driver, _) | (_, DriftSubject::Provider(_)) => None,
            (_, DriftSubject::Slot(_)) if self.kind == DriftKind::Unmanaged => {
                Some(String::from("levelhead orphans list"))
            }
            // An operator must choose, at the provider, which of the two leases to keep.
            (_, DriftSubject::Slot(_)) if self.kind == DriftKind::DuplicateIdentity => {
                Some(format!("levelhead explain {subject}"))
            }
            (_, DriftSubject::Group(_) | DriftSubject::Slot(_)) if self.is_held => {
                Some(Hold::way_out(&format!("{subject}")))
            }
            (_, DriftSubject::Slot(slot)) if self.kind == DriftKind::Mounts => {
                Some(format!("levelhead restart --rolling {}", slot.group))
            }
            (_, DriftSubject::Group(_) | DriftSubject::Slot(_)) => {
                Some(String::from("levelhead status"))
            }
        }
    }
}

impl fmt::Display for DriftSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Provider(name) => name.fmt(f),
            Self::Group(group) => group.fmt(f),
            Self::Slot(slot) => slot.fmt(f),
        }
    }
}

impl fmt::Display for Drift {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { subject, kind, expected, found, reason, .. } = self;
        write!(f, "{subject}: {}: {reason} (expected {expected}; found {found})", kind.as_str())
    }
}
