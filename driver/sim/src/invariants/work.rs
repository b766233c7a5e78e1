//! Invariants of the work beside the steps: its permits, backups, setups, gateways and certificates.

use std::collections::BTreeSet;

use checkpoint::store::ResourceStore as _;
use executor_plugin::NodeRef;
use reconciler_core::{
    desired::{ClusterShape, Firings, RunNodeGroupSpec, Scheduled},
    effect::CommandKind,
    job,
    observed::{
        NodeRecord,
        gateways::{Health, Machine},
    },
    reconcile::serving,
    release::Kind,
    run_record::TaskStage,
};

use super::registry::{CheckResult, Invariant, invariant, unless};
use crate::{
    scenario::event::Event,
    simulation::Simulation,
    world::{
        data_tasks::stored_record,
        gateways::{DOMAIN, INGRESS},
        hosts::{HOSTS, OWN},
        work::{Effect, has_bad_setup},
    },
};

/// The time in which a driver brings a gateway up to date once nothing prevents that, in milliseconds.
const RECOVERY_MS: u64 = 5_000;
const HOUR_MS: u64 = 3_600_000;

pub(super) const INVARIANTS: [Invariant; 8] = [
    invariant(
        "work-follows-journal",
        "durability",
        "the state that work follows from is journaled before that work starts",
        work_follows_journal,
    ),
    invariant("work-is-fenced", "fencing", "no work starts with a stale fence", work_is_fenced),
    invariant(
        "backups-end",
        "schedules",
        "a settled run has no open backup, restore or deletion",
        backups_end,
    ),
    invariant(
        "setup-before-commit",
        "releases",
        "an update whose setup fails is not committed",
        setup_before_commit,
    ),
    invariant(
        "gateways-current",
        "traffic",
        "in a settled run, each gateway has the ready nodes and the certificate, and the driver knows",
        gateways_current,
    ),
    invariant(
        "drained-at-gateways",
        "traffic",
        "a node leaves every gateway that can be reached before it is stopped",
        drained_at_gateways,
    ),
    invariant(
        "challenge-answered",
        "traffic",
        "every gateway of the ingress that can be reached answers a challenge",
        challenge_answered,
    ),
    invariant(
        "orders-limited",
        "limits",
        "at most four orders fail within an hour, however many drivers there are",
        orders_limited,
    ),
];

fn stored<'a>(sim: &'a Simulation, node: &NodeRef) -> Option<&'a NodeRecord> {
    sim.disk.record(&node.request.slot)?.of_attempt(node.request.attempt)
}

fn is_host(machine: &Machine, host: &str) -> bool {
    matches!(machine, Machine::Host(_, name) if name == host)
}

fn work_follows_journal(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Worked { effect, .. } = event else { return Ok(()) };
    sim.coverage.count();
    let shape = || sim.disk.shape().map(|row| &row.shape).ok_or("the journal has no shape");
    match *effect {
        Effect::Chore(node, chore) => {
            let shape = shape()?;
            let due = stored(sim, node).and_then(|record| job::chore(record, shape));
            unless(due.map(|(due, _)| due) != Some(chore), || {
                format!("{} gets {chore:?}, but the journal asks for {due:?}", node.request.slot)
            })
        }
        Effect::Limit(node, limit) => {
            let shape = shape()?;
            let ledger = sim.disk.recovered_ledger();
            let due = stored(sim, node).and_then(|record| job::deadline(record, shape, &ledger));
            let fits = due.is_some_and(|due| {
                due.keeps_disk == limit.keeps_disk && due.at.is_some() == limit.left.is_some()
            });
            unless(!fits, || {
                format!("{} gets {limit:?}, but the journal has {due:?}", node.request.slot)
            })
        }
        Effect::Data(job) => {
            let record = stored_record(sim);
            let mut tasks = record.open_tasks().filter(|task| task.action == job.action);
            let has_turn =
                tasks.any(|task| task.volume().is_none() || task.stage != TaskStage::Queued);
            unless(!has_turn, || format!("the {} is not in the journal", job.action))
        }
        // It is a part of its backup.
        Effect::Prune(_) => Ok(()),
        Effect::Copy(copy) => {
            let open = shape()?.volume_moves.of(&copy.volume.name);
            unless(open.is_none_or(|open| open.to != copy.to), || {
                "a move is not in the journal".to_owned()
            })
        }
        Effect::Seal(seal) => {
            let shape = shape()?;
            // During a move, the shape declares the new host while the old one has the volume.
            let open = shape.volume_moves.of(&seal.volume).map(|open| &open.from);
            let host = open.or_else(|| shape.volume(&seal.volume)?.site.as_ref());
            unless(host.is_some_and(|host| *host != seal.current), || {
                format!("a seal names {}, but the journal has the volume on {host:?}", seal.current)
            })
        }
        Effect::Table(host) => {
            let is_recorded = sim.site.recorded.keys().any(|machine| is_host(machine, host));
            let is_declared = shape()?.run_settings().ingress.is_some();
            unless(!is_recorded && (!is_declared || sim.site.gateways.contains_key(host)), || {
                format!("the gateway on {host} is not in the journal")
            })
        }
        Effect::Order => {
            let counted = sim.certificates.stored.failures.orders.count as usize;
            unless(counted <= sim.certificates.orders.len(), || {
                "an order is not in the journal".to_owned()
            })
        }
        Effect::StandingOrders(orders) => {
            super::outages::standing_orders::follow_journal(sim, orders)
        }
        Effect::Setup => unless(shape()?.origin().releases.preparing.is_none(), || {
            "a setup has no release in the journal".to_owned()
        }),
    }
}

fn work_is_fenced(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Worked { fence, .. } = event else { return Ok(()) };
    let current = sim.disk.fence();
    sim.coverage.count_if(sim.processes.iter().filter(|process| !process.dead).count() > 1);
    unless(*fence != current, || format!("work starts under fence {fence} instead of {current}"))
}

fn backups_end(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let (Event::Settled { .. }, Some(row)) = (event, sim.disk.shape()) else { return Ok(()) };
    let record = stored_record(sim);
    for volume in row.shape.run_settings().backups.keys() {
        let open = record.timetable.get(&Scheduled::Backup(volume.clone())).and_then(Firings::open);
        sim.coverage.count();
        unless(open.is_some(), || format!("the backup of {volume} does not end"))?;
    }
    record
        .open_tasks()
        .next()
        .map_or(Ok(()), |task| Err(format!("the {} does not end", task.action)))
}

/// True if no host that a group may use can be reached. Its setup then runs when a node is created.
fn lacks_hosts(sim: &Simulation, shape: &ClusterShape, group: &RunNodeGroupSpec) -> bool {
    let needs_east = sim.setup().is_some_and(|setup| setup.east.contains(&group.group.to_string()));
    let mounts = group.spec.volume_mounts();
    let home = mounts.iter().find_map(|mount| shape.volume(&mount.name)?.site.as_deref());
    let mut hosts = HOSTS.into_iter().filter(|(host, zone)| {
        (!needs_east || *zone == "east") && home.is_none_or(|home| home == *host)
    });
    group.spec.provider.as_str() == OWN
        && hosts.all(|(host, _)| {
            sim.resources.down.contains(host) || sim.truth.closed.contains_key(host)
        })
}

fn setup_before_commit(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let Some(row) = &written.commit.shape else { return Ok(()) };
    sim.coverage.count_if(
        row.shape.origin().releases.preparing.is_some()
            && sim
                .file
                .1
                .as_ref()
                .is_some_and(|file| file.groups().any(|group| has_bad_setup(&group.spec))),
    );
    // A group without nodes has no machine to run the setup on, and a rollback may return to that.
    for group in row.shape.groups().filter(|group| group.count > 0 && has_bad_setup(&group.spec)) {
        let was_accepted = written
            .shape
            .is_some_and(|before| before.needed_specs().any(|spec| has_bad_setup(spec)));
        unless(!was_accepted && !lacks_hosts(sim, &row.shape, group), || {
            format!("{} is deployed although its setup fails", group.group)
        })?;
    }
    Ok(())
}

fn gateways_current(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Settled { driver } = event else { return Ok(()) };
    let cluster = driver.controller().cluster();
    let shape = driver.controller().shape();
    let site = shape.services().find(|(_, service)| service.http.is_some());
    let service = if shape.origin().down { None } else { site };
    let Some((_, service)) = service else {
        let is_left = !sim.site.gateways.is_empty() || !sim.site.recorded.is_empty();
        return unless(is_left, || "a gateway keeps the table of a run that is down".to_owned());
    };
    let nodes = sim.disk.records().filter(|record| record.slot.group == service.group);
    let is_on_hosts = nodes.into_iter().all(|record| record.spec.provider.as_str() == OWN);
    let served = shape.services().flat_map(|(_, service)| serving(cluster, &service.group));
    let ready: BTreeSet<_> = served.map(|(node, _)| node.attempt.uuid).collect();
    sim.coverage.count_if(!ready.is_empty());
    let issued = sim.certificates.stored.certificate.as_ref().map(|issued| &issued.pem);
    for host in INGRESS {
        let gateway = sim.site.gateways.get(host).ok_or_else(|| format!("{host} has no table"))?;
        let routes: BTreeSet<_> = gateway.routes().collect();
        let is_right =
            if is_on_hosts { routes == ready } else { !gateway.entry.tunnels.is_empty() };
        unless(!is_right, || format!("{host} routes to {routes:?} instead of {ready:?}"))?;
        let served =
            gateway.entry.ingress.as_ref().and_then(|ingress| ingress.certificates.get(DOMAIN));
        unless(served != issued, || format!("{host} lacks the certificate"))?;
        let known = cluster.gateways().all().iter().find(|(machine, _)| is_host(machine, host));
        let is_known = known
            .is_some_and(|(_, known)| known.health == Health::Serving && known.routes == routes);
        unless(!is_known, || format!("the driver has {known:?} for the gateway on {host}"))?;
    }
    let has_problem =
        cluster.gateways().certificate(DOMAIN).is_some_and(|state| state.problem.is_some());
    unless(issued.is_none() && !has_problem, || "no certificate was ordered".to_owned())
}

/// True if something outside the driver has just kept a table from `host`.
fn is_excused(sim: &Simulation, process: usize, host: &str) -> bool {
    let troubled = sim.site.troubled_until.get(host).copied().unwrap_or(0);
    let stalled = sim.processes.get(process).map_or(0, |state| state.stalled_until);
    let until = troubled.max(stalled).max(sim.full_until).max(sim.slow_until);
    sim.is_dead(process) || (until > 0 && sim.now() < until.saturating_add(RECOVERY_MS))
}

fn drained_at_gateways(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Entered(call) = event else { return Ok(()) };
    if call.kind != CommandKind::CancelBootstrap {
        return Ok(());
    }

    // A rollback to a release without the site removes the gateways together with the nodes.
    if let Some(row) = sim.disk.shape()
        && row.shape.services().next().is_none()
        && row.shape.origin().releases.list.last().is_some_and(|last| last.kind == Kind::Rollback)
    {
        return Ok(());
    }

    for (host, gateway) in &sim.site.gateways {
        sim.coverage.count_if(
            !is_excused(sim, call.process, host)
                && sim
                    .setup()
                    .is_some_and(|setup| setup.site.as_deref() == Some(call.slot.group.as_str())),
        );
        let is_routed = gateway.routes().any(|attempt| attempt == call.attempt.uuid);
        unless(is_routed && !is_excused(sim, call.process, host), || {
            format!("{} is stopped while the gateway on {host} routes to it", call.slot)
        })?;
    }
    Ok(())
}

fn challenge_answered(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Challenged { process, token } = event else { return Ok(()) };
    for host in INGRESS.into_iter().filter(|host| !is_excused(sim, *process, host)) {
        let ingress =
            sim.site.gateways.get(host).and_then(|gateway| gateway.entry.ingress.as_ref());
        let has_answer = ingress.is_some_and(|ingress| ingress.challenges.contains_key(*token));
        sim.coverage.count();
        unless(!has_answer, || format!("{host} does not answer the challenge"))?;
    }
    Ok(())
}

fn orders_limited(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Worked { effect: Effect::Order, .. } = event else { return Ok(()) };
    sim.coverage.count_if(!sim.certificates.orders.is_empty() && !sim.history.jumped);
    // The pauses are on the wall clock, because they must outlast a driver.
    let recent = sim.certificates.orders.iter().filter(|at| sim.now() < **at + HOUR_MS);
    unless(recent.count() >= 4 && !sim.history.jumped, || "a fifth order within an hour".to_owned())
}
