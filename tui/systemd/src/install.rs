//! `levelhead systemd install` and `uninstall`. Every step can be repeated.

use std::{fs, time::Duration};

use executor_os::executable;
use reconciler_core::desired::ClusterShape;
use tui_session::{
    args::values::ListenFlags,
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};

use super::{
    advice, files,
    manager::{Manager, suggest, unit_path},
    service::{self, CURRENT, PREVIOUS, Record, Service},
    status, switch, unit,
};

pub(super) async fn preview(
    context: &Context,
    is_system: bool,
    listening: &ListenFlags,
) -> Outcome {
    let unit = unit_path(context, is_system)?;
    let binary = service::system_binaries(&unit, is_system)
        .map_or_else(|| service::path(context, CURRENT), |dir| dir.join(CURRENT));
    let text = unit::render(context, &unit, &binary, listening).await?;
    if context.global.json {
        print::json(&serde_json::json!({ "path": unit, "text": text }))?;
    } else {
        print::note(format!("would write {}", unit.display()));
        print::line(text.trim_end());
    }
    Ok(Exit::Done)
}

pub(super) async fn run(
    context: &Context,
    is_system: bool,
    listening: &ListenFlags,
    limit: Duration,
) -> Outcome {
    // A driver would apply the file without showing a plan.
    if context.config.applied().is_none() && Record::read(context)?.is_none() {
        let text = "the run has not been started yet; nothing was changed";
        return Err(Failure::new(Exit::Refused, text).hint("levelhead up"));
    }
    let mut service = write_and_enable(context, is_system, listening).await?;
    if service.record.pending.is_some() {
        return switch::finish(&mut service, limit).await;
    }
    start(&service, limit).await?;
    status::run(context).await
}

/// Starts the unit in place of a background driver.
pub(super) async fn start(service: &Service<'_>, limit: Duration) -> Result<(), Failure> {
    if !service.manager.properties().await?.is_active() {
        service.stop().await?;
    }
    service.start(limit).await?;
    advice::after_install(service.context, &service.manager).await;
    Ok(())
}

pub(super) async fn write_and_enable<'c>(
    context: &'c Context,
    is_system: bool,
    listening: &ListenFlags,
) -> Result<Service<'c>, Failure> {
    let service = lock(context, is_system).await?;
    if let Some(dir) = service::system_binaries(&service.record.unit, is_system) {
        service::move_binaries(context, &dir)?;
    }
    let (binary, unit) = (service.path(CURRENT), service.record.unit.clone());
    let text = unit::render(context, &unit, &binary, listening).await?;
    let written = service.unit_text()?;
    service.require_control().await?;
    if Record::read(context)?.is_none() || !binary.exists() {
        service::copy_binary(executable::running(), &binary)?;
        service.save()?;
    }
    if written.as_ref() != Some(&text) {
        // Stopping first lets a repeated command tell that the driver still needs to be started.
        if service.manager.properties().await?.is_started() {
            service.manager.stop().await?;
        }
        let dir = unit.parent().unwrap_or(&unit);
        fs::create_dir_all(dir).map_err(files::unwritable(dir))?;
        files::write(&unit, text.as_bytes(), 0o644)?;
        print::note(format!("wrote {}", unit.display()));
    }
    service.manager.reload().await?;
    service.manager.enable().await?;
    Ok(service)
}

/// Checks that a unit can be installed, and locks the service.
async fn lock(context: &Context, is_system: bool) -> Result<Service<'_>, Failure> {
    let unit = unit_path(context, is_system)?;
    if is_system && !rustix::process::geteuid().is_root() {
        let hint = "run `up` and this command as root, or leave out --system for a user unit";
        return Err(Failure::new(Exit::Refused, "only root can install a system unit").hint(hint));
    }
    Manager::of(&unit).properties().await?;
    let mut service = Service::lock(context, unit.clone())?;
    if service.manager.is_absent() {
        super::cron::remove(context);
        (service.manager, service.record.unit) = (Manager::of(&unit), unit);
        service.save()?;
    }
    if service.manager.is_system() != is_system {
        let text = format!("the run already has a {} unit", service.manager.scope());
        return Err(Failure::new(Exit::Refused, text).hint(suggest("uninstall")));
    }
    Ok(service)
}

pub(super) async fn remove(context: &Context) -> Outcome {
    let record = Record::read(context)?.filter(|it| !Manager::of(&it.unit).is_absent());
    if context.global.json && record.is_none() {
        print::json(&serde_json::json!({ "removed": null }))?;
    }
    let Some(record) = record else {
        print::note(service::not_installed().message);
        return Ok(Exit::Done);
    };
    let service = Service::lock(context, record.unit)?;
    uninstall(&service).await?;
    if context.global.json {
        print::json(&serde_json::json!({ "removed": service.record.unit }))?;
    }
    let has_nodes = context.config.applied().is_some_and(ClusterShape::wants_nodes);
    if has_nodes && !context.is_driven()? {
        print::note("the nodes keep running but are not supervised");
        print::note(format!("next: {}", context.supervise_command()));
    }
    Ok(Exit::Done)
}

/// Stops the unit's driver, and removes the unit.
pub(super) async fn uninstall(service: &Service<'_>) -> Result<(), Failure> {
    let (manager, unit) = (&service.manager, &service.record.unit);
    let exists = service.unit_text()?.is_some();
    service.require_settled()?;
    if manager.properties().await?.is_started() || exists {
        manager.reload().await?;
        manager.stop().await?;
    }
    if exists {
        manager.disable().await?;
        files::remove(unit)?;
    }
    manager.reload().await?;
    // The current binary stays, because containers may have it mounted as their agent.
    files::remove(&service.path(PREVIOUS))?;
    service.forget()?;
    if !manager.is_absent() {
        print::note(format!("removed {}", unit.display()));
    }
    Ok(())
}
