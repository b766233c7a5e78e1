//! Supplies the console with the facts that a snapshot does not have.
//!
//! After a failed query the last answer stays, and the header shows if the connection is lost.

use std::{mem::discriminant, time::Duration};

use driver_api::query::console::{WorkloadView, Workloads, WorkloadsView};
use driver_protocol::{RunState, query};
use reconciler_core::tree::CollectTree as _;
use tokio::{
    sync::{mpsc::UnboundedSender, watch::Receiver},
    time::{sleep, timeout},
};
use tui_model::model::{
    external::Finished,
    facts::{Fact, Interest, Workload},
};
use tui_session::output::features;

use super::link::Link;

const INTERVAL: Duration = Duration::from_secs(2);
/// The least time between two queries of one kind.
const GAP: Duration = Duration::from_millis(100);

/// Runs until the task is aborted.
pub(crate) async fn feed(
    link: Link,
    interest: Receiver<Option<Interest>>,
    messages: UnboundedSender<Finished>,
) {
    let nodes = of_nodes(&link, interest.clone(), sender(messages.clone()));
    tokio::join!(nodes, of_run(&link, interest, sender(messages)));
}

/// Returns a function that sends a fact unless it equals the last of its kind.
fn sender(messages: UnboundedSender<Finished>) -> impl FnMut(Fact) {
    let mut sent = Vec::new();
    move |fact| {
        let entry = (discriminant(&fact), serde_json::to_vec(&fact).ok());
        if !sent.contains(&entry) {
            sent.retain(|(kind, _)| *kind != entry.0);
            sent.push(entry);
            drop(messages.send(Finished::Fact(fact)));
        }
    }
}

async fn of_nodes(
    link: &Link,
    mut interest: Receiver<Option<Interest>>,
    mut send: impl FnMut(Fact),
) {
    while interest.changed().await.is_ok() {
        let Some(wanted) = interest.borrow_and_update().clone() else { continue };
        let query = Workloads::of(wanted.nodes.iter().map(|(slot, _)| slot));
        let Ok(WorkloadsView { nodes, ranked }) = link.query(query).await else {
            sleep(INTERVAL).await;
            continue;
        };
        let entry = |WorkloadView { slot, attempt, release, pid }| {
            (slot, Workload { attempt, release, pid })
        };
        send(Fact::Workloads { nodes: nodes.into_iter().map(entry).collect_tree(), ranked });
        sleep(GAP).await;
    }
}

async fn of_run(link: &Link, mut interest: Receiver<Option<Interest>>, mut send: impl FnMut(Fact)) {
    let phase_of = |interest: &Option<Interest>| interest.as_ref().map(|interest| interest.phase);
    let mut settled = None;
    let mut known = (false, None);
    // A paused console keeps the facts that it has.
    while interest.wait_for(Option::is_some).await.is_ok() {
        let phase = phase_of(&interest.borrow());
        if phase != settled
            && let Ok(releases) = link.query(query::History).await
        {
            settled = phase.filter(|(_, state)| *state == RunState::Converged);
            send(Fact::Releases(releases));
        }
        if let Ok(mut report) = link.query(query::Report).await {
            let all = &mut report.features;
            // A release prepares, and may end there, without a change of the run's phase.
            let preparation = (
                all.deploying.is_some(),
                all.abandoned_release.as_ref().map(|release| release.number),
            );
            if preparation != known {
                known = preparation;
                settled = None;
            }
            // The console shows no paths of visitors, and a recording must not have them.
            for errors in &mut all.update_errors {
                errors.failing_paths.clear();
            }
            send(Fact::Features(features::briefs(all)));
            send(Fact::Report(Box::new(report)));
        }
        if timeout(INTERVAL, interest.wait_for(|next| phase_of(next) != phase)).await.is_ok() {
            sleep(GAP).await;
        }
    }
}
