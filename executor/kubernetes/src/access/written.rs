//! Names the files in the Pods that a plan replaces.
//!
//! The API cannot compare a container with its image, so `find` lists the files that are newer than the Pod.

use std::{path::Path, time::Duration};

use executor_plugin::{
    ContainerFiles, ExecIo, ExecOutput, Replaced, Warning, Written, WrittenFiles,
};
use futures_util::{StreamExt as _, stream};
use reconciler_model::drift::DriftKind;
use tokio::time::{Instant, timeout_at};

use super::exec::{self, Command};
use crate::context::Cluster;

/// The time for all Pods, since a plan waits.
const TIMEOUT: Duration = Duration::from_secs(5);
const CONCURRENCY: usize = 8;
/// Replicas write to the same places, so a few of each group are enough.
const ASKED_PER_GROUP: usize = 3;
const OUTPUT_MAX: usize = 1 << 20;
/// The kubelet writes `/etc/hosts` when it creates the container. `-xdev` leaves out the volumes.
const FIND: [&str; 13] = [
    "find",
    "/",
    "-xdev",
    "-type",
    "f",
    "-newer",
    "/etc/hosts",
    "-exec",
    "stat",
    "-c",
    "%s %n",
    "{}",
    "+",
];

pub(crate) async fn of_nodes(cluster: &Cluster, nodes: Vec<Replaced>) -> Vec<Warning> {
    let limit = Instant::now() + TIMEOUT;
    let mut reports = Vec::new();
    for group in nodes.chunk_by(|one, next| one.slot.group == next.slot.group) {
        for node in group.iter().take(ASKED_PER_GROUP) {
            reports.push(of_node(cluster, node, limit));
        }
    }
    let found: Vec<_> = stream::iter(reports).buffered(CONCURRENCY).collect().await;
    found.into_iter().flatten().collect()
}

async fn of_node(cluster: &Cluster, node: &Replaced, limit: Instant) -> Option<Warning> {
    let argv = FIND.map(str::to_owned);
    let pod = node.lease.id.as_str();
    let command = Command { pod, argv: &argv, env: &[], terminal: None, grace: Duration::ZERO };
    let (io, _, mut pieces) = ExecIo::channels();
    let mut listing = Vec::new();
    let read = async {
        while let Some(piece) = pieces.recv().await {
            if let ExecOutput::Stdout(bytes) = piece
                && listing.len() < OUTPUT_MAX
            {
                listing.extend(bytes);
            }
        }
    };
    let run = async { tokio::join!(exec::run(cluster, &command, io), read).0 };
    match timeout_at(limit, run).await {
        // `find` also fails if it may not read some folder.
        Ok(Ok(_status)) => {}
        Ok(Err(error)) => tracing::warn!(%error, pod, "cannot list the files of a Pod"),
        Err(_late) => tracing::warn!(pod, "the files of a Pod were not listed in time"),
    }
    let files = parse(&String::from_utf8_lossy(&listing));
    if files.is_empty() {
        return None;
    }
    let warning = Warning::new(node.slot.clone(), node.lease.id.clone(), DriftKind::Unhealthy);
    Some(Warning { written: Some(Written::InPod(files)), ..warning })
}

fn parse(listing: &str) -> WrittenFiles {
    let mut files = WrittenFiles::default();
    for (size, path) in listing.lines().filter_map(|line| line.split_once(' ')) {
        let path = Path::new(path);
        if let Ok(bytes) = size.parse()
            && !ContainerFiles::is_disposable(path)
        {
            let uploads = path.ancestors().find(|folder| WrittenFiles::is_for_uploads(folder));
            let name = uploads.unwrap_or_else(|| WrittenFiles::database_of(path));
            files.insert(name.display().to_string(), bytes);
        }
    }
    files
}

#[cfg(test)]
mod tests {
    #[test]
    fn listing_is_summed_up_without_caches() {
        let listing = "5 /app/media/a b.png\n6 /app/media/2/c.png\n2 /app/my.db\n1 /app/my.db-wal\n\
                       9 /tmp/x\n9 /app/__pycache__/a.pyc\nof a name with a line break\n";
        assert_eq!(super::parse(listing).to_string(), "/app/media (11 B), /app/my.db (3 B)");
    }
}
