//! Reports the uploads of the Levelhead binary to the person who waits for them.
//!
//! Any call to a host can begin an upload, so the receiver belongs to the process and not to a call.

use std::sync::OnceLock;

static RECEIVER: OnceLock<fn(Progress<'_>)> = OnceLock::new();

/// The state of one upload. The sizes are in bytes, after compression.
#[derive(Clone, Copy, Debug)]
pub struct Progress<'a> {
    pub host: &'a str,
    pub sent: u64,
    pub total: u64,
}

/// Passes all later reports to `receiver`. Only the first call has an effect.
pub fn report_to(receiver: fn(Progress<'_>)) {
    RECEIVER.get_or_init(|| receiver);
}

pub fn report(progress: Progress<'_>) {
    if let Some(receiver) = RECEIVER.get() {
        receiver(progress);
    }
}
