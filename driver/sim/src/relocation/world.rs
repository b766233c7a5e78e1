//! The servers, and the atomic writes of which steps consist.

use driver_relocation::steps::directory::{Directory, Lineage};
use reconciler_core::id::Fence;

pub(super) const SERVERS: [usize; 4] = [0, 1, 2, 3];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Journal {
    pub(super) fence: Fence,
    /// The number of the last deploy that it has.
    pub(super) deploy: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Server {
    pub(super) is_down: bool,
    pub(super) journal: Option<Journal>,
    pub(super) mark: Option<usize>,
    pub(super) came_from: Option<usize>,
    pub(super) noted_as_lost: Option<usize>,
    pub(super) has_driver: bool,
    pub(super) has_secrets: bool,
    /// The nodes that only its own journal knows.
    pub(super) extra_nodes: usize,
}

#[derive(Clone, Copy)]
pub(super) enum Write {
    StopDriver,
    Mark(Option<usize>),
    CameFrom(Option<usize>),
    NoteLost(Option<usize>),
    KeepSecrets,
    RemoveSecrets,
    Restore(Journal),
    SetAside,
    RemoveNode,
}

impl Server {
    pub(super) fn directory(&self) -> Directory {
        Directory {
            has_run: self.journal.is_some(),
            is_marked: self.mark.is_some(),
            fence: self.lineage().fence,
        }
    }

    pub(super) fn lineage(&self) -> Lineage {
        Lineage { id: None, fence: self.journal.unwrap_or_default().fence }
    }

    pub(super) const fn admits_driver(&self) -> bool {
        self.journal.is_some() && self.mark.is_none()
    }

    /// Starts or restarts the driver, if the directory allows one.
    pub(super) fn start_driver(&mut self) {
        if let (Some(journal), None) = (&mut self.journal, self.mark) {
            journal.fence = journal.fence.next();
            self.has_driver = true;
        }
    }

    pub(super) fn apply(&mut self, write: Write) {
        match write {
            Write::StopDriver => self.has_driver = false,
            Write::Mark(to) => self.mark = to,
            Write::CameFrom(from) => self.came_from = from,
            Write::NoteLost(lost) => self.noted_as_lost = lost,
            Write::KeepSecrets => self.has_secrets = true,
            Write::RemoveSecrets => self.has_secrets = false,
            Write::Restore(backup) => {
                self.journal = Some(Journal { fence: backup.fence.next(), ..backup });
            }
            Write::SetAside => self.journal = None,
            // Without the SSH key, the server cannot log in to itself.
            Write::RemoveNode => self.extra_nodes -= usize::from(self.has_secrets),
        }
    }
}

#[derive(Default)]
pub(super) struct World {
    pub(super) servers: [Server; SERVERS.len()],
    /// The copies of the journal on the hosts, newest first. A damaged one is `None`.
    pub(super) copies: Vec<Option<Journal>>,
    /// The server that has made those.
    pub(super) copied_from: usize,
    /// The highest fence that the hosts have seen.
    pub(super) fence: Fence,
    /// The last deploy that a person saw succeed.
    pub(super) deploy: u64,
    /// The server that was lost, until it must have been retired.
    pub(super) lost: Option<usize>,
    pub(super) writes: u64,
}

impl World {
    /// Has the driver of `server` journal a deploy, act on the hosts, and renew the copies.
    pub(super) fn deploy_on(&mut self, server: usize) {
        self.servers[server].start_driver();
        let Server { journal: Some(journal), has_driver: true, .. } = &mut self.servers[server]
        else {
            return;
        };
        self.deploy += 1;
        journal.deploy = self.deploy;
        self.fence = journal.fence;
        self.copies = vec![Some(*journal); 2];
        self.copied_from = server;
    }
}
