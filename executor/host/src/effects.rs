//! Performs the effects on nodes, under the fence and the slot's lock.

use std::sync::Arc;

use executor_plugin::{EffectContext, Leased, SessionSink};
use executor_remote::wire::{calls::Effect, frame::Refusal, peer::Sender};
use executor_util::boot_files;
use reconciler_model::effect::EffectFailure;
use serde::Serialize;
use serde_json::Value;

use super::{directory::unavailable, providers::Host};

/// The lock that all creates share. A provider caches ports and claims on data, so only one server
/// may create leases at a time.
pub(super) const CREATES: &str = ".creates";

pub(super) fn reply(value: impl Serialize) -> Result<Value, Refusal> {
    Ok(serde_json::to_value(value)?)
}

pub(super) async fn perform(
    host: &Host,
    ctx: EffectContext,
    effect: Effect,
    sender: Sender,
) -> Result<Value, Refusal> {
    let ctx = &match host.hold.admit(ctx.fence) {
        Ok(fence) => EffectContext { fence, ..ctx },
        Err(error) => return reply(Err::<(), _>(unavailable(error))),
    };
    if let Some(request) = effect.request()
        && let Err(error) = host.unpack_files(&request.spec).await
    {
        return reply(Err::<(), _>(unavailable(error)));
    }
    // This comes before the wait for the lock, so that no further restart begins meanwhile.
    if let Some(lease) = effect.stopped_lease()
        && host.directory.check(ctx.fence).is_ok()
        && let Err(error) = host.orders.disarm(lease)
    {
        tracing::warn!(%error, slot = %ctx.slot, "cannot end a standing order");
    }
    let slot = ctx.slot.to_string();
    let keys = if effect.lease().is_some() { vec![&*slot] } else { vec![&*slot, CREATES] };
    let _turns = match host.directory.enter(&keys, ctx.fence, ctx.deadline).await {
        Ok(turns) => turns,
        Err(failure) => return reply(Err::<(), _>(failure)),
    };
    crate::orders::stop::prepare(host).await;
    match effect {
        Effect::Create(mut request) => {
            if host.lacks_code(&request.spec).await {
                return Err(Refusal::NeedsFiles);
            }
            host.localize(&mut request)?;
            reply(create(host, ctx, &request).await)
        }
        Effect::Lookup(mut lease) => {
            reply(host.unstamp(&mut lease)?.provider()?.lookup_endpoint(ctx, &lease).await)
        }
        Effect::Start(mut start) => {
            host.localize(&mut start.request)?;
            if let Err(error) = host.orders.note_driver_start(&start.lease.id) {
                return reply(Err::<(), _>(unavailable(error)));
            }
            // A report that cannot be sent has no reader.
            let sink: SessionSink = Arc::new(move |report| drop(sender.note(&report)));
            let provider = host.unstamp(&mut start.lease)?.provider()?;
            reply(provider.start_bootstrap(ctx, &start, sink).await)
        }
        Effect::Stop(mut lease, workload, grace) => {
            let provider = host.unstamp(&mut lease)?.provider()?;
            reply(provider.stop_workload(ctx, &lease, &workload, grace).await)
        }
        Effect::Complete(mut lease, workload) => {
            let provider = host.unstamp(&mut lease)?.provider()?;
            reply(provider.complete_bootstrap(ctx, &lease, &workload).await)
        }
        Effect::Hook(mut run) => {
            host.localize(&mut run.request)?;
            reply(host.unstamp(&mut run.lease)?.provider()?.run_hook(ctx, &run).await)
        }
        Effect::Destroy(mut lease) => {
            let destroyed = host.unstamp(&mut lease)?.provider()?.destroy_lease(ctx, &lease).await;
            reply(destroyed.inspect(|()| {
                host.files.release(ctx.attempt.uuid);
                host.orders.forget(&lease.id);
            }))
        }
    }
}

async fn create(
    host: &Host,
    ctx: &EffectContext,
    request: &reconciler_model::effect::NodeRequest,
) -> Result<Leased, EffectFailure> {
    let runner = host.runner_of(&request.spec).map_err(unavailable)?;
    host.begin_to_use(runner).await.map_err(unavailable)?;
    if let Some(id) = boot_files::bundle_id(&request.spec) {
        host.files.hold(ctx.attempt.uuid, &id).map_err(unavailable)?;
    }
    let mut leased = runner.provider().map_err(unavailable)?.create_lease(ctx, request).await?;
    host.stamp_lease(&mut leased.lease, &ctx.slot, runner);
    Ok(leased)
}
