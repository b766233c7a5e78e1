//! Applies guardrails to plans, and words their refusals.

use reconciler_core::{
    desired::{ClusterShape, Demand},
    id::ResourceId,
    plan::{Demanded, LifecyclePlan, judge_with_deletions},
    redact::Redacted,
};

use crate::view::{DemandView, Edit, Refusal, RefusalKind, refusal::refuse};

/// True if guardrails apply to `edit`. They do not apply to edits that only finish, pause or roll
/// back a confirmed change, so that a hold can always be resolved.
pub(crate) const fn is_judged(edit: &Edit) -> bool {
    match edit {
        Edit::Counts { .. }
        | Edit::File { .. }
        | Edit::Down
        | Edit::Stop { .. }
        | Edit::Start { .. }
        | Edit::Restart { .. }
        | Edit::Run { .. }
        | Edit::Remove { .. } => true,
        Edit::None
        | Edit::Rollback { .. }
        | Edit::Pause { .. }
        | Edit::Resume { .. }
        | Edit::Recover { .. } => false,
    }
}

/// The extra confirmation that `plan` requires, if any. Fails if a guardrail forbids the plan.
pub(crate) fn demanded(
    edit_is_judged: bool,
    plan: &LifecyclePlan,
    deleted: &[ResourceId],
    base: &ClusterShape,
    target: &ClusterShape,
) -> Result<Option<Demanded>, Refusal> {
    if !edit_is_judged && deleted.is_empty() {
        return Ok(None);
    }
    judge_with_deletions(plan, deleted, base, target).map_err(|breach| {
        let text = Redacted::new(&breach.to_string());
        let hint =
            "make a smaller change, or first apply a config file that only relaxes the guardrail";
        Refusal { hint: Some(hint.to_owned()), ..refuse(RefusalKind::Forbidden, text.as_str()) }
    })
}

pub(crate) fn demand_view(demanded: &Demanded) -> DemandView {
    let reasons = demanded.reasons.iter().map(|reason| Redacted::new(reason).as_str().to_owned());
    DemandView {
        confirm: demanded.demand.as_str().to_owned(),
        name: demanded.name.clone(),
        reasons: reasons.collect(),
    }
}

/// Checks that `typed` meets the required confirmation.
pub(crate) fn check(demanded: Option<&Demanded>, typed: Option<&str>) -> Result<(), Refusal> {
    demanded.map_or(Ok(()), |demanded| demand_view(demanded).check(typed))
}

impl DemandView {
    /// The value for `--typed` that meets this demand.
    pub fn word(&self) -> &str {
        if self.confirm == Demand::Name.as_str() { &self.name } else { Demand::Yes.as_str() }
    }

    /// Checks that `typed` meets this demand.
    ///
    /// # Errors
    /// Fails with the confirmation that is required, and a hint on how to give it.
    pub fn check(&self, typed: Option<&str>) -> Result<(), Refusal> {
        let by_name = self.confirm == Demand::Name.as_str();
        let demand = if by_name { Demand::Name } else { Demand::Yes };
        if demand.is_met(&self.name, typed) {
            return Ok(());
        }
        let what = match demand {
            Demand::Yes => "an explicit yes".to_owned(),
            Demand::Name => format!("typing the name `{}`", self.name),
        };
        let text = format!("a guardrail requires {what}: {}", self.reasons.join("; "));
        let hint = format!("confirm it interactively, or add --typed {}", self.word());
        Err(Refusal { hint: Some(hint), ..refuse(RefusalKind::Forbidden, text) })
    }
}
