//! A mark that every descendant of a process inherits.
//!
//! The tag is a very large number in the soft `RLIMIT_LOCKS` limit, which Linux has not enforced
//! since 2.4.25. Unlike a session, a process group or the environment, it survives `setsid`, a
//! double fork, `env -i`, a new process title and a change of user. Setting it needs no privilege,
//! and anyone can read it from `/proc`.
//!
//! The portable back end has only a variable, which a process loses with its environment.

use std::{
    fmt, fs,
    time::{Duration, Instant},
};

use reconciler_model::id::Uuid;
use rustix::process::Pid;
#[cfg(target_os = "linux")]
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{backend::is_posix, table::settled_environment};

/// The variable that carries the tag with the portable back end.
const VARIABLE: &str = "LEVELHEAD_TAG";
/// How long the search for it waits for a process that is in the middle of `execve`.
const EXECVE_WAIT_MAX: Duration = Duration::from_millis(100);

/// The top byte of every tag. The next 52 bits identify the lease and the last four hold the role.
const PREFIX: u64 = 0x4c << 56;
const PREFIX_BITS: u64 = 0xff << 56;
const ROLE_BITS: u64 = 0xf;

/// The purpose of a process, which its descendants share.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    #[default]
    Workload,
    /// A verify command or a hook. A lease runs one at a time.
    Command,
    /// An exec probe. Probes of different kinds may run at once, so each kind has a number.
    Probe(u8),
}

impl Role {
    /// A probe of unknown kind.
    pub const ANY_PROBE: Self = Self::Probe(13);
    /// A person's command. Like a probe, it is killed when its caller disconnects.
    pub const EXEC: Self = Self::Probe(12);
}

/// Identifies the processes of one role on one lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Tag(u64);

impl Tag {
    /// The tag of `role` on the lease at `path`.
    pub fn new(path: &[u8], attempt: Uuid, role: Role) -> Self {
        let digest = Sha256::new().chain_update(attempt.as_bytes()).chain_update(path).finalize();
        let hash = digest.iter().take(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte));
        Self(PREFIX | hash & !PREFIX_BITS).with_role(role)
    }

    /// The tag of another role on the same lease.
    #[must_use]
    pub fn with_role(self, role: Role) -> Self {
        let role = match role {
            Role::Workload => 0,
            Role::Command => 1,
            Role::Probe(kind) => (2 + u64::from(kind)).min(ROLE_BITS),
        };
        Self(self.0 & !ROLE_BITS | role)
    }

    pub const fn role(self) -> Role {
        match (self.0 & ROLE_BITS) as u8 {
            0 => Role::Workload,
            1 => Role::Command,
            kind => Role::Probe(kind - 2),
        }
    }

    pub const fn is_same_lease(self, other: Self) -> bool {
        (self.0 ^ other.0) & !ROLE_BITS == 0
    }

    /// The variable that a new process needs besides [`Self::apply`] or [`Self::lend`], if any.
    pub fn variable(self) -> Option<(&'static str, String)> {
        is_posix().then(|| (VARIABLE, self.to_string()))
    }

    /// Tags the calling process, unless an administrator has set a hard limit.
    pub fn apply(self) {
        #[cfg(target_os = "linux")]
        if !is_posix() {
            let limit = Rlimit { current: Some(self.0), ..getrlimit(Resource::Locks) };
            setrlimit(Resource::Locks, limit).unwrap_or_default();
        }
    }

    /// Calls `start` with this tag on the calling process, so that the children that it starts
    /// inherit it.
    pub fn lend<T>(self, start: impl FnOnce() -> T) -> T {
        #[cfg(target_os = "linux")]
        if !is_posix() {
            let before = getrlimit(Resource::Locks);
            self.apply();
            let started = start();
            setrlimit(Resource::Locks, before).unwrap_or_default();
            return started;
        }
        start()
    }

    /// The tag of a process, if it has one.
    pub fn of(pid: Pid) -> Option<Self> {
        if is_posix() { Self::in_environment(pid) } else { Self::in_limits(pid) }
    }

    fn in_environment(pid: Pid) -> Option<Self> {
        let env = settled_environment(pid, Instant::now() + EXECVE_WAIT_MAX).ok()??;
        let env = String::from_utf8_lossy(&env);
        let mut variables = env.split('\0').filter_map(|entry| entry.split_once('='));
        let (_, value) = variables.find(|(name, _)| *name == VARIABLE)?;
        u64::from_str_radix(value, 16).ok().map(Self)
    }

    fn in_limits(pid: Pid) -> Option<Self> {
        // tidy: reads a file in /proc
        let limits = fs::read_to_string(format!("/proc/{}/limits", pid.as_raw_nonzero())).ok()?;
        let line = limits.lines().find_map(|line| line.strip_prefix("Max file locks"))?;
        let soft: u64 = line.split_ascii_whitespace().next()?.parse().ok()?;
        (soft & PREFIX_BITS == PREFIX).then_some(Self(soft))
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.0)
    }
}
