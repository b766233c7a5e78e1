//! `levelhead host list`.

use driver_protocol::{HostView, query};
use reconciler_core::id::LogicalNodeId;
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Outcome},
        print, style,
        table::table,
    },
};
use tui_text::{command_hint::quoted, report::host_status};

/// The most nodes that a line names.
const NAMED_MAX: usize = 6;

pub(super) async fn run(context: &Context) -> Outcome {
    let hosts = context.query(query::Hosts).await?;
    if context.global.json {
        print::json(&serde_json::json!({ "hosts": hosts }))?;
    } else if hosts.is_empty() {
        print::note(
            "the run has no hosts; declare a provider of kind `ssh`, and run `levelhead up`",
        );
    } else {
        let heading = "HOST PROVIDER STATUS PLACEMENT LABELS NODES";
        table(heading, hosts.iter().map(row)).into_iter().for_each(print::line);
        hosts.iter().flat_map(|host| remarks(context, host)).for_each(print::line);
    }
    Ok(Exit::Done)
}

fn row(host: &HostView) -> Vec<String> {
    let labels: Vec<_> = host.labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
    let or_dash = |text: String| if text.is_empty() { "-".to_owned() } else { text };
    vec![
        host.name.clone(),
        host.provider.to_string(),
        host_status(host).to_owned(),
        host.placement.as_str().to_owned(),
        or_dash(labels.join(",")),
        or_dash(named(&host.nodes)),
    ]
}

fn named(slots: &[LogicalNodeId]) -> String {
    let names: Vec<_> = slots.iter().take(NAMED_MAX).map(ToString::to_string).collect();
    match slots.len().saturating_sub(NAMED_MAX) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}

/// Why a host is unreachable, and what an operator can do about it.
fn remarks(context: &Context, host: &HostView) -> Vec<String> {
    let Some(outage) = &host.unreachable else { return Vec::new() };
    let (since, name) = (style::time(outage.since), &host.name);
    let mut lines = vec![String::new()];
    lines.push(format!("host {name} is unreachable since {since}: {}", outage.why));
    let command = |verb: &str| context.command(&format!("host {verb} {}", quoted(name.as_ref())));
    if !host.old_copies.is_empty() {
        let old = named(&host.old_copies);
        lines.push(format!("  a driver stops the old copies of {old} when the host returns"));
    }
    let shape = &context.loaded.shape;
    let mut mounts =
        shape.groups().filter(|group| group.count > 0).flat_map(|group| group.spec.volume_mounts());
    let tied = mounts.find(|mount| {
        shape.volume(&mount.name).is_some_and(|volume| volume.site.as_ref() == Some(name))
    });
    if let Some(mount) = tied {
        lines.push(format!("  it has the volume {}, so its nodes wait for it", mount.name));
    } else if !host.nodes.is_empty() {
        lines.push(format!("  to replace its nodes now: {}", command("drain")));
    }
    if !(host.nodes.is_empty() && host.old_copies.is_empty()) {
        lines.push(format!(
            "  if it is gone, and no server takes over its name: {}",
            command("forget")
        ));
    }
    lines
}
