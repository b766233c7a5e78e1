//! Renews the driver before a file is applied.

use driver_protocol::Edit;
use reconciler_core::id::{Fence, Generation};
use tui_session::{
    context::Context,
    output::exit::Failure,
    renewal::client::{self, Renewal},
};

/// The renewal that is part of one change, if any.
pub(super) struct Renewed {
    renewal: Option<Renewal>,
}

impl Renewed {
    /// True if the running driver has to be renewed for `edit`.
    pub(super) async fn is_due(context: &Context, edit: &Edit) -> Result<bool, Failure> {
        let is_deploy =
            matches!(edit, Edit::File { shape, .. } if !shape.origin().options.keeps_release);
        Ok(is_deploy && !client::differences(context).await?.is_empty())
    }

    /// Renews the driver if `due` has the fence of the plan to confirm. Call it before a driver is
    /// started for `edit`.
    pub(super) async fn begin(
        context: &Context,
        edit: &Edit,
        due: Option<Fence>,
    ) -> Result<Self, Failure> {
        let is_file = matches!(edit, Edit::File { .. });
        let mut renewal = None;
        if let Some(fence) = due {
            renewal = Renewal::begin(context, fence).await?;
        } else if is_file {
            client::warn_if_kept(context).await?;
        }
        Ok(Self { renewal })
    }

    /// Ends the renewal with the driver's answer to the plan, and returns that answer.
    pub(super) async fn finish(
        self,
        context: &Context,
        accepted: Result<Generation, Failure>,
    ) -> Result<Generation, Failure> {
        if let Some(renewal) = self.renewal.filter(|_| accepted.is_err()) {
            renewal.abandon(context).await;
        }
        accepted
    }
}
