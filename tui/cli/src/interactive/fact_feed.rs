//! Supplies the console with the facts that a snapshot does not have.
//!
//! After a failed query the last answer stays, and the header shows if the connection is lost.

use std::{
    mem::{discriminant, take},
    time::Duration,
};

use driver_api::query::console::{Domains, WorkloadView, Workloads, WorkloadsView};
use driver_protocol::{ResourceView, RunState, query};
use driver_runtime::DriverClient;
use reconciler_core::tree::CollectTree as _;
use tokio::{
    sync::{mpsc::UnboundedSender, watch::Receiver},
    time::{sleep, timeout},
};
use tui_console::model::{
    external::Finished,
    facts::{Fact, Interest, Workload},
};
use tui_session::output::features;

const INTERVAL: Duration = Duration::from_secs(2);
/// The least time between two queries of one kind.
const GAP: Duration = Duration::from_millis(100);

/// Runs until the task is aborted.
pub(crate) async fn feed(
    link: DriverClient,
    interest: Receiver<Option<Interest>>,
    resources: Receiver<Vec<ResourceView>>,
    messages: UnboundedSender<Finished>,
) {
    let nodes = of_nodes(&link, interest.clone(), sender(messages.clone()));
    tokio::join!(nodes, of_run(&link, interest, resources, sender(messages)));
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
    link: &DriverClient,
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

async fn of_run(
    link: &DriverClient,
    mut interest: Receiver<Option<Interest>>,
    resources: Receiver<Vec<ResourceView>>,
    mut send: impl FnMut(Fact),
) {
    let phase_of = |interest: &Option<Interest>| interest.as_ref().map(|interest| interest.phase);
    let is_site =
        |view: &ResourceView| view.spec.as_service().is_some_and(|spec| spec.http.is_some());
    let mut settled = None;
    let mut known = (false, None);
    loop {
        let phase = phase_of(&interest.borrow());
        if phase != settled
            && let Ok(releases) = link.query(query::History).await
        {
            settled = phase.filter(|(_, state)| *state == RunState::Converged);
            send(Fact::Releases(releases));
        }
        if let Ok(mut all) = link.query(query::Features).await {
            // A release prepares, and may end there, without a change of the run's phase.
            let preparation = (
                all.deploying.is_some(),
                all.abandoned_release.as_ref().map(|release| release.number),
            );
            if preparation != known {
                known = preparation;
                settled = None;
            }
            send(Fact::Jobs(take(&mut all.jobs)));
            send(Fact::Schedules(take(&mut all.schedules)));
            send(Fact::Features(features::briefs(&all)));
        }
        if !resources.borrow().iter().any(is_site) {
            send(Fact::Domains(Vec::new()));
        } else if let Ok(domains) = link.query(Domains).await {
            send(Fact::Domains(domains));
        }
        if timeout(INTERVAL, interest.wait_for(|next| phase_of(next) != phase)).await.is_ok() {
            sleep(GAP).await;
        }
    }
}
