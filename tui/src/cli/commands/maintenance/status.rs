//! `levelhead maintenance status`: the windows in force, and the change that waits for one.

use driver::{
    Offline,
    view::{MaintenanceView, WindowView},
};
use reconciler_core::{desired::Disruption, time::Millis};

use crate::cli::{
    commands::inspect::status_text::table,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
    session::context::Context,
};

/// The run's windows: from its driver or, if none is running, from the journal.
pub(crate) async fn read(context: &Context) -> Result<Option<MaintenanceView>, Failure> {
    Ok(match context.query_driver(async |link| link.maintenance().await).await? {
        Some(view) => view?,
        None => Offline::maintenance(&context.paths)?,
    })
}

pub(super) async fn run(context: &Context) -> Outcome {
    let view = read(context).await?;
    if context.global.json {
        print::json(&serde_json::json!({ "maintenance": view }))?;
        return Ok(Exit::Done);
    }
    let Some(view) = view else {
        print::line("no maintenance windows are in force, so changes are applied at any time");
        return Ok(Exit::Done);
    };
    let rows = view.windows.iter().map(row);
    table("DAYS AT LENGTH ALLOW STATE", rows).into_iter().for_each(print::line);
    print::line("");
    print::line(format!("time zone: {}", view.timezone));
    print::line(view.deferred.as_ref().map_or("no change is deferred", |it| it.summary.as_str()));
    let waits = view.deferred.is_some_and(|deferred| !deferred.cancelled);
    if waits && context.remote.is_none() && !context.is_driven()? {
        print::line("no driver is running, so the change will not be applied");
        print::line(format!("next: {}", context.command("driver -d")));
    }
    Ok(Exit::Done)
}

fn row(window: &WindowView) -> Vec<String> {
    vec![
        if window.days.len() == 7 { "daily".to_owned() } else { window.days.join(",") },
        window.at.clone(),
        Millis::new(window.length_ms).to_string(),
        Disruption::list(&window.allow),
        window.summary.clone(),
    ]
}
