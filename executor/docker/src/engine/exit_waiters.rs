//! Tracks the watchers that wait for containers to exit.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use tokio::{
    sync::{Notify, Semaphore},
    task::AbortHandle,
};

/// Limits concurrent inspections when all watchers are woken at once.
const INSPECTIONS_MAX: usize = 16;

/// The watchers of a provider, by container id.
#[derive(Debug)]
pub(crate) struct ExitWaiters {
    /// The permits to inspect.
    pub(crate) inspections: Semaphore,
    all: Mutex<State>,
    listener: Mutex<Option<AbortHandle>>,
}

#[derive(Debug, Default)]
struct State {
    waiting: BTreeMap<String, Arc<Waiter>>,
    /// The containers that this provider is stopping or has stopped. Their events are ignored.
    muted: BTreeSet<String>,
}

/// The notification that the watchers of one container share.
#[derive(Debug, Default)]
pub(crate) struct Waiter {
    pub(crate) notify: Notify,
    is_gone: AtomicBool,
}

impl Waiter {
    /// True if this provider removed the container.
    pub(crate) fn is_gone(&self) -> bool {
        self.is_gone.load(Ordering::SeqCst)
    }
}

/// Ignores a container's events during a stop. If the stop fails, dropping this wakes its watchers.
pub(crate) struct MuteGuard<'a> {
    exit_waiters: &'a ExitWaiters,
    id: &'a str,
    is_kept: bool,
}

impl MuteGuard<'_> {
    /// Keeps ignoring the events, because the stop succeeded.
    pub(crate) fn keep(mut self) {
        self.is_kept = true;
    }
}

impl Drop for MuteGuard<'_> {
    fn drop(&mut self) {
        if !self.is_kept {
            self.exit_waiters.unmute(self.id);
        }
    }
}

impl Default for ExitWaiters {
    fn default() -> Self {
        Self {
            inspections: Semaphore::new(INSPECTIONS_MAX),
            all: Mutex::default(),
            listener: Mutex::default(),
        }
    }
}

impl ExitWaiters {
    /// Handles an event by waking the watchers of `id`, unless it is muted.
    pub(crate) fn handle_event(&self, id: &str) {
        let all = self.all();
        if let Some(waiter) = all.waiting.get(id).filter(|_| !all.muted.contains(id)) {
            waiter.notify.notify_waiters();
        }
    }

    /// Wakes the watchers of the containers that are not in `running`.
    pub(crate) fn wake_others(&self, running: &BTreeSet<&str>) {
        for (id, waiter) in &self.all().waiting {
            if !running.contains(id.as_str()) {
                waiter.notify.notify_waiters();
            }
        }
    }

    /// Wakes every watcher, so that each inspects its container.
    pub(crate) fn wake_all(&self) {
        self.wake_others(&BTreeSet::new());
    }

    /// Ignores the events of `id` while it is stopped.
    pub(crate) fn mute<'a>(&'a self, id: &'a str) -> MuteGuard<'a> {
        self.all().muted.insert(id.to_owned());
        MuteGuard { exit_waiters: self, id, is_kept: false }
    }

    /// Stops ignoring the events of `id`.
    pub(crate) fn unmute(&self, id: &str) {
        let mut all = self.all();
        if all.muted.remove(id)
            && let Some(waiter) = all.waiting.get(id)
        {
            waiter.notify.notify_waiters();
        }
    }

    /// Tells the watchers of `id` that it was removed, which saves them an inspection.
    pub(crate) fn removed(&self, id: &str) {
        let mut all = self.all();
        all.muted.remove(id);
        if let Some(waiter) = all.waiting.get(id) {
            waiter.is_gone.store(true, Ordering::SeqCst);
            waiter.notify.notify_waiters();
        }
    }

    /// True if the events of `id` are ignored.
    pub(crate) fn is_muted(&self, id: &str) -> bool {
        self.all().muted.contains(id)
    }

    /// True if `id` has a watcher.
    pub(crate) fn is_watched(&self, id: &str) -> bool {
        self.all().waiting.contains_key(id)
    }

    /// Closes the event stream.
    pub(crate) fn close(&self) {
        if let Some(listener) = self.lock_listener().take() {
            listener.abort();
        }
    }

    /// Registers a watcher of `id`.
    pub(crate) fn enter(&self, id: &str) -> Arc<Waiter> {
        Arc::clone(self.all().waiting.entry(id.to_owned()).or_default())
    }

    /// Unregisters a watcher of `id`.
    pub(crate) fn leave(&self, id: &str, mine: &Arc<Waiter>) {
        let mut all = self.all();
        // Only the map and this watcher hold a reference.
        if Arc::strong_count(mine) <= 2 {
            all.waiting.remove(id);
        }
    }

    fn all(&self) -> MutexGuard<'_, State> {
        self.all.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The task that follows the event stream, if there is one.
    pub(crate) fn lock_listener(&self) -> MutexGuard<'_, Option<AbortHandle>> {
        self.listener.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// True if `act` wakes a watcher of `id`.
    fn is_woken(exit_waiters: &ExitWaiters, id: &str, act: impl FnOnce(&ExitWaiters)) -> bool {
        let waiter = exit_waiters.enter(id);
        let mut woken = std::pin::pin!(waiter.notify.notified());
        woken.as_mut().enable();
        act(exit_waiters);
        woken.enable()
    }

    #[test]
    fn a_muted_container_wakes_no_watcher_unless_the_stop_fails() {
        let all = ExitWaiters::default();
        assert!(is_woken(&all, "a", |all| all.handle_event("a")));
        assert!(!is_woken(&all, "a", |all| all.handle_event("b")));
        let mute = all.mute("a");
        assert!(!is_woken(&all, "a", |all| all.handle_event("a")));
        assert!(is_woken(&all, "a", |_| drop(mute)), "the stop failed");
        assert!(is_woken(&all, "a", |all| all.handle_event("a")));
        all.mute("a").keep();
        assert!(all.is_muted("a") && !is_woken(&all, "a", |all| all.handle_event("a")));
        assert!(is_woken(&all, "a", ExitWaiters::wake_all), "listings catch missed events");
        assert!(is_woken(&all, "a", |all| all.unmute("a")));
        assert!(!all.is_muted("a"));
    }

    #[test]
    fn a_removed_container_is_gone_without_an_inspection() {
        let all = ExitWaiters::default();
        let waiter = all.enter("a");
        all.mute("a").keep();
        assert!(!waiter.is_gone());
        assert!(is_woken(&all, "a", |all| all.removed("a")) && waiter.is_gone());
        all.leave("a", &waiter);
        assert!(!all.is_muted("a") && all.all().waiting.is_empty());
    }
}
