//! Locks each revision to the digest that its tag named when the revision was planned.

use std::{io, path::Path, sync::Arc};

use executor_plugin::{BoxFuture, ImageRequest, ImageResponse, ImageWant, Images};
use executor_util::documents::Documents;
use reconciler_model::{
    effect::{Certainty, EffectFailure, FailureClass, NodeRequest},
    id::RevisionDigest,
    release::BUILT_REGISTRY,
};
use serde::{Deserialize, Serialize};

use crate::options::OptionReader;
#[cfg(feature = "registry")]
use crate::registry::client::digest;
use crate::registry::reference::Reference;

/// The provider option that turns locks off.
pub const OPTION: &str = "lock_images";
const DOCUMENT: &str = "digests.json";
/// The number of locks to keep. Beyond it, the oldest is dropped.
const LOCKS_MAX: usize = 512;

#[cfg(not(feature = "registry"))]
fn digest(_image: &Reference<'_>) -> std::future::Ready<Result<String, String>> {
    std::future::ready(Err("this build of Levelhead has no registry client".to_owned()))
}

/// The value of [`OPTION`], if it is set.
pub fn option(reader: &mut OptionReader<'_>) -> Option<bool> {
    reader.options.contains_key(OPTION).then(|| reader.flag(OPTION))
}

#[derive(Debug, Serialize, Deserialize)]
struct Lock {
    revision: RevisionDigest,
    image: String,
    /// `None` if the tag could not be resolved. The revision's nodes then use the tag.
    digest: Option<String>,
}

/// The image locks of a provider.
#[derive(Debug)]
pub struct Locks {
    documents: Documents,
    is_on: bool,
    /// Held while a node resolves a tag, so that its siblings use the same answer.
    resolving: tokio::sync::Mutex<()>,
}

impl Images for Locks {
    fn resolve<'a>(&'a self, request: &'a ImageRequest) -> BoxFuture<'a, ImageResponse> {
        Box::pin(self.handle(request))
    }
}

impl Locks {
    pub fn new(dir: &Path, is_on: bool) -> Self {
        Self { documents: Documents::of(dir), is_on, resolving: tokio::sync::Mutex::default() }
    }

    /// Handles an image request of a plan.
    async fn handle(&self, request: &ImageRequest) -> ImageResponse {
        // The digest of an index covers all platforms.
        let image = request.image.split(' ').next().unwrap_or_default();
        if !self.applies_to(image) {
            return Ok(None);
        }
        let revision = request.revision;
        match &request.want {
            ImageWant::Present => resolve(image).await.map(Some),
            ImageWant::Locked => match self.find(revision, image)?.map(|lock| lock.digest) {
                Some(None) => {
                    Err(ImageRequest::unlocked(image, "its first plan could not resolve it"))
                }
                Some(digest) => Ok(digest),
                None => resolve(image).await.map(Some),
            },
            ImageWant::Lock(digest) => self.save(revision, image, Some(digest.clone())).await,
            ImageWant::Fetch => self.save(revision, image, resolve(image).await.ok()).await,
            ImageWant::Unlock => self.save(revision, image, None).await,
        }
    }

    /// The name under which a node of `revision` gets `image`. If no plan has resolved the tag at
    /// this provider, the first node does.
    pub async fn name(
        &self,
        revision: RevisionDigest,
        image: &str,
    ) -> Result<String, EffectFailure> {
        if !self.applies_to(image) {
            return Ok(image.to_owned());
        }
        let _turn = self.resolving.lock().await;
        let digest = match self.find(revision, image)? {
            Some(lock) => lock.digest,
            None => self.save(revision, image, resolve(image).await.ok()).await?,
        };
        let name = Reference::parse(image).name;
        Ok(digest.map_or_else(|| image.to_owned(), |digest| format!("{name}@{digest}")))
    }

    /// A copy of `request` whose image has its locked [`name`](Self::name).
    pub async fn pin(&self, request: &NodeRequest) -> Result<NodeRequest, EffectFailure> {
        let mut pinned = request.clone();
        if let Some(image) = &request.spec.shape.image {
            let name = self.name(request.spec.image_revision(request.revision), image).await?;
            Arc::make_mut(&mut pinned.spec).shape.image = Some(name);
        }
        Ok(pinned)
    }

    /// The revisions that are locked to a digest, each with its [`name`](Self::name).
    pub fn pinned(&self) -> Result<Vec<(RevisionDigest, String)>, EffectFailure> {
        let named = |lock: Lock| {
            Some((
                lock.revision,
                format!("{}@{}", Reference::parse(&lock.image).name, lock.digest?),
            ))
        };
        let all = self.read().map_err(|error| self.store_error(&error))?;
        Ok(all.into_iter().filter_map(named).collect())
    }

    fn applies_to(&self, image: &str) -> bool {
        self.is_on && !image.starts_with(BUILT_REGISTRY) && Reference::parse(image).digest.is_none()
    }

    fn find(&self, revision: RevisionDigest, image: &str) -> Result<Option<Lock>, EffectFailure> {
        let all = self.read().map_err(|error| self.store_error(&error))?;
        Ok(all.into_iter().find(|lock| lock.revision == revision && lock.image == image))
    }

    async fn save(
        &self,
        revision: RevisionDigest,
        image: &str,
        digest: Option<String>,
    ) -> ImageResponse {
        let new = Lock { revision, image: image.to_owned(), digest: digest.clone() };
        let saved = self.documents.submit(move |documents| {
            let mut all: Vec<Lock> = documents.get_json(DOCUMENT)?.unwrap_or_default();
            all.retain(|lock| lock.revision != new.revision || lock.image != new.image);
            all.insert(0, new);
            all.truncate(LOCKS_MAX);
            documents.put_json(DOCUMENT, &all)
        });
        saved.await.map_err(|error| self.store_error(&error))?;
        Ok(digest)
    }

    fn read(&self) -> io::Result<Vec<Lock>> {
        Ok(self.documents.get_json(DOCUMENT)?.unwrap_or_default())
    }

    fn store_error(&self, error: &io::Error) -> EffectFailure {
        let place = self.documents.describe(DOCUMENT);
        let message = format!("cannot use the image locks in {place}: {error}");
        let (certainty, class) = (Certainty::Definite, FailureClass::Invalid);
        EffectFailure { certainty, class, message: message.into() }
    }
}

async fn resolve(image: &str) -> Result<String, EffectFailure> {
    let reference = Reference::parse(image);
    let explain = |why| format!("cannot resolve it at {}: {why}", reference.host);
    digest(&reference).await.map_err(|why| ImageRequest::unlocked(image, &explain(why)))
}
