//! Requests the URL of `notify.heartbeat` for as long as the event loop supervises the run.

use std::time::Duration;

use reconciler_core::redact::Redacted;
use tokio::{
    sync::watch,
    time::{Instant, sleep_until},
};

use crate::worker::{Control, Worker};

const PERIOD: Duration = Duration::from_mins(1);
const RETRY: Duration = Duration::from_secs(10);
/// An event loop that has not shown itself for this long is stuck, or cannot write its journal.
const SILENCE_MAX: Duration = Duration::from_secs(15);

/// `alive` has the time of the event loop's last step.
pub(crate) async fn run(
    worker: Worker,
    mut control: watch::Receiver<Control>,
    mut alive: watch::Receiver<Option<Instant>>,
) {
    let mut known = None;
    let mut due = Instant::now();
    loop {
        let Control { settings, is_closing, .. } = control.borrow_and_update().clone();
        if is_closing {
            return;
        }
        let webhook = settings.and_then(|settings| settings.heartbeat);
        if webhook != known {
            known = webhook;
            due = Instant::now();
            worker.report(None);
        }
        let is_due = async {
            sleep_until(due).await;
            alive.wait_for(|at| at.is_some_and(|at| at.elapsed() < SILENCE_MAX)).await.is_ok()
        };
        let has_driver = tokio::select! {
            changed = control.changed() => if changed.is_ok() { continue } else { false },
            has_driver = is_due, if known.is_some() => has_driver,
        };
        let (true, Some(webhook)) = (has_driver, &known) else { return };
        let began = Instant::now();
        let result = worker.sender.beat(webhook).await;
        due = began + if result.is_ok() { PERIOD } else { RETRY };
        worker.report(result.err().map(|why| Redacted::new(&why).to_string()));
    }
}
