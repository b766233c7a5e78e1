//! Records the images that this run brought to an engine. Only those may be pruned.

use std::{collections::BTreeSet, io, time::Instant};

use bollard::{Docker, models::ImageSummary, query_parameters::ListImagesOptions};
use executor_docker_engine::{
    Engine,
    error::{EngineError, Problem},
};
use executor_util::documents::Documents;
use reconciler_model::tree::CollectTree as _;
use serde::{Deserialize, Serialize};

const DOCUMENT: &str = "pulled.json";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) engine: String,
    pub(super) image: String,
    /// `None` from before the pull until its end.
    pub(super) id: Option<String>,
}

/// What an engine has.
pub(super) struct Stock {
    /// Tells engines apart, since a provider may later point to another.
    pub(super) engine: String,
    pub(super) images: Vec<ImageSummary>,
}

impl Stock {
    pub(super) async fn read(engine: &Engine, limit: Instant) -> Result<Self, EngineError> {
        // Podman makes up a new `ID` for every response, and a socket proxy may hide `/info`.
        let name = match engine.get("/info".to_owned(), limit).await {
            Ok(info) => {
                ["Name", "DockerRootDir"].map(|key| info[key].as_str().unwrap_or("")).join(" ")
            }
            Err(EngineError::Refused { status: 401..=405, .. }) => engine.host.to_string(),
            Err(error) => return Err(error),
        };
        let options = Some(ListImagesOptions { all: true, ..ListImagesOptions::default() });
        let list = |client: Docker| async move { client.list_images(options).await };
        Ok(Self { engine: name, images: engine.call(limit, list).await? })
    }

    fn record(&self, image: &str, id: Option<&str>) -> Record {
        Record { engine: self.engine.clone(), image: image.to_owned(), id: id.map(str::to_owned) }
    }
}

/// The records of a provider.
#[derive(Debug)]
pub(super) struct Pulled {
    documents: Documents,
}

impl Pulled {
    pub(super) const fn new(documents: Documents) -> Self {
        Self { documents }
    }

    pub(super) fn read(&self) -> Result<Vec<Record>, Problem> {
        let read = self.documents.get_json(DOCUMENT);
        Ok(read.map_err(|error| self.store_error(&error))?.unwrap_or_default())
    }

    /// Records that `image` is about to be pulled, and forgets the images that are gone.
    pub(super) async fn begin(
        &self,
        before: &Stock,
        image: &str,
        known: &[Record],
    ) -> Result<(), Problem> {
        let present: BTreeSet<_> = before.images.iter().map(|image| &image.id).collect_tree();
        // A pull that ended after `known` was read may be missing from `before`.
        let is_gone = |record: &&Record| {
            let is_absent = record.id.as_ref().is_some_and(|id| !present.contains(id));
            is_absent && record.engine == before.engine
        };
        let gone: Vec<_> = known.iter().filter(is_gone).cloned().collect();
        let begun = before.record(image, None);
        self.change(move |all| {
            all.retain(|record| *record != begun && !gone.contains(record));
            all.push(begun);
        })
        .await
    }

    /// Records the end of a pull, which got `id` unless it failed. An image that the engine had
    /// under another name stays someone else's.
    pub(super) async fn end(
        &self,
        before: &Stock,
        image: &str,
        id: Option<&str>,
    ) -> Result<(), Problem> {
        let (begun, done) = (before.record(image, None), before.record(image, id));
        let is_new = !before.images.iter().any(|it| Some(it.id.as_str()) == id);
        self.change(move |all| {
            let is_ours =
                is_new || all.iter().any(|it| it.engine == done.engine && it.id == done.id);
            all.retain(|it| *it != begun && *it != done);
            all.extend((done.id.is_some() && is_ours).then_some(done));
        })
        .await
    }

    pub(super) async fn forget(&self, engine: &str, id: &str) -> Result<(), Problem> {
        let engine = engine.to_owned();
        let id = Some(id.to_owned());
        self.change(move |all| all.retain(|record| record.engine != engine || record.id != id))
            .await
    }

    async fn change(
        &self,
        edit: impl FnOnce(&mut Vec<Record>) + Send + 'static,
    ) -> Result<(), Problem> {
        let changed = self.documents.submit(move |documents| {
            let mut all = documents.get_json(DOCUMENT)?.unwrap_or_default();
            edit(&mut all);
            documents.put_json(DOCUMENT, &all)
        });
        changed.await.map_err(|error| self.store_error(&error))
    }

    fn store_error(&self, error: &io::Error) -> Problem {
        let place = self.documents.describe(DOCUMENT);
        Problem::Invalid(format!("cannot use the list of pulled images in {place}: {error}"))
    }
}
