//! Reports the progress of the image pulls, uploads and setups that a change waits for.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use driver_client::DriverClient;
use executor_plugin::{Preparing, PullProgress, Stage};
use executor_util::upload::Progress;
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
            let key = pull.preparing.as_ref().map_or(pull.image, subject);
            if printed.get(&key).is_none_or(is_due) {
                print::note(&text);
                printed.insert(key, (text, Instant::now()));
            }
        }
    }
}

/// Prints the state of an upload of the binary that this process makes.
pub fn report_upload(Progress { host, sent, total }: Progress<'_>) {
    let (sent, total) = (megabytes(sent), megabytes(total));
    print::note(format!("uploading Levelhead to {host}: {sent} of {total} MB"));
}

fn subject(Preparing { group, host, .. }: &Preparing) -> String {
    host.as_ref().map_or_else(|| group.to_string(), |host| format!("{group} on {host}"))
}

fn megabytes(bytes: u64) -> String {
    format!("{}.{}", bytes / MEGABYTE, bytes % MEGABYTE * 10 / MEGABYTE)
}

fn describe(pull: &PullProgress) -> String {
    if let Some(preparing) = &pull.preparing {
        let subject = subject(preparing);
        return match preparing.stage {
            Stage::Sending { done, total } => {
                format!("{subject}: sent {} of {} MB", megabytes(done), megabytes(total))
            }
            Stage::Unpacking => format!("{subject}: preparing the code"),
            Stage::Setup => format!("{subject}: running the setup"),
        };
    }
    let image: String = pull.image.chars().filter(|c| shows(*c)).collect();
    if pull.layers == 0 {
        return format!("pulling {image}");
    }
    let (done, all) = (megabytes(pull.bytes_done), megabytes(pull.bytes));
    format!("pulling {image}: {} of {} layers, {done} of {all} MB", pull.layers_done, pull.layers)
}
