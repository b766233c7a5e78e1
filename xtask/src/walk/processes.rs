//! Reads what really runs from `/proc`. The hosts share the walk's process namespace, which has
//! nothing else in it.

use std::{collections::BTreeMap, fs};

use anyhow::{Context, Result};
use rustix::{
    io::Errno,
    process::{Pid, Signal, kill_process},
};

use super::{
    oracle::Content,
    project::{Role, TOKEN_PREFIX, Version},
    releases::VARIABLE,
};

pub(super) struct Process {
    pub(super) pid: i32,
    command: String,
}

impl Process {
    /// Its command and working directory, which also shows its host.
    pub(super) fn describe(&self) -> String {
        let dir = fs::read_link(format!("/proc/{}/cwd", self.pid)).unwrap_or_default();
        format!("{} in {}", self.command, dir.display())
    }
}

/// A running copy of the database, the web server or the worker.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) pid: i32,
    pub(super) role: Role,
    pub(super) slot: String,
    /// The database has none.
    pub(super) version: Option<Version>,
    /// The address that it was given for the database.
    pub(super) database: Option<String>,
    /// The version whose secret it has.
    pub(super) secret: Option<Version>,
    /// The number of edits of its group in the file.
    edit: u32,
    /// The value of `env set`.
    pub(super) mode: Option<String>,
    /// The release that its environment names.
    pub(super) release: Option<u64>,
}

impl Node {
    pub(super) const fn content(&self) -> Content {
        Content { version: self.version, edit: self.edit }
    }

    pub(super) fn group(&self) -> &str {
        self.slot.rsplit_once('-').map_or(&self.slot, |(group, _index)| group)
    }
}

/// The file is empty for a process that has ended.
fn read(pid: i32, name: &str) -> String {
    String::from_utf8_lossy(&fs::read(format!("/proc/{pid}/{name}")).unwrap_or_default()).into()
}

/// Every process that Levelhead has caused, oldest first. It leaves out the walk, the SSH servers,
/// and the shared SSH connections, which stay for a while by design.
pub(super) fn of_run() -> Result<Vec<Process>> {
    let own = i32::try_from(std::process::id())?;
    let mut processes = Vec::new();
    for entry in fs::read_dir("/proc")? {
        let Ok(pid) = entry?.file_name().to_string_lossy().parse() else { continue };
        let command = read(pid, "cmdline").replace('\0', " ").trim().to_owned();
        let is_ssh = read(pid, "comm").starts_with("sshd") || command.ends_with("[mux]");
        if pid != 1 && pid != own && !command.is_empty() && !is_ssh {
            processes.push(Process { pid, command });
        }
    }
    processes.sort_by_key(|process| process.pid);
    Ok(processes)
}

/// The nodes, sorted by slot. Two copies of one slot are two entries.
pub(super) fn nodes() -> Result<Vec<Node>> {
    // A node's children have its variables too, so only the oldest process of an attempt counts.
    let mut by_attempt = BTreeMap::new();
    for Process { pid, .. } in of_run()? {
        let text = read(pid, "environ");
        let variables: BTreeMap<&str, &str> =
            text.split('\0').filter_map(|pair| pair.split_once('=')).collect();
        let get = |name| variables.get(name).map(|value| (*value).to_owned());
        let Some(slot) = get("WALK_SLOT") else { continue };
        let Some(attempt) = get("LEVELHEAD_ATTEMPT") else { continue };
        let Some(role) = Role::of(&slot).filter(|role| !role.is_job()) else { continue };
        let version = get("WALK_VERSION").and_then(|version| version.parse().ok());
        let secret =
            get("WALK_TOKEN").and_then(|token| token.strip_prefix(TOKEN_PREFIX)?.parse().ok());
        let node = Node {
            pid,
            role,
            slot,
            version,
            secret,
            database: get("WALK_DB"),
            edit: get("EDIT").and_then(|edit| edit.parse().ok()).unwrap_or_default(),
            mode: get(VARIABLE),
            release: get("LEVELHEAD_RELEASE").and_then(|number| number.parse().ok()),
        };
        by_attempt.entry(attempt).or_insert(node);
    }
    let mut nodes: Vec<Node> = by_attempt.into_values().collect();
    nodes.sort_by(|one, other| one.slot.cmp(&other.slot));
    Ok(nodes)
}

pub(super) fn first_node(role: Role) -> Result<Option<Node>> {
    Ok(nodes()?.into_iter().find(|node| node.role == role))
}

/// Sends SIGKILL, unless the process has ended already.
pub(super) fn kill(pid: i32) -> Result<()> {
    match kill_process(Pid::from_raw(pid).context("there is no process 0")?, Signal::KILL) {
        Ok(()) | Err(Errno::SRCH) => Ok(()),
        Err(error) => Err(error).with_context(|| format!("could not kill process {pid}")),
    }
}
