//! Applies guardrails to plans, and words their refusals.

use driver_protocol::{
    DemandView, Edit, HostAction, Refusal, RefusalCode, RefusalKind, refusal::refuse,
};
use reconciler_core::{
    desired::ClusterShape,
    id::ResourceId,
    plan::{Demanded, LifecyclePlan, judge_with_deletions},
    redact::Redacted,
};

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
        | Edit::Remove { .. }
        | Edit::Restore { .. }
        | Edit::RollingRestart { .. }
        | Edit::Orphans { .. }
        | Edit::Migrate { .. } => true,
        Edit::MoveVolume(request) => !request.is_restored,
        Edit::Hosts { action, .. } => matches!(action, HostAction::Drain | HostAction::Forget),
        Edit::None
        | Edit::Rollback { .. }
        | Edit::Pause { .. }
        | Edit::Resume { .. }
        | Edit::Recover { .. }
        | Edit::ClearExpiry { .. }
        | Edit::CancelDeferred => false,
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
        Refusal {
            hint: Some(hint.to_owned()),
            ..refuse(RefusalKind::Forbidden, text.as_str()).with_code(RefusalCode::Guardrail)
        }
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
    demanded.map_or(Ok(()), |demanded| demand_view(demanded).require(typed))
}
