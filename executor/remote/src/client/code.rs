//! Sends a host the code that it lacks: the files of a snapshot, or the layers of a built image.

use std::{fs::File, io, sync::Arc};

use executor_plugin::{Preparation, StageSink, permit::Permit};
use executor_source::{Store, id_of};
use executor_util::task::spawn_blocking;
use reconciler_model::{
    desired::NodeSpec,
    effect::{EffectFailure, FailureClass},
};

use super::{
    host::{Host, RemoteProvider},
    session::{CallError, Session, finish, result_of},
};
use crate::wire::{
    calls::{Call, Stream, Supplies, not_begun},
    code::{self, ImageUpload},
    peer::{Ends, Incoming, parse},
    transfer::TransferError,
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
        let unreached = |failure| EffectFailure { class: FailureClass::Unavailable, ..failure };
        let session = host.session(request.run, None).await.map_err(unreached)?;
        host.claim(&session).await?;
        host.upload(&session, &request.spec, report).await?;
        permit.check()?;
        let stream =
            Stream::Prepare { request: Box::new(request.clone()), fence: Some(permit.fence()) };
        let mut supplies = Supplies::default();
        if request.spec.source().is_some_and(|source| !source.setup_env.is_empty()) {
            supplies.secrets = host.env.secrets.of_setup().ship(&request.spec);
        }
        let begun = session.begin(Call::Stream(stream), supplies);
        let mut ends = begun.map_err(|error| host.unsent(&io::Error::from(error)))?;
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
        let store = Store::of(&self.env.state_dir);
        let mut upload = ImageUpload::new(&store, image, report);
        match self.send_image(session, image, &mut upload).await {
            Err(refused) if refused.class == FailureClass::Workload && upload.may_retry() => {
                tracing::info!(host = self.name, "sending the whole image: {}", refused.message);
                self.send_image(session, image, &mut upload).await
            }
            sent => sent,
        }
    }

    async fn send_image(
        &self,
        session: &Session,
        image: &str,
        upload: &mut ImageUpload<'_>,
    ) -> Outcome {
        let mut ends = self.open(session, Stream::Image(image.to_owned()))?;
        let sent = upload.send(&ends.sender, &mut ends.receiver).await;
        self.conclude(ends, sent).await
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
        self.provide(Arc::clone(spec), id.clone()).await.map_err(invalid)?;
        let store = Store::of(&self.env.state_dir);
        let sent = code::send_snapshot(&ends.sender, &mut ends.receiver, &store, &id, report).await;
        self.conclude(ends, sent).await
    }

    /// Puts the snapshot `id` of `spec` into the driver's store, unless it is there.
    async fn provide(&self, spec: Arc<NodeSpec>, id: String) -> io::Result<()> {
        let env = self.env.clone();
        let provide = move || {
            let store = Store::of(&env.state_dir);
            // An earlier release kept `boot.files` in an archive.
            match File::open(env.state_dir.join(format!("files/{id}.tar"))) {
                Ok(archive) if !store.has(&id) => store.import(&spec, archive),
                Ok(_) | Err(_) => store.provide(&spec, &env.base_dir),
            }
        };
        spawn_blocking(provide).await?
    }

    /// Waits for the host's result of an upload.
    async fn conclude(&self, mut ends: Ends, sent: Result<(), TransferError>) -> Outcome {
        if let Some(end) = ends.receiver.take_early_end() {
            return self.ended(result_of(end));
        }
        match sent {
            Ok(()) => self.ended(finish(&mut ends.receiver, |_, _| ()).await),
            Err(TransferError::Local(error)) => Err(invalid(error)),
            Err(TransferError::Peer(error)) => Err(self.unsent(&error)),
        }
    }
}

/// The driver does not have the code.
fn invalid(error: impl std::fmt::Display) -> EffectFailure {
    not_begun(FailureClass::Invalid, error)
}
