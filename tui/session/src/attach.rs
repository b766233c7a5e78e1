//! Provides a driver for the duration of a verb: the running one, or an embedded one.

use std::time::Duration;

use checkpoint::store::StoreError;
use driver_client::DriverClient;
use driver_controller::StartMode;
use driver_event_loop::{DriveError, Ended};
use driver_mailbox::{handle::Handle, message::StopReason};
use driver_protocol::{DriftView, Refusal, RefusalKind};
use driver_runtime::Driver;
use executor_util::task;
use tokio::task::{JoinError, JoinHandle};

use super::context::Context;
use crate::output::{
    exit::{Exit, Failure, chain},
    print,
};

/// A client for the driver, and the driver itself if it is embedded.
pub struct Session {
    pub link: DriverClient,
    pub own: OwnDriver,
}

/// The embedded driver, if there is one.
pub struct OwnDriver(Option<Running>);

struct Running {
    handle: Handle,
    is_in_etcd: bool,
    task: JoinHandle<Result<Ended, DriveError>>,
}

impl Session {
    /// Connects to the running driver, or starts an embedded one.
    pub async fn open(
        context: &Context,
        begin: StartMode,
        pace: Duration,
    ) -> Result<Self, Failure> {
        if let Some(launcher) = &context.launcher {
            let link = Box::pin(launcher.connect(context, begin, pace)).await?;
            return Ok(Self { link, own: OwnDriver(None) });
        }
        if let Some(link) = context.attached().await? {
            return Ok(Self { link, own: OwnDriver(None) });
        }
        Ok(Self::embed(context, context.take(begin, pace)?.temporary()))
    }

    /// Starts the embedded driver of a console. It reports edits of the file, and applies none.
    pub fn of_viewer(context: &Context, begin: StartMode, pace: Duration) -> Result<Self, Failure> {
        let driver = context.watching(context.take(begin, pace)?);
        Ok(Self::embed(context, driver.asking_before_reloads()))
    }

    fn embed(context: &Context, driver: Driver) -> Self {
        let handle = driver.handle();
        let task = task::spawn(driver.run());
        let link = DriverClient::Embedded(handle.clone());
        let running = Running { handle, is_in_etcd: context.is_in_etcd(), task };
        Self { link, own: OwnDriver(Some(running)) }
    }

    /// True if the driver is embedded, and so exits with this verb.
    pub const fn is_own(&self) -> bool {
        self.own.0.is_some()
    }

    /// Shuts the embedded driver down gracefully. Any other driver keeps running.
    pub async fn close(self, reason: StopReason) -> Result<Option<Ended>, Failure> {
        let Some(own) = self.own.0 else { return Ok(None) };
        own.handle.stop(reason);
        let ended = own.task.await.map_err(|error| crashed(&error))?;
        if let Some(problem) = own.handle.trace_export().and_then(|view| view.problem) {
            print::note(format!("warning: cannot export traces: {problem}"));
        }
        let undelivered = own.handle.published().borrow().notify_warnings.clone();
        for DriftView { subject, found, .. } in undelivered {
            print::note(format!(
                "warning: cannot deliver to {subject} ({found}); the next driver tries again"
            ));
        }
        ended.map(Some).map_err(|error| stopped(error, own.is_in_etcd))
    }
}

impl OwnDriver {
    /// Resolves when the embedded driver exits unexpectedly, and never if there is none.
    pub async fn failed(&mut self) -> Failure {
        let Some(own) = &mut self.0 else { return std::future::pending().await };
        let (ended, is_in_etcd) = ((&mut own.task).await, own.is_in_etcd);
        self.0 = None;
        match ended {
            Ok(Err(error)) => stopped(error, is_in_etcd),
            Ok(Ok(_)) => Failure::new(Exit::Unavailable, "the driver has stopped"),
            Err(error) => crashed(&error),
        }
    }
}

/// etcd may have stored a commit that failed, and another driver then carries it out.
fn stopped(error: DriveError, is_in_etcd: bool) -> Failure {
    if !is_in_etcd {
        return error.into();
    }
    let DriveError::Journal(cause) = &error;
    let cause = if matches!(cause, StoreError::Fenced { .. }) {
        "this command has lost the lead".to_owned()
    } else {
        format!("the journal failed: {}", chain(cause))
    };
    Refusal::outcome_unknown(RefusalKind::Unavailable, &cause).into()
}

fn crashed(error: &JoinError) -> Failure {
    Failure::new(Exit::Internal, format!("the driver crashed: {error}"))
}
