//! Names for things that live briefly.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::{SystemTime, UNIX_EPOCH},
};

/// A name that no other call on this machine returns, and that is no prefix of another.
pub fn unique_name() -> String {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let nanos = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
    format!("{:x}-{:x}-{nanos:x}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed))
}
