//! Applies guardrails to plans, and words their refusals.

use driver_protocol::{
    DemandView, Edit, HostAction, Refusal, RefusalCode, RefusalKind, refusal::refuse,
};
use reconciler_core::{
    data_task,
    desired::ClusterShape,
    id::ResourceId,
    observed::ClusterState,
    plan::{Breach, Demanded, LifecyclePlan, judge_actions, judge_with_deletions},
    redact::Redacted,
    run_record::DataAction,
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
        | Edit::Variables(_)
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
    judge_with_deletions(plan, deleted, base, target).map_err(|breach| forbidden(&breach))
}

fn forbidden(breach: &Breach) -> Refusal {
    let text = Redacted::new(&breach.to_string());
    refuse(RefusalKind::Forbidden, text.as_str()).with_code(RefusalCode::Guardrail).with_hint(
        "make a smaller change, or first apply a config file that only relaxes the guardrail",
    )
}

/// Refuses a data task that a guardrail forbids, or for which `typed` is not confirmation enough.
pub fn check_data(
    cluster: &ClusterState,
    live: &ClusterShape,
    action: &DataAction,
    typed: Option<&str>,
) -> Result<(), Refusal> {
    let actions = data_task::guarded(cluster, live, action);
    let demanded = judge_actions(&actions, live).map_err(|breach| forbidden(&breach))?;
    // The plan that a deletion follows may concern more groups, and then asks for the run's name.
    if action.on_volume().is_none() && typed == Some(live.run.as_str()) {
        return Ok(());
    }
    check(demanded.as_ref(), typed)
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
