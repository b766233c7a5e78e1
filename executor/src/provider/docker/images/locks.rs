//! Which image a revision runs: looked up by its name for a plan, and the same content while it is in use (D16).
//!
//! A tag can come to mean another image. What was confirmed is therefore remembered, so that a replacement a week later
//! runs that too; where nothing is, the next node looks it up.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use bollard::models::ImageInspect;
use reconciler_core::id::RevisionDigest;
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex as Turn;

use super::{platform::Platform, pull};
use crate::provider::common::fence_file::write_atomically;
use crate::{
    plugin::{ImageRequest, ImageWant},
    provider::{
        common::mutex::locked,
        docker::{
            config::options::{Options, Pull},
            engine::Engine,
            error::{EngineError, Problem},
        },
    },
};

/// How long a plan waits for an engine to say what an image is.
const LOOK: Duration = Duration::from_secs(10);
/// The name of the file in the provider's place.
const FILE: &str = "images.json";
/// Revisions whose images are remembered; with another one, that which was locked first is forgotten.
const LOCKS_MAX: usize = 512;

/// What a revision's image was when it was locked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Lock {
    /// Its name.
    image: String,
    /// Its content.
    id: String,
    /// The how-manieth lock it is.
    nth: u64,
}

type Locks = BTreeMap<String, Lock>;

/// The images of the revisions that were made so far.
#[derive(Debug)]
pub(in crate::provider::docker) struct Images {
    dir: PathBuf,
    pull: Pull,
    /// The option `platform`.
    platform: Option<String>,
    locks: Mutex<Option<Locks>>,
    /// By revision: whose turn it is to find its image. A pull that takes long keeps no other revision waiting (P4).
    turns: Mutex<BTreeMap<String, Arc<Turn<()>>>>,
}

impl Images {
    pub(in crate::provider::docker) fn new(dir: PathBuf, options: &Options) -> Self {
        let (pull, platform) = (options.pull, options.platform.clone());
        Self { dir, pull, platform, locks: Mutex::default(), turns: Mutex::default() }
    }

    /// The name and the id of each locked image, by revision.
    pub(super) fn snapshot(&self) -> Result<BTreeMap<String, (String, String)>, Problem> {
        let mut locks = locked(&self.locks);
        let entry = |(revision, lock): (&String, &Lock)| {
            (revision.clone(), (lock.image.clone(), lock.id.clone()))
        };
        Ok(self.all(&mut locks)?.iter().map(entry).collect())
    }

    /// Does what a plan wants of an image.
    pub(in crate::provider::docker) async fn answer(
        &self,
        engine: &Engine,
        ask: &ImageRequest,
    ) -> Result<Option<String>, Problem> {
        let (revision, image) = (ask.revision.to_string(), ask.image.as_str());
        match &ask.want {
            ImageWant::Locked => self.look(engine, image, self.known(&revision, image)?).await,
            ImageWant::Present => self.look(engine, image, None).await,
            ImageWant::Lock(id) => {
                if self.known(&revision, image)?.as_ref() != Some(id) {
                    self.unlock(&revision)?;
                }
                self.lock(&revision, image, id.clone()).map(Some)
            }
            ImageWant::Fetch => {
                self.unlock(&revision)?;
                let limit = Instant::now() + ask.timeout;
                self.locked(engine, ask.revision, image, limit).await.map(Some)
            }
            ImageWant::Unlock => self.unlock(&revision).map(|()| None),
        }
    }

    /// The id of what is locked, or else of `image`, at the engine; `None` if it is yet to be pulled.
    async fn look(
        &self,
        engine: &Engine,
        image: &str,
        lock: Option<String>,
    ) -> Result<Option<String>, Problem> {
        let limit = Instant::now() + LOOK;
        match inspect(engine, lock.as_deref().unwrap_or(image), limit).await {
            Err(error) if error.is_absence() => match (lock, self.pull) {
                (Some(id), _) => Err(Problem::Invalid(format!(
                    "the engine has lost {id}, which {image} is locked to. Load it again, or change the group (a label is enough) to run what {image} names now"
                ))),
                (None, Pull::Never) => Err(missing(image)),
                (None, Pull::Missing) => Ok(None),
            },
            Err(error) => Err(error.into()),
            Ok(found) => {
                // A locked image was accepted before, and its nodes must stay repairable.
                if lock.is_none() {
                    self.check_platform(image, &found, engine.platform(limit).await?)?;
                }
                Ok(found.id)
            }
        }
    }

    fn unlock(&self, revision: &str) -> Result<(), Problem> {
        let mut locks = locked(&self.locks);
        let known = self.all(&mut locks)?;
        if known.remove(revision).is_some() {
            write(&self.dir, known).map_err(|error| self.broken(&error))?;
        }
        Ok(())
    }

    /// The id of the image that nodes of `revision` run; `image` is its name.
    pub(in crate::provider::docker) async fn locked(
        &self,
        engine: &Engine,
        revision: RevisionDigest,
        image: &str,
        limit: Instant,
    ) -> Result<String, Problem> {
        let revision = revision.to_string();
        if let Some(id) = self.known(&revision, image)? {
            return Ok(id);
        }
        let turn = Arc::clone(locked(&self.turns).entry(revision.clone()).or_default());
        let until = tokio::time::Instant::from_std(limit);
        let mine = tokio::time::timeout_at(until, turn.lock()).await;
        let _mine = mine.map_err(|_late| EngineError::Late)?;
        if let Some(id) = self.known(&revision, image)? {
            return Ok(id);
        }
        let found = self.found(engine, image, limit).await;
        // Whoever waits for the turn has it already.
        locked(&self.turns).remove(&revision);
        self.lock(&revision, image, found?)
    }

    /// The id that an image of a revision was locked to, if it was.
    fn known(&self, revision: &str, image: &str) -> Result<Option<String>, Problem> {
        let mut locks = locked(&self.locks);
        let known = self.all(&mut locks)?;
        let lock = known.get(revision).filter(|lock| lock.image == image);
        Ok(lock.map(|lock| lock.id.clone()))
    }

    /// Locks the image of a revision to `id`, and keeps that; one that was locked meanwhile stays what it is.
    fn lock(&self, revision: &str, image: &str, id: String) -> Result<String, Problem> {
        let mut locks = locked(&self.locks);
        let known = self.all(&mut locks)?;
        if let Some(lock) = known.get(revision).filter(|lock| lock.image == image) {
            return Ok(lock.id.clone());
        }
        let nth = known.values().map(|lock| lock.nth).max().map_or(0, |last| last + 1);
        known.insert(revision.to_owned(), Lock { image: image.to_owned(), id: id.clone(), nth });
        while known.len() > LOCKS_MAX {
            known.retain(|_, lock| lock.nth > nth.saturating_sub(LOCKS_MAX as u64));
        }
        write(&self.dir, known).map_err(|error| self.broken(&error))?;
        Ok(id)
    }

    /// All that is locked, read when it is first needed.
    fn all<'a>(&self, locks: &'a mut Option<Locks>) -> Result<&'a mut Locks, Problem> {
        match locks {
            Some(known) => Ok(known),
            None => Ok(locks.insert(read(&self.dir).map_err(|error| self.broken(&error))?)),
        }
    }

    async fn found(&self, engine: &Engine, image: &str, limit: Instant) -> Result<String, Problem> {
        let found = match inspect(engine, image, limit).await {
            Err(error) if error.is_absence() && self.pull == Pull::Missing => {
                pull::pull(engine, image, self.platform.as_deref(), limit).await?;
                inspect(engine, image, limit).await?
            }
            Err(error) if error.is_absence() => return Err(missing(image)),
            found => found?,
        };
        self.check_platform(image, &found, engine.platform(limit).await?)?;
        found.id.ok_or_else(|| EngineError::Broken(format!("image {image} has no id")).into())
    }

    /// Refuses an image that the engine runs neither natively nor, by the option `platform`, in an emulator.
    fn check_platform(
        &self,
        image: &str,
        found: &ImageInspect,
        native: Option<Platform>,
    ) -> Result<(), Problem> {
        let built_for = Platform::new(found.os.as_deref(), found.architecture.as_deref());
        let (Some(built_for), Some(native)) = (built_for, native) else { return Ok(()) };
        let emulated = self.platform.as_deref().and_then(Platform::parse);
        if native.runs(&built_for) || emulated.is_some_and(|it| it.runs(&built_for)) {
            return Ok(());
        }
        Err(Problem::Invalid(format!(
            "image {image} is built for {built_for}, but the engine's architecture is {native}. Use an image for \
             {native}, or set platform = \"{built_for}\" on the provider if the engine can emulate it"
        )))
    }

    fn broken(&self, error: &io::Error) -> Problem {
        let path = self.dir.join(FILE);
        Problem::Invalid(format!(
            "cannot keep which images are in use in {}: {error}",
            path.display()
        ))
    }
}

fn missing(image: &str) -> Problem {
    Problem::Invalid(format!(
        "image {image} is not on the engine: load or pull it, or set pull = \"missing\""
    ))
}

/// Inspects an image by its name or id.
pub(in crate::provider::docker) async fn inspect(
    engine: &Engine,
    image: &str,
    limit: Instant,
) -> Result<ImageInspect, EngineError> {
    engine.ask(limit, |client| async move { client.inspect_image(image).await }).await
}

fn read(dir: &Path) -> io::Result<Locks> {
    match fs::read(dir.join(FILE)) {
        Ok(bytes) => serde_json::from_slice(&bytes).map_err(io::Error::from),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Locks::new()),
        Err(error) => Err(error),
    }
}

fn write(dir: &Path, locks: &Locks) -> io::Result<()> {
    write_atomically(dir, FILE, &serde_json::to_vec(locks)?)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    /// D16: what was locked is read back as it was, from a file that its user alone may read.
    #[test]
    fn locks_survive_the_driver() {
        let home = tempfile::tempdir().unwrap();
        let dir = home.path().join("place");
        assert_eq!(read(&dir).unwrap(), Locks::new());
        let lock = Lock { image: "web:1".into(), id: "sha256:ab".into(), nth: 0 };
        let locks = Locks::from([("r1".to_owned(), lock)]);
        write(&dir, &locks).unwrap();
        assert_eq!(read(&dir).unwrap(), locks);
        assert_eq!(fs::metadata(dir.join(FILE)).unwrap().permissions().mode() & 0o777, 0o600);
        fs::write(dir.join(FILE), "{").unwrap();
        assert!(read(&dir).is_err());
    }
}
