//! The calls that concern several hosts, and how their responses are merged.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use executor_plugin::{AccessError, LogRequest, LogSender, NodeRef, UsageSample};
use executor_remote::host_of;
use executor_util::task::SpawnBoxed as _;
use reconciler_model::{
    effect::{Inspection, Listing},
    id::{AttemptId, LogicalNodeId, Uuid},
    redact::Redacted,
};
use tokio::{
    sync::broadcast::{self, error::RecvError},
    task::JoinSet,
    time::{Instant, sleep_until},
};

use super::hosts::{Host, Hosts};

/// Announces that a slot has got a lease on a host.
pub(super) type Arrival = (LogicalNodeId, Arc<str>);

/// The least time that a slow host gets after half of the hosts have responded.
const PATIENCE_MIN: Duration = Duration::from_secs(3);

fn crashed(host: &Host) -> Redacted {
    format!("the call to host {} crashed", host.name).into()
}

/// The leases of all hosts. It is complete only if every host's listing is.
pub(super) async fn list(hosts: &Hosts, run: Uuid) -> Listing {
    let (mut all, mut gaps) = (Vec::new(), Vec::new());
    for (host, listing) in hosts.iter().zip(listings(hosts, run).await) {
        match listing {
            Listing::Complete(owned) => all.extend(owned),
            Listing::Partial(owned, why) => {
                all.extend(owned);
                gaps.push(format!("host {}: {why}", host.name));
            }
            Listing::Unknown(why) => gaps.push(why.to_string()),
        }
    }
    if gaps.is_empty() {
        Listing::Complete(all)
    } else {
        Listing::Partial(all, gaps.join("; ").into())
    }
}

/// The listing of each host. One that takes twice as long for its first connection as half of the
/// hosts did is left out, if nothing suggests that it has a node. The others can then begin.
async fn listings(hosts: &Hosts, run: Uuid) -> Vec<Listing> {
    let (began, mut calls) = (Instant::now(), JoinSet::new());
    for (nth, host) in hosts.iter().cloned().enumerate() {
        calls.spawn_boxed(async move { (nth, host.provider.list_owned(run).await) });
    }
    let mut found: Vec<Option<Listing>> = hosts.iter().map(|_| None).collect();
    loop {
        let is_plain = |(host, listing): (&Host, &Option<Listing>)| match listing {
            // Leases that the journal does not expect may be on the slow host too.
            Some(Listing::Complete(owned)) => owned.is_empty() || host.remote.may_have_leases(),
            Some(Listing::Partial(..) | Listing::Unknown(_)) => false,
            None => !host.remote.may_have_leases(),
        };
        let each = || hosts.iter().zip(&found);
        let may_leave = calls.len() * 2 <= found.len()
            && each().all(|(host, listing)| listing.is_some() || host.remote.is_connecting())
            && !calls.is_empty()
            && each().all(is_plain);
        let patience = async {
            let until = || Instant::now() + began.elapsed().max(PATIENCE_MIN);
            sleep_until(*hosts.first_connections_due.get_or_init(until)).await;
        };
        tokio::select! {
            biased;
            done = calls.join_next() => match done {
                Some(Ok((nth, listing))) => found[nth] = Some(listing),
                Some(Err(_crashed)) => {}
                None => break,
            },
            () = patience, if may_leave => break,
        }
    }
    let why = |host: &Host| {
        if calls.is_empty() {
            crashed(host)
        } else {
            format!("still connecting to host {}", host.name).into()
        }
    };
    hosts
        .iter()
        .zip(found)
        .map(|(host, it)| it.unwrap_or_else(|| Listing::Unknown(why(host))))
        .collect()
}

/// Looks for an attempt whose host is not known. A host on which no lease was created cannot have
/// it, and so need not respond.
pub(super) async fn search(
    hosts: &Hosts,
    run: Uuid,
    slot: &LogicalNodeId,
    attempt: AttemptId,
) -> Inspection {
    let inspect = |host: Host| {
        let slot = slot.clone();
        async move { host.provider.inspect(run, &slot, attempt, None).await }
    };
    let mut result = Inspection::Absent;
    for (host, found) in hosts.each(inspect).await {
        match found.unwrap_or_else(|| Inspection::Unknown { why: crashed(host) }) {
            found @ Inspection::Present { .. } => return found,
            found @ Inspection::Unknown { .. } if host.remote.may_have_leases() => result = found,
            Inspection::Unknown { .. } | Inspection::Absent => {}
        }
    }
    result
}

/// The usage of `nodes`. Those on a host that does not respond have none.
pub(super) async fn usage(hosts: &Hosts, nodes: &[NodeRef]) -> Vec<Option<UsageSample>> {
    let read = |host: Host| {
        let own = nodes.iter().enumerate().filter(|(_, it)| host_of(&it.lease) == Some(&host.name));
        let (places, own): (Vec<_>, Vec<_>) = own.map(|(nth, it)| (nth, it.clone())).unzip();
        async move {
            let found =
                if own.is_empty() { Ok(Vec::new()) } else { host.provider.usage(&own).await };
            places.into_iter().zip(found.unwrap_or_default()).collect::<Vec<_>>()
        }
    };
    let mut samples = vec![None; nodes.len()];
    for (nth, sample) in hosts.each(read).await.into_iter().filter_map(|(_, it)| it).flatten() {
        samples.get_mut(nth).into_iter().for_each(|place| *place = sample);
    }
    samples
}

/// Reads a slot's output from the hosts of its attempts, or from all hosts if that is saved output.
/// A follower adds each host that the slot moves to.
pub(super) async fn logs(
    hosts: &Hosts,
    request: &LogRequest,
    sink: LogSender,
    mut arrivals: broadcast::Receiver<Arrival>,
) -> Result<(), AccessError> {
    let (mut readers, mut asked) = (JoinSet::new(), BTreeSet::new());
    let mut ask = |readers: &mut JoinSet<_>, host: &Host, mut request: LogRequest, needed: bool| {
        if asked.insert(Arc::clone(&host.name)) {
            request.attempts.retain(|node| host_of(&node.lease) == Some(&host.name));
            let (provider, sink) = (Arc::clone(&host.provider), sink.clone());
            readers.spawn_boxed(async move { (provider.logs(&request, sink).await, needed) });
        }
    };
    for node in &request.attempts {
        let host = hosts.of_lease(&node.lease).map_err(|it| AccessError::Failed(it.message))?;
        ask(&mut readers, host, request.clone(), true);
    }
    if request.previous || (request.attempts.is_empty() && !request.follow) {
        hosts.iter().for_each(|host| ask(&mut readers, host, request.clone(), false));
    } else if request.attempts.is_empty() {
        // A follower starts with the last output too. With `since`, it has seen that already.
        if request.since.is_none() {
            for host in hosts.iter() {
                let saved = LogRequest { follow: false, ..request.clone() };
                let provider = Arc::clone(&host.provider);
                let sink = sink.clone();
                readers.spawn_boxed(async move { (provider.logs(&saved, sink).await, false) });
            }
        }
        drop(sink.send(executor_plugin::LogChunk::caught_up()).await);
    }
    let follows = request.follow && !request.previous;
    loop {
        tokio::select! {
            Some(done) = readers.join_next() => {
                if let (Err(error), true) = done.map_err(AccessError::failed)? {
                    return Err(error);
                }
            }
            arrival = arrivals.recv(), if follows => {
                // After missed announcements, the slot may be anywhere.
                let is_new = |host: &&Host| match &arrival {
                    Ok((slot, name)) => *slot == request.slot && *name == host.name,
                    Err(_) => true,
                };
                for host in hosts.iter().filter(is_new) {
                    ask(&mut readers, host, LogRequest { tail: None, ..request.clone() }, false);
                }
                if arrival == Err(RecvError::Closed) {
                    return Ok(());
                }
            }
            () = sink.closed(), if follows => return Ok(()),
            else => return Ok(()),
        }
    }
}
