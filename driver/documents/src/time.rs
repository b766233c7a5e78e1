//! Converts between the system's times and the journal's.

use std::time::{Duration, SystemTime};

use reconciler_core::time::Timestamp;

pub(crate) fn now() -> Timestamp {
    stamp(SystemTime::now())
}

pub(crate) fn stamp(time: SystemTime) -> Timestamp {
    let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Timestamp::from_millis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

pub(crate) fn system(time: Timestamp) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_millis(time.as_millis())
}
