//! Which containers an effect may stop or remove: those that id or name prove to be of its attempt (C4, C12).

use reconciler_core::observed::LeaseFacts;

use super::labels::{Mark, Role};
use crate::provider::common::fence_file::check_fence;
use crate::{
    plugin::EffectContext,
    provider::docker::{
        context::{DockerContext, Listed},
        error::Problem,
    },
};

/// The containers of the attempt of `ctx`; its node comes last, so that what is left half way is found by it.
pub(crate) async fn ours(
    ground: &DockerContext,
    ctx: &EffectContext,
    lease: &LeaseFacts,
) -> Result<Vec<Listed>, Problem> {
    let mut all = match ground.lone.get(lease.id.as_str()) {
        Some(made) => vec![Listed::unseen(lease.id.as_str(), made)],
        None => ground.of_attempt(ctx.run, ctx.attempt.uuid, ctx.deadline).await?,
    };
    all.retain(|one| one.id == lease.id.as_str() || one.is_named_by_us());
    for one in &all {
        let foreign = |why| Problem::Foreign { name: one.name.clone(), why };
        let mark = Mark::read(&one.labels).map_err(foreign)?;
        if !mark.is_of(ctx.run, &ctx.slot, ctx.attempt.uuid) {
            return Err(foreign(format!("it is of slot {}", mark.slot)));
        }
        check_fence(ctx.fence, mark.fence)?;
    }
    all.sort_by_key(|one| one.is(Role::Node));
    Ok(all)
}
