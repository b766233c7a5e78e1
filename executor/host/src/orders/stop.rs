//! Stops a host's nodes without a driver: all of them at a shutdown, and those that the run has given up.
//!
//! Each connection leaves a script `orders/stop`, which starts this program again with its settings. systemd
//! runs that at a shutdown, and whoever brings the list of expelled hosts runs it with that list. Dependents
//! stop first, each with its signal and grace. Leases, logs and data stay.

use std::{
    collections::BTreeMap,
    env, fs, io,
    sync::Arc,
    time::{Duration, Instant},
};

use executor_plugin::{EffectContext, expelled};
use executor_remote::{link::command_line, wire::calls::Hello};
use executor_util::{
    atomic_file::write_private,
    task::{SpawnBoxed as _, spawn_blocking},
};
use reconciler_model::{
    effect::{CommandKind, Inspection, Listing, OwnedLease, WorkloadState, idempotency_key},
    id::{AttemptId, AttemptOrdinal, OperationId, StepId},
    observed::{LeaseId, ProviderMetadata},
    run_record::Expulsions,
};
use tokio::{runtime::Builder, task::JoinSet, time::timeout_at};

use crate::{
    directory::{Turn, read_fence},
    hold::{Hold, on_host},
    providers::{Host, root_of},
    queries,
};

/// Has the [`Hello`] for a server that is to stop nodes.
const VARIABLE: &str = "LEVELHEAD_STOP";
/// The variables by which the providers find their nodes.
const INHERITED: [&str; 5] = ["HOME", "PATH", "DOCKER_HOST", "DOCKER_CONTEXT", "XDG_RUNTIME_DIR"];
/// The time for one stop, beside the node's grace.
const CALL_MAX: Duration = Duration::from_secs(15);

/// Call it before anything is started. A rented machine is neither expelled nor shut down in order.
pub(crate) async fn prepare(host: &Host) {
    if host.hello.operator.is_none() || host.is_stoppable.initialized() {
        return;
    }
    let prepared = host.is_stoppable.get_or_init(async || {
        let run = host.hello.run.to_string();
        let dir = host.directory.root().with_file_name("");
        let with_systemd = spawn_blocking(move || {
            executor_os::login::leave(&run)?;
            executor_os::login::stop_at_shutdown(&run, &dir)
        });
        let written = write_script(host);
        if let Err(error) = async { with_systemd.await?.and(written) }.await {
            tracing::warn!(%error, "a reboot will not stop the nodes in order");
        }
    });
    prepared.await;
}

fn write_script(host: &Host) -> io::Result<()> {
    let hello = Hello { connection: ("stop".to_owned(), 1), frees: false, ..host.hello.clone() };
    let mut words =
        vec!["env".to_owned(), format!("{VARIABLE}={}", serde_json::to_string(&hello)?)];
    words.extend(
        INHERITED.iter().filter_map(|name| Some(format!("{name}={}", env::var(name).ok()?))),
    );
    words.push(env::current_exe()?.to_string_lossy().into_owned());
    words.extend(env::args().skip(1));
    let script = command_line(&words.iter().map(String::as_str).collect::<Vec<_>>());
    let path = host.orders.dir().join("stop");
    if fs::read_to_string(&path).is_ok_and(|known| known == script) {
        return Ok(());
    }
    write_private(&path, script.as_bytes())
}

/// `None` unless the script has started this process.
pub(crate) fn run_if_asked() -> Option<io::Result<()>> {
    let hello = env::var(VARIABLE).ok()?;
    Some(
        Builder::new_current_thread()
            .enable_all()
            .build()
            .and_then(|runtime| runtime.block_on(run(&hello))),
    )
}

async fn run(hello: &str) -> io::Result<()> {
    let hello: Hello = serde_json::from_str(hello)?;
    let hold = Hold::new(root_of(&hello)?, hello.operator.clone());
    let host = Arc::new(Host::new(hello, hold)?);
    let Ok(list) = env::var(expelled::VARIABLE) else {
        return stop_where(&host, |_| true).await;
    };
    let list: Expulsions = serde_json::from_str(&list)?;
    let Some(expulsion) = list.of(&host.hello.host) else { return Ok(()) };
    // A replaced driver must not start them again. The host may have seen a later fence already.
    if let Err(failure) = host.directory.admit(on_host(expulsion.unknown_below, host.hold.base()?))
    {
        tracing::debug!(why = %failure.message, "the fence stays");
    }
    let routes = async {
        if !expulsion.is_forgotten {
            return Ok(());
        }
        executor_gateway::remove_host(host.top()?, host.hello.run, &expulsion.host).await
    };
    let nodes = stop_where(&host, |node| expulsion.covers(node.attempt, node.fence));
    let (routes, nodes) = tokio::join!(routes, nodes);
    nodes.and(routes)
}

async fn stop_where(host: &Arc<Host>, is_due: impl Fn(&OwnedLease) -> bool) -> io::Result<()> {
    // The list may arrive by several ways at once. No slot has this name.
    let _turn = host.directory.turn("stop", Instant::now() + Duration::from_mins(10)).await?;
    let (nodes, mut result) = match queries::list(host).await? {
        Listing::Complete(nodes) => (nodes, Ok(())),
        Listing::Partial(nodes, why) => {
            // At a shutdown, the Docker Engine may be stopping its containers already.
            host.orders.interrupt_unlisted(&nodes);
            (nodes, Err(io::Error::other(why.to_string())))
        }
        Listing::Unknown(why) => return Err(io::Error::other(why.to_string())),
    };
    let mut by_depth: BTreeMap<u32, Vec<OwnedLease>> = BTreeMap::new();
    for node in nodes.into_iter().filter(is_due) {
        host.orders.disarm(&node.lease.id)?;
        by_depth.entry(host.orders.stop_of(&node.lease.id).depth).or_default().push(node);
    }
    // The locks keep a driver from starting a node again while the others stop.
    let mut turns = Vec::new();
    for nodes in by_depth.into_values().rev() {
        let mut stops = JoinSet::new();
        for node in nodes {
            stops.spawn_boxed(stop(Arc::clone(host), node));
        }
        for stopped in stops.join_all().await {
            result = result.and(stopped.map(|turn| turns.push(turn)));
        }
    }
    result
}

/// Stops one job, which has reached its `time_limit`.
pub(super) async fn stop_overdue(host: &Arc<Host>, lease: &LeaseId) -> io::Result<()> {
    let (Listing::Complete(nodes) | Listing::Partial(nodes, _)) = queries::list(host).await? else {
        return Err(io::Error::other("the nodes cannot be listed"));
    };
    let node = nodes.into_iter().find(|node| node.lease.id == *lease);
    stop(Arc::clone(host), node.ok_or_else(|| io::Error::other("it is not listed"))?).await?;
    host.orders.disarm(lease)
}

async fn stop(host: Arc<Host>, mut node: OwnedLease) -> io::Result<Turn> {
    let grace = Duration::from_millis(host.orders.stop_of(&node.lease.id).grace.get());
    let turn = host.directory.turn(&node.slot.to_string(), Instant::now() + CALL_MAX).await?;
    let ordinal = node.lease.handle.get(ProviderMetadata::ORDINAL).unwrap_or_default();
    let ordinal = ordinal.parse().map_err(io::Error::other)?;
    let ctx = EffectContext {
        run: host.hello.run,
        slot: node.slot.clone(),
        attempt: AttemptId { uuid: node.attempt, ordinal: AttemptOrdinal::new(ordinal) },
        operation: OperationId::default(),
        step: StepId::default(),
        key: idempotency_key(
            node.attempt,
            CommandKind::CancelBootstrap,
            &executor_kit::unique::unique_name(),
        ),
        fence: read_fence(host.directory.root())?,
        deadline: Instant::now() + grace + CALL_MAX,
    };
    let provider = host.unstamp(&mut node.lease)?.provider()?;
    match provider.inspect(ctx.run, &ctx.slot, ctx.attempt, Some(&node.lease)).await {
        Inspection::Present { workload: WorkloadState::Running { workload }, .. } => {
            host.orders.interrupt(&node.lease.id);
            let stopping = provider.stop_workload(&ctx, &node.lease, &workload, grace);
            let stopped = timeout_at(ctx.deadline.into(), stopping).await?;
            stopped.map_err(|failure| io::Error::other(failure.message.to_string()))?;
        }
        Inspection::Unknown { why } => {
            if matches!(node.workload, WorkloadState::Running { .. }) {
                host.orders.interrupt(&node.lease.id);
            }
            return Err(io::Error::other(why.to_string()));
        }
        Inspection::Present { .. } | Inspection::Absent => {}
    }
    Ok(turn)
}
