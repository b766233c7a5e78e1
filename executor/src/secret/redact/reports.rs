//! The gate at which every text of a provider loses the secrets that are known, or is withheld where they are not.
//!
//! Providers clean what they read before they cut it; this is the second look, at the texts as they go out.

use reconciler_core::{
    effect::{HookSight, HookState, Inspection, Listing, OwnedLease, WorkloadState},
    id::GroupId,
    redact::Redacted,
};

use super::{log_tail, matcher::Needles};
use crate::{agent_api::protocol::TAIL_BYTES, secret::vault::Secrets};

impl Secrets {
    /// A look at a node of `group` that was asked for beside the dispatcher, cleaned like its reports.
    pub fn look(&self, group: &GroupId, look: Inspection) -> Inspection {
        self.redactor(group).look(look)
    }

    /// The last lines of `text`, which a node of `group` wrote and which may have lost its beginning.
    pub fn last_lines(&self, group: &GroupId, text: &str) -> Redacted {
        let mut lines = log_tail::clean(&self.cleaned(text), text.len() < TAIL_BYTES);
        self.redactor(group).clean(&mut lines);
        lines
    }

    /// The lines of `text`, which a node of `group` wrote and which may have lost its beginning.
    pub fn lines(&self, group: &GroupId, text: &str) -> Vec<Redacted> {
        if let Some(withheld) = self.redactor(group).withheld {
            return vec![withheld];
        }
        log_tail::lines(&self.cleaned(text), text.len() < TAIL_BYTES)
    }

    /// `listing` with texts that may be kept and shown.
    pub fn listing(&self, listing: Listing) -> Listing {
        let needles = self.needles();
        let entry = |mut lease: OwnedLease| {
            self.redactor(&lease.slot.group).workload(&mut lease.workload);
            lease
        };
        let entries = |owned: Vec<OwnedLease>| owned.into_iter().map(entry).collect();
        // What a listing says of itself is the provider's own word, and no node's.
        let own = |why: &Redacted| without(&needles, why);
        match listing {
            Listing::Complete(owned) => Listing::Complete(entries(owned)),
            Listing::Partial(owned, why) => Listing::Partial(entries(owned), own(&why)),
            Listing::Unknown(why) => Listing::Unknown(own(&why)),
        }
    }

    pub(crate) fn redactor(&self, group: &GroupId) -> GroupRedactor {
        let withheld = self.withheld(group).map(|why| {
            Redacted::new(&format!("withheld, since it may show a secret that is not known: {why}"))
        });
        GroupRedactor { needles: self.needles(), withheld }
    }
}

/// The gate for texts of one group.
pub(crate) struct GroupRedactor {
    needles: std::sync::Arc<Needles>,
    /// What stands in place of every text.
    withheld: Option<Redacted>,
}

impl GroupRedactor {
    pub(crate) fn clean(&self, text: &mut Redacted) {
        if text.as_str().is_empty() {
            return;
        }
        *text = self.withheld.clone().unwrap_or_else(|| without(&self.needles, text));
    }

    pub(crate) fn look(&self, mut look: Inspection) -> Inspection {
        match &mut look {
            Inspection::Unknown { why } => self.clean(why),
            Inspection::Absent => {}
            Inspection::Present { workload, hook, .. } => {
                self.workload(workload);
                if let HookSight::Begun { state: HookState::Ended { tail, .. }, .. } = hook {
                    self.clean(tail);
                }
            }
        }
        look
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
