//! The options that the providers have now, and the nodes that were started with others.

use crate::observed::ClusterState;
use alloc::sync::Arc;
use reconciler_node::record::{
    node::NodeRecord,
    options::{NodeOptionsTable, differing},
};

impl ClusterState {
    /// The options that the providers now give to nodes.
    #[doc(hidden)]
    pub fn node_options(&self) -> &NodeOptionsTable {
        &self.node_options
    }

    /// Replaces the options that the providers now give to nodes.
    #[doc(hidden)]
    pub fn set_node_options(&mut self, table: NodeOptionsTable) {
        self.node_options = Arc::new(table);
    }

    /// The names of the options that an attempt has with other values than a new one would get.
    #[doc(hidden)]
    pub fn outdated_options<'a>(&'a self, one: &'a NodeRecord) -> impl Iterator<Item = &'a str> {
        let current = self.node_options.get(&(one.spec.provider.clone(), one.revision));
        current.into_iter().flat_map(|current| {
            let of_lease = differing(&one.options.lease, &current.lease);
            // A stopped workload gets the current options at its next start.
            let of_workload = differing(&one.options.workload, &current.workload);
            of_lease.chain(of_workload.filter(|_| one.stage.has_workload()))
        })
    }
}
