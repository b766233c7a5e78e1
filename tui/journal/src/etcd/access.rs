//! Finds the run's etcd, brings the local copy up to date, and keeps drivers out during a change.

use std::{
    thread,
    time::{Duration, Instant},
};

use checkpoint::etcd::{Cluster, EtcdError, Leadership, Location, Member, location};
use driver_config::StoreKind;
use driver_runtime::Shared;
use driver_sections::ProviderRegistry;
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
};

use crate::location::{JournalLocation, now};

/// The interval at which to check whether the drivers have gone.
const POLL_PERIOD: Duration = Duration::from_millis(200);
/// How long after its end etcd may still show a lease.
const LEASE_SLACK: Duration = Duration::from_secs(2);

/// A run and the etcd in its file.
pub(crate) struct EtcdRun {
    pub(crate) context: Context,
    pub(crate) cluster: Cluster,
}

impl EtcdRun {
    /// The run, if its journal is in etcd. A journal that has not been moved there yet is not.
    pub(crate) fn of(
        journal: &JournalLocation,
        catalogue: &ProviderRegistry,
    ) -> Result<Option<Self>, Failure> {
        match location(journal.paths.dir()) {
            Ok(Location::Sqlite) => Ok(None),
            Ok(Location::Etcd(_)) => Self::configured(journal, catalogue).map(Some),
            // Only the file can tell where a missing or damaged journal belongs.
            Ok(_) | Err(_) if journal.run.is_none() => Ok(None),
            Ok(_) | Err(_) => Ok(Self::configured(journal, catalogue).ok().filter(Self::is_chosen)),
        }
    }

    /// Like [`Self::of`], for a subcommand that works only on etcd.
    pub(crate) fn required(
        journal: &JournalLocation,
        catalogue: &ProviderRegistry,
    ) -> Result<Self, Failure> {
        let run = Self::configured(journal, catalogue)?;
        if run.is_chosen() {
            return Ok(run);
        }
        let message =
            format!("{} does not set `store.kind = \"etcd\"`", run.context.file.display());
        Err(Failure::new(Exit::Invalid, message).hint("set it, and run this command again"))
    }

    /// The etcd that the file names, whichever store it chooses.
    pub(crate) fn configured(
        journal: &JournalLocation,
        catalogue: &ProviderRegistry,
    ) -> Result<Self, Failure> {
        let file = journal.file();
        if !file.exists() {
            let message = format!("there is no {}, which says how to reach etcd", file.display());
            let hint = "pass the cluster file with --file FILE";
            return Err(Failure::new(Exit::Invalid, message).hint(hint));
        }
        let context = Context::open(&journal.global, catalogue, file)?;
        let Some(cluster) = context.configured_cluster()? else {
            let message = format!("{} names no etcd", file.display());
            return Err(Failure::new(Exit::Invalid, message)
                .hint("add a [store] table with `kind` and `endpoints` to it"));
        };
        Ok(Self { context, cluster })
    }

    /// True if the file chooses etcd as the store.
    pub(super) fn is_chosen(&self) -> bool {
        self.context.config.resolved.as_ref().is_some_and(|it| it.store.kind == StoreKind::Etcd)
    }

    /// Names the journal in etcd.
    pub(crate) fn name(&self) -> String {
        format!("etcd:{}", self.cluster.settings().prefix)
    }

    /// The documents and keys that the drivers share.
    pub(super) fn files(&self) -> Shared {
        self.context.shared(&self.cluster)
    }

    /// Fails if a driver runs on any machine. One that was killed counts until its lease ends, so
    /// this waits that long.
    pub(super) fn check_idle(&self) -> Result<(), Failure> {
        let patience = self.cluster.settings().lease + LEASE_SLACK;
        let (deadline, mut has_told) = (Instant::now() + patience, false);
        loop {
            let drivers = self.cluster.drivers()?;
            let leader = drivers.leader.iter().map(|it| describe("leader", it));
            let standbys = drivers.standbys.iter().map(|it| describe("standby", it));
            let all: Vec<_> = leader.chain(standbys).collect();
            let is_driven = self.context.is_driven()?;
            if all.is_empty() && !is_driven {
                return Ok(());
            }
            if is_driven || Instant::now() >= deadline {
                return Err(running(all));
            }
            if !std::mem::replace(&mut has_told, true) {
                print::note(format!("waiting up to {patience:?} for the drivers' leases to end"));
            }
            thread::sleep(POLL_PERIOD);
        }
    }

    /// Becomes the leader, so that a driver that starts meanwhile waits.
    pub(super) fn lead(&self) -> Result<Leadership, Failure> {
        self.check_idle()?;
        let membership = self.cluster.join(Member::this_process(None, now()))?;
        membership.campaign()?.ok_or_else(|| running(Vec::new()))
    }
}

fn describe(role: &str, Member { pid, host, .. }: &Member) -> String {
    format!("{role}: pid {pid} on {host}")
}

fn running(details: Vec<String>) -> Failure {
    let failure = Failure::new(Exit::Refused, "a driver is running; nothing was changed");
    Failure { details, ..failure }
        .hint("stop every driver, the standbys first; the nodes keep running")
}

/// Brings the copy of an etcd run up to date. If etcd cannot do that, the copy is still worth
/// reading: it may be all that is left.
pub(crate) fn refresh(
    journal: &JournalLocation,
    catalogue: &ProviderRegistry,
) -> Result<(), Failure> {
    let failure = match EtcdRun::of(journal, catalogue) {
        Ok(None) => return Ok(()),
        Ok(Some(run)) => match run.cluster.catch_up() {
            Ok(_) => return Ok(()),
            Err(error @ EtcdError::Local(_)) => return Err(error.into()),
            Err(error) => error.into(),
        },
        Err(failure) => failure,
    };
    if !matches!(location(journal.paths.dir()), Ok(Location::Etcd(_))) {
        return Err(failure);
    }
    warn_of_copy(&failure);
    Ok(())
}

pub(crate) fn warn_of_copy(cause: &Failure) {
    let why = &cause.message;
    print::note(format!(
        "warning: using this machine's copy, which may lack recent changes: {why}"
    ));
}
