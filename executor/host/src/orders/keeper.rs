//! The keeper: a detached process that carries out one driver's standing orders while that is silent.
//!
//! A restart takes the slot's lock under that driver's fence, like any of its effects. It therefore never
//! overlaps a driver's step, and none begins after a newer driver has acted.

use std::{
    io,
    sync::{Arc, Mutex, Weak},
    time::{Duration, Instant},
};

use executor_plugin::{BoxFuture, EffectContext, Exit, StartRequest};
use executor_proxy::{
    daemon::server::{self, Control, Event, SocketFile, read_request},
    parts::log,
};
use executor_remote::wire::calls::{Hello, SuppliedOrder};
use executor_util::{mutex::locked, task::SpawnBoxed as _};
use reconciler_model::{
    effect::{CommandKind, EffectFailure, ExitStatus, Inspection, WorkloadState, idempotency_key},
    id::{Fence, OperationId, StepId},
    observed::Endpoint,
    standing_order::{Order, SILENCE, Streak, TimeLimit},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use tokio::{
    io::AsyncWriteExt as _,
    net::{UnixListener, UnixStream},
    sync::Notify,
    task::JoinSet,
    time::{sleep, timeout},
};

use crate::{
    directory::unavailable,
    hold::Hold,
    providers::{Host, root_of},
};

/// The name in process listings.
pub(super) const NAME: &str = "levelhead-keep";
/// Set for a server that is to become the keeper. Its standard input is the listening socket.
pub(super) const VARIABLE: &str = "LEVELHEAD_KEEPER";

/// How often the workloads and the gateway are inspected while the driver is silent.
const PERIOD: Duration = Duration::from_secs(1);
const REQUEST_MAX: Duration = Duration::from_secs(5);
/// The limit on one restart, with its verify commands.
const START_MAX: Duration = Duration::from_mins(5);

/// The reply is true if the keeper works for the driver with `fence`.
#[derive(Serialize, Deserialize)]
pub(super) struct Request {
    pub(super) fence: Fence,
    /// `None` only renews the orders.
    pub(super) table: Option<Table>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Table {
    pub(super) hello: Hello,
    pub(super) orders: Vec<SuppliedOrder>,
}

struct Keeper {
    host: Arc<Host>,
    fence: Fence,
    started: Instant,
    renewed: Mutex<Instant>,
    /// The task of an order ends when the order leaves this list.
    orders: Mutex<Vec<Arc<Order>>>,
}

pub(crate) fn is_this_process() -> bool {
    std::env::var_os(VARIABLE).is_some()
}

/// Runs the keeper until it has nothing to keep, or is replaced.
pub(crate) fn serve() -> io::Result<()> {
    rustix::process::setsid()?;
    executor_os::executable::set_name(NAME);
    server::run(async |socket, _traffic| {
        run(socket).await;
        Ok(())
    })
}

async fn run(socket: UnixListener) {
    let mut control = Control::new(socket, PERIOD);
    let mut keeper = None::<Arc<Keeper>>;
    let mut restarts = JoinSet::new();
    let mut gateway = JoinSet::new();
    let never = Notify::new();
    while let Some(event) = control.next(&never).await {
        if let Event::Connection(stream) = event {
            let answered = timeout(REQUEST_MAX, answer(stream, &mut keeper, &mut restarts)).await;
            if let Err(error) = answered.unwrap_or_else(|elapsed| Err(elapsed.into())) {
                log(format_args!("cannot answer the driver: {error}"));
            }
            continue;
        }
        let is_over = keeper.as_ref().map_or_else(|| control.is_past_grace(), |own| own.is_over());
        if is_over || control.socket_file() != SocketFile::Own {
            break;
        }
        while restarts.try_join_next().or_else(|| gateway.try_join_next()).is_some() {}
        if let Some(keeper) = &keeper
            && keeper.is_driver_silent()
            && gateway.is_empty()
        {
            gateway.spawn_boxed(Arc::clone(keeper).keep_gateway());
        }
    }
    drop(control);
    if let Some(keeper) = keeper {
        locked(&keeper.orders).clear();
    }
    // A restart that has begun is finished and recorded.
    while restarts.join_next().await.is_some() {}
    while gateway.join_next().await.is_some() {}
}

async fn answer(
    mut stream: UnixStream,
    keeper: &mut Option<Arc<Keeper>>,
    restarts: &mut JoinSet<()>,
) -> io::Result<()> {
    let Request { fence, table } = read_request(&mut stream).await?;
    if keeper.is_none()
        && let Some(table) = &table
    {
        *keeper = Some(Arc::new(Keeper::new(table.hello.clone(), fence)?));
    }
    let own = keeper.as_ref().filter(|keeper| keeper.fence == fence);
    if let Some(keeper) = own {
        *locked(&keeper.renewed) = Instant::now();
        if let Some(table) = table {
            keeper.replace_orders(table.orders, restarts);
        }
    }
    stream.write_all(&serde_json::to_vec(&own.is_some())?).await
}

impl Keeper {
    fn new(hello: Hello, fence: Fence) -> io::Result<Self> {
        let hold = Hold::new(root_of(&hello)?, hello.operator.clone());
        let started = Instant::now();
        let host = Arc::new(Host::new(hello, hold)?);
        Ok(Self { host, fence, started, renewed: Mutex::new(started), orders: Mutex::default() })
    }

    fn replace_orders(self: &Arc<Self>, orders: Vec<SuppliedOrder>, restarts: &mut JoinSet<()>) {
        let mut kept = Vec::new();
        for SuppliedOrder { order, supplies } in orders {
            let order = Arc::new(order);
            if let Some(limit) = order.time_limit {
                restarts.spawn_boxed(Arc::clone(self).enforce(Arc::downgrade(&order), limit));
                kept.push(order);
                continue;
            }
            self.host.receive(supplies);
            restarts.spawn_boxed(Arc::clone(self).keep(Arc::downgrade(&order)));
            if order.may_complete && order.request.spec.shape.image.is_some() {
                restarts.spawn_boxed(Arc::clone(self).watch(Arc::downgrade(&order)));
            }
            kept.push(order);
        }
        *locked(&self.orders) = kept;
    }

    /// True once a newer driver has acted, or every node is stopped and the gateway has left the run.
    fn is_over(&self) -> bool {
        let host = &self.host;
        let has_order = locked(&self.orders).iter().any(|one| host.orders.is_armed(&one.lease.id));
        let has_gateway =
            || host.top().is_ok_and(|top| executor_gateway::has_entry(top, host.hello.run));
        host.directory.check(self.fence).is_err() || !(has_order || has_gateway())
    }

    fn is_driver_silent(&self) -> bool {
        locked(&self.renewed).elapsed() > Duration::from_millis(SILENCE.get())
    }

    /// The time since the keeper's start, which a change of the clock does not affect.
    fn now(&self) -> Timestamp {
        Timestamp::from_millis(self.started.elapsed().as_millis().try_into().unwrap_or(u64::MAX))
    }

    async fn keep_gateway(self: Arc<Self>) {
        let revived =
            async { executor_gateway::revive(self.host.top()?, self.host.hello.run).await };
        if let Err(error) = revived.await {
            log(format_args!("cannot start the gateway: {error}"));
        }
    }

    async fn keep(self: Arc<Self>, order: Weak<Order>) {
        let mut streak = Streak::default();
        loop {
            sleep(PERIOD).await;
            let Some(order) = order.upgrade() else { return };
            if !self.may_act(&order) {
                continue;
            }
            let Some((status, _)) = self.exit_of(&order).await else { continue };
            if streak.is_due(&order, &status, self.now()) {
                if let Err(failure) = self.restart(&order).await {
                    log(format_args!("cannot restart {}: {}", order.request.slot, failure.message));
                }
                streak.note_start(self.now());
            }
        }
    }

    /// Stops a job at its limit. The next driver then counts the attempt as failed.
    async fn enforce(self: Arc<Self>, order: Weak<Order>, limit: TimeLimit) {
        let received = self.now();
        loop {
            sleep(PERIOD).await;
            let Some(order) = order.upgrade() else { return };
            let is_current = self.host.directory.check(self.fence).is_ok();
            if !is_current || !self.may_act(&order) || !limit.is_over(self.now().since(received)) {
                continue;
            }
            let slot = &order.request.slot;
            match super::stop::stop_overdue(&self.host, &order.lease.id).await {
                Ok(()) => return log(format_args!("{slot} has reached its time_limit")),
                Err(error) => log(format_args!("cannot stop {slot} at its time_limit: {error}")),
            }
        }
    }

    /// Watches a container, so that its stop by the engine or by a reboot does not count as its completion.
    async fn watch(self: Arc<Self>, order: Weak<Order>) {
        while let Some(current) = order.upgrade() {
            let lease = current.lease.id.clone();
            let exit = self.next_exit(&current).await;
            drop(current);
            if let Some(mut exit) = exit {
                let noted = self.host.orders.note_running(&lease);
                while timeout(PERIOD, &mut exit).await.is_err() {
                    if order.strong_count() == 0 {
                        return;
                    }
                }
                if let Err(error) = self.host.orders.note_exit(&lease).and(noted) {
                    log(format_args!("cannot record the exit of {lease}: {error}"));
                }
            }
            sleep(PERIOD).await;
        }
    }

    /// `None` unless the workload runs.
    async fn next_exit(&self, order: &Order) -> Option<BoxFuture<'static, Exit>> {
        let request = &order.request;
        let mut lease = order.lease.clone();
        let provider = self.host.unstamp(&mut lease).and_then(|runner| runner.provider()).ok()?;
        let found =
            provider.inspect(request.run, &request.slot, request.attempt, Some(&lease)).await;
        let Inspection::Present { workload: WorkloadState::Running { workload }, .. } = found
        else {
            return None;
        };
        provider.watch(&lease, &workload)
    }

    fn may_act(&self, order: &Order) -> bool {
        self.is_driver_silent() && self.host.orders.is_armed(&order.lease.id)
    }

    /// The exit status and the endpoint, if the workload is known not to run.
    async fn exit_of(&self, order: &Order) -> Option<(ExitStatus, Endpoint)> {
        let request = &order.request;
        let mut lease = order.lease.clone();
        let provider = self.host.unstamp(&mut lease).and_then(|runner| runner.provider());
        let provider = provider.inspect_err(|error| log(format_args!("{error}"))).ok()?;
        let found = provider.inspect(request.run, &request.slot, request.attempt, Some(&lease));
        let Inspection::Present { workload, endpoint, .. } = found.await else { return None };
        match workload {
            WorkloadState::Exited { status, .. } => Some((status, endpoint?)),
            // A restart that failed may have left no trace of a workload.
            WorkloadState::Absent => Some((ExitStatus::Unknown, endpoint?)),
            WorkloadState::Running { .. } | WorkloadState::Unknown => None,
        }
    }

    async fn restart(&self, order: &Order) -> Result<(), EffectFailure> {
        let host = &self.host;
        let ctx = self.context(order);
        let _turn = host.directory.enter(&[&ctx.slot.to_string()], ctx.fence, ctx.deadline).await?;
        // A driver may have had the lock meanwhile.
        let Some((status, endpoint)) = self.exit_of(order).await else { return Ok(()) };
        if !self.may_act(order) {
            return Ok(());
        }
        let mut start = StartRequest {
            request: order.request.clone(),
            lease: order.lease.clone(),
            endpoint,
            // A provider takes a start in the same session for a repeated request.
            session: order.session.next(),
            timeout: START_MAX,
        };
        host.localize(&mut start.request)
            .map_err(|_needs_files| unavailable("its `boot.files` are gone"))?;
        let runner = host.unstamp(&mut start.lease).map_err(unavailable)?;
        let provider = runner.provider().map_err(unavailable)?;
        let workload = provider.start_bootstrap(&ctx, &start, Arc::new(drop)).await?;
        log(format_args!("restarted {}, which had ended with {status:?}", ctx.slot));
        if let Err(error) = host.orders.note_restart(&order.lease.id, workload) {
            log(format_args!("cannot record the restart of {}: {error}", ctx.slot));
        }
        Ok(())
    }

    /// A restart is no step in the journal, and has a key that no other start has.
    fn context(&self, order: &Order) -> EffectContext {
        let request = &order.request;
        let unique = executor_kit::unique::unique_name();
        EffectContext {
            run: request.run,
            slot: request.slot.clone(),
            attempt: request.attempt,
            operation: OperationId::default(),
            step: StepId::default(),
            key: idempotency_key(request.attempt.uuid, CommandKind::StartBootstrap, &unique),
            fence: self.fence,
            deadline: Instant::now() + START_MAX,
        }
    }
}
