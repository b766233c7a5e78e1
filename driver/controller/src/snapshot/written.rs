//! Asks providers for the files that nodes have written outside their volumes.

use std::{collections::BTreeMap, sync::Arc};

use driver_planner::plan::written::Nodes;
use executor_plugin::{Provider, Warning};
use reconciler_core::id::ProviderName;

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
