//! Applies what is learned about hosts outside a pass.

use std::collections::{BTreeMap, BTreeSet};

use checkpoint::{model::event::Subject, store::Commit};
use driver_planner::hosts::declared;
use reconciler_core::{
    id::ProviderName, redact::Redacted, time::Timestamp, tree::CollectTree as _,
};

use super::state::Controller;

impl Controller {
    /// Records why each host of `provider` is unreachable, if it is. The commit has an event for
    /// each host that left or returned, and the next pass journals the records.
    pub fn fold_sites(
        &mut self,
        provider: &ProviderName,
        mut states: BTreeMap<String, Option<Redacted>>,
        now: Timestamp,
    ) -> Commit {
        for (_, host) in declared(self.shape()).filter(|(of, _)| *of == provider) {
            let dropped = || Some(Redacted::new("it is no longer in the provider's `hosts`"));
            states.entry(host.to_owned()).or_insert_with(dropped);
        }
        let unreachable: BTreeMap<_, _> =
            states.into_iter().filter_map(|(host, why)| Some((host, why?))).collect_tree();
        let known = self.cluster.outages().into_keys().filter(|(of, _)| *of == provider);
        let known: BTreeSet<&str> = known.map(|(_, host)| host).collect_tree();
        let left = unreachable.iter().filter(|(host, _)| !known.contains(host.as_str()));
        let left = left.map(|(host, why)| format!("host {host} is unreachable: {why}"));
        let back = known.iter().filter(|host| !unreachable.contains_key(**host));
        let back = back.map(|host| format!("host {host} is reachable again"));
        let mut commit = Commit { at: now, ..Commit::default() };
        for text in left.chain(back) {
            self.recorder.record(Subject::Run, "host", &text, now, &mut commit);
        }
        self.recorder.mark_unwritten(self.cluster.fold_sites(provider, unreachable, now));
        self.mark_all();
        commit
    }
}
