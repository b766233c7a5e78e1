//! Finds the containers that an effect may stop or remove: those whose id or name proves that they
//! belong to its attempt.

use executor_docker_engine::{
    container::{
        labels::{Identity, Role},
        listed::ListedContainer,
    },
    error::Problem,
};
use executor_kit::fence_file::check_fence;
use executor_plugin::EffectContext;
use reconciler_model::observed::LeaseFacts;

use crate::context::DockerContext;

/// The containers of the attempt of `ctx`. The node comes last, so that an interrupted removal can
/// be found and finished.
pub(crate) async fn owned_containers(
    provider: &DockerContext,
    ctx: &EffectContext,
    lease: &LeaseFacts,
) -> Result<Vec<ListedContainer>, Problem> {
    let mut all = match provider.created.get(lease.id.as_str()) {
        Some(created) => vec![created.assumed_running(lease.id.as_str())],
        None => provider.of_attempt(ctx.run, ctx.attempt.uuid, ctx.deadline).await?,
    };
    all.retain(|one| one.id == lease.id.as_str() || one.is_named_by_us());
    for one in &all {
        let foreign = |why| Problem::Foreign { name: one.name.clone(), why };
        let identity = Identity::read(&one.labels).map_err(foreign)?;
        if !identity.is_of(ctx.run, &ctx.slot, ctx.attempt.uuid) {
            return Err(foreign(format!("it is labelled as slot {}", identity.slot)));
        }
        check_fence(ctx.fence, identity.fence)?;
    }
    all.sort_by_key(|one| one.is(Role::Node));
    Ok(all)
}
