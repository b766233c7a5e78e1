//! Decides when a silent connection is closed.

use std::time::Duration;

/// How long an HTTP connection may be silent after one side has closed it. A client that closes
/// before its response has nearly always left.
const HALF_CLOSED_HTTP: Duration = Duration::from_secs(10);
/// How long a connection with nothing in progress may be silent while others wait for a descriptor.
const WHEN_FULL: Duration = Duration::from_secs(1);

/// The state of a connection in which nothing has been sent for a while.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Silence {
    pub(super) length: Duration,
    pub(super) is_http: bool,
    pub(super) is_half_closed: bool,
    /// True if the client has not sent a complete request since the last response.
    pub(super) is_between_requests: bool,
}

impl Silence {
    /// True if the connection is to be closed. `is_full` is true while others wait to be accepted.
    pub(super) fn is_too_long(self, idle_timeout: Option<Duration>, is_full: bool) -> bool {
        let is_spare = self.is_half_closed || self.is_between_requests;
        let limits = [
            idle_timeout,
            (self.is_half_closed && self.is_http).then_some(HALF_CLOSED_HTTP),
            (is_full && is_spare).then_some(WHEN_FULL),
        ];
        limits.into_iter().flatten().any(|limit| self.length >= limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_in_use_is_closed_only_by_its_idle_timeout() {
        let hour = Duration::from_hours(1);
        for is_http in [false, true] {
            let waiting = Silence { length: hour, is_http, ..Silence::default() };
            assert!(!waiting.is_too_long(None, true));
            assert!(!waiting.is_too_long(Some(hour * 2), true));
            assert!(waiting.is_too_long(Some(hour), false));
        }
    }

    #[test]
    fn a_half_closed_connection_of_another_protocol_goes_only_if_others_wait() {
        let other =
            Silence { length: HALF_CLOSED_HTTP, is_half_closed: true, ..Silence::default() };
        assert!(!other.is_too_long(None, false));
        assert!(other.is_too_long(None, true));
        assert!(Silence { is_http: true, ..other }.is_too_long(None, false));
        assert!(!Silence { is_http: true, length: WHEN_FULL, ..other }.is_too_long(None, false));
    }

    #[test]
    fn a_keep_alive_connection_goes_only_if_others_wait() {
        let length = Duration::from_hours(1);
        let kept =
            Silence { length, is_http: true, is_between_requests: true, ..Silence::default() };
        assert!(!kept.is_too_long(None, false));
        assert!(kept.is_too_long(None, true));
    }
}
