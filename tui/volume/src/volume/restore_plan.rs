//! The plan of a restore, and its hash.

use std::path::Path;

use executor_volume::{Manifest, VolumeError};
use reconciler_core::id::{LogicalNodeId, PlanHash, ResourceName};
use serde::Serialize;
use serde_json::json;
use tui_session::{
    context::Context,
    output::{exit::Failure, style},
    remote_command,
};

use super::{
    known::{self, blocking},
    save::{describe, size},
    target::Target,
};
use crate::data_task::failure_of;

/// The output of `--dry-run --json`.
#[derive(Serialize)]
pub(super) struct RestorePlan {
    pub(super) hash: PlanHash,
    volume: ResourceName,
    slot: Option<LogicalNodeId>,
    /// The archive as the user knows it.
    from: String,
    manifest: Manifest,
    /// The nodes that are stopped meanwhile.
    stop: Vec<String>,
    location: String,
    /// False if the restore creates the volume.
    replaces: bool,
    #[serde(skip)]
    present_size: Option<u64>,
}

impl RestorePlan {
    /// Inspects the volume. Fails if it is in use, unless `--stop` ends that.
    pub(super) async fn of(
        context: &Context,
        target: &Target,
        source: &Path,
        manifest: &Manifest,
    ) -> Result<Self, Failure> {
        let Target { reader, slot, .. } = target.clone();
        let (report, mut users) =
            blocking(move || Ok((reader.report()?, reader.users(slot.as_ref())?))).await?;
        users.retain(|user| user.running);

        let mut stop: Vec<_> = users.iter().map(|user| user.name.clone()).collect();
        stop.sort();
        if users.iter().any(|user| !target.stop || !user.is_node) {
            let text = format!("volume `{}` is in use by {}", target.name, stop.join(", "));
            return Err(failure_of(VolumeError::InUse(text)));
        }

        // The present content is left out: it changes all the time, and is saved first. The last
        // restore is included, so that a repeated command cannot undo what was written since.
        let live = known::live(context)?;
        let covered = json!({
            "run": live.shape().uuid,
            "volume": target.name,
            "place": target.reader.volume.spec,
            "slot": target.slot,
            "archive": manifest.sha256,
            "stop": stop,
            "exists": report.exists,
            "last_restore": live.cluster().run_record().restored.get(&target.name),
        });

        Ok(Self {
            hash: PlanHash::of(covered.to_string().as_bytes()),
            volume: target.name.clone(),
            slot: target.slot.clone(),
            from: remote_command::shown(&source.to_string_lossy()).into_owned(),
            manifest: manifest.clone(),
            stop,
            location: report.location,
            replaces: report.exists,
            present_size: report.size.filter(|_| target.slot.is_none()),
        })
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let Self { volume, from, manifest, location, .. } = self;
        let slot = self.slot.as_ref().map(|slot| format!(" of {slot}")).unwrap_or_default();
        let made = style::time(manifest.created);
        let content = describe(Some(manifest));
        let mut lines = vec![
            format!("Plan: restore volume `{volume}`{slot} from {from}"),
            format!("  the archive: volume `{}` at {made}, {content}", manifest.volume),
        ];

        if !self.stop.is_empty() {
            let names = self.stop.join(", ");
            lines.push(format!("  stop {names} first, and start again afterwards"));
        }

        if self.replaces {
            let bytes = self.present_size.map(|bytes| format!(" ({})", size(bytes)));
            let bytes = bytes.unwrap_or_default();
            lines.push(format!(
                "  keep the present content{bytes} as a snapshot `before-restore-N`"
            ));
            lines.push(format!("  replace the content of {location}"));
        } else {
            lines.push(format!("  create {location}"));
        }

        lines.push(format!("plan {}", self.hash));
        lines
    }
}
