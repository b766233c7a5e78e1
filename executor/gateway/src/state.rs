//! The entries of a gateway, and the listeners that follow from them.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};

use executor_proxy::parts::log;
use executor_util::{
    atomic_file::{self, if_found},
    mutex::locked,
};
use reconciler_model::{
    id::{Fence, PlanHash, Uuid},
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};
use tokio::{io::AsyncReadExt as _, net::UnixStream, runtime::Handle, sync::watch, time::timeout};

use crate::{
    http::{clients::Clients, routes::Routes},
    listeners::Listeners,
    outlet::inherit_outlets,
    protocol::{Entry, Ingress, Member, Obstacle, Reply, Report},
    share::Share,
};

const ENTRIES: &str = "entries";
/// How long a newer gateway may take to start.
const HAND_OVER_MAX: Duration = Duration::from_secs(10);

/// An entry as it is in its file.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Stored {
    pub(crate) member: Member,
    version: (Fence, u64),
    pub(crate) entry: Entry,
    /// Set while another run has one of its domains.
    claimed: Option<Obstacle>,
    /// The outlets of the entry that come from a driver whose journal was lost.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    inherited: BTreeSet<SocketAddr>,
}

/// The part of the state that the threads for traffic read.
#[derive(Default)]
pub(crate) struct Shared {
    shares: Mutex<BTreeMap<Member, Arc<Share>>>,
    /// True once a newer gateway has the listeners.
    pub(crate) retired: watch::Sender<bool>,
    /// Each open connection has a clone.
    connections: Arc<()>,
    pub(crate) clients: Clients,
}

pub(crate) struct State {
    traffic: Handle,
    shared: Arc<Shared>,
    listeners: Listeners,
    entries: BTreeMap<Member, Stored>,
    /// The entries whose ports are not open.
    unbound: BTreeMap<Member, Obstacle>,
}

impl Stored {
    fn path(dir: &Path, member: &Member) -> PathBuf {
        let name = PlanHash::of(member.name.as_bytes());
        dir.join(ENTRIES).join(format!("{}-{}.json", member.run, name.short()))
    }

    pub(crate) fn all(dir: &Path) -> Vec<Self> {
        let files = fs::read_dir(dir.join(ENTRIES)).into_iter().flatten().flatten();
        let read = |file: fs::DirEntry| {
            let stored: Self = serde_json::from_slice(&fs::read(file.path()).ok()?).ok()?;
            (Self::path(dir, &stored.member) == file.path()).then_some(stored)
        };
        files.filter_map(read).collect()
    }

    /// Reads only the names of the files, so it is cheap to repeat.
    pub(crate) fn exists_for(dir: &Path, run: Uuid) -> bool {
        let prefix = run.to_string();
        let mut files = fs::read_dir(dir.join(ENTRIES)).into_iter().flatten().flatten();
        files.any(|file| file.file_name().to_string_lossy().starts_with(&prefix))
    }

    /// The reply to a removal under `fence`, if a later driver has sent this entry.
    pub(crate) fn refuse_removal(&self, fence: Option<Fence>) -> Option<Reply> {
        let (own_fence, _) = self.version;
        let report = Report { version: self.version, ..Report::default() };
        (fence? < own_fence).then_some(Reply::Report(report))
    }

    /// The file with the domains that have served.
    pub(crate) fn domain_checks_path(dir: &Path, member: &Member) -> PathBuf {
        dir.join(format!("visits-{}.json", member.run))
    }

    pub(crate) fn remove(dir: &Path, member: &Member) -> io::Result<()> {
        if_found(fs::remove_file(Self::domain_checks_path(dir, member)))?;
        if_found(fs::remove_file(Self::path(dir, member))).map(drop)
    }

    /// It is not synced, because a driver sends a lost entry again.
    fn save(&self) -> io::Result<()> {
        fs::create_dir_all(ENTRIES)?;
        atomic_file::replace_unsynced(
            &Self::path(".".as_ref(), &self.member),
            &serde_json::to_vec(self)?,
        )
    }

    pub(crate) fn served(&self) -> Option<&Ingress> {
        self.entry.ingress.as_ref().filter(|_| self.claimed.is_none())
    }

    /// The obstacle that this entry is to the `ingress` of `run`.
    pub(crate) fn claim_against(&self, run: Uuid, ingress: &Ingress) -> Option<Obstacle> {
        let domain = self.served().filter(|_| self.member.run != run)?.clash(ingress)?;
        Some(Obstacle::Claimed { domain: domain.to_owned(), run_name: self.entry.run_name.clone() })
    }
}

impl Shared {
    #[cfg(test)]
    pub(crate) fn with_clients(clients: Clients) -> Self {
        Self { clients, ..Self::default() }
    }

    pub(crate) fn share(&self, member: &Member) -> Option<Arc<Share>> {
        locked(&self.shares).get(member).cloned()
    }

    /// The first result of `find` among the entries of `run`.
    pub(crate) fn find<T>(&self, run: Uuid, find: impl Fn(&Share) -> Option<T>) -> Option<T> {
        let shares = locked(&self.shares);
        shares.iter().filter(|(member, _)| member.run == run).find_map(|(_, share)| find(share))
    }

    /// Keeps a replaced gateway running until the result is dropped.
    pub(crate) fn connection(&self) -> Arc<()> {
        Arc::clone(&self.connections)
    }

    /// True if one more connection might get no descriptor for its node.
    pub(crate) fn is_full(&self) -> bool {
        Arc::strong_count(&self.connections) > self.clients.capacity()
    }

    pub(crate) fn is_idle(&self) -> bool {
        Arc::strong_count(&self.connections) == 1
    }

    pub(crate) fn is_retired(&self) -> bool {
        *self.retired.borrow()
    }

    pub(crate) async fn until_retired(&self) {
        drop(self.retired.subscribe().wait_for(|is_retired| *is_retired).await);
    }
}

impl State {
    pub(crate) const fn new(traffic: Handle, shared: Arc<Shared>, listeners: Listeners) -> Self {
        Self { traffic, shared, listeners, entries: BTreeMap::new(), unbound: BTreeMap::new() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Takes the entries from their files.
    pub(crate) async fn load(&mut self) {
        for stored in Stored::all(".".as_ref()) {
            if self.entries.get(&stored.member) != Some(&stored) {
                self.adopt(stored);
            }
        }
        self.listen().await;
    }

    fn adopt(&mut self, stored: Stored) -> Arc<Share> {
        let previous = self.shared.share(&stored.member);
        let share = Share::new(&stored.member, &stored.entry, previous.as_deref(), &self.traffic);
        let share = Arc::new(share);
        locked(&self.shared.shares).insert(stored.member.clone(), Arc::clone(&share));
        self.entries.insert(stored.member.clone(), stored);
        share
    }

    pub(crate) async fn apply(
        &mut self,
        member: Member,
        version: (Fence, u64),
        mut entry: Entry,
    ) -> Arc<Share> {
        let known = self.entries.get(&member);
        let is_late =
            known.is_some_and(|it| it.version > version && it.entry.identity == entry.identity);
        if let Some(share) = self.shared.share(&member).filter(|_| is_late) {
            return share;
        }
        if let Some((old, new)) =
            known.and_then(|it| it.entry.ingress.as_ref()).zip(entry.ingress.as_mut())
        {
            new.inherit(old);
        }
        let inherited =
            known.map(|known| inherit_outlets(&known.entry, &known.inherited, &mut entry));
        let inherited = inherited.unwrap_or_default();
        let claimed = entry.ingress.as_ref().and_then(|ingress| self.claim(member.run, ingress));
        let stored = Stored { member, version, entry, claimed, inherited };
        if let Err(error) = stored.save() {
            log(format_args!("cannot store the entry of run {}: {error}", stored.member.run));
        }
        let share = self.adopt(stored);
        self.listen().await;
        share
    }

    pub(crate) fn refuse_removal(&self, member: &Member, fence: Option<Fence>) -> Option<Reply> {
        self.entries.get(member)?.refuse_removal(fence)
    }

    pub(crate) async fn remove(&mut self, member: &Member) -> io::Result<()> {
        Stored::remove(".".as_ref(), member)?;
        self.flush_logs();
        self.entries.remove(member);
        locked(&self.shared.shares).remove(member);
        self.listen().await;
        Ok(())
    }

    fn claim(&self, run: Uuid, ingress: &Ingress) -> Option<Obstacle> {
        self.entries.values().find_map(|other| other.claim_against(run, ingress))
    }

    pub(crate) fn check(&self, run: Uuid, ingress: &Ingress) -> Option<Obstacle> {
        // The run's own ports are closed before its new ones are opened.
        let own =
            self.entries.values().filter(|it| it.member.run == run).filter_map(Stored::served);
        let own: Vec<_> =
            own.flat_map(Ingress::addresses).filter(|(at, _)| self.listeners.has(*at)).collect();
        let mut new =
            ingress.addresses().filter(|(at, _)| own.iter().all(|(it, _)| it.port() != at.port()));
        self.claim(run, ingress)
            .or_else(|| new.find_map(|(at, is_tls)| self.listeners.check(at, is_tls)))
    }

    pub(crate) fn report(&self, member: &Member) -> Reply {
        let (Some(stored), Some(share)) = (self.entries.get(member), self.shared.share(member))
        else {
            return Reply::Absent;
        };
        Reply::Report(Report {
            version: stored.version,
            peer_port: self.listeners.peer_port(),
            unreachable: share.unreachable(),
            obstacle: stored.claimed.as_ref().or(self.unbound.get(member)).cloned(),
            counts: share.counts(),
            answers: share.answers(),
            figures: share.figures(),
            backend_figures: share.backend_figures(),
            shortage: self.shared.clients.shortage(),
        })
    }

    /// Opens and closes ports as the entries need them, and gives each its routes.
    async fn listen(&mut self) {
        let mut wanted: BTreeMap<_, Routes> = BTreeMap::new();
        for (member, stored) in &self.entries {
            let Some((ingress, share)) = stored.served().zip(self.shared.share(member)) else {
                continue;
            };
            for address in ingress.addresses() {
                wanted.entry(address).or_default().add(ingress, &share);
            }
        }
        let has_inlets = self.entries.values().any(|stored| {
            !stored.entry.inlets.is_empty() || !stored.entry.expelled.hosts.is_empty()
        });
        let failed = self.listeners.set(wanted, has_inlets).await;
        let obstacle =
            |stored: &Stored| stored.served()?.addresses().find_map(|it| failed.get(&it)).cloned();
        let unbound =
            self.entries.iter().filter_map(|(member, it)| Some((member.clone(), obstacle(it)?)));
        self.unbound = unbound.collect_tree();
    }

    pub(crate) fn flush_logs(&self) {
        let shares: Vec<_> = locked(&self.shared.shares).values().cloned().collect();
        for share in shares {
            share.tidy();
        }
    }

    pub(crate) async fn tick(&mut self) {
        self.flush_logs();
        self.shared.clients.sweep(self.shared.is_retired());
        if self.shared.is_retired() {
            // Its remaining connections need current tables, and only the new gateway receives those.
            return self.load().await;
        }
        let is_free = |it: &&Stored| {
            let ingress = it.entry.ingress.as_ref().filter(|_| it.claimed.is_some());
            ingress.is_some_and(|ingress| self.claim(it.member.run, ingress).is_none())
        };
        if let Some(Stored { member, version, entry, .. }) =
            self.entries.values().find(is_free).cloned()
        {
            self.apply(member, version, entry).await;
        } else if !self.unbound.is_empty() {
            self.listen().await;
        }
    }

    /// Gives the listeners to a newer gateway. If that fails to start, this one goes on.
    pub(crate) async fn hand_over(&mut self, mut to: UnixStream) -> io::Result<()> {
        self.listeners.bequeath(&mut to).await?;
        timeout(HAND_OVER_MAX, to.read_u8()).await??;
        self.retire().await;
        Ok(())
    }

    /// Accepts no more connections.
    pub(crate) async fn retire(&mut self) {
        if !self.shared.retired.send_replace(true) {
            log(format_args!("replaced; waiting for open connections"));
            self.listeners.stop_accepting().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::Request;

    fn member() -> Member {
        Member { run: Uuid::from_bytes([7; 16]), name: Member::DRIVER.to_owned() }
    }

    #[tokio::test]
    async fn former_leader_cannot_remove_an_entry() {
        let root = tempfile::tempdir().unwrap();
        let path = Stored::path(&executor_proxy::relay::gateway_dir(root.path()), &member());
        let version = (Fence::new(5), 1);
        let stored = Stored {
            member: member(),
            version,
            entry: Entry::default(),
            inherited: BTreeSet::new(),
            claimed: None,
        };
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, serde_json::to_vec(&stored).unwrap()).unwrap();
        for (fence, stays) in [(4, true), (5, false)] {
            let request = Request::Remove { member: member(), fence: Some(Fence::new(fence)) };
            let reply = crate::send(root.path(), &request).await.unwrap();
            assert_eq!(matches!(reply, Reply::Report(_)), stays, "{fence}");
            assert_eq!(path.exists(), stays, "{fence}");
        }
    }

    #[test]
    fn removal_is_understood_with_and_without_a_fence() {
        let released = serde_json::json!({ "remove": member() }).to_string();
        let request = serde_json::from_str(&released).unwrap();
        assert!(matches!(request, Request::Remove { fence: None, .. }));
        let request = Request::Remove { member: member(), fence: Some(Fence::new(5)) };
        let sent = serde_json::to_string(&request).unwrap();
        let as_released: BTreeMap<String, Member> = serde_json::from_str(&sent).unwrap();
        assert_eq!(as_released["remove"], member());
    }
}
