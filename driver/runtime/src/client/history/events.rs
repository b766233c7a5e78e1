//! Reads events from a cursor without a driver.

use checkpoint::{local::paths::StatePaths, read_journal, store::OpenError};
use driver_controller::past::cursor::{Cursor, START};
use driver_protocol::{EventsView, Refusal, RefusalKind, refusal::refuse};
use reconciler_core::id::Uuid;

/// Returns up to `limit` events of the run `run` after `cursor`, as `GET /v1/events` does.
///
/// The cursor is that of an earlier page, `start` for the oldest event that is kept, or `end` for
/// the events that are still to come.
///
/// # Errors
/// Fails if the cursor is not one of this run, or the journal exists and cannot be read.
pub fn events_after(
    paths: &StatePaths,
    run: Uuid,
    cursor: &str,
    limit: u32,
) -> Result<EventsView, Refusal> {
    let after = Cursor::parse(cursor, run)?;
    let page = match read_journal(paths.dir()) {
        Err(OpenError::Missing { .. }) => {
            let gap = matches!(after, Cursor::After { seq: 1.., .. });
            let gap = gap.then(|| "the run has no journal any more".to_owned());
            Ok(EventsView { events: Vec::new(), cursor: START.to_owned(), more: false, gap })
        }
        reader => reader.and_then(|reader| after.page(&*reader, limit, run)),
    };
    page.map_err(|error| refuse(RefusalKind::Journal, error.to_string()))
}
