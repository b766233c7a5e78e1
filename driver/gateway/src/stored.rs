//! Loads and writes the state that outlives a driver: the list of machines, the gateways' own
//! certificate, and the status.

use std::{
    io,
    sync::{Arc, Mutex},
    time::Duration,
};

use driver_event_loop::context::Context;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_gateway::protocol::Pem;
use executor_plugin::permit::Permit;
use executor_proxy::gateway_status::GatewayStatus;
use executor_util::mutex::locked;

use crate::{
    hub::Hub,
    storage::{Addresses, Storage},
};

pub(crate) const READ_MAX: Duration = Duration::from_secs(30);
const RETRY: Duration = Duration::from_secs(2);

/// A value that a driver reads once.
pub(crate) enum Loading<T> {
    Pending,
    /// The read is repeated.
    Failed(Arc<Failure<io::Error>>),
    Done(T),
}

impl<T> Loading<T> {
    fn of(result: Result<T, Failure<io::Error>>) -> Self {
        match result {
            Ok(value) => Self::Done(value),
            Err(failure) => Self::Failed(Arc::new(failure)),
        }
    }

    pub(crate) const fn is_pending(&self) -> bool {
        matches!(self, Self::Pending)
    }

    pub(crate) const fn value(&self) -> Option<&T> {
        match self {
            Self::Done(value) => Some(value),
            Self::Pending | Self::Failed(_) => None,
        }
    }
}

/// The journaled list of machines, which the deliveries to all of them share.
pub(crate) struct MachineList {
    storage: Arc<dyn Storage>,
    recorded: Mutex<Addresses>,
    /// Held during a change, so that two cannot overwrite each other.
    writing: tokio::sync::Mutex<()>,
}

impl MachineList {
    pub(crate) fn addresses(&self) -> Addresses {
        locked(&self.recorded).clone()
    }

    /// Changes the list, and journals it if that made a difference.
    pub(crate) async fn record(
        &self,
        permit: &Permit,
        change: impl Fn(&mut Addresses),
    ) -> io::Result<()> {
        let changed = || {
            let mut addresses = self.addresses();
            change(&mut addresses);
            (addresses != *locked(&self.recorded)).then_some(addresses)
        };
        // The tables of recorded machines must not wait behind a write that hangs on a full disk.
        if changed().is_none() {
            return Ok(());
        }
        let _writing = self.writing.lock().await;
        if let Some(addresses) = changed() {
            self.storage.write_machines(permit, addresses.clone()).await?;
            *locked(&self.recorded) = addresses;
        }
        Ok(())
    }
}

/// Reads the list of machines, and the status that the last driver left.
pub(crate) struct LoadMachines;

pub(crate) struct Inherited {
    machines: Addresses,
    status: GatewayStatus,
}

impl Work<Context> for LoadMachines {
    type Key = &'static str;
    type Item = ();
    type Output = Inherited;
    type Error = io::Error;

    const NAME: &'static str = "load gateways";
    const BASIS: Basis = Basis::Shape;
    const TIME_MAX: Option<Duration> = Some(READ_MAX);

    fn due(cx: &Context) -> Vec<Due<Self::Key, ()>> {
        if Hub::of(cx).machines.value().is_some() {
            return Vec::new();
        }
        vec![Due::now("machines", ())]
    }

    fn start(
        cx: &mut Context,
        _: &Self::Key,
        (): &(),
        _: Permit,
    ) -> Option<Task<Inherited, io::Error>> {
        let storage = Arc::clone(&Hub::of(cx).around.storage);
        Some(Box::pin(async move {
            let machines = storage.read_machines().await?;
            Ok(Inherited { machines, status: storage.read_status().await? })
        }))
    }

    fn fold(
        cx: &mut Context,
        _: &Self::Key,
        (): &(),
        result: Result<Inherited, Failure<io::Error>>,
    ) -> Duration {
        let hub = Hub::of_mut(cx);
        if let Ok(inherited) = &result {
            hub.written = Arc::new(inherited.status.clone());
        }
        hub.machines = Loading::of(result.map(|inherited| {
            Arc::new(MachineList {
                storage: Arc::clone(&hub.around.storage),
                recorded: Mutex::new(inherited.machines),
                writing: tokio::sync::Mutex::default(),
            })
        }));
        hub.mark_stale();
        RETRY
    }
}

/// Gets the certificate that the gateways show each other, once the run needs a gateway.
pub(crate) struct LoadIdentity;

impl Work<Context> for LoadIdentity {
    type Key = &'static str;
    type Item = ();
    type Output = Pem;
    type Error = io::Error;

    const NAME: &'static str = "load gateways";
    const BASIS: Basis = Basis::Shape;
    const TIME_MAX: Option<Duration> = Some(READ_MAX);

    fn due(cx: &Context) -> Vec<Due<Self::Key, ()>> {
        let hub = Hub::of(cx);
        if hub.layout.is_empty() || hub.identity.value().is_some() {
            return Vec::new();
        }
        vec![Due::now("identity", ())]
    }

    fn start(
        cx: &mut Context,
        _: &Self::Key,
        (): &(),
        permit: Permit,
    ) -> Option<Task<Pem, io::Error>> {
        let around = &Hub::of(cx).around;
        Some(around.storage.identity(&permit, around.run))
    }

    fn fold(
        cx: &mut Context,
        _: &Self::Key,
        (): &(),
        result: Result<Pem, Failure<io::Error>>,
    ) -> Duration {
        let hub = Hub::of_mut(cx);
        hub.identity = Loading::of(result);
        hub.mark_stale();
        RETRY
    }
}

/// Writes the status for the metrics, and for commands that run without a driver.
pub(crate) struct WriteStatus;

impl Work<Context> for WriteStatus {
    type Key = &'static str;
    type Item = Arc<GatewayStatus>;
    type Output = ();
    type Error = io::Error;

    const NAME: &'static str = "store gateways";
    const BASIS: Basis = Basis::Shape;
    // A write that was given up could overtake the next one.
    const TIME_MAX: Option<Duration> = None;

    fn due(cx: &Context) -> Vec<Due<Self::Key, Self::Item>> {
        let unwritten = Hub::of(cx).unwritten_status();
        unwritten.map(|status| Due::now("status", Arc::clone(status))).into_iter().collect()
    }

    fn start(
        cx: &mut Context,
        _: &Self::Key,
        status: &Self::Item,
        permit: Permit,
    ) -> Option<Task<(), io::Error>> {
        Some(Hub::of(cx).around.storage.write_status(&permit, GatewayStatus::clone(status)))
    }

    fn fold(
        cx: &mut Context,
        _: &Self::Key,
        status: &Self::Item,
        result: Result<(), Failure<io::Error>>,
    ) -> Duration {
        let hub = Hub::of_mut(cx);
        match &result {
            Ok(()) => hub.written = Arc::clone(status),
            Err(_) if hub.is_unwritable => {}
            Err(error) => tracing::warn!(%error, "cannot record the state of the gateways"),
        }
        hub.is_unwritable = result.is_err();
        RETRY
    }
}
