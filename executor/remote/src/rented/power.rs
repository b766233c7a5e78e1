//! Claims, starts and stops rented machines, and gives each the limit at which it ends itself.

use std::time::Duration;

use executor_plugin::{
    BoxFuture, MachineLimit, NodeRef, ProviderPlugin as _, RentedMachines, permit::Permit,
};
use executor_util::mutex::locked;
use reconciler_model::{
    effect::{Inspection, WorkloadState},
    observed::{Endpoint, ProviderMetadata},
    redact::Redacted,
};
use tokio::time::{Instant, sleep};

use super::{leases::Leases, machine::Machine, watchdog, workloads::not_prepared};

/// How long a machine that runs again may refuse logins.
const LOGIN_TIME_MAX: Duration = Duration::from_mins(2);
const LOGIN_PAUSE: Duration = Duration::from_secs(1);
/// How long after its deadline a machine acts, so that a running driver comes first.
const HEAD_START: Duration = Duration::from_secs(3);

type Outcome<'a, T> = BoxFuture<'a, Result<T, Redacted>>;

impl Machine {
    /// Runs `script`, and returns its last line. The login's shell may print others.
    pub(super) async fn last_line(
        &self,
        script: &str,
        arguments: &[&str],
    ) -> Result<String, Redacted> {
        let output = self.connection.link.script(script, arguments).await;
        let output = output.map_err(|error| Redacted::new(&error.to_string()))?;
        Ok(output.lines().next_back().unwrap_or_default().to_owned())
    }
}

impl Leases {
    /// Refuses the work of a driver that has been replaced.
    fn admit(&self, permit: &Permit) -> Result<(), Redacted> {
        permit.check()?;
        self.renter.check_fence(permit.fence()).map_err(|failure| failure.message)
    }

    fn switch(&self) -> Result<&dyn RentedMachines, Redacted> {
        self.renter
            .abilities()
            .machines
            .ok_or_else(|| Redacted::new("its provider cannot stop and start machines"))
    }
}

impl RentedMachines for Leases {
    fn start<'a>(&'a self, permit: &'a Permit, node: &'a NodeRef) -> Outcome<'a, Option<Duration>> {
        Box::pin(async move {
            self.admit(permit)?;
            self.switch()?.start(permit, &self.machines.node_for_renter(node)).await?;
            let (request, until) = (&node.request, Instant::now() + LOGIN_TIME_MAX);
            // An inspection also records the machine's new address.
            while let Inspection::Present { workload: WorkloadState::Unknown, .. }
            | Inspection::Unknown { .. } =
                self.inspect(request.run, &request.slot, request.attempt, Some(&node.lease)).await
            {
                if Instant::now() > until {
                    return Err(Redacted::new("the machine runs again, but accepts no login"));
                }
                sleep(LOGIN_PAUSE).await;
            }
            let Ok((machine, _)) = self.machines.node(&node.lease, None) else { return Ok(None) };
            let seconds = machine.last_line(watchdog::STOPPED_FOR, &[]).await.unwrap_or_default();
            Ok(seconds.parse().ok().map(Duration::from_secs))
        })
    }

    fn stop<'a>(&'a self, permit: &'a Permit, node: &'a NodeRef) -> Outcome<'a, ()> {
        Box::pin(async move {
            self.admit(permit)?;
            self.switch()?.stop(permit, &self.machines.node_for_renter(node)).await
        })
    }

    fn limit<'a>(
        &'a self,
        permit: &'a Permit,
        node: &'a NodeRef,
        limit: MachineLimit,
    ) -> Outcome<'a, Option<Duration>> {
        Box::pin(async move {
            let command = self.machines.options.shutdown_command.as_deref();
            let entry = node.lease.handle.get(ProviderMetadata::STOP_AFTER);
            let millis = entry.and_then(|text| text.parse().ok());
            let stop_after = millis.map_or(watchdog::STOP_AFTER, Duration::from_millis);
            let own = match self.switch() {
                Ok(renter) => renter.limit(permit, node, limit).await?,
                Err(_) => None,
            };
            let period = own.or_else(|| command.map(|_| watchdog::contact_period(stop_after)));
            let Some(period) = period else { return Ok(None) };
            let attempt = node.request.attempt.uuid;
            // Until a login has worked, the address may still lead to the previous tenant. After it,
            // the machine must hear from the driver, or it would stop itself during a slow upload.
            let machine = self.machines.of_attempt(attempt, &node.lease).filter(|it| {
                it.connection.link.has_answered() || !locked(&self.booting).contains_key(&attempt)
            });
            let machine = machine.ok_or_else(|| not_prepared().message)?;
            // A driver that keeps in contact has the time to fetch the outputs.
            let least =
                if limit.keeps_disk { period * watchdog::CONTACTS_MISSED } else { Duration::ZERO };
            let left = limit.left.map(|left| (left.max(least) + HEAD_START).as_secs().to_string());
            let script = command.map(|end| watchdog::script(end, stop_after));
            let (left, script) = (left.unwrap_or_default(), script.unwrap_or_default());
            let action = if limit.keeps_disk { "stop" } else { "destroy" };
            self.admit(permit)?;
            let is_watched =
                machine.last_line(watchdog::LIMIT, &[&left, action, &script]).await? == "1";
            Ok(is_watched.then_some(period))
        })
    }

    fn claim<'a>(&'a self, permit: &'a Permit, node: &'a NodeRef) -> Outcome<'a, ()> {
        Box::pin(async move {
            self.admit(permit)?;
            self.machines.claim(node).await
        })
    }

    fn has_commands<'a>(&'a self, node: &'a NodeRef) -> Outcome<'a, bool> {
        Box::pin(async move {
            let (machine, _) =
                self.machines.node(&node.lease, None).map_err(|failure| failure.message)?;
            Ok(machine.last_line(watchdog::HAS_COMMANDS, &[]).await? == "1")
        })
    }

    fn peer_endpoint(&self, node: &NodeRef) -> Option<Endpoint> {
        let (machine, lease) = self.machines.node(&node.lease, node.workload.as_ref()).ok()?;
        let on_machine =
            machine.connection.provider.behind_tunnels(node.request.attempt.uuid, &lease);
        let host =
            machine.record.notes.peer_address.as_deref().unwrap_or(machine.record.target.host());
        Some(Endpoint { host: host.into(), ..on_machine.or_else(|| node.endpoint.clone())? })
    }
}
