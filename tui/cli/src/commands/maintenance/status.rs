//! `levelhead maintenance status`: the windows in force, and the change that waits for one.

use driver_protocol::{MaintenanceView, WindowView, query};
use reconciler_core::{desired::Disruption, time::Millis};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Outcome},
        print,
        table::table,
    },
};

pub(super) async fn run(context: &Context) -> Outcome {
    let view = context.query(query::Maintenance).await?;
    if context.global.json {
        print::json(&serde_json::json!({ "maintenance": view }))?;
        return Ok(Exit::Done);
    }
    lines(view.as_ref()).into_iter().for_each(print::line);
    let waits = view.and_then(|it| it.deferred).is_some_and(|deferred| !deferred.cancelled);
    if waits && !context.is_supervised()? {
        print::line("no driver is running, so the change will not be applied");
        print::line(format!("next: {}", context.command("driver -d")));
    }
    Ok(Exit::Done)
}

pub(crate) fn lines(view: Option<&MaintenanceView>) -> Vec<String> {
    let Some(view) = view else {
        return vec![
            "no maintenance windows are in force, so changes are applied at any time".into(),
        ];
    };
    let mut lines = table("DAYS AT LENGTH ALLOW STATE", view.windows.iter().map(row));
    let deferred = view.deferred.as_ref().map_or("no change is deferred", |it| it.summary.as_str());
    lines.extend([String::new(), format!("time zone: {}", view.timezone), deferred.to_owned()]);
    lines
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
