//! How long an orphan has been listed. This is not journaled, so each driver counts for itself.

use crate::time::Timestamp;

/// The listings that have shown one orphan.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Sighting {
    /// The time of the first one.
    pub(crate) since: Timestamp,
    /// The times of the first and the latest complete one.
    pub(crate) listed: Option<(Timestamp, Timestamp)>,
}
