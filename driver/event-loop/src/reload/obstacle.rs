//! The work in progress that an edit of the watched file has to wait for.

use driver_protocol::{Refusal, RefusalCode, RefusalKind};
use reconciler_core::release::busy;

use crate::context::Context;

#[derive(Clone, Copy)]
pub(super) enum Obstacle {
    Deploy,
    /// A backup or a restore that has stopped nodes, or the move of a volume.
    Data,
}

impl Obstacle {
    /// `None` if waiting would not help.
    pub(super) fn of(refusal: &Refusal, cx: &Context) -> Option<Self> {
        if matches!(refusal.code, RefusalCode::DeployInProgress { .. }) {
            return Some(Self::Deploy);
        }
        (refusal.kind == RefusalKind::Busy && Self::Data.is_present(cx)).then_some(Self::Data)
    }

    pub(super) fn is_present(self, cx: &Context) -> bool {
        let cluster = cx.controller.cluster();
        let shape = cx.controller.shape();
        match self {
            Self::Deploy => busy(cluster, shape).is_some(),
            Self::Data => {
                cluster.run_record().stopped().next().is_some()
                    || cluster.run_record().arrival.is_some()
                    || shape.volume_moves.open.is_some()
            }
        }
    }
}
