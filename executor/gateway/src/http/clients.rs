//! The connections of visitors, and the limits on them.
//!
//! A connection has no timer. One sweep closes those that are idle for too long, and the longest-idle
//! ones are also closed when the file descriptors run out.

use std::{
    io,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use executor_proxy::parts::log;
use executor_util::mutex::locked;
use rustix::{
    io::Errno,
    process::{Resource, getrlimit},
};
use tokio::sync::Notify;

/// The largest head of a request.
pub(super) const HEAD_MAX: usize = 64 * 1024;
/// The most headers of a message.
pub(super) const HEADERS_MAX: usize = 500;
/// Descriptors that are kept free for listeners, the control socket and files.
const SPARE_FILES: u64 = 32;
/// A connection that was used within this many milliseconds is not closed to make room.
const RECENT_MS: u64 = 500;
/// How long a shortage of descriptors is reported.
const REPORTED_FOR: Duration = Duration::from_mins(5);
/// Stands for no time in an [`Activity`].
const NEVER: u64 = u64::MAX;

/// The limits that tests lower.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    /// How long a connection stays open between requests. A balancer must be the one to close it, or
    /// its next request may meet our close. Cloudflare keeps one for 15 minutes, and Google for 10.
    pub(super) idle: Duration,
    /// How long a client may take for a head, or pause in sending or reading a body.
    pub(super) pause: Duration,
    /// The bytes that all buffered bodies together may have on disk.
    pub(super) disk: u64,
}

pub(crate) struct Clients {
    pub(super) limits: Limits,
    /// The part of [`Limits::disk`] that is in use.
    pub(super) spooled: Arc<AtomicU64>,
    all: Mutex<Vec<Weak<Activity>>>,
    began: Instant,
    /// The milliseconds from `began` to the last sweep. It is cheaper to read than the clock.
    now: Arc<AtomicU64>,
    /// The number of connections that leaves each a second descriptor for its node.
    capacity: AtomicUsize,
    ran_out_at: Mutex<Option<Instant>>,
}

/// The use of one connection. Times are those of [`Clients::now`].
pub(super) struct Activity {
    now: Arc<AtomicU64>,
    requests: AtomicUsize,
    used_at: AtomicU64,
    /// The start of the wait for a complete head.
    awaited_since: AtomicU64,
    is_closing: AtomicBool,
    /// The first notification asks the connection to close, and the second ends it.
    pub(super) close: Notify,
}

impl Default for Limits {
    fn default() -> Self {
        Self { idle: Duration::from_mins(16), pause: Duration::from_mins(1), disk: 1 << 30 }
    }
}

impl Default for Clients {
    fn default() -> Self {
        Self::new(Limits::default())
    }
}

fn capacity() -> usize {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    usize::try_from(files.saturating_sub(SPARE_FILES) / 2).unwrap_or(usize::MAX).max(1)
}

fn millis(length: Duration) -> u64 {
    u64::try_from(length.as_millis()).unwrap_or(u64::MAX)
}

impl Clients {
    pub(crate) fn new(limits: Limits) -> Self {
        Self {
            limits,
            spooled: Arc::default(),
            all: Mutex::default(),
            began: Instant::now(),
            now: Arc::default(),
            capacity: capacity().into(),
            ran_out_at: Mutex::default(),
        }
    }

    pub(super) fn add(&self) -> Arc<Activity> {
        let activity = Arc::new(Activity {
            now: Arc::clone(&self.now),
            requests: AtomicUsize::new(0),
            used_at: self.now.load(Relaxed).into(),
            awaited_since: NEVER.into(),
            is_closing: AtomicBool::new(false),
            close: Notify::new(),
        });
        locked(&self.all).push(Arc::downgrade(&activity));
        activity
    }

    pub(crate) fn capacity(&self) -> usize {
        self.capacity.load(Relaxed)
    }

    /// Advances the time, and returns it with the connections that have no request in progress.
    fn idle(&self) -> (u64, Vec<Arc<Activity>>) {
        let now = millis(self.began.elapsed());
        self.now.store(now, Relaxed);
        let mut all = locked(&self.all);
        all.retain(|activity| activity.strong_count() > 0);
        let open = all.iter().filter_map(Weak::upgrade);
        (now, open.filter(|activity| activity.requests.load(Relaxed) == 0).collect())
    }

    /// Closes the connections that are past a limit. Call it several times a second. A gateway that is
    /// replaced keeps idle ones only briefly, so that it can exit.
    pub(crate) fn sweep(&self, is_replaced: bool) {
        self.capacity.store(capacity(), Relaxed);
        let (now, idle) = self.idle();
        let pause = millis(self.limits.pause);
        for activity in idle {
            // The end of its last response may still be on the way to a slow client.
            let is_ending = is_replaced || activity.is_closing.load(Relaxed);
            let limit = if is_ending { pause } else { millis(self.limits.idle) };
            if now.saturating_sub(activity.used_at.load(Relaxed)) > limit
                || now.saturating_sub(activity.awaited_since.load(Relaxed)) > pause
            {
                activity.ask_to_close();
            }
        }
    }

    /// Makes room if `error` says that the descriptors have run out.
    pub(crate) fn note_error(&self, error: &io::Error) {
        if matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE)) {
            self.make_room();
        }
    }

    /// Closes the longest-idle quarter of the idle connections.
    pub(crate) fn make_room(&self) {
        let before = locked(&self.ran_out_at).replace(Instant::now());
        if before.is_none_or(|at| at.elapsed() > REPORTED_FOR) {
            log(format_args!("out of file descriptors; closing idle connections"));
        }
        let (now, mut idle) = self.idle();
        idle.retain(|activity| activity.used_at.load(Relaxed) + RECENT_MS <= now);
        idle.sort_by_cached_key(|activity| activity.used_at.load(Relaxed));
        for activity in idle.iter().take(idle.len().div_ceil(4)) {
            activity.ask_to_close();
        }
    }

    /// The capacity, if the descriptors have run out recently.
    pub(crate) fn shortage(&self) -> Option<usize> {
        let at = (*locked(&self.ran_out_at))?;
        (at.elapsed() < REPORTED_FOR).then(|| self.capacity())
    }
}

impl Activity {
    /// Starts the time for a head, unless it is running.
    pub(super) fn await_head(&self) {
        self.awaited_since.fetch_min(self.now.load(Relaxed), Relaxed);
    }

    pub(super) fn touch(&self) {
        self.awaited_since.store(NEVER, Relaxed);
        self.used_at.store(self.now.load(Relaxed), Relaxed);
    }

    pub(super) fn begin_request(&self) {
        self.requests.fetch_add(1, Relaxed);
    }

    pub(super) fn end_request(&self) {
        self.touch();
        self.requests.fetch_sub(1, Relaxed);
    }

    fn ask_to_close(&self) {
        self.touch();
        self.is_closing.store(true, Relaxed);
        self.close.notify_one();
    }
}
