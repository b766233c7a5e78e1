//! Finds the code of a refusal from a driver that sends none.

use checkpoint::etcd::Member;

use crate::{RefusalCode, RefusalKind, released::Refusal};

/// Only the codes that a client acts on are recognised. The kind is checked too, because other
/// messages quote the user's text.
pub(crate) fn code(refusal: &Refusal, leader: Option<Box<Member>>) -> RefusalCode {
    match (refusal.kind, refusal.message.as_str()) {
        (RefusalKind::Unavailable, message) if message.starts_with("not the leader") => {
            RefusalCode::NotLeader { leader }
        }
        (RefusalKind::Unavailable, message) if message.starts_with("the driver has stopped") => {
            RefusalCode::DriverStopped
        }
        // The words of release 0.1.
        (RefusalKind::Invalid, "there is no such call") => RefusalCode::NoRoute,
        (RefusalKind::Invalid, message) if message.starts_with("no such") => RefusalCode::NoRoute,
        _ => RefusalCode::Other,
    }
}
