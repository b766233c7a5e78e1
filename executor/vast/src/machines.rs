//! Finds the instances of attempts, and judges whether they can still run a workload.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::DirBuilder,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    sync::Mutex,
    time::{Duration, Instant},
};

use executor_kit::{
    fence_file::{FenceError, FenceFile},
    image_locks::Locks,
};
use executor_util::mutex::locked;
use reconciler_model::{id::Fence, redact::Redacted};

use super::{
    api::{Api, ApiError, Kind},
    avoided::Avoided,
    instance::{Instance, State},
    inventory::{self, Inventory},
    login::Login,
    market::Market,
    options::Options,
};

/// The age of a listing that still shows that an instance exists.
const PRESENCE_AGE: Duration = Duration::from_secs(10);

/// The machines of one provider.
pub(super) struct Machines {
    pub(super) options: Options,
    pub(super) api: Api,
    pub(super) inventory: Inventory,
    pub(super) market: Market,
    pub(super) avoided: Avoided,
    pub(super) login: Login,
    pub(super) images: Locks,
    pub(super) state_dir: PathBuf,
    pub(super) resources: std::sync::OnceLock<executor_plugin::ResourceDirectory>,
    /// When an instance was last ordered for each private network. It is locked during the order.
    pub(super) overlays: tokio::sync::Mutex<BTreeMap<String, Instant>>,
    fence: FenceFile,
    notes: Mutex<BTreeMap<u64, Notes>>,
    /// The labels of the creates that may have been sent, and whose instance is not known.
    pub(super) unresolved: Mutex<BTreeSet<String>>,
}

/// The facts about an instance that listings lack. A new driver finds them out again.
#[derive(Debug, Default)]
pub(super) struct Notes {
    /// The instance as it was rented, while listings may not show it yet.
    pub(super) rented: Option<(Instant, Instance)>,
    /// The reason why it failed to boot.
    pub(super) failure: Option<String>,
    /// The way on which its SSH server has answered.
    pub(super) route: Option<super::route::Route>,
    pub(super) down_since: Option<Instant>,
    /// True once the account was found to have credit, since the instance last ran.
    pub(super) had_credit: bool,
    /// When its address was first looked up successfully.
    pub(super) up_since: Option<Instant>,
    /// Set once a destroy may have been sent, and true if it succeeded.
    pub(super) destroyed: Option<bool>,
}

impl Machines {
    pub(super) fn new(options: Options, api: Api, state_dir: &Path) -> Self {
        let (inventory, market, notes, unresolved, resources, overlays) = Default::default();
        let (avoided, login) = (Avoided::new(state_dir), Login::new(state_dir));
        let (fence, state_dir) = (FenceFile::open(state_dir), state_dir.to_owned());
        Self {
            images: Locks::new(&state_dir, options.lock_images),
            options,
            api,
            inventory,
            market,
            avoided,
            login,
            state_dir,
            resources,
            overlays,
            fence,
            notes,
            unresolved,
        }
    }

    pub(super) fn note<T>(&self, id: u64, update: impl FnOnce(&mut Notes) -> T) -> T {
        update(locked(&self.notes).entry(id).or_default())
    }

    pub(super) fn admit(&self, fence: Fence) -> Result<(), ApiError> {
        if !self.fence.is_open() {
            // If this fails, so does opening the file, with a better message.
            drop(DirBuilder::new().recursive(true).mode(0o700).create(&self.state_dir));
        }
        self.fence.admit(fence, true).map_err(|error| {
            let is_stale = matches!(error, FenceError::Stale(_));
            ApiError::new(if is_stale { Kind::Fenced } else { Kind::Unsent }, error.to_string())
        })
    }

    /// The instance with `label` that this process rented a moment ago.
    pub(super) fn just_rented(&self, label: &str) -> Option<Instance> {
        let notes = locked(&self.notes);
        let kept = notes.values().filter(|it| it.destroyed.is_none());
        let mut rented = kept.filter_map(|it| it.rented.as_ref());
        let found =
            rented.find(|(at, it)| it.label == label && at.elapsed() < self.options.visibility);
        found.map(|(_, instance)| instance.clone())
    }

    /// Finds the instance of an attempt: by its id if that is known, or else by its label. `None`
    /// is proof that there is none.
    pub(super) async fn find(
        &self,
        id: Option<u64>,
        label: &str,
    ) -> Result<Option<Instance>, ApiError> {
        let pick = |snapshot: &inventory::Snapshot| {
            id.map_or_else(|| snapshot.labelled(label), |id| snapshot.instances.get(&id)).cloned()
        };
        let destroyed = |id: u64| locked(&self.notes).get(&id).and_then(|it| it.destroyed);
        let known = self.inventory.cached(PRESENCE_AGE).and_then(|snapshot| pick(&snapshot));
        let known = known.or_else(|| self.just_rented(label));
        let is_it = |it: &Instance| destroyed(it.id).is_none() && id.is_none_or(|id| id == it.id);
        if let Some(instance) = known.filter(is_it) {
            return Ok(Some(instance));
        }
        let snapshot = self.inventory.fresh(&self.api).await?;
        let found = match (pick(&snapshot), id) {
            (Some(instance), _) => Some(instance),
            (None, Some(id)) if destroyed(id) == Some(true) => None,
            (None, Some(id)) => inventory::by_id(&self.api, id).await?,
            (None, None) if snapshot.is_exact() => None,
            (None, None) => inventory::by_label(&self.api, label).await?,
        };
        if let (None, Some(id)) = (&found, id) {
            self.login.forget(id).await;
            self.forget_power(id).await;
            locked(&self.notes).remove(&id);
        }
        Ok(found)
    }

    fn is_past_boot(&self, instance: &Instance) -> bool {
        let age = instance.rented_at.and_then(|at| at.elapsed().ok());
        age.is_some_and(|age| age > self.options.boot_timeout)
    }

    /// Judges an instance whose address is being waited for. If it has failed to boot, its machine
    /// is avoided from now on. Fails if another machine would do no better.
    pub(super) async fn watch_boot(&self, instance: &Instance) -> Result<(), ApiError> {
        let (limit, is_late) = (self.options.boot_timeout, self.is_past_boot(instance));
        let seconds = limit.as_secs_f32();
        let why = match &instance.state {
            State::Broken(why) => why.clone(),
            State::Stopped => "it was stopped before it ran".to_owned(),
            State::Booting if is_late => {
                format!(
                    "it is not running after {seconds} s{}; a large image needs a longer `boot_timeout`",
                    instance.detail
                )
            }
            State::Running if is_late => {
                // Lookups go on until a login succeeds. The driver may have been down until now.
                let since =
                    self.note(instance.id, |it| *it.up_since.get_or_insert_with(Instant::now));
                if since.elapsed() < limit.min(Duration::from_mins(1)) {
                    return Ok(());
                }
                return self.fail_login(instance).await;
            }
            State::Booting | State::Running | State::NoImage => return Ok(()),
        };
        self.fail_boot(instance, &why);
        Ok(())
    }

    /// An instance's status message may quote its registry login.
    pub(super) fn cleaned(&self, why: &str) -> String {
        self.options.registries.cleaned(&self.api, why)
    }

    pub(super) fn fail_boot(&self, instance: &Instance, why: &str) {
        let why = &self.cleaned(why);
        if let Some(machine) = instance.machine {
            self.avoided.add(machine, Redacted::new(why).as_str());
        }
        let failure = format!("{} failed to boot: {why}", instance.name());
        self.note(instance.id, |it| it.failure = Some(failure));
    }

    /// The reason why `instance` is given up, if it is.
    ///
    /// An instance that was outbid is given up at once, because it may resume by itself at any
    /// time. Any other that is down gets time to return, because its disk holds the slot's data.
    pub(super) fn lost(&self, instance: &Instance) -> Option<String> {
        self.note(instance.id, |notes| {
            let why = match &instance.state {
                _ if notes.failure.is_some() => return notes.failure.clone(),
                _ if self.is_kept_stopped(instance) => return None,
                State::Stopped => return Some(format!("{} was outbid", instance.name())),
                State::Broken(why) => why,
                State::Booting | State::NoImage if self.is_past_boot(instance) => {
                    "it is not running"
                }
                State::Booting | State::Running | State::NoImage => {
                    notes.down_since = None;
                    return None;
                }
            };
            let down_for = notes.down_since.get_or_insert_with(Instant::now).elapsed();
            (down_for >= self.options.lost_after)
                .then(|| format!("{} is lost: {}", instance.name(), self.cleaned(why)))
        })
    }
}
