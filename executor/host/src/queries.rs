//! Answers the calls that change nothing, from all providers on the host.

use std::{
    io,
    time::{Duration, Instant, SystemTime},
};

use executor_plugin::{
    AccessError, DataStore, Exit, NodeRef, Replaced, SlotData, UsageSample, Warning, gpus,
};
use executor_remote::wire::{calls::Query, frame::Refusal};
use executor_util::task::spawn_blocking;
use reconciler_model::{
    effect::{Inspection, Listing, WorkloadState},
    id::{AttemptId, LogicalNodeId},
    image::StoredImage,
    observed::{LeaseFacts, ProviderMetadata},
    redact::Redacted,
};
use serde_json::Value;

use super::{
    effects::{CREATES, reply},
    providers::{Host, Runner},
    volumes,
};

/// How long a query waits for a create that another server has begun.
const CREATE_WAIT: Duration = Duration::from_secs(10);

pub(super) async fn answer(host: &Host, query: Query) -> Result<Value, Refusal> {
    match query {
        Query::List => reply(list(host).await?),
        Query::Inspect(slot, attempt, lease) => reply(inspect(host, &slot, attempt, lease).await?),
        Query::Watch(lease, workload) => reply(watch(host, lease, workload).await?),
        Query::Probe(mut call) => {
            host.localize(&mut call.request)?;
            reply(host.unstamp(&mut call.lease)?.provider()?.probe(&call).await)
        }
        Query::PortAddress(mut lease, endpoint, port) => {
            let provider = host.unstamp(&mut lease)?.provider()?;
            reply(provider.port_address(&lease, &endpoint, port).await)
        }
        Query::HostAddress(spec) => {
            reply(host.runner_of(&spec)?.provider()?.host_address(&spec).await)
        }
        Query::LastLines(mut lease) => {
            reply(host.unstamp(&mut lease)?.provider()?.last_lines(&lease).await)
        }
        Query::Usage(nodes) => reply(usage(host, nodes).await),
        Query::Disks(mut paths) => {
            // The run's directory exists only once the host has had a node.
            let own = host.directory.root().ancestors().find(|dir| dir.exists());
            paths.splice(..0, own.map(Into::into));
            paths.push("/var/lib/docker".into());
            reply(
                spawn_blocking(move || executor_util::disk::measure(&paths))
                    .await
                    .map_err(io::Error::from)?,
            )
        }
        Query::DeadRelays(mut dirs) => {
            dirs.retain(|dir| !executor_proxy::relay::is_running(dir.as_ref()));
            reply(dirs)
        }
        Query::HasAddress(name) => {
            reply(tokio::net::UdpSocket::bind((name.as_str(), 0)).await.is_ok())
        }
        Query::Machine => reply(executor_remote::wire::calls::this_machine()?),
        Query::Gpus => reply(gpus::survey().await),
        Query::GpuMemory(listed) => reply(gpus::memory(listed.as_deref()).await),
        Query::Warnings => {
            let mut all = Vec::new();
            for runner in host.in_use() {
                all.extend(runner.provider()?.warnings(host.hello.run).await.unwrap_or_default());
            }
            reply(all)
        }
        Query::Written(nodes) => reply(written(host, nodes).await?),
        Query::Listeners(mut lease, workload) => {
            let provider = host.unstamp(&mut lease)?.provider()?;
            match provider.abilities().warnings {
                Some(warnings) => reply(warnings.listeners(lease, workload).await),
                None => reply(()),
            }
        }
        Query::ListData => {
            let mut all = Vec::new();
            for runner in host.in_use() {
                all.extend(data_store(host, runner)?.list().await?);
            }
            reply(all)
        }
        Query::ListImages => {
            let mut all = Vec::new();
            for runner in host.in_use() {
                if let Some(store) = runner.provider()?.image_store() {
                    all.extend(store.images(host.hello.run).await);
                }
            }
            reply(all)
        }
        Query::PruneOutput(age) => {
            let before = SystemTime::now().checked_sub(Duration::from_millis(age.get()));
            for (runner, before) in host.in_use().zip(before.into_iter().cycle()) {
                executor_output::prune_archives(&runner.env.state_dir, before)?;
            }
            reply(())
        }
        Query::InspectVolume(record, name) => reply(volumes::inspect(host, *record, name).await?),
    }
}

async fn written(host: &Host, nodes: Vec<Replaced>) -> io::Result<Vec<Warning>> {
    let mut reports = Vec::new();
    for runner in host.in_use() {
        let mut own = nodes.clone();
        own.retain(|node| node.request.spec.shape.image.is_some() == runner.runs_containers());

        if let Some(warnings) = runner.provider()?.abilities().warnings {
            reports.extend(warnings.written(own).await);
        }
    }
    Ok(reports)
}

/// Waits for the exit of `workload`, or of the one that a standing order has put in its place.
async fn watch(
    host: &Host,
    mut lease: LeaseFacts,
    workload: ProviderMetadata,
) -> io::Result<Option<Exit>> {
    let provider = host.unstamp(&mut lease)?.provider()?;
    let mut workload = host.orders.successor(&lease.id).unwrap_or(workload);
    loop {
        let Some(exit) = provider.watch(&lease, &workload) else { return Ok(None) };
        let mut exit = exit.await;
        host.orders.correct(&lease.id, &mut exit.status);
        match host.orders.successor(&lease.id) {
            Some(successor) if successor != workload => workload = successor,
            Some(_) | None => return Ok(Some(exit)),
        }
    }
}

/// Waits for the creates of other servers, before whose end nothing is known to be absent.
async fn await_creates(host: &Host, key: &str) -> io::Result<()> {
    if host.directory.identity()?.is_some() {
        host.directory.turn(key, Instant::now() + CREATE_WAIT).await?;
    }
    Ok(())
}

pub(super) async fn list(host: &Host) -> io::Result<Listing> {
    let mut gap = await_creates(host, CREATES).await.err().map(|it| Redacted::from(it.to_string()));
    let mut all = Vec::new();
    for runner in host.in_use() {
        let (owned, why) = match runner.provider()?.list_owned(host.hello.run).await {
            Listing::Complete(owned) => (owned, None),
            Listing::Partial(owned, why) => (owned, Some(why)),
            Listing::Unknown(why) => (Vec::new(), Some(why)),
        };
        gap = gap.or(why);
        for mut one in owned {
            host.stamp_lease(&mut one.lease, &one.slot, runner);
            host.orders.report(&mut one);
            one.fence = host.hold.shown(one.fence);
            let place = format!("host {}, {}", host.hello.host, one.site.place);
            one.site.place = place.trim_end_matches(", ").into();
            all.push(one);
        }
    }
    Ok(match gap {
        Some(why) => Listing::Partial(all, why),
        None => Listing::Complete(all),
    })
}

async fn inspect(
    host: &Host,
    slot: &LogicalNodeId,
    attempt: AttemptId,
    mut lease: Option<LeaseFacts>,
) -> io::Result<Inspection> {
    let runners: Vec<_> = if let Some(lease) = &mut lease {
        vec![host.unstamp(lease)?]
    } else {
        await_creates(host, &slot.to_string()).await?;
        host.in_use().collect()
    };
    for runner in runners {
        let inspecting = runner.provider()?.inspect(host.hello.run, slot, attempt, lease.as_ref());
        let mut found = inspecting.await;
        if let Inspection::Present { lease, workload, .. } = &mut found {
            host.stamp_lease(lease, slot, runner);
            if let WorkloadState::Exited { status, .. } = workload {
                host.orders.correct(&lease.id, status);
            }
        }
        if found != Inspection::Absent {
            return Ok(found);
        }
    }
    Ok(Inspection::Absent)
}

async fn usage(host: &Host, nodes: Vec<NodeRef>) -> Result<Vec<Option<UsageSample>>, AccessError> {
    let mut samples = vec![None; nodes.len()];
    let mut routed = Vec::new();
    for mut node in nodes {
        routed.push((host.localize_node(&mut node).map_err(AccessError::failed)?, node));
    }
    for runner in host.in_use() {
        let own = samples.iter_mut().zip(&routed).filter(|(_, (by, _))| std::ptr::eq(*by, runner));
        let (places, nodes): (Vec<_>, Vec<_>) = own.map(|(at, it)| (at, it.1.clone())).unzip();
        let found = runner.provider().map_err(AccessError::failed)?.usage(&nodes).await?;
        for (place, sample) in places.into_iter().zip(found) {
            *place = sample;
        }
    }
    // The node of a rented machine has all its GPUs.
    if let (None, [Some(sample)]) = (&host.hello.docker, samples.as_mut_slice()) {
        gpus::measure_machine(sample).await;
    }
    Ok(samples)
}

fn data_store(host: &Host, runner: &Runner) -> io::Result<Box<dyn DataStore>> {
    let store = runner.factory.data_store(&runner.options, &runner.env, host.hello.run);
    store.map_err(io::Error::other)?.ok_or_else(|| io::Error::other("it keeps no slot data"))
}

pub(super) async fn delete_data(host: &Host, data: &[SlotData]) -> io::Result<()> {
    for runner in host.in_use() {
        let store = data_store(host, runner)?;
        let mut own = store.list().await?;
        // The description of the releases changes when their nodes end.
        own.retain(|one| {
            data.iter().any(|asked| {
                asked.id == one.id && (one.releases.is_some() || asked.location == one.location)
            })
        });
        store.delete(&own).await?;
    }
    Ok(())
}

pub(super) async fn remove_image(host: &Host, mut image: StoredImage) -> Result<(), AccessError> {
    let provider = host.runner(true).and_then(Runner::provider).map_err(AccessError::failed)?;
    let store = provider.image_store().ok_or(AccessError::Unsupported)?;
    // Remove what the driver added to this host's listing.
    let listed = store.images(host.hello.run).await;
    let own = listed.into_iter().flatten().find(|it| it.id == image.id).unwrap_or_default();
    image.site = None;
    if own.revisions.iter().all(|revision| image.revisions.contains(revision)) {
        image.revisions = own.revisions;
    }
    store.remove_image(host.hello.run, &image).await
}
