//! Copies saved files into running containers, for `sync`.

use std::collections::{BTreeMap, BTreeSet};

use driver_api::ExecSession;
use driver_client::DriverClient;
use driver_protocol::{ExecRequest, NodeView, RunView};
use executor_plugin::{ExecInput, ExecOutput};
use reconciler_core::{
    desired::ClusterShape,
    effect::ExitStatus,
    id::{GroupId, LogicalNodeId, RevisionDigest},
    observed::StageName,
};
use tui_session::{
    context::who,
    output::{
        exit::{Exit, Failure},
        print,
    },
};
use tui_text::node_status::NodeStatus;

use super::project::Project;
use crate::{Paths, selection::Groups, sync};

const CHUNK_BYTES: usize = 32 * 1024;

#[derive(Default)]
pub struct Containers {
    /// The attempts that have every saved file.
    current: BTreeSet<(LogicalNodeId, u64)>,
    /// The revision of each group whose image lacks a file that was copied.
    stale_images: BTreeMap<GroupId, RevisionDigest>,
}

/// The groups that need more than a copy.
#[derive(Default)]
pub struct Rest {
    pub restart: Groups,
    pub reload: Groups,
}

fn is_up(node: &NodeView) -> bool {
    let status = NodeStatus::of(node);
    let has_started = matches!(node.stage, StageName::BootstrapRunning | StageName::SwactorJoined);
    matches!(status, NodeStatus::Running | NodeStatus::NotReady)
        || (status == NodeStatus::Starting && has_started)
}

impl Containers {
    /// Copies `files` into the nodes of `group`.
    pub async fn copy(
        &mut self,
        link: &DriverClient,
        project: &Project,
        group: &GroupId,
        files: &Paths,
        rest: &mut Rest,
    ) -> Result<(), Failure> {
        let rules = project.syncs.get(group).map_or(&[][..], Vec::as_slice);
        let batch = sync::batch(rules, files)
            .map_err(|error| Failure::internal("cannot read a saved file", &error))?;
        let Some(batch) = batch else { return Ok(()) };
        let view = link.run_view(None).await?;
        for node in view.nodes.iter().filter(|node| node.slot.group == *group && !node.off) {
            let copied = if is_up(node) {
                unpack(link, node, &batch).await
            } else {
                Err(Failure::new(Exit::Unavailable, "it is not running"))
            };
            if let Err(failure) = copied {
                print::note(format!(
                    "cannot copy into {}: {}; reloading {group}",
                    node.slot, failure.message
                ));
                self.current.retain(|(slot, _)| slot.group != *group || is_up(node));
                rest.reload.insert(group.clone());
                return Ok(());
            }
            for command in &batch.commands {
                if let Err(failure) = run(link, node, command.clone(), &[]).await {
                    print::note(format!(
                        "warning: the `sync` command failed in {}: {}",
                        node.slot, failure.message
                    ));
                }
            }
        }
        if batch.restarts {
            rest.restart.insert(group.clone());
        }
        Ok(())
    }

    pub fn note_copy(&mut self, live: &ClusterShape, group: &GroupId) {
        self.stale_images.extend(live.group(group).map(|found| (group.clone(), found.revision)));
    }

    /// The groups with a new container, which has only the files of its image. A built one is named only
    /// if files were copied since its build.
    pub fn take_outdated(
        &mut self,
        project: &Project,
        view: &RunView,
        live: impl Fn() -> Option<std::sync::Arc<ClusterShape>>,
    ) -> Groups {
        let mut outdated = Groups::new();
        for node in view
            .nodes
            .iter()
            .filter(|node| is_up(node) && project.syncs.contains_key(&node.slot.group))
        {
            let name = &node.slot.group;
            if self.current.insert((node.slot.clone(), node.attempt))
                && let Some(group) = live().as_ref().and_then(|live| live.group(name))
                && (self.stale_images.remove(name) == Some(group.revision)
                    || !group.spec.is_built())
            {
                outdated.insert(name.clone());
            }
        }
        outdated
    }
}

async fn unpack(link: &DriverClient, node: &NodeView, batch: &sync::Batch) -> Result<(), Failure> {
    if !batch.deleted.is_empty() {
        let words =
            ["rm", "-f"].map(str::to_owned).into_iter().chain(batch.deleted.iter().cloned());
        run(link, node, words.collect(), &[]).await?;
    }
    if batch.archive.is_empty() {
        return Ok(());
    }
    // `m` gives each file a new time, which reloaders compare, and `o` the container's user.
    run(link, node, ["tar", "xmof", "-", "-C", "/"].map(str::to_owned).to_vec(), &batch.archive)
        .await
}

async fn run(
    link: &DriverClient,
    node: &NodeView,
    words: Vec<String>,
    stdin: &[u8],
) -> Result<(), Failure> {
    let request = ExecRequest::new(node.slot.to_string(), words, who());
    let ExecSession { input, mut output, status, stop: _stop, .. } = link.exec(request).await?;
    let write = async {
        let chunks = stdin.chunks(CHUNK_BYTES).map(|chunk| ExecInput::Stdin(chunk.to_vec()));
        for message in chunks.chain([ExecInput::CloseStdin]) {
            // The status says why a command has stopped reading.
            if input.send(message).await.is_err() {
                break;
            }
        }
    };
    let mut last = Vec::new();
    let read = async {
        while let Some(ExecOutput::Stdout(bytes) | ExecOutput::Stderr(bytes)) = output.recv().await
        {
            last = bytes;
        }
    };
    match tokio::join!(status, write, read).0? {
        ExitStatus::Code(0) => Ok(()),
        status @ (ExitStatus::Code(_) | ExitStatus::Signal(_) | ExitStatus::Unknown) => {
            let text = String::from_utf8_lossy(&last);
            let why = text
                .lines()
                .next_back()
                .map_or_else(|| format!("it ended with {status:?}"), str::to_owned);
            Err(Failure::new(Exit::Partial, why))
        }
    }
}
