//! Makes the name of a group give only its ready nodes.
//!
//! The engine's DNS server gives every running container with an alias, and an alias cannot change
//! without cutting the container's connections. So while a group has both ready and other nodes, its
//! ready addresses are pinned in `/etc/hosts` of the run's other containers. A shell in each of them
//! writes the lines. One without a shell, or with a read-only root, keeps using DNS.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    fs,
    path::PathBuf,
    time::{Duration, Instant},
};

use bollard::{Docker, exec::CreateExecOptions, models::ContainerSummary};
use executor_docker_engine::{
    Engine,
    container::{labels, labels::Role, listed::ListedContainer},
    error::Problem,
};
use executor_plugin::{BoxFuture, Names};
use executor_util::atomic_file;
use futures_util::{StreamExt as _, stream};
use reconciler_model::{
    id::{GroupId, LogicalNodeId, ResourceId, Uuid},
    observed::LeaseId,
    tree::CollectTree as _,
};
use tokio::sync::Mutex;

use crate::{bootstrap::probe::collect_output, context::DockerContext};

/// Replaces the lines that end with our mark by its argument. It needs no program but the shell.
const SCRIPT: &str = r#"kept=
while IFS= read -r line || [ -n "$line" ]; do
  case $line in *'# levelhead') ;; *) kept="$kept$line
";; esac
done </etc/hosts
printf %s "$kept$1" >/etc/hosts"#;
/// The file that lists the containers with pinned names, so that the next driver can remove them.
const FILE: &str = "pinned-names.json";
/// How many containers are written to at a time.
const WRITERS_MAX: usize = 8;
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// The lines in each container that has any, by its id. `None` until the file has been read.
#[derive(Debug, Default)]
pub(crate) struct PinnedNames(Mutex<Option<BTreeMap<String, String>>>);

impl PinnedNames {
    /// Waits for the lines that are being written, so that a node does not start ahead of them.
    /// Also notes that the engine gives `container` a new hosts file when it starts.
    pub(crate) async fn before_start(&self, container: &str) {
        if let Some(written) = self.0.lock().await.as_mut() {
            written.remove(container);
        }
    }
}

/// A running node, with its address on each of its networks.
struct Member {
    id: String,
    group: GroupId,
    addresses: BTreeMap<String, Vec<String>>,
}

impl Member {
    fn of(mut summary: ContainerSummary) -> Option<Self> {
        let networks = summary.network_settings.take().and_then(|settings| settings.networks);
        let addresses = networks.into_iter().flatten().map(|(network, endpoint)| {
            let both = [endpoint.ip_address, endpoint.global_ipv6_address].into_iter().flatten();
            (network, both.filter(|text| text.parse::<std::net::IpAddr>().is_ok()).collect())
        });
        let listed = ListedContainer::of(summary).ok();
        let listed = listed.filter(|one| one.runs && one.is(Role::Node) && one.is_named_by_us())?;
        let slot: LogicalNodeId = listed.labels.get(labels::SLOT)?.parse().ok()?;
        Some(Self { id: listed.id, group: slot.group, addresses: addresses.collect_tree() })
    }
}

impl Names for DockerContext {
    fn restrict<'a>(
        &'a self,
        run: Uuid,
        ready: &'a BTreeMap<GroupId, Vec<LeaseId>>,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let mut written = self.pinned.0.lock().await;
            let read = || serde_json::from_slice(&fs::read(self.pins_file()).ok()?).ok();
            let written = written.get_or_insert_with(|| read().unwrap_or_default());
            if (!ready.is_empty() || !written.is_empty())
                && let Err(problem) = self.pin(run, ready, written).await
            {
                tracing::warn!(error = %problem.message(), "cannot limit names to ready nodes");
            }
        })
    }
}

impl DockerContext {
    fn pins_file(&self) -> PathBuf {
        self.env.state_dir.join(FILE)
    }

    async fn pin(
        &self,
        run: Uuid,
        ready: &BTreeMap<GroupId, Vec<LeaseId>>,
        written: &mut BTreeMap<String, String>,
    ) -> Result<(), Problem> {
        let all = self
            .engine
            .summaries([(labels::RUN, run.to_string())], Engine::inspect_deadline())
            .await?;
        let members: Vec<_> = all.into_iter().filter_map(Member::of).collect();
        let wanted = members
            .iter()
            .enumerate()
            .map(|(nth, caller)| (caller.id.clone(), self.lines_for(caller, nth, &members, ready)));
        let wanted: BTreeMap<_, _> = wanted.collect_tree();
        let changed = wanted
            .iter()
            .filter(|(id, lines)| written.get(*id).map_or("", String::as_str) != *lines);
        let changed: Vec<_> = changed.map(|(id, lines)| (id.clone(), lines.clone())).collect();
        written.retain(|id, _| wanted.contains_key(id));
        // Until a write is known to be over, the container may have any lines.
        written.extend(changed.iter().map(|(id, _)| (id.clone(), "?".to_owned())));
        self.save_pins(written);
        let writes = stream::iter(changed).map(|(id, lines)| async move {
            let result = self.write_hosts(&id, &lines).await;
            (id, lines, result)
        });
        for (id, lines, result) in writes.buffer_unordered(WRITERS_MAX).collect::<Vec<_>>().await {
            match result {
                // A container without a shell has no lines.
                Ok(()) | Err(Problem::Workload(_)) => drop(written.insert(id, lines)),
                Err(problem) => tracing::debug!(error = %problem.message(), "cannot pin names"),
            }
        }
        written.retain(|_, lines| !lines.is_empty());
        self.save_pins(written);
        Ok(())
    }

    fn save_pins(&self, written: &BTreeMap<String, String>) {
        let bytes = serde_json::to_vec(written).unwrap_or_default();
        if let Err(error) = atomic_file::replace_unsynced(&self.pins_file(), &bytes) {
            tracing::warn!(%error, "cannot record the pinned names");
        }
    }

    /// The lines for `caller`. Each caller starts at another node, since most use the first line.
    fn lines_for(
        &self,
        caller: &Member,
        nth: usize,
        members: &[Member],
        ready: &BTreeMap<GroupId, Vec<LeaseId>>,
    ) -> String {
        let mut lines = String::new();
        // The nodes of one group also need those peers that are still starting.
        for (group, leases) in ready.iter().filter(|(group, _)| **group != caller.group) {
            let serves = |one: &&Member| leases.iter().any(|lease| lease.as_str() == one.id);
            let mut serving: Vec<_> = members.iter().filter(serves).collect();
            let first = nth.checked_rem(serving.len()).unwrap_or(0);
            serving.rotate_left(first);
            for (network, names) in self.shared_names(group) {
                let on_network = serving.iter().filter_map(|one| one.addresses.get(&network));
                for address in
                    on_network.flatten().filter(|_| caller.addresses.contains_key(&network))
                {
                    writeln!(lines, "{address} {names} # levelhead").unwrap_or_default();
                }
            }
        }
        lines
    }

    /// The names that all nodes of `group` have, for each network by its name at the engine.
    fn shared_names(&self, group: &GroupId) -> Vec<(String, String)> {
        let Some(directory) = self.resources.get() else { return Vec::new() };
        let attachments = directory.spec(group).map(|spec| spec.network_attachments());
        let named = attachments.into_iter().flatten().filter_map(|attachment| {
            let network =
                directory.get(&ResourceId::network(attachment.name))?.location()?.to_owned();
            let names: BTreeSet<_> =
                attachment.aliases.into_iter().chain([group.to_string()]).collect_tree();
            let names: Vec<_> =
                names.iter().map(|name| format!("{name} {name}.{network}")).collect();
            Some((network, names.join(" ")))
        });
        named.collect()
    }

    async fn write_hosts(&self, id: &str, lines: &str) -> Result<(), Problem> {
        let limit = Instant::now() + WRITE_TIMEOUT;
        let options = CreateExecOptions {
            cmd: Some(vec!["/bin/sh", "-c", SCRIPT, "sh", lines]),
            user: Some("0"),
            attach_stdout: Some(true),
            ..CreateExecOptions::default()
        };
        let create = |client: Docker| async move { client.create_exec(id, options).await };
        let exec = self.engine.call(limit, create).await?.id;
        let ended = collect_output(self, &exec, limit).await?;
        ended.map(drop).ok_or_else(|| Problem::Unavailable("the shell did not end in time".into()))
    }
}
