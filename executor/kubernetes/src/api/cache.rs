//! The Pods of the run, kept current by one watch.
//!
//! The cache may lag. It wakes those who wait for a Pod, and is never taken as proof of absence.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use executor_util::{mutex::locked, task};
use serde::Deserialize;
use tokio::{
    sync::{Notify, watch},
    task::AbortHandle,
    time::{sleep, timeout},
};

use super::{
    client::{Api, PODS},
    error::ApiError,
    objects::Pod,
};

/// The server sends a bookmark every minute, so a watch that is silent for this long is dead.
const SILENCE_MAX: Duration = Duration::from_secs(150);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The Pods of one slot.
#[derive(Clone, Default)]
pub(crate) struct SlotPods {
    pub(crate) live: Vec<Arc<Pod>>,
    /// The last state of the Pod that was deleted last.
    pub(crate) deleted: Option<Arc<Pod>>,
}

impl SlotPods {
    pub(crate) fn find(&self, uid: &str) -> Option<Arc<Pod>> {
        self.live.iter().find(|pod| pod.metadata.uid == uid).cloned()
    }

    pub(crate) fn named(&self, name: &str) -> Option<Arc<Pod>> {
        self.live.iter().find(|pod| pod.metadata.name == name).cloned()
    }

    fn remove(&mut self, uid: &str) {
        self.live.retain(|pod| pod.metadata.uid != uid);
    }
}

#[derive(Default)]
pub(crate) struct PodCache {
    store: Arc<Store>,
    task: OnceLock<AbortHandle>,
}

#[derive(Default)]
struct Store {
    /// By the label of the slot.
    slots: Mutex<BTreeMap<String, watch::Sender<SlotPods>>>,
    /// The result of the last listing.
    listed: watch::Sender<Option<Result<(), ApiError>>>,
    troubles_changed: Arc<Notify>,
}

#[derive(Deserialize)]
#[serde(tag = "type", content = "object", rename_all = "UPPERCASE")]
enum Event {
    Added(Pod),
    Modified(Pod),
    Deleted(Pod),
    Bookmark(Pod),
    /// Usually 410: the version is too old.
    Error(serde::de::IgnoredAny),
}

impl PodCache {
    /// Starts the watch, unless it has been started.
    pub(crate) fn start(&self, api: &Arc<Api>, selector: impl FnOnce() -> String) {
        self.task.get_or_init(|| {
            let (store, api, selector) = (Arc::clone(&self.store), Arc::clone(api), selector());
            task::spawn(async move { store.follow(&api, &selector).await }).abort_handle()
        });
    }

    /// Waits for the first listing. Fails if the last one failed.
    pub(crate) async fn listed(&self) -> Result<(), ApiError> {
        let mut results = self.store.listed.subscribe();
        let result = results.wait_for(Option::is_some).await;
        result.ok().and_then(|result| result.clone()).unwrap_or(Ok(()))
    }

    pub(crate) fn slot(&self, slot: &str) -> watch::Receiver<SlotPods> {
        locked(&self.store.slots).entry(slot.to_owned()).or_default().subscribe()
    }

    pub(crate) fn any(&self, holds: impl Fn(&Pod) -> bool) -> bool {
        locked(&self.store.slots)
            .values()
            .any(|slot| slot.borrow().live.iter().any(|pod| holds(pod)))
    }

    pub(crate) fn matching(&self, is_wanted: impl Fn(&Pod) -> bool) -> Vec<Arc<Pod>> {
        let mut found = Vec::new();
        for slot in locked(&self.store.slots).values() {
            found.extend(slot.borrow().live.iter().filter(|pod| is_wanted(pod)).cloned());
        }
        found
    }

    /// Is notified when [`Pod::trouble`] changes for a Pod, or a Pod is gone.
    pub(crate) fn troubles_changed(&self) -> Arc<Notify> {
        Arc::clone(&self.store.troubles_changed)
    }

    pub(crate) fn forget(&self, slot: &str) {
        let mut slots = locked(&self.store.slots);
        if slots.get(slot).is_some_and(|it| it.is_closed() && it.borrow().live.is_empty()) {
            slots.remove(slot);
        }
    }
}

impl Drop for PodCache {
    fn drop(&mut self) {
        self.task.get().inspect(|task| task.abort());
    }
}

impl Store {
    async fn follow(&self, api: &Api, selector: &str) {
        loop {
            match api.list(PODS, selector).await {
                Ok((pods, mut version)) => {
                    self.replace(pods);
                    self.listed.send_replace(Some(Ok(())));
                    while self.watch(api, selector, &mut version).await.is_some() {
                        sleep(RETRY_PAUSE).await;
                    }
                }
                Err(error) => drop(self.listed.send_replace(Some(Err(error)))),
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Applies the events after `version`. Returns `None` if the Pods must be listed again.
    async fn watch(&self, api: &Api, selector: &str, version: &mut String) -> Option<()> {
        let query = format!("watch=1&allowWatchBookmarks=1&resourceVersion={version}");
        let mut lines =
            api.lines(&format!("{PODS}?labelSelector={selector}&{query}")).await.ok()?;
        while let Some(line) = timeout(SILENCE_MAX, lines.next()).await.ok()?.ok()? {
            let (pod, is_deleted) = match serde_json::from_slice(&line).ok()? {
                Event::Added(pod) | Event::Modified(pod) => (pod, false),
                Event::Deleted(pod) => (pod, true),
                Event::Bookmark(pod) => {
                    *version = pod.metadata.resource_version;
                    continue;
                }
                Event::Error(_) => return None,
            };
            version.clone_from(&pod.metadata.resource_version);
            self.update(pod, is_deleted);
        }
        Some(())
    }

    fn update(&self, mut pod: Pod, is_deleted: bool) {
        let mut slots = locked(&self.slots);
        slots.entry(pod.metadata.labels.slot.clone()).or_default().send_modify(|slot| {
            let old = slot.find(&pod.metadata.uid);
            pod.earlier_restarts = old.as_ref().map_or(0, |old| old.earlier_restarts);
            let pod = Arc::new(pod);

            if is_deleted || old.and_then(|old| old.trouble()) != pod.trouble() {
                self.troubles_changed.notify_one();
            }
            slot.remove(&pod.metadata.uid);
            if is_deleted {
                slot.deleted = Some(pod);
            } else {
                slot.live.push(pod);
            }
        });
    }

    fn replace(&self, pods: Vec<Pod>) {
        let mut by_slot: BTreeMap<String, Vec<Arc<Pod>>> = BTreeMap::new();
        for mut pod in pods {
            pod.earlier_restarts = pod.restarts();
            by_slot.entry(pod.metadata.labels.slot.clone()).or_default().push(Arc::new(pod));
        }
        let mut slots = locked(&self.slots);
        for name in by_slot.keys() {
            slots.entry(name.clone()).or_default();
        }
        for (name, slot) in slots.iter() {
            slot.send_modify(|slot| slot.live = by_slot.remove(name).unwrap_or_default());
        }
        self.troubles_changed.notify_one();
    }
}
