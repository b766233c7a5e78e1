//! Gets a machine ready for a release, before the plan of that release is committed.

use std::{sync::Arc, time::Duration};

use reconciler_model::{
    desired::NodeSpec,
    effect::EffectFailure,
    id::{GroupId, Uuid},
};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use super::provider::BoxFuture;
use crate::permit::Permit;

/// Brings the code of a revision to a machine, and runs its `boot.setup`.
///
/// This changes no node and may be repeated. A provider must do the same when it creates a lease
/// on a machine that was not prepared.
#[doc(hidden)]
pub trait Prepare: Send + Sync {
    /// A failure of class `Unavailable` means that the machine was not reached. A setup is killed
    /// when `permit` ends.
    fn prepare<'a>(
        &'a self,
        permit: &'a Permit,
        request: &'a Preparation,
        report: &'a StageSink,
    ) -> BoxFuture<'a, Result<(), EffectFailure>>;
}

#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Preparation {
    pub run: Uuid,
    pub group: GroupId,
    /// The spec, at the location of the machine.
    pub spec: Arc<NodeSpec>,
    /// The time limit of the setup.
    pub timeout: Duration,
    /// The built images that the run still needs. Its others may be removed.
    pub images: Vec<String>,
}

/// The work that a preparation is at.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "stage", rename_all = "kebab-case")]
pub enum Stage {
    /// The sizes are in bytes, before compression.
    Sending {
        done: u64,
        total: u64,
    },
    Unpacking,
    Setup,
}

#[doc(hidden)]
pub type StageSink = Arc<dyn Fn(Stage) + Send + Sync>;

/// Puts images into an engine without a registry.
#[doc(hidden)]
pub trait ImageLoader: Send + Sync {
    fn has<'a>(&'a self, image: &'a str) -> BoxFuture<'a, Result<bool, EffectFailure>>;

    /// The layers of the engine's newest images, each from the bottom up.
    fn layers(&self) -> BoxFuture<'_, Result<Vec<Vec<String>>, EffectFailure>>;

    /// Loads an archive as `docker save` writes it. It may be compressed.
    fn load(&self, archive: mpsc::Receiver<Vec<u8>>) -> BoxFuture<'_, Result<(), EffectFailure>>;

    /// Removes the tags of `repository` that are not in `keep`. An image in use stays.
    fn untag_others<'a>(
        &'a self,
        repository: &'a str,
        keep: &'a [String],
    ) -> BoxFuture<'a, Result<(), EffectFailure>>;
}
