//! Passes the reachability of sites from the providers to the controller.

use std::{collections::BTreeMap, time::Duration};

use reconciler_core::{id::ProviderName, redact::Redacted};
use tokio::time::Instant;

use crate::context::Context;

/// How often an idle driver reads the providers' state. That sends no request.
const PERIOD: Duration = Duration::from_millis(500);
/// The shortest time between two readings of a busy driver.
const PAUSE: Duration = Duration::from_millis(50);

#[derive(Default)]
pub(super) struct SiteWatch {
    /// The states that each provider last reported, from its first listing on.
    known: BTreeMap<ProviderName, Option<BTreeMap<String, Option<Redacted>>>>,
    read_at: Option<Instant>,
}

impl SiteWatch {
    /// Starts to follow a provider that has been listed, if it has sites.
    pub(super) fn add(&mut self, cx: &mut Context, provider: &ProviderName) {
        if !self.known.contains_key(provider) && cx.dispatcher.sites(provider).is_some() {
            self.known.insert(provider.clone(), None);
            self.read_at = None;
            self.poll(cx);
        }
    }

    pub(super) fn next_at(&self) -> Option<Instant> {
        (!self.known.is_empty()).then(|| Instant::now() + PERIOD)
    }

    /// Folds what has changed. Returns the providers that it has changed for.
    pub(super) fn poll(&mut self, cx: &mut Context) -> Vec<ProviderName> {
        let mut changed = Vec::new();
        if self.known.is_empty() || self.read_at.is_some_and(|at| at.elapsed() < PAUSE) {
            return changed;
        }
        self.read_at = Some(Instant::now());
        for (provider, known) in &mut self.known {
            let found = cx.dispatcher.sites(provider).map(executor_plugin::Sites::states);
            if found == *known {
                continue;
            }
            known.clone_from(&found);
            let now = cx.now();
            let commit = cx.controller.fold_sites(provider, found.unwrap_or_default(), now);
            if !commit.is_empty() {
                cx.submit(commit);
            }
            cx.facts.set_trigger("host");
            cx.facts.request_pass();
            changed.push(provider.clone());
        }
        changed
    }
}
