//! Names the files that Pods wrote, and the addresses on which they listen.
//!
//! The API cannot compare a container with its image, so `find` lists the files that are newer than the Pod.

use std::{net::SocketAddr, path::Path, time::Duration};

use executor_plugin::{
    ContainerFiles, ExecIo, ExecOutput, Replaced, Warning, Written, WrittenFiles,
};
use futures_util::{StreamExt as _, stream};
use tokio::time::{Instant, timeout_at};

use super::exec::{self, Command};
use crate::{context::Cluster, lease::identity::pod_name};

/// The time to list the files of all Pods, since a plan waits.
const FILES_TIMEOUT: Duration = Duration::from_secs(30);
const LISTENERS_TIMEOUT: Duration = Duration::from_secs(5);
const CONCURRENCY: usize = 8;
/// Replicas write to the same places, so a few of each group are enough.
const ASKED_PER_GROUP: usize = 3;
const OUTPUT_MAX: usize = 1 << 20;
/// The most files whose content is read. The command is sent in a URL.
const READ_MAX: usize = 50;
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
    let limit = Instant::now() + FILES_TIMEOUT;
    let mut reports = Vec::new();
    for group in nodes.chunk_by(|one, next| one.request.slot.group == next.request.slot.group) {
        for node in group.iter().take(ASKED_PER_GROUP) {
            reports.push(of_node(cluster, node, limit));
        }
    }
    let found: Vec<_> = stream::iter(reports).buffered(CONCURRENCY).collect().await;
    found.into_iter().flatten().collect()
}

async fn of_node(cluster: &Cluster, node: &Replaced, limit: Instant) -> Vec<Warning> {
    let Some(pod) = node.lease.as_ref().map(pod_name) else { return Vec::new() };
    let listing = output(cluster, pod, &FIND, limit).await;
    // A part of the listing would hide the files that come later.
    if Instant::now() >= limit {
        return vec![node.report(Written::Unknown)];
    }

    let listing = String::from_utf8_lossy(&listing);
    let is_wanted =
        |line: &&str| line.split_once(' ').is_some_and(|(_, path)| !node.gives_up(Path::new(path)));
    let listing = listing.lines().filter(is_wanted).collect::<Vec<_>>().join("\n");
    let files = parse(&listing);
    if files.is_empty() {
        return Vec::new();
    }

    let databases = databases(cluster, pod, &listing, limit).await;
    vec![node.report(Written::InPod(files)), node.report(Written::Databases(databases))]
}

/// The databases among the files of `listing`. Those nearest to the root are read first.
async fn databases(cluster: &Cluster, pod: &str, listing: &str, limit: Instant) -> WrittenFiles {
    let head_bytes = WrittenFiles::HEAD_BYTES;
    let mut files: Vec<_> =
        data(listing).filter(|(_, bytes)| *bytes >= head_bytes.into()).collect();
    files.sort_by_key(|(path, _)| path.iter().count());
    files.truncate(READ_MAX);

    let mut databases = WrittenFiles::default();
    if files.is_empty() {
        return databases;
    }
    let count = head_bytes.to_string();
    let mut argv = vec!["head", "-q", "-c", &count];
    argv.extend(files.iter().filter_map(|(path, _)| path.to_str()));
    let heads = output(cluster, pod, &argv, limit).await;
    if heads.len() != files.len() * usize::from(head_bytes) {
        tracing::warn!(pod, "cannot read the files of a Pod");
        return databases;
    }

    for ((path, bytes), head) in files.into_iter().zip(heads.chunks(head_bytes.into())) {
        if WrittenFiles::is_database(head).unwrap_or_default() {
            databases.insert(WrittenFiles::database_of(path).display().to_string(), bytes);
        }
    }
    databases
}

/// `None` if the image has no `cat`.
pub(crate) async fn listeners(cluster: &Cluster, pod: &str) -> Option<Vec<SocketAddr>> {
    let argv = ["cat", "/proc/net/tcp", "/proc/net/tcp6"];
    let tables = output(cluster, pod, &argv, Instant::now() + LISTENERS_TIMEOUT).await;
    let tables = String::from_utf8_lossy(&tables);
    tables.contains("local_address").then(|| executor_os::listeners::parse(tables.lines()))
}

/// As much of a command's output as arrives before `limit`.
async fn output(cluster: &Cluster, pod: &str, argv: &[&str], limit: Instant) -> Vec<u8> {
    let argv: Vec<_> = argv.iter().map(|word| (*word).to_owned()).collect();
    let command = Command { pod, argv: &argv, env: &[], terminal: None, grace: Duration::ZERO };
    let (io, _, mut pieces) = ExecIo::channels();
    let mut printed = Vec::new();
    let read = async {
        while let Some(piece) = pieces.recv().await {
            if let ExecOutput::Stdout(bytes) = piece
                && printed.len() < OUTPUT_MAX
            {
                printed.extend(bytes);
            }
        }
    };

    let run = async { tokio::join!(exec::run(cluster, &command, io), read).0 };
    let program = argv.first();
    match timeout_at(limit, run).await {
        // `find` also fails if it may not read some folder.
        Ok(Ok(_status)) => {}
        Ok(Err(error)) => tracing::warn!(%error, pod, program, "cannot run a command in a Pod"),
        Err(_late) => tracing::warn!(pod, program, "a command in a Pod did not end in time"),
    }
    printed
}

/// The paths and sizes in `listing` that may be data.
fn data(listing: &str) -> impl Iterator<Item = (&Path, u64)> {
    let rows = listing.lines().filter_map(|line| line.split_once(' '));
    let files = rows.filter_map(|(size, path)| Some((Path::new(path), size.parse().ok()?)));
    files.filter(|(path, _)| path.is_absolute() && !ContainerFiles::is_disposable(path))
}

fn parse(listing: &str) -> WrittenFiles {
    let mut files = WrittenFiles::default();
    for (path, bytes) in data(listing) {
        let uploads = path.ancestors().find(|folder| WrittenFiles::is_for_uploads(folder));
        let name = uploads.unwrap_or_else(|| WrittenFiles::database_of(path));
        files.insert(name.display().to_string(), bytes);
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
