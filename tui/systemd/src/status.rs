//! `levelhead systemd status`.

use executor_os::executable;
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Outcome},
        print,
    },
};

use super::{
    advice, files,
    manager::{Manager, suggest},
    service::{self, CURRENT, PREVIOUS, Record, Switch},
    unit::{self, Found},
};

/// Shows the service. Succeeds only if its driver runs and no switch is unfinished.
pub(crate) async fn run(context: &Context) -> Outcome {
    let record = Record::read(context)?.ok_or_else(service::not_installed)?;
    let manager = Manager::of(&record.unit);
    if manager.is_absent() {
        return in_background(context, &record).await;
    }
    let properties = manager.properties().await?;
    let state = properties.state.as_str();
    let enabled = properties.enablement.as_str();
    let found = unit::inspect(&record.unit, context.paths.dir());
    let is_outdated = matches!(&found, Found::Ours(text) if unit::is_outdated(text));
    let file = word_for(&found);
    let binary = service::path(context, CURRENT);
    let version = service::version(&binary).await;
    let previous = service::version(&service::path(context, PREVIOUS)).await;
    let pending = record.pending.as_ref().map(Switch::verb);
    let is_well = properties.is_active() && pending.is_none();
    let exit = if is_well { Exit::Done } else { Exit::NotConverged };
    let outside = advice::nodes_outside(context, &manager);
    if context.global.json {
        print::json(&serde_json::json!({
            "unit": manager.name(), "scope": manager.scope(), "path": record.unit, "file": file,
            "state": state, "enabled": enabled == "enabled", "pid": properties.pid,
            "binary": binary, "version": version, "previous_version": previous,
            "backup": record.backup, "unfinished": pending, "outdated": is_outdated,
            "nodes_outside": outside,
        }))?;
        return Ok(exit);
    }
    let row = |name: &str, value: String| print::line(format!("{name:<10}{value}"));
    let pid = properties.pid.map(|pid| format!(", process {pid}")).unwrap_or_default();
    let enabled = if enabled.is_empty() { "not enabled" } else { enabled };
    let kind = match manager {
        Manager::Launchd(_) => "LaunchAgent".to_owned(),
        Manager::Systemd(_) | Manager::Absent => format!("{} unit", manager.scope()),
    };
    row("unit", format!("{} ({kind}, {enabled})", manager.name()));
    row("state", format!("{state}{pid}"));
    row("file", format!("{} ({file})", record.unit.display()));
    row("binary", format!("{} ({})", binary.display(), version.as_deref().unwrap_or("broken")));
    if let Some(version) = previous {
        row("previous", version);
    }
    record.backup.iter().for_each(|backup| row("backup", backup.display().to_string()));
    row("log", manager.log_command(context));
    let install = if manager.is_system() { "install --system" } else { "install" };
    let is_newer = service::newer_build(&binary).await.is_some();
    let next = match pending {
        _ if file == "missing" => Some((install, "the unit file is missing")),
        Some(verb) => Some((verb, "it was interrupted")),
        None if file != "managed" => None,
        None if !is_well => Some(("restart", "the driver is not running")),
        None if is_newer => None,
        None if !files::are_equal(executable::running(), &binary) => {
            Some(("upgrade", "the unit runs another binary than this command"))
        }
        None => is_outdated.then_some((install, "the unit is outdated; repeat any --listen flags")),
    };
    advice::warn_of_nodes_outside(context, &outside);
    if let Some((verb, why)) = next {
        print::line(format!("next: {}   # {why}", context.command(&suggest(verb))));
    }
    Ok(exit)
}

const fn word_for(unit: &Found) -> &'static str {
    match unit {
        Found::Ours(_) => "managed",
        Found::Missing => "missing",
        Found::Edited => "edited",
        Found::Foreign => "foreign",
    }
}

/// Shows the driver that a server without systemd runs in the background.
async fn in_background(context: &Context, record: &Record) -> Outcome {
    let (binary, is_active) = (service::path(context, CURRENT), context.is_driven()?);
    let (state, pending) =
        (if is_active { "active" } else { "inactive" }, record.pending.as_ref().map(Switch::verb));
    let version = service::version(&binary).await;
    if context.global.json {
        print::json(&serde_json::json!({
            "unit": null, "state": state, "binary": binary, "version": version,
            "backup": record.backup, "unfinished": pending,
        }))?;
    } else {
        let version = version.as_deref().unwrap_or("broken");
        print::line("unit      none; the driver runs in the background");
        print::line(format!("state     {state}\nbinary    {} ({version})", binary.display()));
        record.backup.iter().for_each(|it| print::line(format!("backup    {}", it.display())));
    }
    Ok(if is_active && pending.is_none() { Exit::Done } else { Exit::NotConverged })
}
