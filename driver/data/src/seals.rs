//! Seals the old copies that moves of volumes have left on their hosts.

use std::{sync::Arc, time::Duration};

use driver_controller::options::Options;
use driver_event_loop::context::Context;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use executor_util::task::spawn_blocking;
use executor_volume::Volume;
use reconciler_core::{
    desired::ClusterShape,
    id::ResourceId,
    volume_move::{self, Seal},
};

use crate::{DataError, open_store};

const RETRY_PAUSE: Duration = Duration::from_secs(10);
/// A seal stays, so repeating it only repairs one that somebody has removed.
const REPEAT_PAUSE: Duration = Duration::from_hours(24);

/// Seals one copy. The simulator has its own.
pub type Sealer = Arc<dyn Fn(Permit, Sealing) -> Task<(), DataError> + Send + Sync>;

/// The inputs of one seal.
pub struct Sealing {
    options: Arc<Options>,
    shape: Arc<ClusterShape>,
    pub seal: Seal,
}

pub(super) async fn seal(permit: Permit, sealing: Sealing) -> Result<(), DataError> {
    let Sealing { options, shape, seal } = sealing;
    let store = open_store(&options, &shape, &seal.copy.provider)?;
    let copy = Volume::new(shape.uuid, seal.volume, seal.copy);
    Ok(spawn_blocking(move || store.hosts()?.seal(&copy, &seal.current, permit.fence())).await??)
}

pub struct Seals {
    pub sealer: Sealer,
}

impl Work<Context> for Seals {
    type Key = ResourceId;
    type Item = Seal;
    type Output = ();
    type Error = DataError;

    const NAME: &'static str = "seal";
    const BASIS: Basis = Basis::Records;
    const TIME_MAX: Option<Duration> = Some(Duration::from_secs(30));

    fn is_active(cx: &Context) -> bool {
        cx.work.is_supervising
    }

    fn due(cx: &Context) -> Vec<Due<ResourceId, Seal>> {
        let seals = volume_move::seals(cx.controller.cluster(), cx.controller.shape());
        seals.into_iter().map(|(copy, seal)| Due::now(copy, seal)).collect()
    }

    fn start(
        cx: &mut Context,
        _: &ResourceId,
        seal: &Seal,
        permit: Permit,
    ) -> Option<Task<(), DataError>> {
        let sealing = Sealing {
            options: Arc::clone(&cx.work.options),
            shape: Arc::clone(cx.controller.shape()),
            seal: seal.clone(),
        };
        Some((cx.features.get::<Seals>().sealer)(permit, sealing))
    }

    fn fold(
        _: &mut Context,
        _: &ResourceId,
        _: &Seal,
        result: Result<(), Failure<DataError>>,
    ) -> Duration {
        if result.is_ok() { REPEAT_PAUSE } else { RETRY_PAUSE }
    }

    fn delays_exit(_: &Seal) -> bool {
        true
    }
}
