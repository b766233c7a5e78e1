//! Sends a host the code that it lacks: the files of a snapshot, or the layers of a built image.

use std::{
    collections::BTreeMap,
    fs::File,
    io,
    sync::{Arc, Weak},
};

use executor_plugin::{Preparation, Stage, StageSink, permit::Permit};
use executor_source::{Store, id_of, image::Saved, pack};
use reconciler_core::{
    desired::NodeSpec,
    effect::{EffectFailure, FailureClass},
};
use tokio::{sync::Mutex, task::spawn_blocking};

use super::{
    host::{Host, RemoteProvider},
    session::{CallError, Session, finish, result_of},
};
use crate::wire::{
    calls::{Call, Stream, Supplies, not_begun},
    peer::{Ends, Incoming, parse},
    transfer,
};

type Outcome<T = ()> = Result<T, EffectFailure>;

impl RemoteProvider {
    /// See [`Prepare`](executor_plugin::Prepare).
    pub async fn prepare(
        &self,
        permit: &Permit,
        request: &Preparation,
        report: &StageSink,
    ) -> Outcome {
        let host = &self.0;
        let unreached = |it| EffectFailure { class: FailureClass::Unavailable, ..it };
        let session = host.session(request.run, None).await.map_err(unreached)?;
        host.claim(&session).await?;
        host.upload(&session, &request.spec, report).await?;
        permit.check()?;
        let stream = Stream::Prepare(permit.fence(), Box::new(request.clone()));
        let mut ends = host.open(&session, stream)?;
        let on_stage = |stage, _| parse(stage).into_iter().for_each(report.as_ref());
        finish(&mut ends.receiver, on_stage).await.map_err(|error| host.failure(error))?
    }
}

impl Host {
    /// Sends the code of `spec`, unless the host has it by now.
    pub(super) async fn upload(
        &self,
        session: &Session,
        spec: &Arc<NodeSpec>,
        report: &StageSink,
    ) -> Outcome {
        let _one_at_a_time = self.uploading.lock().await;
        if let Some(id) = id_of(spec) {
            self.send_snapshot(session, spec, id, report).await?;
        }
        let Some(image) = spec.unpushed_image() else { return Ok(()) };
        let mut saved = None;
        match self.send_image(session, image, &mut saved, report).await {
            // Not every image store accepts an archive without some layers.
            Err(refused) if refused.class == FailureClass::Workload && saved.is_some() => {
                tracing::info!(host = self.name, "sending the whole image: {}", refused.message);
                self.send_image(session, image, &mut saved, report).await
            }
            sent => sent,
        }
    }

    fn open(&self, session: &Session, stream: Stream) -> Outcome<Ends> {
        let begun = session.begin(Call::Stream(stream), Supplies::default());
        begun.map_err(|error| self.unsent(&io::Error::from(error)))
    }

    /// Begins an upload. Returns `None` if the host does not want it.
    async fn offer(&self, session: &Session, stream: Stream) -> Outcome<Option<Ends>> {
        let mut ends = self.open(session, stream)?;
        match ends.receiver.next().await.map_err(|error| self.unsent(&error))? {
            Incoming::Item(..) => Ok(Some(ends)),
            Incoming::End(end) => self.ended(result_of(end)).map(|()| None),
        }
    }

    /// The result of an upload. Nothing was done to a node, however it ended.
    fn ended(&self, result: Result<Outcome, CallError>) -> Outcome {
        result.map_err(|error| self.unsent(&io::Error::from(error)))?
    }

    async fn send_snapshot(
        &self,
        session: &Session,
        spec: &Arc<NodeSpec>,
        id: String,
        report: &StageSink,
    ) -> Outcome {
        let Some(mut ends) = self.offer(session, Stream::Snapshot(id.clone())).await? else {
            return Ok(());
        };
        let (env, spec, report) = (self.env.clone(), Arc::clone(spec), Arc::clone(report));
        let store = Store::of(&env.state_dir);
        let listing = spawn_blocking(move || {
            let earlier = File::open(env.state_dir.join(format!("files/{id}.tar")));
            match earlier.ok().filter(|_| !store.has(&id)) {
                Some(archive) => store.import(&spec, archive)?,
                None => store.provide(&spec, &env.base_dir)?,
            }
            pack::write_list(&store, &id).map(|(snapshot, list)| (store, snapshot, list))
        });
        let (store, snapshot, list) = listing.await.map_err(invalid)?.map_err(invalid)?;
        let unsent = |error: io::Error| self.unsent(&error);
        transfer::send(list.as_slice(), &ends.sender).await.map_err(unsent)?;
        let missing: Vec<usize> = receive_json(&mut ends).await.map_err(unsent)?;
        let write = move |to: &mut dyn io::Write| {
            let report = |done, total| report(Stage::Sending { done, total });
            pack::write_files(&store, (&snapshot, &missing), to, report)
        };
        transfer::send_from(&ends.sender, write).await.map_err(unsent)?.map_err(invalid)?;
        self.ended(finish(&mut ends.receiver, |_, _| ()).await)
    }

    /// Sends the layers that the host lacks or, if `saved` is from an earlier try, all of them.
    async fn send_image(
        &self,
        session: &Session,
        image: &str,
        saved: &mut Option<Arc<Saved>>,
        report: &StageSink,
    ) -> Outcome {
        let Some(mut ends) = self.offer(session, Stream::Image(image.to_owned())).await? else {
            return Ok(());
        };
        let unsent = |error: io::Error| self.unsent(&error);
        let present: Vec<Vec<String>> = receive_json(&mut ends).await.map_err(unsent)?;
        let (archive, shared) = if let Some(archive) = saved.take() {
            (archive, 0)
        } else {
            let archive = save(Store::of(&self.env.state_dir), image).await.map_err(invalid)?;
            let shared = archive.shared_with(&present);
            *saved = (shared > 0).then(|| Arc::clone(&archive));
            (archive, shared)
        };
        let report = Arc::clone(report);
        let write = move |to: &mut dyn io::Write| {
            archive.write(shared, to, |done, total| report(Stage::Sending { done, total }))
        };
        transfer::send_from(&ends.sender, write).await.map_err(unsent)?.map_err(invalid)?;
        self.ended(finish(&mut ends.receiver, |_, _| ()).await)
    }
}

async fn receive_json<T: serde::de::DeserializeOwned>(ends: &mut Ends) -> io::Result<T> {
    let mut json = Vec::new();
    transfer::receive(&mut ends.receiver, &mut json).await?;
    Ok(serde_json::from_slice(&json)?)
}

/// Saves `image` once for all the hosts that are getting it at the same time.
async fn save(store: Store, image: &str) -> io::Result<Arc<Saved>> {
    static SAVED: Mutex<BTreeMap<String, Weak<Saved>>> = Mutex::const_new(BTreeMap::new());
    let (mut all, name) = (SAVED.lock().await, image.to_owned());
    all.retain(|_, saved| saved.strong_count() > 0);
    if let Some(saved) = all.get(image).and_then(Weak::upgrade) {
        return Ok(saved);
    }
    let saved = Arc::new(spawn_blocking(move || Saved::new(&store, &name)).await??);
    all.insert(image.to_owned(), Arc::downgrade(&saved));
    Ok(saved)
}

/// The driver does not have the code.
fn invalid(error: impl std::fmt::Display) -> EffectFailure {
    not_begun(FailureClass::Invalid, error)
}
