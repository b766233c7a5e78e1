//! Asks providers for the files that nodes have written outside their volumes, and whether volumes have any.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use driver_planner::plan::written::{Nodes, Survey, Surveyed};
use executor_plugin::{Provider, ResourceCall, Warning};
use reconciler_core::id::ProviderName;

/// The time for one volume, since a plan waits.
const VOLUME_TIMEOUT: Duration = Duration::from_secs(30);

pub async fn survey_files(
    survey: Survey,
    providers: &BTreeMap<ProviderName, Arc<dyn Provider>>,
) -> Surveyed {
    let reports = written_files(survey.nodes, providers).await;
    let mut surveyed = Surveyed { reports, ..Surveyed::default() };

    for record in survey.volumes {
        let provider = record.spec.as_volume().and_then(|spec| providers.get(&spec.provider));
        let Some(handler) = provider.and_then(|found| found.abilities().volumes) else { continue };

        let deadline = Instant::now() + VOLUME_TIMEOUT;
        let call = ResourceCall::new(survey.run.clone(), record, survey.fence, deadline);
        if tokio::time::timeout(VOLUME_TIMEOUT, handler.is_empty(&call)).await == Ok(true) {
            surveyed.volumes_without_data.insert(call.record.id.name);
        }
    }
    surveyed
}

pub async fn written_files(
    nodes: Nodes,
    providers: &BTreeMap<ProviderName, Arc<dyn Provider>>,
) -> Vec<Warning> {
    let mut all = Vec::new();
    for (name, nodes) in nodes {
        if let Some(warnings) = providers.get(&name).and_then(|found| found.abilities().warnings) {
            all.extend(warnings.written(nodes).await);
        }
    }
    all
}
