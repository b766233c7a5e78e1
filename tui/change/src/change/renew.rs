//! Renews the driver before a file is applied, and retries the nodes that failed without that.

use std::time::Duration;

use driver_protocol::{Edit, HoldView};
use driver_runtime::DriverClient;
use reconciler_core::{
    hold::HoldCode,
    id::{Fence, Generation, LogicalNodeId},
};
use tui_session::{
    context::Context,
    output::{exit::Failure, print},
    renewal::client::{self, Renewal},
};

use super::request::ChangeRequest;

const POLL_PERIOD: Duration = Duration::from_millis(10);

/// The renewal that is part of one change, if any.
pub(super) struct Renewed {
    renewal: Option<Renewal>,
    /// True if nodes start with another environment or other settings from now on.
    has_changed: bool,
}

impl Renewed {
    /// True if the running driver has to be renewed for `edit`.
    pub(super) async fn is_due(context: &Context, edit: &Edit) -> Result<bool, Failure> {
        Ok(matches!(edit, Edit::File { .. }) && !client::differences(context).await?.is_empty())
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
        let has_changed = renewal.is_some() || (is_file && client::has_new_path(context));
        Ok(Self { renewal, has_changed })
    }

    /// Ends the renewal with the driver's answer to the plan, and returns that answer.
    pub(super) async fn finish(
        self,
        request: &ChangeRequest<'_>,
        link: &DriverClient,
        accepted: Result<Generation, Failure>,
    ) -> Result<Generation, Failure> {
        if let Some(renewal) = self.renewal.filter(|_| accepted.is_err()) {
            renewal.abandon(request.context).await;
        }
        if self.has_changed && accepted.is_ok() {
            request.deadline.wait("the release of held nodes", retry_held(link)).await?;
        }
        accepted
    }
}

/// Releases the slots that are held because they could not start. A missing program or module looks
/// like any other failure, so all of them get another try. A hold that stays is reported later.
async fn retry_held(link: &DriverClient) {
    let Ok(view) = link.run_view(None).await else { return };
    let has_failed = |hold: &&HoldView| {
        matches!(hold.code, HoldCode::CrashLoop | HoldCode::Refused)
            && hold.subject.parse::<LogicalNodeId>().is_ok()
    };
    let mut released = Vec::new();
    for hold in view.holds.iter().filter(has_failed) {
        let Ok(shown) = link.release(hold.subject.clone(), None).await else { continue };
        if link.release(hold.subject.clone(), Some(shown.hash)).await.is_ok() {
            print::note(format!("retrying {}", hold.subject));
            released.push((&hold.subject, hold.since));
        }
    }
    // A view from before the release would end the command as held.
    let is_released = |hold: &HoldView| released.contains(&(&hold.subject, hold.since));
    while link.run_view(None).await.is_ok_and(|view| view.holds.iter().any(is_released)) {
        tokio::time::sleep(POLL_PERIOD).await;
    }
}
