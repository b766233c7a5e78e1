//! Keeps the objects that a cluster has for whole groups, such as disruption budgets, at the shape.
//!
//! An edit of one may change no node, so a command that starts its own driver must wait for this.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use driver_event_loop::{EventLoop, context::Context};
use driver_planner::warnings::of_cluster;
use driver_protocol::DriftView;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use reconciler_core::{
    drift::DriftKind,
    id::{Generation, ProviderName},
    redact::Redacted,
};

use super::feature::Hosts;

const PERIOD: Duration = Duration::from_secs(5);

pub fn register(event_loop: &mut EventLoop) {
    event_loop.work.register::<RepairCluster>();
}

/// The cause of each cluster's last failure, and the generation that was to be reached.
///
/// It is not journaled, because a new driver tries again before a command ends.
pub(crate) type Failures = BTreeMap<ProviderName, (Generation, String)>;

pub(crate) fn warnings(cx: &Context) -> Vec<DriftView> {
    let reason = "some objects in the cluster are not as declared";
    let mut warnings = Vec::new();

    for (name, (generation, cause)) in &cx.features.get::<Hosts>().failed_repairs {
        // A later generation may no longer use the cluster.
        if *generation == cx.controller.shape().generation {
            warnings.push(of_cluster(name, DriftKind::Policy, reason, cause));
        }
    }
    warnings
}

struct RepairCluster;

impl Work<Context> for RepairCluster {
    type Key = ProviderName;
    type Item = Generation;
    type Output = ();
    type Error = Redacted;

    const NAME: &'static str = "repair of a cluster's objects";
    const BASIS: Basis = Basis::Shape;
    const TIME_MAX: Option<Duration> = Some(Duration::from_mins(2));

    fn is_active(cx: &Context) -> bool {
        cx.work.is_supervising
    }

    fn due(cx: &Context) -> Vec<Due<ProviderName, Generation>> {
        let shape = cx.controller.shape();
        let mut due = Vec::new();

        for (name, provider) in &cx.work.providers {
            let mut used = shape
                .groups()
                .flat_map(|group| shape.placement().providers_of(&group.group, &group.spec));
            if provider.abilities().services.is_some() && used.any(|used| used == name) {
                due.push(Due::now(name.clone(), shape.generation));
            }
        }
        due
    }

    fn start(
        cx: &mut Context,
        name: &ProviderName,
        _: &Generation,
        _: Permit,
    ) -> Option<Task<(), Redacted>> {
        let provider = Arc::clone(cx.work.providers.get(name)?);
        Some(Box::pin(async move {
            let Some(services) = provider.abilities().services else { return Ok(()) };
            services.repair().await.map_err(|failure| failure.message)
        }))
    }

    fn fold(
        cx: &mut Context,
        name: &ProviderName,
        generation: &Generation,
        result: Result<(), Failure<Redacted>>,
    ) -> Duration {
        let secrets = cx.controller.providers().secrets();
        let failure = result.err().map(|why| (*generation, secrets.cleaned(&why.to_string())));

        let failures = &mut cx.features.get_mut::<Hosts>().failed_repairs;
        let earlier = match failure.clone() {
            Some(failure) => failures.insert(name.clone(), failure),
            None => failures.remove(name),
        };
        cx.work.has_news |= earlier != failure;
        PERIOD
    }

    fn delays_exit(_: &Generation) -> bool {
        true
    }
}
