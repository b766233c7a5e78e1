//! Runs the `before` command of a backup in a node that writes to the volume.

use std::{sync::Arc, time::Duration};

use driver_controller::Controller;
use executor_plugin::{AccessError, ExecCall, ExecIo, ExecOutput, NodeRef, Provider};
use executor_util::task;
use reconciler_core::{
    backup,
    desired::VolumeAccess,
    effect::ExitStatus,
    id::{LogicalNodeId, ProviderName, ResourceName},
};

/// The command is ended after this time, so that it cannot end all later backups.
const TIMEOUT: Duration = Duration::from_hours(6);
/// How much of the end of its error output is kept, in bytes.
const OUTPUT_KEPT: usize = 400;

#[derive(Debug, thiserror::Error)]
pub enum BeforeError {
    #[error("needs a ready node that writes to the volume")]
    NoNode,
    #[error("cannot run: {0}")]
    Access(#[from] AccessError),
    #[error("{} in {slot}: {last_line}", ending(status))]
    Failed { slot: LogicalNodeId, status: ExitStatus, last_line: String },
    #[error("did not finish within 6 hours")]
    TimedOut,
}

fn ending(status: &ExitStatus) -> String {
    match status {
        ExitStatus::Code(code) => format!("exited with {code}"),
        ExitStatus::Signal(signal) => format!("was killed by signal {signal}"),
        ExitStatus::Unknown => "ended without a status".to_owned(),
    }
}

pub struct Before {
    provider: Arc<dyn Provider>,
    call: ExecCall,
}

impl Before {
    /// The command for one node, or for each if they have their own copies. None if the volume declares none.
    pub fn all(
        controller: &Controller,
        volume: &ResourceName,
        provider_of: impl Fn(&ProviderName) -> Result<Arc<dyn Provider>, AccessError>,
    ) -> Result<Vec<Self>, BeforeError> {
        let shape = controller.shape();
        let argv = match shape.run_settings().backups.get(volume) {
            Some(backup) if !backup.before.is_empty() => &backup.before,
            Some(_) | None => return Ok(Vec::new()),
        };
        let mut nodes: Vec<_> =
            backup::writing_nodes(controller.cluster(), shape, volume).collect();
        if shape.volume(volume).is_none_or(|spec| spec.access != VolumeAccess::PerSlot) {
            nodes.retain(|node| node.is_ready());
            nodes.truncate(1);
        }
        if nodes.is_empty() || nodes.iter().any(|node| !node.is_ready()) {
            return Err(BeforeError::NoNode);
        }
        let mut all = Vec::new();
        for node in nodes {
            let provider = provider_of(&node.spec.provider)?;
            let node = NodeRef::of(node, shape.uuid).ok_or(BeforeError::NoNode)?;
            all.push(Self {
                provider,
                call: ExecCall { has_placeholders: true, ..ExecCall::new(node, argv.clone()) },
            });
        }
        Ok(all)
    }

    pub async fn run(self) -> Result<(), BeforeError> {
        let slot = self.call.node.request.slot.clone();
        let (io, input, mut output) = ExecIo::channels();
        drop(input);
        #[expect(
            clippy::disallowed_methods,
            reason = "it ends the command once a cancelled backup closes its output"
        )]
        let command = task::spawn(async move { self.provider.exec(&self.call, io).await });
        let mut errors = Vec::new();
        let finished = async {
            while let Some(chunk) = output.recv().await {
                if let ExecOutput::Stderr(bytes) = chunk {
                    errors.extend(bytes);
                    errors.drain(..errors.len().saturating_sub(OUTPUT_KEPT));
                }
            }
            command.await.map_err(AccessError::failed)?
        };
        let status = tokio::time::timeout(TIMEOUT, finished)
            .await
            .map_err(|_elapsed| BeforeError::TimedOut)??;
        if status == ExitStatus::Code(0) {
            return Ok(());
        }
        let errors = String::from_utf8_lossy(&errors);
        let last_line = errors
            .lines()
            .map(str::trim)
            .rfind(|line| !line.is_empty())
            .unwrap_or("no error output");
        Err(BeforeError::Failed { slot, status, last_line: last_line.to_owned() })
    }
}
