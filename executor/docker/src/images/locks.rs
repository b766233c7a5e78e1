//! Locks each revision to an image id.
//!
//! A tag can be moved to another image. The id that a plan confirmed is therefore stored, so that a
//! replacement a week later runs the same image. If a revision has no lock, its next node resolves
//! the name.

use std::{
    collections::BTreeMap,
    io,
    path::Path,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use bollard::models::ImageInspect;
use executor_docker_engine::{
    Engine, Platform,
    error::{EngineError, Problem},
};
use executor_plugin::{ImageRequest, ImageWant, PullProgress};
use executor_util::{documents::Documents, mutex::locked};
use reconciler_model::{effect::NodeRequest, release::BUILT_REGISTRY, tree::CollectTree as _};
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex as Turn;

use super::{
    progress::Pulls,
    pull,
    pulled::{Pulled, Stock},
};
use crate::config::options::{Options, Pull};

/// The time that a plan waits for the engine to resolve an image.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(10);
/// A pull for a plan may take this long, as long as it makes progress.
const PULL_TIMEOUT: Duration = Duration::from_hours(24);
const DOCUMENT: &str = "images.json";
/// The number of locks to keep. Beyond it, the oldest is dropped.
const LOCKS_MAX: usize = 512;

/// The image that a revision is locked to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Lock {
    /// The image name.
    image: String,
    /// The image id.
    id: String,
    /// The sequence number of the lock.
    nth: u64,
}

/// The image that a group asks for.
#[derive(Clone, Copy)]
struct Wanted<'a> {
    name: &'a str,
    /// The group's `shape.platform`.
    platform: Option<&'a str>,
}

impl<'a> Wanted<'a> {
    /// Reads [`ImageRequest::image`].
    fn parse(text: &'a str) -> Self {
        let (name, platform) = text.split_once(' ').unzip();
        Self { name: name.unwrap_or(text), platform }
    }

    /// False if the group names a platform, and the engine has the image for another.
    fn matches(self, found: &ImageInspect) -> bool {
        let built_for = Platform::new(found.os.as_deref(), found.architecture.as_deref());
        self.platform.and_then(Platform::parse).zip(built_for).is_none_or(|(a, b)| a == b)
    }
}

type Locks = BTreeMap<String, Lock>;

/// The image locks of a provider.
#[derive(Debug)]
pub(crate) struct Images {
    documents: Documents,
    pull: Pull,
    /// The option `platform`.
    platform: Option<String>,
    locks: Mutex<Option<Locks>>,
    /// Held while the locks are changed.
    saving: Turn<()>,
    pulls: Pulls,
    pub(super) pulled: Pulled,
    /// Held while an image is removed. True once one may have been.
    pub(super) pruning: Turn<bool>,
    /// One mutex per revision that is being resolved, so that a slow pull delays no other revision.
    resolving: Mutex<BTreeMap<String, Arc<Turn<()>>>>,
}

impl Images {
    pub(crate) fn new(dir: &Path, options: &Options) -> Self {
        let (pull, platform) = (options.pull, options.platform.clone());
        Self {
            pulled: Pulled::new(Documents::of(dir)),
            pruning: Turn::default(),
            documents: Documents::of(dir),
            pull,
            platform,
            locks: Mutex::default(),
            saving: Turn::default(),
            pulls: Pulls::default(),
            resolving: Mutex::default(),
        }
    }

    pub(crate) fn pulls(&self) -> Vec<PullProgress> {
        self.pulls.progress()
    }

    /// The name and the id of each locked image, by revision.
    pub(super) fn snapshot(&self) -> Result<BTreeMap<String, (String, String)>, Problem> {
        let mut locks = locked(&self.locks);
        let entry = |(revision, lock): (&String, &Lock)| {
            (revision.clone(), (lock.image.clone(), lock.id.clone()))
        };
        Ok(self.all(&mut locks)?.iter().map(entry).collect_tree())
    }

    /// Handles an image request.
    pub(crate) async fn handle(
        &self,
        engine: &Engine,
        request: &ImageRequest,
    ) -> Result<Option<String>, Problem> {
        let wanted = Wanted::parse(&request.image);
        let (revision, image) = (request.revision.to_string(), wanted.name);
        match &request.want {
            ImageWant::Locked => self.resolve(engine, wanted, self.known(&revision, image)?).await,
            ImageWant::Present => self.resolve(engine, wanted, None).await,
            ImageWant::Lock(id) => {
                let has_pruned = self.pruning.lock().await;
                if *has_pruned {
                    self.resolve(engine, wanted, Some(id.clone())).await?;
                }
                if self.known(&revision, image)?.as_ref() != Some(id) {
                    self.unlock(&revision).await?;
                }
                self.lock(&revision, image, id.clone()).await.map(Some)
            }
            ImageWant::Fetch => {
                self.unlock(&revision).await?;
                let limit = Instant::now() + PULL_TIMEOUT;
                self.fetch(engine, revision, wanted, (limit, request.timeout)).await.map(Some)
            }
            ImageWant::Unlock => self.unlock(&revision).await.map(|()| None),
        }
    }

    /// The id of the locked image, or else of `image`. `None` if it has yet to be pulled.
    async fn resolve(
        &self,
        engine: &Engine,
        wanted: Wanted<'_>,
        lock: Option<String>,
    ) -> Result<Option<String>, Problem> {
        let (image, limit) = (wanted.name, Instant::now() + RESOLVE_TIMEOUT);
        match engine.inspect_image(lock.as_deref().unwrap_or(image), limit).await {
            Err(error) if error.is_absence() => match (lock, self.pull) {
                (Some(id), _) => Err(Problem::Invalid(format!(
                    "{image} is locked to {id}, which is no longer on the engine. Load it again, or change the group (a label is enough) to use the current {image}"
                ))),
                (None, _) if image.starts_with(BUILT_REGISTRY) => Err(missing(image)),
                (None, Pull::Never) => Err(missing(image)),
                (None, Pull::Missing) => Ok(None),
            },
            Err(error) => Err(error.into()),
            Ok(found)
                if lock.is_none() && self.pull == Pull::Missing && !wanted.matches(&found) =>
            {
                Ok(None)
            }
            Ok(found) => {
                // A locked image was accepted before, and its nodes must stay repairable.
                if lock.is_none() {
                    self.check_platform(wanted, &found, engine.platform(limit).await?)?;
                }
                Ok(found.id)
            }
        }
    }

    pub(super) async fn unlock(&self, revision: &str) -> Result<(), Problem> {
        let _turn = self.saving.lock().await;
        let mut known = self.all(&mut locked(&self.locks))?.clone();
        if known.remove(revision).is_some() {
            self.save(known).await?;
        }
        Ok(())
    }

    /// The id of the image that the node of `request` runs. Resolves and locks its name if needed.
    pub(crate) async fn locked(
        &self,
        engine: &Engine,
        request: &NodeRequest,
        limit: Instant,
    ) -> Result<String, Problem> {
        let image = ImageRequest::image_of(&request.spec);
        let time = (limit, limit.saturating_duration_since(Instant::now()));
        let revision = request.spec.image_revision(request.revision);
        self.fetch(engine, revision.to_string(), Wanted::parse(&image), time).await
    }

    /// Ends at `limit`, or when the engine has been silent for `stall`.
    async fn fetch(
        &self,
        engine: &Engine,
        revision: String,
        wanted: Wanted<'_>,
        (limit, stall): (Instant, Duration),
    ) -> Result<String, Problem> {
        let image = wanted.name;
        if let Some(id) = self.known(&revision, image)? {
            return Ok(id);
        }
        let turn = Arc::clone(locked(&self.resolving).entry(revision.clone()).or_default());
        let until = tokio::time::Instant::from_std(limit);
        let mine = tokio::time::timeout_at(until, turn.lock()).await;
        let _mine = mine.map_err(|_late| EngineError::TimedOut)?;
        if let Some(id) = self.known(&revision, image)? {
            return Ok(id);
        }
        let found = self.resolve_or_pull(engine, wanted, limit, stall).await;
        let saved = match found {
            Ok(id) => self.lock(&revision, image, id).await,
            Err(problem) => Err(problem),
        };
        // Tasks that are waiting for the mutex already hold a reference to it.
        locked(&self.resolving).remove(&revision);
        saved
    }

    /// The id that `revision` is locked to, if any.
    fn known(&self, revision: &str, image: &str) -> Result<Option<String>, Problem> {
        let mut locks = locked(&self.locks);
        let known = self.all(&mut locks)?;
        let lock = known.get(revision).filter(|lock| lock.image == image);
        Ok(lock.map(|lock| lock.id.clone()))
    }

    /// Locks `revision` to `id` and saves the locks. An existing lock wins.
    async fn lock(&self, revision: &str, image: &str, id: String) -> Result<String, Problem> {
        let _turn = self.saving.lock().await;
        let mut known = self.all(&mut locked(&self.locks))?.clone();
        if let Some(lock) = known.get(revision).filter(|lock| lock.image == image) {
            return Ok(lock.id.clone());
        }
        let nth = known.values().map(|lock| lock.nth).max().map_or(0, |last| last + 1);
        known.insert(revision.to_owned(), Lock { image: image.to_owned(), id: id.clone(), nth });
        while known.len() > LOCKS_MAX {
            known.retain(|_, lock| lock.nth > nth.saturating_sub(LOCKS_MAX as u64));
        }
        self.save(known).await?;
        Ok(id)
    }

    /// No node gets a new lock before it is durable.
    async fn save(&self, locks: Locks) -> Result<(), Problem> {
        let saved =
            self.documents.submit(move |documents| write(documents, &locks).map(|()| locks));
        let locks = saved.await.map_err(|error| self.store_error(&error))?;
        *locked(&self.locks) = Some(locks);
        Ok(())
    }

    /// All locks, read from disk on first use.
    fn all<'a>(&self, locks: &'a mut Option<Locks>) -> Result<&'a mut Locks, Problem> {
        match locks {
            Some(known) => Ok(known),
            None => {
                Ok(locks.insert(read(&self.documents).map_err(|error| self.store_error(&error))?))
            }
        }
    }

    async fn resolve_or_pull(
        &self,
        engine: &Engine,
        wanted: Wanted<'_>,
        limit: Instant,
        stall: Duration,
    ) -> Result<String, Problem> {
        let (image, soon) = (wanted.name, || limit.min(Instant::now() + stall));
        let mut found = engine.inspect_image(image, soon()).await;
        let is_missing =
            found.as_ref().map_or_else(EngineError::is_absence, |it| !wanted.matches(it));
        if is_missing && self.pull == Pull::Missing {
            let platform = wanted.platform.or(self.platform.as_deref());
            let known = self.pulled.read()?;
            // If the engine does not say what it has, the image never counts as this run's.
            let before = Stock::read(engine, soon()).await.ok();
            if let Some(before) = &before {
                self.pulled.begin(before, image, &known).await?;
            }
            let pulling = self.pulls.begin(image);
            let result = pull::pull(engine, image, platform, &pulling, limit, stall).await;
            if result.is_ok() {
                found = engine.inspect_image(image, soon()).await;
            }
            let id = found.as_ref().ok().and_then(|it| it.id.as_deref()).filter(|_| result.is_ok());
            if let Some(before) = &before {
                self.pulled.end(before, image, id).await?;
            }
            result?;
        }
        let found = match found {
            Err(error) if error.is_absence() => return Err(missing(image)),
            found => found?,
        };
        self.check_platform(wanted, &found, engine.platform(soon()).await?)?;
        found.id.ok_or_else(|| EngineError::BadResponse(format!("image {image} has no id")).into())
    }

    /// Refuses an image that the engine runs neither natively nor, by the option `platform`, in an
    /// emulator.
    fn check_platform(
        &self,
        wanted: Wanted<'_>,
        found: &ImageInspect,
        native: Option<Platform>,
    ) -> Result<(), Problem> {
        let built_for = Platform::new(found.os.as_deref(), found.architecture.as_deref());
        let (Some(built_for), Some(native)) = (built_for, native) else { return Ok(()) };
        let image = wanted.name;
        match wanted.platform {
            Some(_) if wanted.matches(found) => return Ok(()),
            Some(platform) => {
                return Err(Problem::Invalid(format!(
                    "image {image} is built for {built_for}, but `shape.platform` is {platform}. Remove \
                     that key, or run `docker pull --platform {platform} {image}`"
                )));
            }
            None => {}
        }
        let emulated = self.platform.as_deref().and_then(Platform::parse);
        if native.runs(&built_for) || emulated.is_some_and(|it| it.runs(&built_for)) {
            return Ok(());
        }
        Err(Problem::Invalid(format!(
            "image {image} is built for {built_for}, but the engine's architecture is {native}. Use an image for \
             {native}, or set platform = \"{built_for}\" on the provider if the engine can emulate it"
        )))
    }

    fn store_error(&self, error: &io::Error) -> Problem {
        let place = self.documents.describe(DOCUMENT);
        Problem::Invalid(format!("cannot read or write the image locks in {place}: {error}"))
    }
}

fn missing(image: &str) -> Problem {
    if image.starts_with(BUILT_REGISTRY) {
        let next = "run `levelhead up` with `docker` connected to the same engine, or set `push`";
        return Problem::Invalid(format!("the built image is not on the engine: {next}"));
    }
    Problem::Invalid(format!(
        "image {image} is not on the engine: load or pull it, or set pull = \"missing\""
    ))
}

fn read(documents: &Documents) -> io::Result<Locks> {
    Ok(documents.get_json(DOCUMENT)?.unwrap_or_default())
}

fn write(documents: &Documents, locks: &Locks) -> io::Result<()> {
    documents.put_json(DOCUMENT, locks)
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::PermissionsExt as _};

    use super::*;

    #[test]
    fn locks_survive_the_driver() {
        let home = tempfile::tempdir().unwrap();
        let dir = home.path().join("state");
        let documents = Documents::of(&dir);
        assert_eq!(read(&documents).unwrap(), Locks::new());
        let lock = Lock { image: "web:1".into(), id: "sha256:ab".into(), nth: 0 };
        let locks = Locks::from([("r1".to_owned(), lock)]);
        write(&documents, &locks).unwrap();
        assert_eq!(read(&documents).unwrap(), locks);
        assert_eq!(fs::metadata(dir.join(DOCUMENT)).unwrap().permissions().mode() & 0o777, 0o600);
        fs::write(dir.join(DOCUMENT), "{").unwrap();
        assert!(read(&documents).is_err());
    }
}
