//! `levelhead explain`: shows why a node is in its current state and what it is waiting for.
//!
//! The explanation comes from the reconciler. This module only formats it.

use driver_protocol::{ExplainView, query};
use reconciler_core::id::ResourceId;
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print, resource_text, style,
    },
};
use tui_text::{explain_rows, node_status::NodeStatus};

/// Explains a node, every node of a group, or a resource. With `short`, prints one line per node.
pub async fn run(context: &Context, subject: &str, short: bool) -> Outcome {
    if let Ok(id) = subject.parse() {
        return resource(context, &id, short).await;
    }
    let views = context.try_query(query::Explain { subject: subject.to_owned() }).await?;
    let views = views
        .map_err(|unknown| Failure::new(Exit::Invalid, unknown.message).hint("levelhead status"))?;
    let views: Vec<ExplainView> =
        views.into_iter().map(|view| context.hints.explanation(view)).collect();
    if context.global.json {
        print::json(&views)?;
        return Ok(Exit::Done);
    }
    if !views.iter().all(|view| view.driven) {
        print::note("no driver is running; the nodes are not supervised");
    }
    for view in &views {
        let shown = if short { vec![line(view)] } else { lines(view) };
        for line in shown {
            print::message(line);
        }
    }
    Ok(Exit::Done)
}

async fn resource(context: &Context, id: &ResourceId, short: bool) -> Outcome {
    let Some(found) = context.resources().await?.into_iter().find(|it| it.id == *id) else {
        let text = format!("there is no {} `{}`", id.kind.as_str(), id.name);
        return Err(Failure::new(Exit::Invalid, text).hint("levelhead status"));
    };
    if context.global.json {
        print::json(&[found])?;
    } else if short {
        print::message(resource_text::headline(&found));
    } else {
        resource_text::explanation(&found).iter().for_each(print::message);
    }
    Ok(Exit::Done)
}

fn line(view: &ExplainView) -> String {
    let due = view.node.due.map(|at| format!("; due {}", style::time(at)));
    format!("{}: {}{}", view.node.slot, view.node.reason, due.unwrap_or_default())
}

fn lines(view: &ExplainView) -> Vec<String> {
    let node = &view.node;
    let mut lines = vec![format!("{}: {}", node.slot, node.reason)];
    let mut add = |name: &str, value: &str| lines.push(format!("  {name:<19} {value}"));
    add("status", NodeStatus::of(node).as_str());
    for (name, value) in explain_rows::facts(view, style::time) {
        add(name, &value);
    }
    add("ready", if node.ready { "yes" } else { "no" });
    let extra = [
        ("pid", node.pid.map(|pid| pid.to_string())),
        ("endpoint", node.addresses()),
        ("last error", node.last_error.clone()),
        ("due", node.due.map(style::time)),
    ];
    let is_listed = |name: &str| view.facts.iter().any(|fact| fact.name == name);
    for (name, value) in extra {
        if let Some(value) = value.filter(|_| !is_listed(name)) {
            add(name, &value);
        }
    }
    for (name, value) in explain_rows::obstacles(view) {
        add(name, &value);
    }
    lines
}
