//! Drift in serializable form.

use reconciler_core::drift::{Drift, DriftKind, Repair, Severity};
use serde::{Deserialize, Serialize};

/// One difference between the desired and the observed state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DriftView {
    /// The provider, group or slot that it affects.
    pub subject: String,
    /// The kind of drift.
    pub kind: DriftKind,
    /// How serious it is.
    pub severity: Severity,
    /// Whether the driver repairs it or an operator must.
    pub repair: Repair,
    /// The desired state.
    pub expected: String,
    /// The observed state.
    pub found: String,
    /// Why the difference matters.
    pub reason: String,
    /// A stable description of the difference.
    pub detail: String,
    /// The command that resolves it, if the driver cannot.
    pub way_out: Option<String>,
}

impl DriftView {
    /// Returns true if an operator must act.
    pub const fn needs_a_person(&self) -> bool {
        match self.repair {
            Repair::Driver => false,
            Repair::Person | Repair::Refused => true,
        }
    }

    /// Formats the drift on one line.
    pub fn line(&self) -> String {
        let Self { subject, kind, severity, expected, found, reason, .. } = self;
        let line = format!("{} {subject}: {}: {reason}", severity.as_str(), kind.as_str());

        // The values of these two only repeat the reason, with the stage as JSON names it.
        if matches!(kind, DriftKind::Missing | DriftKind::Unwanted) {
            return line;
        }
        format!("{line} (expected {expected}; found {found})")
    }
}

impl From<&Drift> for DriftView {
    fn from(drift: &Drift) -> Self {
        Self {
            subject: drift.subject.to_string(),
            kind: drift.kind,
            severity: drift.severity,
            repair: drift.repair,
            expected: drift.expected.clone(),
            found: drift.found.clone(),
            reason: drift.reason.to_owned(),
            detail: drift.detail(),
            way_out: drift.way_out(),
        }
    }
}
