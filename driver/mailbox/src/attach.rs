//! Connects a person to the terminal of a node, and tells the probes who is connected.
//!
//! A connection holds a shared lock on a file of its slot. The lock ends with its process, and a
//! driver that starts later sees it too.

use std::{
    fs::{self, File, TryLockError},
    io,
    path::PathBuf,
};

use checkpoint::{local::paths::StatePaths, model::event::Subject};
use driver_controller::snapshot::published::Snapshot;
use driver_protocol::{ExecRequest, Refusal, RefusalKind, refusal::refuse};
use executor_plugin::{AccessError, ExecCall, ExecIo, NodeRef};
use executor_util::lock_file;
use reconciler_core::{desired::JoinMode, id::LogicalNodeId};

use super::{
    exec::{Running, WHO_MAX, choose, has_ended},
    handle::Handle,
    message::Request,
};

impl Handle {
    /// Journals `request`, and returns its slot and the connection.
    pub(super) async fn attach(
        &self,
        request: ExecRequest,
        io: ExecIo,
    ) -> Result<(LogicalNodeId, Running), Refusal> {
        // This waits until the providers have been listed.
        self.ping().await?;
        let snapshot = self.published().borrow().clone();
        let node = node_with_terminal(&snapshot, &request.subject)?;
        let slot = node.request.slot.clone();
        let name = slot.to_string();
        let failed = move |error: AccessError| {
            refuse(RefusalKind::Unavailable, format!("cannot attach to {name}: {error}"))
                .with_hint(format!("levelhead explain {name}"))
        };
        let provider =
            self.reach().access.provider(&node.request.spec.provider).map_err(&failed)?;
        // Only the providers that use a Docker Engine have a store of images.
        if node.request.spec.shape.image.is_some() && provider.image_store().is_none() {
            let text = format!(
                "cannot attach to {slot}: only processes and Docker containers can be attached to"
            );
            let hint = format!("`levelhead exec {slot}` opens a shell in it");
            return Err(refuse(RefusalKind::Invalid, text).with_hint(hint));
        }
        let paths = &self.reach().paths;
        let lock = lock(paths, &slot).map_err(|error| {
            let why = format!("cannot lock a file in {}: {error}", lock_dir(paths).display());
            failed(AccessError::failed(why))
        })?;
        let mut call = ExecCall::new(node, Vec::new());
        call.attaches = true;
        call.terminal = request.terminal;
        let who: String = request.who.chars().take(WHO_MAX).collect();
        let text = format!("{who} attached to the terminal");
        let subject = Subject::Slot(slot.clone());
        self.request(|answer| Request::Record { subject, kind: "exec", text, answer }).await?;
        let running = async move {
            let ended = provider.exec(&call, io).await;
            drop(lock);
            ended.map_err(failed)
        };
        Ok((slot, Box::pin(running)))
    }
}

/// The one running node that `subject` names.
fn node_with_terminal(snapshot: &Snapshot, subject: &str) -> Result<NodeRef, Refusal> {
    let (record, node) = choose(snapshot, subject)?;
    let slot = &record.slot;
    let group = &slot.group;
    let invalid = |text: String, hint: String| refuse(RefusalKind::Invalid, text).with_hint(hint);
    if record.spec.join == JoinMode::Agent {
        return Err(invalid(
            format!("cannot attach to {slot}: its agent passes no input to the workload"),
            format!("`levelhead exec {slot}` opens a shell in it"),
        ));
    }
    if !record.spec.has_terminal() {
        return Err(invalid(
            format!("{slot} has no terminal"),
            format!("set `boot.tty = true` in group `{group}`, then run `levelhead up`"),
        ));
    }
    let count = snapshot.shape().group(group).map_or(0, |declared| declared.count);
    if subject == group.as_str() && count > 1 {
        return Err(invalid(
            format!("{group} has {count} nodes, so name the one to attach to"),
            format!("levelhead attach {slot}"),
        ));
    }
    if has_ended(record) {
        let refusal = refuse(RefusalKind::Unavailable, format!("{slot} is not running"));
        return Err(refusal.with_hint(format!("levelhead explain {slot}")));
    }
    Ok(node)
}

fn lock_dir(paths: &StatePaths) -> PathBuf {
    paths.dir().join("attached")
}

fn lock(paths: &StatePaths, slot: &LogicalNodeId) -> io::Result<File> {
    let dir = lock_dir(paths);
    fs::create_dir_all(&dir)?;
    let file = lock_file::open(&dir.join(slot.to_string()))?;
    // Only `is_attached` takes the exclusive lock, for an instant.
    file.lock_shared()?;
    Ok(file)
}

/// True while somebody is attached to the terminal of `slot`.
pub fn is_attached(paths: &StatePaths, slot: &LogicalNodeId) -> bool {
    File::open(lock_dir(paths).join(slot.to_string()))
        .is_ok_and(|file| matches!(file.try_lock(), Err(TryLockError::WouldBlock)))
}
