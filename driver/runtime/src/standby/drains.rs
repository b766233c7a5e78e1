//! Lets the leader wait until the standbys' proxies have drained a node.
//!
//! A stop is in the journal before it is dispatched. Each standby sees it there, drains the node,
//! and lists the attempt in a shared file of its own.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use checkpoint::etcd::{Cluster, EtcdError, Member};
use driver_mailbox::drivers::read_etcd;
use executor_proxy::service::RemoteDrain;
use reconciler_core::{id::Uuid, time::Timestamp};
use tokio::{
    sync::Mutex,
    time::{Instant, sleep, timeout},
};

const FOLDER: &str = "drained/";
/// How often the leader reads the files while a drain waits.
const POLL_PERIOD: Duration = Duration::from_millis(50);
/// The time that a standby may take to see a stop, in addition to the service's `drain`.
const NOTICE_TIME: Duration = Duration::from_secs(1);

/// The drained attempts of each standby, and when the read began.
type Reading = Option<(Instant, Vec<BTreeSet<Uuid>>)>;

fn file_of(member: &Member) -> String {
    format!("{FOLDER}{}.{}", member.host, member.pid)
}

/// Lists `drained` in the file of this process. Returns false if it must be tried again.
pub(super) fn report(cluster: &Cluster, drained: &BTreeSet<Uuid>) -> Result<bool, EtcdError> {
    let name = file_of(&Member::this_process(None, Timestamp::default()));
    let revision = cluster.files(&name)?.get(&name).map_or(0, |file| file.revision);
    cluster.swap_file(&name, revision, &serde_json::to_vec(drained).unwrap_or_default())
}

fn read(cluster: &Cluster) -> Result<Vec<BTreeSet<Uuid>>, EtcdError> {
    // In this order, a file without a driver is certainly left over.
    let (mut files, standbys) = (cluster.files(FOLDER)?, cluster.drivers()?.standbys);
    let drained = |member| serde_json::from_slice(&files.remove(&file_of(member))?.content).ok();
    let drained = standbys.iter().map(drained).map(Option::unwrap_or_default).collect();
    for (name, file) in files {
        cluster.remove_file(&name, file.revision)?;
    }
    Ok(drained)
}

/// The wait for the standbys. All drains share their reads.
pub(crate) fn at_standbys(cluster: &Cluster) -> RemoteDrain {
    let shared = Arc::new((cluster.clone(), Mutex::new(None)));
    Box::new(move |attempt, limit| {
        let shared = Arc::clone(&shared);
        Box::pin(async move {
            let drained = async {
                while !is_drained(&shared.0, &shared.1, attempt).await {
                    sleep(POLL_PERIOD).await;
                }
            };
            if timeout(limit + NOTICE_TIME, drained).await.is_err() {
                tracing::warn!(%attempt, "stopping a node that a standby has not reported as drained");
            }
        })
    })
}

async fn is_drained(cluster: &Cluster, reading: &Mutex<Reading>, attempt: Uuid) -> bool {
    let (asked, mut reading) = (Instant::now(), reading.lock().await);
    if reading.as_ref().is_none_or(|(at, _)| *at + POLL_PERIOD < asked) {
        let began = Instant::now();
        *reading = read_etcd(cluster, read).await.ok().map(|all| (began, all));
    }
    reading.as_ref().is_some_and(|(_, all)| all.iter().all(|one| one.contains(&attempt)))
}
