//! Copies the volumes of the move in progress, and journals its end.
//!
//! A driver that stops cancels the copy. The move stays open, so the next driver copies again.

use std::{convert::Infallible, sync::Arc, time::Duration};

use driver_controller::{MoveEnd, options::Options};
use driver_event_loop::{EventLoop, context::Context, feature::Feature};
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use executor_util::task::spawn_blocking;
use executor_volume::{NotKept, Volume, VolumeError};
use reconciler_core::{
    desired::{ClusterShape, VolumeMove},
    id::{Generation, ResourceId, ResourceName},
    redact::Redacted,
    time::{Millis, Timestamp},
    volume_move::{Progress, WAIT_MAX, progress},
};

use super::seals::{Seals, seal};
use crate::{CancelOnDrop, DataError, open_store};

/// The pause before a copy is repeated because another one, or a node, had not ended yet.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// Copies one volume to another host. The simulator has its own.
pub type Copier = Arc<dyn Fn(Permit, VolumeCopy) -> Task<Vec<NotKept>, DataError> + Send + Sync>;

/// The inputs of one copy.
pub struct VolumeCopy {
    options: Arc<Options>,
    shape: Arc<ClusterShape>,
    /// The volume on the host that has its data.
    pub volume: Volume,
    pub to: String,
}

async fn copy(permit: Permit, copy: VolumeCopy) -> Result<Vec<NotKept>, DataError> {
    let store = open_store(&copy.options, &copy.shape, &copy.volume.spec.provider)?;
    let _cancel = CancelOnDrop(store.clone());
    let copying = spawn_blocking(move || {
        store.hosts()?.copy_to_host(&copy.volume, &copy.to, permit.fence(), &store.signals)
    });
    Ok(copying.await??)
}

/// The volumes that have arrived, and the error that ended the copying early.
#[derive(Default)]
pub struct Copied {
    volumes: Vec<ResourceName>,
    not_kept: Vec<NotKept>,
    error: Option<DataError>,
}

fn describe(NotKept { property, count, paths, .. }: &NotKept) -> String {
    match paths.first() {
        Some(first) => {
            format!("the copy may lack the {property} of {count} files, such as {first}")
        }
        None => format!("the copy lacks any {property}, which the engine does not show"),
    }
}

pub struct VolumeMoves {
    pub copier: Copier,
    /// The move that this driver follows, and since when.
    since: Option<(Generation, Timestamp)>,
    /// The result of its copy, until that can be journaled.
    end: Option<(Generation, MoveEnd)>,
    /// Since when this driver waits for its nodes.
    arrival_since: Option<Timestamp>,
}

/// Registers the moves, and the seals of the copies that they leave.
pub fn register(event_loop: &mut EventLoop) {
    let features = &mut event_loop.cx.features;
    features.insert(VolumeMoves {
        copier: Arc::new(|permit, inputs| Box::pin(copy(permit, inputs))),
        since: None,
        end: None,
        arrival_since: None,
    });
    features.insert(Seals { sealer: Arc::new(|permit, sealing| Box::pin(seal(permit, sealing))) });
    features.register(&MoveFeature);

    event_loop.work.register::<VolumeMoves>();
    event_loop.work.register::<Seals>();
}

struct MoveFeature;

impl Feature for MoveFeature {
    fn advance(&self, cx: &mut Context) {
        advance(cx);
    }
}

/// The time for which this driver has followed `open`.
fn waited(cx: &Context, open: &VolumeMove) -> Millis {
    match cx.features.get::<VolumeMoves>().since {
        Some((generation, since)) if generation == open.generation => cx.now().since(since),
        Some(_) | None => Millis::ZERO,
    }
}

fn next_step(cx: &Context) -> Option<(&VolumeMove, Progress)> {
    let shape = cx.controller.shape();
    let open = shape.volume_moves.open.as_ref()?;
    Some((open, progress(cx.controller.cluster(), shape, open, waited(cx, open))))
}

/// Ends the move in progress if it needs no copy, or cannot go on.
fn advance(cx: &mut Context) {
    if !cx.work.is_supervising || cx.journal.has_barrier() {
        return;
    }
    follow_arrival(cx);
    let Some((open, step)) = next_step(cx) else {
        cx.features.get_mut::<VolumeMoves>().end = None;
        return;
    };
    let open = open.clone();
    let now = cx.now();
    let moves = cx.features.get_mut::<VolumeMoves>();
    if moves.since.is_none_or(|(generation, _)| generation != open.generation) {
        moves.since = Some((open.generation, now));
    }
    let ended = moves.end.take().filter(|(generation, _)| *generation == open.generation);
    let end = match (step, ended) {
        (Progress::Fail(why), ended) => {
            let copied = match ended {
                Some((_, MoveEnd::Arrived { .. })) => open.volumes.iter().cloned().collect(),
                Some((_, MoveEnd::Failed { copied, .. })) => copied,
                None => Vec::new(),
            };
            MoveEnd::Failed { why: Redacted::new(&why.to_string()), copied }
        }
        (Progress::Copy, Some((_, end))) => end,
        (Progress::Finish, _) => MoveEnd::Arrived { notes: Vec::new() },
        (Progress::Copy | Progress::Wait, _) => return,
    };
    let commit = cx.controller.end_volume_move(&open, &end, cx.now());
    cx.submit(commit);
    cx.facts.set_trigger("resource");
    cx.facts.request_pass();
}

/// Ends a move whose nodes are ready, or takes them back.
fn follow_arrival(cx: &mut Context) {
    if cx.controller.cluster().run_record().arrival.is_none() {
        cx.features.get_mut::<VolumeMoves>().arrival_since = None;
        return;
    }
    let now = cx.now();
    let since = *cx.features.get_mut::<VolumeMoves>().arrival_since.get_or_insert(now);
    let Some(commit) = cx.controller.judge_arrival(now.since(since), now) else { return };
    cx.submit(commit);
    cx.facts.set_trigger("resource");
    cx.facts.request_pass();
}

impl Work<Context> for VolumeMoves {
    type Key = Generation;
    type Item = VolumeMove;
    type Output = Copied;
    type Error = Infallible;

    const NAME: &'static str = "volume move";
    const BASIS: Basis = Basis::Records;
    const TIME_MAX: Option<Duration> = None;

    fn due(cx: &Context) -> Vec<Due<Generation, VolumeMove>> {
        match next_step(cx) {
            Some((open, Progress::Copy))
                if cx.work.is_supervising && cx.features.get::<VolumeMoves>().end.is_none() =>
            {
                vec![Due::now(open.generation, open.clone())]
            }
            Some(_) | None => Vec::new(),
        }
    }

    fn start(
        cx: &mut Context,
        _: &Generation,
        open: &VolumeMove,
        permit: Permit,
    ) -> Option<Task<Copied, Infallible>> {
        let shape = cx.controller.shape();
        let mut inputs = Vec::new();
        for name in &open.volumes {
            let record = cx.controller.cluster().resource(&ResourceId::volume(name.clone()))?;
            let copy = VolumeCopy {
                options: Arc::clone(&cx.work.options),
                shape: Arc::clone(shape),
                volume: Volume::new(shape.uuid, name.clone(), record.spec.as_volume()?.clone()),
                to: open.to.clone(),
            };
            inputs.push((Arc::clone(record), copy));
        }
        let guards = cx.controller.providers().backends().clone();
        let send = Arc::clone(&cx.features.get::<VolumeMoves>().copier);
        Some(Box::pin(async move {
            let mut copied = Copied::default();
            let all = async {
                for (record, copy) in inputs {
                    guards.admit_resource(&record).await.map_err(DataError::OtherBackend)?;
                    permit.check()?;
                    copied.not_kept.extend(send(permit.clone(), copy).await?);
                    copied.volumes.push(record.id.name.clone());
                }
                Ok(())
            };
            copied.error = all.await.err();
            Ok(copied)
        }))
    }

    fn fold(
        cx: &mut Context,
        _: &Generation,
        open: &VolumeMove,
        result: Result<Copied, Failure<Infallible>>,
    ) -> Duration {
        let failed = |why: String, copied| MoveEnd::Failed {
            why: Redacted::new(&cx.secrets.cleaned(&why)),
            copied,
        };
        let end = match result {
            Ok(Copied { error: None, not_kept, .. }) => {
                MoveEnd::Arrived { notes: not_kept.iter().map(describe).collect() }
            }
            Ok(Copied {
                error: Some(DataError::Volume(VolumeError::Busy(_) | VolumeError::InUse(_))),
                ..
            }) if waited(cx, open) <= WAIT_MAX => return RETRY_PAUSE,
            Ok(Copied { error: Some(DataError::Revoked(_)), .. }) | Err(Failure::Revoked(_)) => {
                return RETRY_PAUSE;
            }
            Ok(Copied { error: Some(error), volumes, .. }) => failed(error.to_string(), volumes),
            Err(failure) => failed(failure.to_string(), Vec::new()),
        };
        cx.features.get_mut::<VolumeMoves>().end = Some((open.generation, end));
        advance(cx);
        RETRY_PAUSE
    }

    fn is_obsolete(cx: &Context, _: &Generation, running: &VolumeMove) -> bool {
        cx.controller.shape().volume_moves.open.as_ref() != Some(running)
    }
}
