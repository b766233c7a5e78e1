//! The side of the driver: answers `up`, and says when to restart.

use std::{
    fs::{self, Permissions},
    io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
    time::Duration,
};

use driver_config::{ProviderSupport, Startup};
use driver_controller::StartMode;
use driver_mailbox::handle::Handle;
use driver_protocol::{Refusal, RefusalKind, refusal::refuse};
use reconciler_core::{drift::Severity, id::Fence};
use tokio::net::{UnixListener, UnixStream};

use super::{
    lock,
    restart::{Handover, Restart, Stage},
    variables::Variables,
    wire::{self, Differences, Inheritance, Reply, Request, SOCKET},
};
use crate::{context::Context, logging, saved::Saved};

/// How long a client may take to send its request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval at which a driver that waits for a plan checks that its command still runs.
const CHECK_PERIOD: Duration = Duration::from_millis(200);

/// The socket on which a driver is renewed.
pub struct Renewals<'a> {
    context: &'a Context,
    /// The listener, and the inode of its file.
    socket: Option<(UnixListener, u64)>,
    /// The absolute path that the file had when the driver started.
    file: PathBuf,
    is_background: bool,
}

impl<'a> Renewals<'a> {
    /// Starts to listen. The caller must hold the run's lock. A failure is only logged, because
    /// supervising the nodes matters more.
    pub fn listen(context: &'a Context, is_background: bool) -> Self {
        let socket = bind(context.paths.dir())
            .inspect_err(|error| tracing::warn!(%error, "`up` cannot renew this driver"));
        let file = driver_config::absolute_path(&context.file);
        Self { context, socket: socket.ok(), file, is_background }
    }

    /// Answers requests until the driver of `handle` has to restart.
    pub async fn until_restart(&self, handle: &Handle) -> Restart {
        let paths = &self.context.paths;
        // A unit on a server may have been started for a plan too.
        let mut awaits_plan = Handover::start_mode() == StartMode::Waiting
            || (!self.is_background && self.context.secret_values.is_some());
        let Some((listener, _)) = &self.socket else { return std::future::pending().await };
        loop {
            tokio::select! {
                accepted = listener.accept() => match accepted {
                    Ok((stream, _)) => if let Ok(Some(restart)) = self.answer(stream, handle).await {
                        return restart;
                    },
                    // There may be no descriptor left.
                    Err(_) => tokio::time::sleep(CHECK_PERIOD).await,
                },
                () = tokio::time::sleep(CHECK_PERIOD), if awaits_plan => {
                    awaits_plan = lock::is_held(paths) || lock::is_plan_due(paths);
                    if !awaits_plan && is_waiting(handle).await {
                        return self.resume();
                    }
                }
            }
        }
    }

    async fn answer(&self, mut stream: UnixStream, handle: &Handle) -> io::Result<Option<Restart>> {
        let request = tokio::time::timeout(REQUEST_TIMEOUT, wire::receive(&mut stream)).await??;
        let (reply, restart): (Reply, _) = match request {
            Request::Compare(new) => (Ok(self.compare(new).0), None),
            Request::Renew(new, fence) => match self.compare(new) {
                (found, _) if found.is_empty() => (Ok(found), None),
                (found, new) => match self.prepare(new, fence, handle) {
                    Ok(restart) => (Ok(found), Some(restart)),
                    Err(refusal) => (Err(refusal), None),
                },
            },
            Request::Resume => {
                (Ok(Differences::default()), is_waiting(handle).await.then(|| self.resume()))
            }
        };
        // The settings are saved by now, so the restart does not depend on the client.
        drop(wire::send(&mut stream, &reply).await);
        Ok(restart.map(|restart| restart.closing(stream)))
    }

    /// Returns the differences, and the parts of `new` that this driver would take.
    fn compare(&self, mut new: Inheritance) -> (Differences, Inheritance) {
        // A unit or a terminal may set a variable in order to override an env file.
        if !self.is_background {
            new.variables.unset.clear();
        }
        let has_moved = has_moved(&self.file, &new.file);
        if !has_moved {
            new.file.clone_from(&self.file);
        }
        let own = Saved::read(self.context.paths.dir()).map(|saved| saved.startup);
        let own = own.or_else(|| self.context.startup());
        let has_new_settings =
            new.has_new_access || own.is_none_or(|own| !self.serves(own, &new.startup));
        let mut variables = new.variables.differing();
        if let Some(own) = &self.context.secret_values {
            // The driver reads the secrets of nodes from the server's files when it needs them.
            let differing = new.secrets.differing(own);
            let needed = differing.filter(|secret| !new.node_secrets.contains(secret));
            variables.extend(needed.map(ToString::to_string));
        }
        (Differences { variables, has_moved, has_new_settings }, new)
    }

    fn serves(&self, own: Startup, new: &Startup) -> bool {
        let mut options = self.context.options(StartMode::Waiting, Duration::ZERO);
        options.providers = own.providers;
        ProviderSupport::new(&options.all_providers(), &options.catalogue).serves(&new.providers)
            && (&own.agents, own.parallelism) == (&new.agents, new.parallelism)
            && logging::files_kept(&own.retention) == logging::files_kept(&new.retention)
    }

    /// Saves the settings for the restart, unless the driver could not open its journal again.
    fn prepare(&self, new: Inheritance, fence: Fence, handle: &Handle) -> Result<Restart, Refusal> {
        let (dir, Inheritance { file, startup, mut variables, .. }) =
            (self.context.paths.dir(), new);
        let refused =
            |why: String| refuse(RefusalKind::Journal, format!("cannot renew the driver ({why})"));
        if startup.uuid != self.context.loaded.shape.uuid {
            let text = format!("{} belongs to another run", dir.display());
            return Err(refuse(RefusalKind::Forbidden, text));
        }
        let warning = handle.published().borrow().store_warning.clone();
        if let Some(outage) = warning.filter(|it| it.severity == Severity::Error) {
            return Err(refused(outage.found.clone()));
        }
        let search_path = variables.set.get("PATH").cloned().or_else(crate::saved::search_path);
        variables.keep_proven(&handle.reach().secrets);
        let restart = Restart::new(self.context, file, Stage::AwaitsPlan(fence), variables);
        let saved = restart.save_for_unit(&self.file, search_path.clone());
        saved
            .and_then(|()| Saved { startup, search_path }.write(dir))
            .map_err(|error| refused(error.to_string()))?;
        Ok(restart)
    }

    fn resume(&self) -> Restart {
        Restart::new(self.context, self.file.clone(), Stage::Resumes, Variables::default())
    }
}

impl Drop for Renewals<'_> {
    fn drop(&mut self) {
        let path = self.context.paths.dir().join(SOCKET);
        // The next driver may have replaced it already.
        let found = fs::symlink_metadata(&path).ok().map(|file| file.ino());
        if self.socket.as_ref().is_some_and(|(_, inode)| found == Some(*inode)) {
            drop(fs::remove_file(path));
        }
    }
}

fn bind(dir: &Path) -> io::Result<(UnixListener, u64)> {
    let address = wire::address(dir)?;
    // If the old socket is still there, binding reports it.
    drop(fs::remove_file(&address));
    // The directory has mode 0700, so other users cannot connect before the mode is set.
    let listener = UnixListener::bind(&address)?;
    fs::set_permissions(&address, Permissions::from_mode(0o600))?;
    Ok((listener, fs::symlink_metadata(&address)?.ino()))
}

/// True if no plan has been confirmed. After a ping, the snapshot includes every confirmation.
async fn is_waiting(handle: &Handle) -> bool {
    handle.ping().await.is_ok() && !handle.published().borrow().is_driving()
}

/// True if the file at `old` is gone, or relative paths start elsewhere for the one at `new`.
fn has_moved(old: &Path, new: &Path) -> bool {
    let dir = |file: &Path| file.parent()?.canonicalize().ok();
    old != new && (!old.exists() || dir(old) != dir(new))
}
