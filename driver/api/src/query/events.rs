//! Reads pages of events from the journal.

use std::time::Duration;

use checkpoint::{local::paths::StatePaths, read_journal, store::OpenError};
use driver_controller::past::cursor::{Cursor, START};
use driver_protocol::{EventsView, Refusal, RefusalKind, query::Events, refusal::refuse};
use reconciler_core::id::Uuid;
use tokio::time::{Instant, timeout_at};

use super::{answer::blocking, source::Source};
use crate::server::limits::{LONG_POLL_WAIT, PAGE_DEFAULT, page_size};

/// The polling interval while waiting for events. An event is published before its row is durable,
/// so a notification is not enough.
const SYNC_WAIT: Duration = Duration::from_millis(250);

pub(super) async fn read(query: Events, source: &impl Source) -> Result<EventsView, Refusal> {
    let run = source.uuid();
    let parse = |cursor: &str| Cursor::parse(cursor, run);
    let mut after = query.after.as_deref().map_or(Ok(Cursor::Newest), parse)?;
    let read = |after, limit| {
        let paths = source.paths().clone();
        blocking(move || page(&paths, run, &after, limit))
    };
    // The limit on the size of a page protects a driver.
    let Some(driver) = source.driver() else {
        return read(after, query.limit.unwrap_or(PAGE_DEFAULT)).await?;
    };
    let limit = page_size(query.limit)?;
    let deadline = Instant::now() + if query.wait { LONG_POLL_WAIT } else { Duration::ZERO };
    let mut published = driver.published();
    loop {
        published.borrow_and_update();
        let page = read(after, limit).await??;
        let gone = published.has_changed().is_err();
        if !page.events.is_empty() || page.gap.is_some() || gone || Instant::now() >= deadline {
            return Ok(page);
        }
        after = parse(&page.cursor)?;
        let again = deadline.min(Instant::now() + SYNC_WAIT);
        drop(timeout_at(again, published.changed()).await);
    }
}

/// Up to `limit` events of the run `run`. A run without a journal has none.
pub fn page(
    paths: &StatePaths,
    run: Uuid,
    after: &Cursor,
    limit: u32,
) -> Result<EventsView, Refusal> {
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
