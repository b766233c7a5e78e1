//! `levelhead watch`: prints one line per status change.

use std::{collections::BTreeMap, time::Duration};

use driver_api::Update;
use driver_client::DriverClient;
use driver_protocol::{NodeView, ResourceView, RunState};
use reconciler_core::id::LogicalNodeId;
use tui_session::{
    context::Context,
    driver_gone::watch_failure,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
    signals::{StopSignals, exit_of},
};
use tui_text::node_status::NodeStatus;

use super::status::no_driver_to_watch;

/// Minimum time between two views.
const PERIOD: Duration = Duration::from_millis(100);

/// Prints changes until interrupted, or until the driver is gone.
pub async fn run(context: &Context) -> Outcome {
    context.check_may_lead()?;
    let Some(link) = context.attached().await? else { return Err(no_driver_to_watch()) };
    follow(context, &link).await
}

/// Like [`run`], on an existing connection.
pub async fn follow(context: &Context, link: &DriverClient) -> Outcome {
    let mut watcher = link.watch();
    let mut stops = StopSignals::listen()?;
    let mut known: BTreeMap<LogicalNodeId, String> = BTreeMap::new();
    let mut resources = Vec::new();
    let (mut pass, mut state) = (0, None);
    loop {
        let seen = tokio::select! {
            seen = watcher.next_update() => seen,
            reason = stops.requested() => return Ok(exit_of(reason)),
        };
        let view = match seen {
            Err(error) => return Err(watch_failure(context, error).await),
            Ok(Update::View(view)) => view,
            Ok(Update::Alive) => continue,
            Ok(Update::Failover) => {
                print_change(context, pass, "run", "gap", Update::FAILOVER)?;
                continue;
            }
            Ok(Update::Gap(why)) => {
                print_change(context, pass, "run", "gap", &why)?;
                continue;
            }
        };
        pass = view.pass.get();
        let mut gone = std::mem::take(&mut known);
        for node in &view.nodes {
            let text = describe(node, context.global.json);
            if gone.remove(&node.slot).as_ref() != Some(&text) {
                let why = context.hints.text(&node.reason);
                print_change(context, pass, &node.slot.to_string(), &text, &why)?;
            }
            known.insert(node.slot.clone(), text);
        }
        for slot in gone.into_keys() {
            print_change(context, pass, &slot.to_string(), "gone", "")?;
        }
        let now = context.hints.resources(watcher.resources().to_vec());
        print_resources(context, pass, &std::mem::replace(&mut resources, now), &resources)?;
        if print::is_stdout_closed() {
            return Ok(Exit::Done);
        }
        if state != Some(view.state) {
            let counts = format!("{} of {} ready", view.ready, view.want);
            print_change(context, pass, "run", word(view.state), &counts)?;
            state = Some(view.state);
        }
        tokio::select! {
            reason = stops.requested() => return Ok(exit_of(reason)),
            () = tokio::time::sleep(PERIOD) => {}
        }
    }
}

/// Prints the resources whose status differs between `old` and `new`.
fn print_resources(
    context: &Context,
    pass: u64,
    old: &[ResourceView],
    new: &[ResourceView],
) -> Result<(), Failure> {
    for it in new.iter().filter(|it| !old.iter().any(|o| o.id == it.id && o.status == it.status)) {
        print_change(context, pass, &it.id.to_string(), it.status.as_str(), &it.reason)?;
    }
    for it in old.iter().filter(|it| !new.iter().any(|new| new.id == it.id)) {
        print_change(context, pass, &it.id.to_string(), "gone", "")?;
    }
    Ok(())
}

/// A node's status for people, or its stage for programs.
fn describe(node: &NodeView, as_json: bool) -> String {
    let hold = node.hold.map(|code| format!(" ({})", code.as_str())).unwrap_or_default();
    if !as_json {
        return format!("{}{hold}", NodeStatus::of(node));
    }
    let deleting = if node.deleting { " deleting" } else { "" };
    let marker = if node.hold.is_some() { " held" } else { "" };
    format!("{}{deleting}{marker}{hold}", node.stage.as_str())
}

const fn word(state: RunState) -> &'static str {
    match state {
        RunState::Converged => "converged",
        RunState::Converging => "converging",
        RunState::Held => "held",
        RunState::Unattended => "unattended",
    }
}

fn print_change(
    context: &Context,
    pass: u64,
    subject: &str,
    what: &str,
    why: &str,
) -> Result<(), Failure> {
    if context.global.json {
        let line = serde_json::json!({"pass": pass, "subject": subject, "what": what, "why": why});
        return print::json(&line);
    }
    let why = if why.is_empty() { String::new() } else { format!("  ({why})") };
    print::line(format!("pass {pass}: {subject} {what}{why}"));
    Ok(())
}
