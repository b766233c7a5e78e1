//! Keeps expired groups empty through every edit, and clears them on request.

use std::sync::Arc;

use driver_protocol::{Change, Dollars, Edit, Refusal, RefusalCode, RefusalKind, refusal::refuse};
use reconciler_core::{
    cost::keeping_expiry,
    desired::{ClusterShape, Expiry},
    time::Timestamp,
};

use crate::{plan::edit::depends_on_down, state::StateRef};

/// The command that clears every expiry. `is_spent` is true if the spend is at `max_total`.
pub const fn clear_command(is_spent: bool) -> &'static str {
    if is_spent { "levelhead budget clear --reset" } else { "levelhead budget clear" }
}

impl StateRef<'_> {
    /// The shape that `change` leads to. This is the live shape itself if nothing changes.
    ///
    /// The edit is applied as if nothing had expired, so an expired group remembers the count that
    /// was last asked for.
    pub fn target(&self, change: &Change) -> Result<Arc<ClusterShape>, Refusal> {
        let (live, expiry) = (self.shape, self.expiry_after(change)?);
        if expiry == Expiry::default() && live.budget().expiry == expiry {
            return self.edited(change);
        }
        let restored = Arc::new(live.without_expiry());
        let edited = StateRef { shape: &restored, ..*self }.edited(change)?;
        let next = edited.at_generation(live.generation.next());
        let target = keeping_expiry(&next, expiry, self.cluster);
        let is_same = live.same_content(&target)
            && (target.origin().down == live.origin().down || !depends_on_down(&target));
        Ok(if is_same { Arc::clone(live) } else { Arc::new(target) })
    }

    /// The expiry that is in force after `change`.
    fn expiry_after(&self, change: &Change) -> Result<Expiry, Refusal> {
        let mut expiry = self.shape.budget().expiry.clone();
        let Edit::ClearExpiry { groups, reset } = &change.edit else {
            return Ok(expiry);
        };
        expiry.resets = expiry.resets.saturating_add((*reset).into());
        if groups.is_empty() {
            expiry.exhausted_at = None;
            expiry.groups.clear();
        } else if expiry.exhausted_at.is_some() {
            let message = "the run has reached budget.max_total, which is cleared for all groups";
            return Err(with_hint(message.to_owned(), "levelhead budget status"));
        }
        for group in groups {
            if expiry.groups.remove(group).is_none() {
                self.all_known([group])?;
            }
        }
        Ok(expiry)
    }

    /// Refuses to give nodes to an expired group, and to clear a limit that is still reached.
    pub(crate) fn refuse_while_expired(
        &self,
        change: &Change,
        now: Timestamp,
    ) -> Result<(), Refusal> {
        let (budget, is_spent) = (self.shape.budget(), self.ledger.is_spent(self.shape, now));
        if let Some(limit) = budget.max_total.filter(|_| is_spent)
            && matches!(change.edit, Edit::ClearExpiry { reset: false, .. })
        {
            let spent = Dollars::from(self.ledger.total(now).spent);
            let message = format!(
                "the run has spent {spent}, and budget.max_total is {limit}; raise that and apply \
                 the file first, or count the spend from zero again"
            );
            return Err(with_hint(message, clear_command(true)));
        }
        let Edit::Counts { counts } = &change.edit else { return Ok(()) };

        for (name, count) in counts {
            let Some(expired) = budget.expiry.groups.get(name) else { continue };
            // A lower count starts nothing. It is the count that a clear brings back.
            if *count > 0 && *count >= expired.count {
                let limit = expired.cause.as_str();
                let message = format!("group `{name}` is expired: it reached {limit}");
                return Err(with_hint(message, clear_command(is_spent)));
            }
        }
        Ok(())
    }
}

fn with_hint(message: String, hint: &str) -> Refusal {
    Refusal {
        hint: Some(hint.to_owned()),
        ..refuse(RefusalKind::Forbidden, message).with_code(RefusalCode::Expired)
    }
}
