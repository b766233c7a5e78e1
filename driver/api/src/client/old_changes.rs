//! Explains why an older driver refuses a change. Its own answer names only an unknown JSON field.

use driver_protocol::{
    Change, Edit, RefusalCode, RefusalKind,
    query::{Features, Query as _, Resources, Run},
    refusal::refuse,
};
use reconciler_core::plan::DeleteVolumes;

use super::{error::RequestError, http::Client, old_keys::FIRST_VERSION};

pub(crate) const UPGRADE_HINT: &str = "run `levelhead driver --stop` and `levelhead up` on its \
    machine, or `levelhead systemd upgrade` under systemd; the nodes keep running";

/// The first version whose driver can read a change.
pub(super) struct Needed {
    version: &'static str,
    /// A route that came with that version, if it is one of those that all report the number 0.1.0.
    route: Option<&'static str>,
    action: &'static str,
}

impl Needed {
    /// `None` if every driver can read `change`.
    pub(super) fn by(change: &Change) -> Option<Self> {
        if matches!(change.edit, Edit::Restore { .. }) {
            let action = "roll back a finished update";
            return Some(Self { version: "0.1.2", route: Some(Features::PATH), action });
        }
        if matches!(change.edit, Edit::MoveVolume(_)) {
            return Some(Self { version: "0.1.3", route: None, action: "move a volume" });
        }
        let is_of_fleet = change.edit.is_move()
            || matches!(
                change.edit,
                Edit::ClearExpiry { .. } | Edit::CancelDeferred | Edit::Hosts { .. }
            );
        let action = if is_of_fleet {
            "make this change"
        } else if change.delete_volumes != DeleteVolumes::None {
            "delete volumes"
        } else if change.override_maintenance.is_some() {
            "override a maintenance window"
        } else {
            return None;
        };
        Some(Self { version: "0.1.1", route: Some(Resources::PATH), action })
    }
}

impl Client {
    /// Replaces `error` if its cause is a driver that is older than `needed`.
    pub(super) async fn explain_old_driver(
        &self,
        error: RequestError,
        needed: Option<Needed>,
    ) -> RequestError {
        let Some(Needed { version, route, action }) = needed else { return error };
        if !matches!(&error, RequestError::Refused(refusal) if refusal.kind == RefusalKind::Invalid)
        {
            return error;
        }
        let is_older = if let Some(route) = route {
            let answer = self.get(route).await;
            answer.is_err_and(|missing| missing.code() == Some(&RefusalCode::NoRoute))
        } else {
            let run = self.query(Run).await;
            run.is_ok_and(|run| {
                run.driver.as_ref().is_some_and(|driver| driver.version == FIRST_VERSION)
            })
        };
        if !is_older {
            return error;
        }
        let message = format!("the running driver is older than {version}, and cannot {action}");
        refuse(RefusalKind::Invalid, message).with_hint(UPGRADE_HINT).into()
    }
}
