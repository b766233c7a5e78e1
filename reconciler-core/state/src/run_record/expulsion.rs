//! The hosts that may still run nodes which the run has given up.
//!
//! The list reaches a returning host by whichever way works first: from the driver, from a peer's gateway,
//! or as the answer to a replaced driver. An outdated copy is harmless, because it names only attempts that
//! never become wanted again.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use crate::{
    id::{Fence, ProviderName, ResourceName, Uuid},
    time::Timestamp,
};

/// The driver of a lost server has raised the fence of the hosts at each start since the backup. A
/// journal on a new server stays above that for this many starts.
pub const LOST_STARTS_MAX: u64 = 100_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Expulsions {
    /// The last recovery of the driver.
    pub recovery: Option<Recovery>,
    pub hosts: Vec<Expulsion>,
    /// The login of each host, for a recovery with a file that no longer lists a lost one.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub addresses: BTreeMap<String, String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    /// The fence of the first driver on the new server.
    pub fence: Fence,
    pub at: Timestamp,
    /// The address of that server.
    pub server: String,
    /// The id that the journal shares with its copies. The fences of other journals mean nothing.
    pub journal: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expulsion {
    pub provider: ProviderName,
    pub host: String,
    /// Its login, which the file may no longer have.
    pub address: Option<String>,
    pub given_up: BTreeSet<Uuid>,
    /// A replaced driver may have started any node with a lower fence. Only those in `kept` may run.
    pub unknown_below: Fence,
    pub kept: BTreeSet<Uuid>,
    /// True after `host forget`, which also ends its routes.
    pub is_forgotten: bool,
    /// The volumes that it had then.
    pub volumes: BTreeSet<ResourceName>,
    pub presence: Presence,
    /// When `presence` began.
    pub since: Timestamp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Presence {
    Away,
    /// It answers, but the driver cannot check its nodes.
    LockedOut,
    /// It is back, and runs no node that was given up.
    Stopped,
}

impl Recovery {
    /// True if it has replaced the driver that has `fence` in `journal`.
    pub fn replaces(&self, fence: Fence, journal: Option<&str>) -> bool {
        self.journal.as_deref() == journal && Self::lies_between(fence, self.fence)
    }

    /// Only a recovery raises the fence this far. A restart, a failover and a move add one.
    pub const fn lies_between(earlier: Fence, later: Fence) -> bool {
        later.get().saturating_sub(earlier.get()) > LOST_STARTS_MAX / 2
    }
}

impl Expulsion {
    /// True if the node of `attempt`, whose lease has `fence`, must not run.
    pub fn covers(&self, attempt: Uuid, fence: Fence) -> bool {
        self.given_up.contains(&attempt)
            || (fence < self.unknown_below && !self.kept.contains(&attempt))
    }
}

impl Expulsions {
    pub fn is_empty(&self) -> bool {
        self.recovery.is_none() && self.hosts.is_empty() && self.addresses.is_empty()
    }

    /// Two providers that list one name mean one machine.
    pub fn of(&self, host: &str) -> Option<&Expulsion> {
        self.hosts.iter().find(|known| known.host == host)
    }

    /// The list as hosts and gateways get it. It changes only with the nodes that must stop.
    #[must_use]
    pub fn notice(&self) -> Self {
        let open = self.hosts.iter().filter(|known| known.presence != Presence::Stopped);
        let plain = |known: &Expulsion| Expulsion {
            address: None,
            presence: Presence::Away,
            since: Timestamp::ZERO,
            ..known.clone()
        };
        Self {
            recovery: self.recovery.clone(),
            hosts: open.map(plain).collect(),
            ..Self::default()
        }
    }

    /// The expulsion of `host`, which is about to lose further nodes.
    pub fn reopened(&self, provider: &ProviderName, host: &str, now: Timestamp) -> Expulsion {
        match self.of(host) {
            Some(known) => Expulsion { presence: Presence::Away, since: now, ..known.clone() },
            None => Expulsion {
                provider: provider.clone(),
                host: host.into(),
                address: None,
                given_up: BTreeSet::new(),
                unknown_below: Fence::new(0),
                kept: BTreeSet::new(),
                is_forgotten: false,
                volumes: BTreeSet::new(),
                presence: Presence::Away,
                since: now,
            },
        }
    }

    pub fn put(&mut self, expulsion: Expulsion) {
        match self.hosts.iter_mut().find(|known| known.host == expulsion.host) {
            Some(known) => *known = expulsion,
            None => self.hosts.push(expulsion),
        }
    }
}
