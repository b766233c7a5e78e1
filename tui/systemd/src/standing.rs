//! Keeps a driver running on the server of `[driver] host`, as well as that server allows.
//!
//! Root gets a system unit, and another user a user unit if that user lingers. Otherwise the driver
//! runs in the background, and cron starts it at boot. In a cluster, its Pod starts it again.

use std::{
    env, io,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use executor_os::executable;
use tokio::{process::Command, time::Instant};
use tui_session::{
    args::values::ListenFlags,
    background::control::{BackgroundDriver, hold_pod, pod_stop_mark},
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
    version::Build,
};

use super::{
    advice, cron, files, install,
    manager::{Manager, unit_path},
    service::{self, CURRENT, Record, Service},
    switch,
};

/// How long a driver may take to start.
const START_TIMEOUT: Duration = Duration::from_mins(2);
/// How long the user's service manager may take to start, once the user lingers.
const MANAGER_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_PERIOD: Duration = Duration::from_millis(100);

/// The thing that a server lacks to run a unit.
enum Lacking {
    Systemd,
    Linger(String),
    Manager(String),
}

/// Installs and starts the unit, if the server can run one and no driver runs. If it cannot, this says
/// so now, since the output of a deploy ends with its result.
pub async fn start_unit(context: &Context) -> Result<(), Failure> {
    if pod_stop_mark().is_some() && Record::read(context)?.is_none() {
        // If the Pod is lost during this deploy, the next one finishes it.
        if BackgroundDriver::find(&context.paths).is_none() {
            hold_pod();
        }
        let service = Service::lock(context, PathBuf::new())?;
        service::copy_binary(executable::running(), &service.path(CURRENT))?;
        return service.save();
    }
    let installed = Record::read(context)?.map(|record| Manager::of(&record.unit));
    let has_driver = context.has_driver()?;
    let has_unit = installed.as_ref().is_some_and(|unit| !unit.is_absent());
    if has_driver && (has_unit || pod_stop_mark().is_some()) {
        return Ok(());
    }
    match scope(context).await? {
        Ok(_) if has_driver => {}
        Ok(is_system) => with_unit(context, is_system).await?,
        Err(_) if pod_stop_mark().is_some() => {}
        Err(why) => explain(context, &why, cron::table().map(drop), installed.is_none()),
    }
    Ok(())
}

/// Makes sure that a driver runs, and that it returns after a reboot if that is possible.
/// `is_explained` is true after [`start_unit`].
pub async fn keep(context: &Context, is_explained: bool) -> Result<(), Failure> {
    let installed = Record::read(context)?.map(|it| Manager::of(&it.unit));
    if installed.as_ref().is_some_and(|unit| !unit.is_absent()) && context.has_driver()? {
        return Ok(());
    }
    let why = match scope(context).await? {
        Ok(is_system) => return with_unit(context, is_system).await,
        Err(why) => why,
    };
    let service = Service::lock(context, PathBuf::new())?;
    if installed.is_none() {
        service::copy_binary(executable::running(), &service.path(CURRENT))?;
        service.save()?;
    }
    if !context.has_driver()? {
        start_in_background(&service, Duration::ZERO).await?;
    }
    if pod_stop_mark().is_some() {
        return Ok(());
    }
    let at_boot = cron::add(context);
    // Only now does it show that a crontab can be read but not written.
    if !is_explained || (at_boot.is_err() && cron::table().is_ok()) {
        explain(context, &why, at_boot, installed.is_none());
    }
    Ok(())
}

/// Stops the run's driver, until [`keep`] or the next boot starts it.
pub async fn stop(context: &Context) -> Result<(), Failure> {
    if !context.has_driver()? {
        return Ok(());
    }
    let service = Service::lock(context, PathBuf::new())?;
    service.require_control().await?;
    service.stop().await
}

/// Switches the driver of a standby to this program, and leaves it stopped. Unlike [`upgrade`], this
/// needs no backup, because only the leader writes the journal.
pub async fn replace_binary(context: &Context) -> Result<(), Failure> {
    stop(context).await?;
    let service = Service::installed(context)?;
    service::copy_binary(executable::running(), &service.path(CURRENT))
}

/// True if the driver that was just started leads or stands by.
pub(super) async fn answers(context: &Context) -> Result<bool, Failure> {
    Ok(context.is_standing_by()? || context.attached().await?.is_some())
}

/// Stops the run's driver, and removes whatever would start it again.
pub async fn retire(context: &Context) -> Result<(), Failure> {
    let installed = Record::read(context)?.is_some();
    if !installed && !context.has_driver()? {
        return Ok(());
    }
    let service = Service::lock(context, PathBuf::new())?;
    service.require_control().await?;
    service.require_settled()?;
    service.stop().await?;
    if installed && service.manager.is_absent() && pod_stop_mark().is_none() {
        cron::remove(context);
    }
    install::uninstall(&service).await
}

/// True if the installed driver is another build than this program, and not a newer one.
pub async fn is_upgrade_due(context: &Context) -> Result<bool, Failure> {
    let current = service::path(context, CURRENT);
    Ok(Record::read(context)?.is_some()
        && !files::are_equal(executable::running(), &current)
        && service::newer_build(&current).await.is_none())
}

/// Switches an installed driver to this program, unless it is a newer build. It also finishes
/// an interrupted switch, and does only that without `is_new`.
pub async fn upgrade(context: &Context, is_new: bool) -> Result<(), Failure> {
    let Some(record) = Record::read(context)? else { return Ok(()) };
    if record.pending.is_some() {
        switch::finish(&mut Service::installed(context)?, START_TIMEOUT).await?;
    }
    let current = service::path(context, CURRENT);
    if let Some(newer) = service::newer_build(&current).await {
        print::note(format!(
            "note: the driver stays at {newer}, which is newer than this program, {}; `{}` would \
             replace it",
            Build::own(),
            context.command("systemd upgrade")
        ));
        // After a crash, the command would otherwise become the driver itself.
        return if context.is_driven()? { Ok(()) } else { keep(context, true).await };
    }
    if !is_new || files::are_equal(executable::running(), &current) {
        return Ok(());
    }
    print::note("upgrading the driver to this program; the nodes keep running");
    switch::upgrade(Service::installed(context)?, None, START_TIMEOUT).await.map(drop)
}

async fn with_unit(context: &Context, is_system: bool) -> Result<(), Failure> {
    // An installed unit may have flags of the user's own.
    let existing = Service::installed(context).ok().filter(|it| !it.manager.is_absent());
    let service = if let Some(service) = existing {
        service.manager.reload().await?;
        service.manager.enable().await?;
        service
    } else {
        let flags = ListenFlags { listen: None, tls_cert: None, tls_key: None, client_ca: None };
        install::write_and_enable(context, is_system, &flags).await?
    };
    install::start(&service, START_TIMEOUT).await?;
    let name = service.manager.name();
    let scope = service.manager.scope();
    print::note(format!("the driver runs as the {scope} unit {name}, and starts again at boot"));
    advice::warn_of_nodes_outside(context, &advice::nodes_outside(context, &service.manager));
    Ok(())
}

/// Whether the unit is a system unit, if there can be one.
async fn scope(context: &Context) -> Result<Result<bool, Lacking>, Failure> {
    if let Some(own) = Record::read(context)?.map(|it| Manager::of(&it.unit))
        && !own.is_absent()
    {
        return Ok(Ok(own.is_system()));
    }
    // In a chroot, `systemctl` succeeds and prints nothing.
    let system = Manager::of(&unit_path(context, true)?).properties().await;
    if !system.is_ok_and(|unit| unit.is_known) {
        return Ok(Err(Lacking::Systemd));
    }
    if rustix::process::geteuid().is_root() {
        return Ok(Ok(true));
    }
    if let Err(why) = linger().await {
        return Ok(Err(Lacking::Linger(why)));
    }
    let (manager, deadline) =
        (Manager::of(&unit_path(context, false)?), Instant::now() + MANAGER_TIMEOUT);
    loop {
        match manager.properties().await {
            Ok(_) => return Ok(Ok(false)),
            Err(it) if Instant::now() >= deadline => return Ok(Err(Lacking::Manager(it.message))),
            Err(_starting) => tokio::time::sleep(POLL_PERIOD).await,
        }
    }
}

/// Has systemd run the user's units without a login.
async fn linger() -> Result<(), String> {
    if Path::new("/var/lib/systemd/linger").join(user()).is_file() {
        return Ok(());
    }
    let mut loginctl = Command::new("loginctl");
    loginctl.args(["--no-ask-password", "enable-linger"]).stdin(Stdio::null());
    let done = loginctl.output().await.map_err(|error| format!("loginctl: {error}"))?;
    let why = String::from_utf8_lossy(&done.stderr);
    if done.status.success() { Ok(()) } else { Err(why.trim().to_owned()) }
}

fn user() -> String {
    env::var("USER").unwrap_or_else(|_unset| rustix::process::geteuid().as_raw().to_string())
}

fn explain(context: &Context, why: &Lacking, at_boot: io::Result<()>, is_first: bool) {
    if !is_first && at_boot.is_ok() && matches!(why, Lacking::Systemd) {
        return;
    }
    let (user, up) = (user(), context.command("up"));
    print::note(match why {
        Lacking::Systemd => "warning: the server does not run systemd".to_owned(),
        Lacking::Linger(why) => format!(
            "warning: systemd would stop the driver at logout, because {user} may not enable \
             lingering ({why}); run `sudo loginctl enable-linger {user}` on the server, then `{up}`"
        ),
        Lacking::Manager(why) => format!(
            "warning: the systemd user manager of {user} does not answer ({why}); install \
             libpam-systemd on the server, then run `{up}`"
        ),
    });
    let again = context.command("driver -d");
    print::note(match at_boot {
        Ok(()) => format!(
            "the driver runs in the background, and an @reboot line in the crontab starts it at \
             boot. Nothing restarts it after a crash; `{again}` does"
        ),
        Err(error) if error.kind() == io::ErrorKind::NotFound => format!(
            "the driver runs in the background. The server has no cron either, so nothing starts \
             it after a crash or a reboot; `{again}` does"
        ),
        Err(error) => format!(
            "the driver runs in the background. Nothing starts it after a crash or a reboot, \
             because crontab is not usable either ({error}); `{again}` does"
        ),
    });
}

/// Starts the service's binary as a background driver, and checks that it stays up for `settle`.
pub(super) async fn start_in_background(
    service: &Service<'_>,
    settle: Duration,
) -> Result<u32, Failure> {
    let Service { context, manager, .. } = service;
    let mut command = Command::new(service.path(CURRENT));
    command.args(["driver", "-d", "--json"]).arg(&context.file);
    command.arg("--state-dir").arg(context.paths.dir()).stdin(Stdio::null()).kill_on_drop(true);
    let failure = |why: &str| {
        Failure::new(Exit::Unavailable, format!("the driver did not start: {why}"))
            .hint(manager.log_command(context))
    };
    let done = command.output().await.map_err(|error| failure(&error.to_string()))?;
    let json = |bytes| serde_json::from_slice::<serde_json::Value>(bytes).unwrap_or_default();
    let Some(pid) = json(&done.stdout).get("pid").and_then(serde_json::Value::as_u64) else {
        let (error, status) = (json(&done.stderr), done.status.to_string());
        return Err(failure(
            error.pointer("/error/message").and_then(|it| it.as_str()).unwrap_or(&status),
        ));
    };
    tokio::time::sleep(settle).await;
    if BackgroundDriver::find(&context.paths).is_none() || !answers(context).await? {
        return Err(failure("it exited right away"));
    }
    Ok(u32::try_from(pid).unwrap_or_default())
}
