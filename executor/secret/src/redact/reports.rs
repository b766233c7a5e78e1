//! Redacts known secrets from the text that providers return, or withholds the text if a secret is
//! unknown.
//!
//! Providers already redact output before they truncate it. This is a second pass, applied to
//! everything on its way out.

use executor_agent_api::protocol::TAIL_BYTES;
use reconciler_model::{
    effect::{HookSight, HookState, Inspection, Listing, OwnedLease, WorkloadState},
    id::GroupId,
    redact::Redacted,
};

use super::{log_tail, matcher::Needles};
use crate::vault::Secrets;

impl Secrets {
    /// Redacts an inspection of a node of `group` that did not go through the dispatcher.
    pub fn redact_inspection(&self, group: &GroupId, inspection: Inspection) -> Inspection {
        self.redactor(group).inspection(inspection)
    }

    /// The redacted last lines of `text`, which is output of a node of `group` and may be truncated
    /// at the start.
    pub fn last_lines(&self, group: &GroupId, text: &str) -> Redacted {
        let mut lines = log_tail::clean(&self.cleaned(text), text.len() < TAIL_BYTES);
        self.redactor(group).clean(&mut lines);
        lines
    }

    /// The redacted lines of `text`, which is output of a node of `group` and may be truncated at
    /// the start.
    pub fn lines(&self, group: &GroupId, text: &str) -> Vec<Redacted> {
        if let Some(withheld) = self.redactor(group).withheld {
            return vec![withheld];
        }
        log_tail::lines(&self.cleaned(text), text.len() < TAIL_BYTES)
    }

    /// Redacts every text in `listing`.
    pub fn listing(&self, listing: Listing) -> Listing {
        let needles = self.needles();
        let entry = |mut lease: OwnedLease| {
            self.redactor(&lease.slot.group).workload(&mut lease.workload);
            lease
        };
        let entries = |owned: Vec<OwnedLease>| owned.into_iter().map(entry).collect();
        // The listing's own error comes from the provider and not from a node, so it is never
        // withheld.
        let own = |why: &Redacted| without(&needles, why);
        match listing {
            Listing::Complete(owned) => Listing::Complete(entries(owned)),
            Listing::Partial(owned, why) => Listing::Partial(entries(owned), own(&why)),
            Listing::Unknown(why) => Listing::Unknown(own(&why)),
        }
    }

    #[doc(hidden)]
    pub fn redactor(&self, group: &GroupId) -> GroupRedactor {
        let withheld = self.withheld(group).map(|why| {
            Redacted::new(&format!(
                "withheld because it may contain a secret that cannot be redacted: {why}"
            ))
        });
        GroupRedactor { needles: self.needles(), withheld }
    }
}

/// Redacts the texts of one group.
pub struct GroupRedactor {
    needles: std::sync::Arc<Needles>,
    /// If set, this replaces every text.
    withheld: Option<Redacted>,
}

impl GroupRedactor {
    pub fn clean(&self, text: &mut Redacted) {
        if text.as_str().is_empty() {
            return;
        }
        *text = self.withheld.clone().unwrap_or_else(|| without(&self.needles, text));
    }

    pub fn inspection(&self, mut inspection: Inspection) -> Inspection {
        match &mut inspection {
            Inspection::Unknown { why } => self.clean(why),
            Inspection::Absent => {}
            Inspection::Present { workload, hook, .. } => {
                self.workload(workload);
                if let HookSight::Begun { state: HookState::Ended { tail, .. }, .. } = hook {
                    self.clean(tail);
                }
            }
        }
        inspection
    }

    fn workload(&self, workload: &mut WorkloadState) {
        if let WorkloadState::Exited { tail, .. } = workload {
            self.clean(tail);
        }
    }
}

fn without(needles: &Needles, text: &Redacted) -> Redacted {
    if needles.is_empty() {
        return text.clone();
    }
    Redacted::new(&needles.cleaned(text.as_str()))
}
