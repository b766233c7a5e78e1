//! Lets deploys take turns.
//!
//! The driver refuses a deploy while another one is preparing or running a migration. Before it asks
//! the driver, `up` may replace the server's files or renew that driver, so it also takes a lock.

use std::{
    fs::{self, File},
    io::Write,
    time::Duration,
};

use driver_protocol::{Edit, history::Deploying, query};
use executor_util::lock_file;
use tui_session::{
    context::who,
    output::{exit::Failure, print},
    signals::{StopSignals, exit_of},
};

use super::request::ChangeRequest;

const LOCK: &str = "deploy.lock";
const POLL_PERIOD: Duration = Duration::from_millis(250);

/// One command's place among the deploys of a run.
#[derive(Default)]
pub(super) struct Turn {
    lock: Option<File>,
    /// The last reason for waiting that was printed.
    said: Option<String>,
    /// Set once the command has handled signals, which then no longer end it by themselves.
    pub(super) stops: Option<StopSignals>,
}

impl Turn {
    /// If `edit` applies the file or variables, waits until no other deploy is preparing or running a migration.
    pub(super) async fn take(
        &mut self,
        request: &ChangeRequest<'_>,
        edit: &mut Edit,
    ) -> Result<(), Failure> {
        while edit.release_note().is_some() {
            let holder = self.try_lock(request);
            let answer =
                request.context.query_driver(async |link| link.query(query::Features).await);
            let answer =
                request.deadline.wait(&request.context.waiting_for("a plan"), answer).await??;
            // A driver that cannot answer fails the plan, with a better message.
            match (answer.and_then(|features| features.ok()?.deploying), holder) {
                (Some(deploying), _) => self.wait_for(request, &deploying).await?,
                (None, Some(holder)) => {
                    self.wait(request, format!("{holder} is starting a deploy")).await?;
                }
                (None, None) => break,
            }
            yield_to_newer(edit);
        }
        tui_server::restore_images();
        Ok(())
    }

    /// Lets the next deploy go on.
    pub(super) fn release(&mut self) {
        self.lock = None;
    }

    pub(super) async fn wait_for(
        &mut self,
        request: &ChangeRequest<'_>,
        deploying: &Deploying,
    ) -> Result<(), Failure> {
        let advice = if let Some(host) = &deploying.unreachable_host {
            let forget = request.context.command(&format!("host forget {host}"));
            format!("; if that host is gone for good, run `{forget}`")
        } else if let Some(job) = &deploying.migration {
            let stop = request.context.command(&format!("stop {job}"));
            format!("; if it hangs, `{stop}` ends it")
        } else {
            String::new()
        };
        self.wait(request, format!("{deploying}{advice}")).await
    }

    async fn wait(&mut self, request: &ChangeRequest<'_>, reason: String) -> Result<(), Failure> {
        if request.deadline.is_over() {
            let over =
                request.deadline.over("this deploy did not get its turn, and changed nothing");
            return Err(Failure { details: vec![reason], ..over });
        }
        if self.said.as_ref() != Some(&reason) {
            print::note(format!("waiting: {reason}"));
            self.said = Some(reason);
        }
        let pause = tokio::time::sleep(POLL_PERIOD);
        let Some(stops) = &mut self.stops else {
            pause.await;
            return Ok(());
        };
        tokio::select! {
            () = pause => Ok(()),
            reason = stops.requested() => Err(Failure::new(exit_of(reason), "interrupted; nothing was changed")),
        }
    }

    /// Returns the person who has the lock instead. A new run has no directory to lock yet.
    fn try_lock(&mut self, request: &ChangeRequest<'_>) -> Option<String> {
        if self.lock.is_some() || request.context.remote.is_some() {
            return None;
        }
        let path = request.context.paths.dir().join(LOCK);
        match lock_file::try_lock(&path) {
            Ok(Some(mut lock)) => {
                if let Err(error) = lock.set_len(0).and_then(|()| lock.write_all(who().as_bytes()))
                {
                    tracing::debug!(%error, "cannot write a name into the deploy's lock");
                }
                self.lock = Some(lock);
                None
            }
            Ok(None) => {
                let name = fs::read_to_string(path).unwrap_or_default();
                Some(name.strip_prefix("op:").unwrap_or("another command").to_owned())
            }
            Err(error) => {
                tracing::debug!(%error, "deploying without the lock");
                None
            }
        }
    }
}

/// Has the driver refuse `edit` if the live release has a newer commit. Its author has not seen that one.
pub(super) fn yield_to_newer(edit: &mut Edit) {
    if let Edit::File { shape, .. } = edit {
        let mut origin = shape.origin().clone();
        origin.options.release.known_release = Some(0);
        **shape = shape.with_origin(origin);
    }
}
