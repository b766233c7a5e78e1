//! Warnings about what a unit cannot do by itself.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    path::Path,
    time::Duration,
};

use checkpoint::read_journal;
use driver_controller::StartMode;
use executor_os::{cgroup::is_in_unit, table::stat};
use reconciler_core::{
    desired::{ClusterShape, HookPoint, RunNodeGroupSpec},
    id::{GroupId, LogicalNodeId, ProviderName},
    observed::NodeRecord,
    tree::CollectTree as _,
};
use rustix::process::Pid;
use tui_session::{context::Context, output::print};

use super::{manager::Manager, systemctl::Unit};

const ENGINE: &str = "docker.service";
/// Seconds that are added to the time that the nodes need, for the driver and the user's other units.
const MARGIN: u64 = 30;

/// Warns about what would keep the unit from working later.
pub(super) async fn after_install(context: &Context, manager: &Manager) {
    let has_env_secrets =
        fs::read_to_string(&context.file).is_ok_and(|text| text.contains("\"env:"));
    if matches!(manager, Manager::Launchd(_)) {
        print::note("note: after a reboot, launchd starts the driver when you log in");
        if has_env_secrets {
            print::note(
                "warning: the LaunchAgent does not get `env:` secrets from this shell; put them in \
                 an env file, or use `file:` or `cmd:` secrets",
            );
        }
        return;
    }
    let user = env::var("USER").unwrap_or_default();
    let lingers = !user.is_empty() && Path::new("/var/lib/systemd/linger").join(user).exists();
    // On the server of `[driver] host`, `up` sees to lingering and to the secrets.
    let is_server = context.config.resolved.as_ref().is_some_and(|it| it.driver.is_delivered);
    if !manager.is_system() && !lingers && !is_server {
        print::note(
            "warning: systemd stops a user unit and its nodes when you log out; \
             `loginctl enable-linger` prevents that, and starts the unit at boot",
        );
    }
    if !is_server && has_env_secrets {
        print::note(
            "warning: the unit does not get `env:` secrets from this shell; use `file:` secrets, \
             or add an EnvironmentFile= with `systemctl edit`",
        );
    }
    if !manager.is_system() {
        check_user_manager(context).await;
    }
}

/// A user unit stops within the system unit of the user's manager, whose order and timeout only
/// root can change.
async fn check_user_manager(context: &Context) -> Option<()> {
    let system = |name: String| Unit { is_system: true, name };
    let host = system(format!("user@{}.service", rustix::process::geteuid().as_raw()));
    let properties = host.properties().await.ok()?;
    let (shape, local) = (&context.loaded.shape, local_providers(context));
    let warn = |why: String, name: &str, setting: String| {
        let dir = format!("/etc/systemd/system/{}.d", host.name);
        print::notes(&format!(
            "warning: {why}; to fix that, run as root:\n  mkdir -p {dir} && \
             printf '{setting}\\n' > {dir}/levelhead-{name}.conf && systemctl daemon-reload"
        ));
    };
    let mut groups = shape.groups().filter(|group| local.contains(&group.spec.provider));
    if groups.any(|group| group.spec.shape.image.is_some())
        && !properties.after.iter().any(|unit| unit == ENGINE)
        && system(ENGINE.to_owned()).properties().await.is_ok_and(|engine| engine.is_active())
    {
        let why = format!("at a shutdown, {ENGINE} may stop the containers before the driver can");
        warn(why, "engine", format!("[Unit]\\nAfter={ENGINE}"));
    }
    let limit = properties.stop_timeout?;
    let needed = stop_time(shape, &local, context.loaded.parallelism).as_secs();
    let limit = limit.unsigned_abs().as_secs();
    if needed >= limit {
        let why = format!(
            "the nodes may need {needed} s to stop, and a shutdown kills {} after {limit} s",
            host.name
        );
        warn(why, "timeout", format!("[Service]\\nTimeoutStopSec={}", needed + MARGIN));
    }
    Some(())
}

fn local_providers(context: &Context) -> Vec<ProviderName> {
    context.options(StartMode::Waiting, Duration::ZERO).machine_local()
}

/// The sum of drains, stop hooks and grace periods along the longest chain of dependencies, if
/// `parallelism` nodes stop at once.
fn stop_time(shape: &ClusterShape, local: &[ProviderName], parallelism: u32) -> Duration {
    let own = |group: &RunNodeGroupSpec| {
        let hooks = [HookPoint::PreStop, HookPoint::PostStop].map(|at| group.policy.hooks.at(at));
        let hooks: u64 = hooks.into_iter().flatten().map(|hook| hook.timeout.get()).sum();
        let drains = shape.services().filter(|(_, service)| service.group == group.group);
        let drain = drains.map(|(_, service)| service.drain.get()).max().unwrap_or(0);
        let count = if local.contains(&group.spec.provider) { group.count } else { 0 };
        let rounds = u64::from(count.div_ceil(parallelism.max(1)));
        rounds * (drain + hooks + group.policy.stop_grace.get())
    };
    let mut chains: BTreeMap<&GroupId, u64> = BTreeMap::new();
    // Each round covers chains of one more group.
    for _ in shape.groups() {
        let mut has_grown = false;
        for group in shape.groups() {
            let later = group.policy.after.keys().filter_map(|name| chains.get(name));
            let chain = own(group) + later.max().copied().unwrap_or(0);
            has_grown |= chains.insert(&group.group, chain) != Some(chain);
        }
        if !has_grown {
            break;
        }
    }
    Duration::from_millis(chains.into_values().max().unwrap_or(0))
}

/// The process nodes that another driver than the unit's has started.
pub(super) fn nodes_outside(context: &Context, manager: &Manager) -> Vec<LogicalNodeId> {
    // launchd does not track the processes that a driver starts.
    if matches!(manager, Manager::Launchd(_)) {
        return Vec::new();
    }
    let journal = read_journal(context.paths.dir()).and_then(|mut journal| journal.recovered());
    let Ok(journal) = journal else { return Vec::new() };
    let local = local_providers(context);
    let is_outside = |record: &&NodeRecord| {
        let is_process = record.spec.shape.image.is_none() && local.contains(&record.spec.provider);
        let workload = record.stage.workload().filter(|_| is_process && record.may_run());
        let pid = workload.and_then(|workload| workload.get("pid"));
        pid.and_then(|pid| is_of_unit(pid, manager.name())) == Some(false)
    };
    journal.records.iter().filter(is_outside).map(|record| record.slot.clone()).collect()
}

/// Whether a process or its parent is in the cgroup of `unit`; `None` if it is gone. The parent
/// counts because a node with limits has a cgroup elsewhere.
fn is_of_unit(pid: &str, unit: &str) -> Option<bool> {
    let pid = Pid::from_raw(pid.parse::<i32>().ok()?.max(0))?;
    let parent = Pid::from_raw(stat(pid).ok()??.parent);
    Some(is_in_unit(pid, unit) || parent.is_some_and(|parent| is_in_unit(parent, unit)))
}

/// Says what it means that `slots` run outside the unit, and how to move them.
pub(super) fn warn_of_nodes_outside(context: &Context, slots: &[LogicalNodeId]) {
    if slots.is_empty() {
        return;
    }
    let groups: BTreeSet<&str> = slots.iter().map(|slot| slot.group.as_str()).collect_tree();
    let groups = Vec::from_iter(groups).join(" ");
    print::note(format!(
        "warning: the unit supervises {} node(s) that still run in the session that started them. \
         They lack the unit's settings, and a logout or a shutdown may end them without their \
         order, hooks and stop signal. Move them with `{}`",
        slots.len(),
        context.command(&format!("restart {groups}")),
    ));
}
