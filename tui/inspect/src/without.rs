//! `levelhead plan --without HOST`: shows what the loss of a host would do. It reads only the journal.

use std::{collections::BTreeSet, time::Duration};

use driver_client::Offline;
use driver_controller::{StartMode, system_clock};
use reconciler_core::{
    desired::ClusterShape,
    observed::ClusterState,
    placement::loss::{Effect, Fate, Loss, LostVolume, Server},
    time::Timestamp,
    tree::CollectTree as _,
};
use tui_session::{
    context::Context,
    output::{
        escape,
        exit::{Exit, Failure, Outcome},
        print, style,
    },
};

pub fn run(context: &Context, host: &str) -> Outcome {
    let now = system_clock()();
    let file = &context.loaded.shape;
    let snapshot = Offline::open(&context.paths)?.published(&file.run, file.uuid, now);
    let live = snapshot.shape();
    if live.is_blank() {
        return Err(Failure::new(
            Exit::Invalid,
            "the run is not deployed, so no host has anything of it",
        )
        .hint("levelhead up"));
    }
    let driver = tui_session::remote_command::current().map(|command| command.server_name.clone());
    let pools = live.placement().pools.values();
    let known: BTreeSet<_> =
        pools.flat_map(|pool| pool.sites.keys()).chain(&driver).map(String::as_str).collect_tree();
    if !known.contains(host) {
        let hint = if known.is_empty() {
            "only a provider of kind `ssh` has hosts".to_owned()
        } else {
            format!("the hosts are: {}", Vec::from_iter(known).join(", "))
        };
        return Err(Failure::new(Exit::Invalid, format!("the run has no host `{host}`")).hint(hint));
    }
    let local = &context.options(StartMode::Waiting, Duration::ZERO).machine_local();
    let server = Server { host, has_driver: driver.as_deref() == Some(host), local };
    let loss = server.loss(snapshot.cluster(), live, now);
    if context.global.json {
        print::json(&loss)?;
        return Ok(Exit::Done);
    }
    print::line(format!("If {host} dies:"));
    for line in lines(&loss, (snapshot.cluster(), live), now) {
        print::line(format!("  {}", escape::line(&line)));
    }
    print::line("Nothing was changed.");
    Ok(Exit::Done)
}

fn lines(loss: &Loss, run: (&ClusterState, &ClusterShape), now: Timestamp) -> Vec<String> {
    let driver = if loss.loses_quorum {
        "stops on every server, because etcd loses its quorum"
    } else if loss.loses_driver {
        if tui_session::remote_command::current().is_some_and(|command| command.has_standbys) {
            "is lost, and a standby takes over if etcd keeps its quorum"
        } else {
            "is lost; nothing moves or notifies until you change `[driver] host` and run `levelhead driver -d`"
        }
    } else {
        "keeps running"
    };
    let mut lines = vec![format!("driver: {driver}")];
    for lost in &loss.domains {
        lines.push(format!("domain {}: {}", lost.domain, effect(&lost.effect)));
    }
    for service in &loss.tunnels {
        lines.push(format!("service {service}: other hosts reach it only through this one"));
    }
    for group in &loss.groups_down {
        lines.push(format!("group {group}: has no ready node left"));
    }
    for node in &loss.nodes {
        lines.push(format!("node {}: {}", node.slot, fate(&node.fate)));
    }
    for lost in &loss.volumes {
        lines.push(format!("volume {}: {}", lost.name, volume(lost, run, now)));
        if lost.is_backed_up_here && !loss.loses_driver {
            lines.push("  its next backups fail until you give them another `host`".to_owned());
        }
        if lost.is_lost && lost.newest_backup.is_some() && !lost.is_backup_lost {
            lines.push(format!(
                "  after `host forget`, `volume restore {} --latest --host HOST` brings it back",
                lost.name
            ));
        }
    }
    for slot in &loss.slot_data {
        lines.push(format!("data of {slot}: is lost, and only volumes have backups"));
    }
    if loss.volumes.iter().any(|volume| volume.is_lost) {
        lines
            .push("while the host works, `volume move NAME HOST` takes a volume off it".to_owned());
    }
    if lines.len() == 1 {
        lines.push("no node, domain or data depends on it".to_owned());
    }
    lines
}

fn effect(effect: &Effect) -> String {
    match effect {
        Effect::NoGateway => "is down, because the ingress has no other host".to_owned(),
        Effect::NoNodes { group } => format!("is down while {group} has no ready node"),
        Effect::NoBackend { group } => {
            format!("is served, but without {group}, which its nodes use")
        }
        Effect::NoTunnel => "is down, because its requests pass the driver's machine".to_owned(),
        Effect::FewerGateways => {
            "is served by the other hosts; clients that pick this address must try another"
                .to_owned()
        }
    }
}

fn fate(fate: &Fate) -> String {
    match fate {
        Fate::Moves { to, after_ms: Some(after) } => format!("moves to {to} after {after}"),
        Fate::Moves { to, after_ms: None } => {
            format!("waits; `host drain` or `replace_after` would move it to {to}")
        }
        Fate::NoRoom { needs } => format!("has no room elsewhere; it needs {needs}"),
        Fate::WaitsForData => "cannot move, because its data is there".to_owned(),
        Fate::WaitsForDriver => "waits for a driver, on whose machine it runs".to_owned(),
    }
}

fn volume(
    volume: &LostVolume,
    (cluster, shape): (&ClusterState, &ClusterShape),
    now: Timestamp,
) -> String {
    let state = if volume.is_lost { "is lost" } else { "stays" };
    let Some(newest) = &volume.newest_backup else {
        if shape.run_settings().backups.contains_key(&volume.name) {
            return format!("{state}, and its schedule has made no backup yet");
        }
        return format!("{state}, and has no scheduled backup");
    };
    let age = style::length(now.since(newest.at).get());
    let is_cut_off =
        cluster.outages().keys().any(|(_, host)| newest.host.as_deref() == Some(*host));
    let fate = if volume.is_backup_lost {
        "is lost"
    } else if is_cut_off {
        "is on a host that is unreachable now"
    } else {
        "survives"
    };
    format!("{state}; its newest backup {fate}: {}, {age} old", newest.archive)
}
