//! Reports the progress of the image pulls that a change waits for.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use driver_runtime::DriverClient;
use executor_plugin::PullProgress;
use reconciler_core::redact::shows;
use tokio::time::{Instant, sleep};
use tui_session::output::print;

const POLL_EVERY: Duration = Duration::from_millis(500);
/// The shortest time between two lines about one image.
const REPORT_EVERY: Duration = Duration::from_secs(2);
const MEGABYTE: u64 = 1_000_000;

/// Prints a line when a pull begins, and again as it advances. Never returns.
pub(super) async fn report(link: &DriverClient) -> Infallible {
    let mut printed: BTreeMap<String, (String, Instant)> = BTreeMap::new();
    loop {
        sleep(POLL_EVERY).await;
        for pull in link.pulls().await.unwrap_or_default() {
            let text = describe(&pull);
            let is_due =
                |(last, at): &(String, Instant)| *last != text && at.elapsed() >= REPORT_EVERY;
            if printed.get(&pull.image).is_none_or(is_due) {
                print::note(&text);
                printed.insert(pull.image, (text, Instant::now()));
            }
        }
    }
}

fn describe(pull: &PullProgress) -> String {
    let image: String = pull.image.chars().filter(|c| shows(*c)).collect();
    if pull.layers == 0 {
        return format!("pulling {image}");
    }
    let megabytes =
        |bytes: u64| format!("{}.{}", bytes / MEGABYTE, bytes % MEGABYTE * 10 / MEGABYTE);
    let (done, all) = (megabytes(pull.bytes_done), megabytes(pull.bytes));
    format!("pulling {image}: {} of {} layers, {done} of {all} MB", pull.layers_done, pull.layers)
}
