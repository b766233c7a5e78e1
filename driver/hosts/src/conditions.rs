//! Measures the disks of the run's machines, and checks their sshd's forwarding and their open ports.

use std::{io, path::PathBuf, sync::Arc, time::Duration};

use driver_event_loop::{EventLoop, context::Context};
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::{Provider, permit::Permit};
use executor_util::{disk, task::spawn_blocking};
use reconciler_core::{
    observed::{
        conditions::{ConditionFact, Disk, NodePort},
        gateways::Machine,
    },
    problem::{self, watched_machines},
};

use crate::standby_count::CountStandbys;

const PERIOD: Duration = Duration::from_secs(10);
const ANSWER_MAX: Duration = Duration::from_secs(20);
/// A short command is spared the measurement of disks.
const FIRST_AFTER: Duration = Duration::from_secs(2);
/// The check of a host that refuses takes a login.
const FORWARDING_PERIOD: Duration = Duration::from_secs(30);

/// The simulator has no disks, sshd or standbys, and does not call this.
pub fn register(event_loop: &mut EventLoop) {
    event_loop.work.register::<Disks>();
    event_loop.work.register::<Forwarding>();
    register_port_checks(event_loop);
    event_loop.work.register::<CountStandbys>();
}

/// Registers the part of [`register`] that only asks gateways, which the simulator has.
pub fn register_port_checks(event_loop: &mut EventLoop) {
    event_loop.work.register::<OpenPorts>();
}

fn machines(cx: &Context) -> Vec<Machine> {
    let shape = cx.controller.shape();
    if cx.controller.is_driving() && !shape.origin().down {
        watched_machines(shape)
    } else {
        Vec::new()
    }
}

fn host_of(cx: &Context, machine: &Machine) -> Option<(Arc<dyn Provider>, String)> {
    let Machine::Host(provider, host) = machine else { return None };
    Some((Arc::clone(cx.work.providers.get(provider)?), host.clone()))
}

/// The directories of the volumes and backups on `host`, or on the driver's machine.
fn directories(cx: &Context, host: Option<&str>) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for record in cx.controller.cluster().resources() {
        let is_there = record.spec.as_volume().is_some_and(|spec| spec.site.as_deref() == host);
        if is_there && let Some(location) = record.location() {
            // A host puts its name first.
            let path = host.and_then(|host| location.strip_prefix(host)?.strip_prefix(':'));
            paths.push(PathBuf::from(path.unwrap_or(location)));
        }
    }
    for backup in cx.controller.shape().run_settings().backups.values() {
        if backup.host.as_deref() == host {
            paths.push(PathBuf::from(&backup.to));
        }
    }
    paths.retain(|path| path.is_absolute());
    paths
}

struct Disks;

impl Work<Context> for Disks {
    type Key = Machine;
    type Item = ();
    type Output = Option<Vec<Disk>>;
    type Error = io::Error;

    const NAME: &'static str = "disk check";
    const BASIS: Basis = Basis::Shape;
    const TIME_MAX: Option<Duration> = Some(ANSWER_MAX);
    const FIRST_AFTER: Duration = FIRST_AFTER;

    fn due(cx: &Context) -> Vec<Due<Machine, ()>> {
        machines(cx).into_iter().map(|key| Due::now(key, ())).collect()
    }

    fn start(
        cx: &mut Context,
        machine: &Machine,
        (): &(),
        _: Permit,
    ) -> Option<Task<Self::Output, io::Error>> {
        if *machine == Machine::Driver {
            let mut paths = vec![cx.paths.dir().to_owned()];
            paths.extend(directories(cx, None));
            return Some(Box::pin(async {
                Ok(Some(spawn_blocking(move || disk::measure(&paths)).await?))
            }));
        }
        let (provider, host) = host_of(cx, machine)?;
        let paths = directories(cx, Some(&host));
        Some(Box::pin(async move {
            let Some(sites) = provider.sites() else { return Ok(None) };
            Ok(sites.disks(&host, paths).await)
        }))
    }

    fn fold(
        cx: &mut Context,
        machine: &Machine,
        (): &(),
        result: Result<Self::Output, Failure<io::Error>>,
    ) -> Duration {
        if let Ok(Some(disks)) = result {
            let now = cx.now();
            let problems = |cx: &Context| {
                problem::present(cx.controller.cluster(), cx.controller.shape(), now)
            };
            let before = problems(cx);
            cx.controller.fold_condition(ConditionFact::Disks(machine.clone(), disks));
            // An idle driver publishes nothing, although the free space changes all the time.
            cx.work.has_news |= problems(cx) != before;
        }
        PERIOD
    }
}

struct Forwarding;

impl Work<Context> for Forwarding {
    type Key = Machine;
    type Item = ();
    type Output = Option<bool>;
    type Error = io::Error;

    const NAME: &'static str = "forwarding check";
    const BASIS: Basis = Basis::Shape;
    const TIME_MAX: Option<Duration> = Some(ANSWER_MAX);

    fn due(cx: &Context) -> Vec<Due<Machine, ()>> {
        if !cx.work.is_supervising || cx.controller.shape().services().next().is_none() {
            return Vec::new();
        }
        let known = &cx.controller.cluster().conditions().forwards;
        let is_due =
            |machine: &Machine| known.get(machine) != Some(&true) && host_of(cx, machine).is_some();
        machines(cx).into_iter().filter(is_due).map(|machine| Due::now(machine, ())).collect()
    }

    fn start(
        cx: &mut Context,
        machine: &Machine,
        (): &(),
        _: Permit,
    ) -> Option<Task<Self::Output, io::Error>> {
        let (provider, host) = host_of(cx, machine)?;
        Some(Box::pin(async move {
            let Some(sites) = provider.sites() else { return Ok(None) };
            Ok(sites.forwards(&host).await)
        }))
    }

    fn fold(
        cx: &mut Context,
        machine: &Machine,
        (): &(),
        result: Result<Self::Output, Failure<io::Error>>,
    ) -> Duration {
        if let Ok(Some(forwards)) = result {
            cx.controller.fold_condition(ConditionFact::Forwards(machine.clone(), forwards));
            cx.work.has_new_condition = true;
        }
        FORWARDING_PERIOD
    }

    fn delays_exit((): &()) -> bool {
        true
    }
}

struct OpenPorts;

impl Work<Context> for OpenPorts {
    type Key = &'static str;
    type Item = Vec<NodePort>;
    type Output = Option<Vec<NodePort>>;
    type Error = io::Error;

    const NAME: &'static str = "port check";
    const BASIS: Basis = Basis::Shape;
    const TIME_MAX: Option<Duration> = Some(ANSWER_MAX);

    fn due(cx: &Context) -> Vec<Due<Self::Key, Self::Item>> {
        let providers = &cx.work.providers;
        let ports = driver_gateway::guarded_ports(
            cx.controller.cluster(),
            cx.controller.shape(),
            providers,
        );
        // The problem of a node that is gone ends only with another result.
        let open = &cx.controller.cluster().conditions().open_ports;
        let is_idle = ports.is_empty() && open.as_ref().is_none_or(Vec::is_empty);
        if is_idle || !cx.controller.is_driving() {
            Vec::new()
        } else {
            vec![Due::now("nodes", ports)]
        }
    }

    fn start(
        cx: &mut Context,
        _: &Self::Key,
        ports: &Self::Item,
        _: Permit,
    ) -> Option<Task<Self::Output, io::Error>> {
        let ports = ports.clone();
        let shape = Arc::clone(cx.controller.shape());
        let providers = cx.work.providers.clone();
        Some(Box::pin(
            async move { Ok(driver_gateway::open_ports(ports, &shape, &providers).await) },
        ))
    }

    fn fold(
        cx: &mut Context,
        _: &Self::Key,
        _: &Self::Item,
        result: Result<Self::Output, Failure<io::Error>>,
    ) -> Duration {
        if let Ok(Some(open)) = result {
            cx.work.has_news |=
                cx.controller.cluster().conditions().open_ports.as_ref() != Some(&open);
            if !open.is_empty() {
                cx.facts.request_pass();
            }
            cx.controller.fold_condition(ConditionFact::OpenPorts(open));
        }
        Duration::from_mins(1)
    }
}
