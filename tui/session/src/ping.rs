//! Pings the driver, and diagnoses one that does not respond.

use std::time::Duration;

use checkpoint::local::paths::StatePaths;
use driver_api::{CallError, Client};
use driver_client::Offline;

use crate::output::{
    exit::{Exit, Failure},
    print,
};

/// A ping that takes longer than this is reported on stderr.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Waits for the driver to respond to a ping. The inner result is that of the ping.
///
/// # Errors
///
/// Fails without further waiting if the driver's process is suspended.
pub(crate) async fn answer(
    paths: &StatePaths,
    client: &Client,
) -> Result<Result<(), CallError>, Failure> {
    let mut answers = std::pin::pin!(client.answers());
    if let Ok(answer) = tokio::time::timeout(TIMEOUT, &mut answers).await {
        return Ok(answer);
    }
    match running_driver(paths)? {
        Some(pid) => print::note(format!("waiting for the driver, process {pid}, to answer")),
        None => print::note("waiting for the driver to answer"),
    }
    Ok(answers.await)
}

/// Awaits `request`, and pings the driver only if that is slow. A slow request alone does not show
/// that the driver is stuck.
///
/// # Errors
///
/// Fails without further waiting if the driver's process is suspended.
pub(crate) async fn if_slow<T>(
    paths: &StatePaths,
    client: &Client,
    request: impl Future<Output = T>,
) -> Result<T, Failure> {
    let mut request = std::pin::pin!(request);
    let ping = async {
        tokio::time::sleep(TIMEOUT).await;
        running_driver(paths)?;
        answer(paths, client).await
    };
    tokio::select! {
        response = &mut request => return Ok(response),
        pinged = ping => drop(pinged?),
    }
    Ok(request.await)
}

/// The driver's process, if it is known. Fails if it is suspended.
fn running_driver(paths: &StatePaths) -> Result<Option<u32>, Failure> {
    match driver_of(paths) {
        Some(pid) if is_stopped(pid) => {
            let text =
                format!("the driver of this run, process {pid}, is stopped and cannot respond");
            let hint = format!("resume it with `kill -CONT {pid}`");
            Err(Failure::new(Exit::Unavailable, text).hint(hint))
        }
        pid => Ok(pid),
    }
}

fn driver_of(paths: &StatePaths) -> Option<u32> {
    let recovery = Offline::open(paths).ok()?.recovery(true);
    recovery.owner.filter(|owner| owner.drives).map(|owner| owner.pid)
}

/// True if a local process is suspended, for example by `SIGSTOP` or a debugger.
pub fn is_stopped(pid: u32) -> bool {
    let pid = i32::try_from(pid).ok().and_then(rustix::process::Pid::from_raw);
    matches!(pid.map(executor_os::table::stat), Some(Ok(Some(stat))) if stat.stopped)
}
