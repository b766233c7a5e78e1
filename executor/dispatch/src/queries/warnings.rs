//! Fetches the warnings of providers. This takes no permit, so it delays no effect.

use std::{sync::Arc, time::Duration};

use executor_plugin::{BoxFuture, ImageRequest, ImageResponse, Warning};
use executor_util::task;
use reconciler_model::id::ProviderName;

use crate::dispatcher::Dispatcher;

/// The shortest time between two refreshes, so that a burst of changes causes one request.
const PAUSE: Duration = Duration::from_millis(500);

impl Dispatcher {
    /// Like [`images`](Self::images), and also fetches the current warnings of the providers
    /// `names`.
    pub fn images_and_warnings(
        &self,
        requests: Vec<ImageRequest>,
        names: Vec<ProviderName>,
        then: impl FnOnce(Vec<ImageResponse>, Vec<Warning>) + Send + 'static,
    ) {
        let shared = Arc::clone(&self.shared);
        self.images(requests, move |answers| {
            if names.is_empty() {
                return then(answers, Vec::new());
            }
            task::spawn(async move {
                let mut all = Vec::new();
                for name in names {
                    let Some(throttled) = shared.providers.get(&name) else { continue };
                    all.extend(throttled.provider.warnings(shared.run).await.unwrap_or_default());
                }
                then(answers, all);
            });
        });
    }

    /// One endless future for each provider that has warnings. It passes them to `report` whenever
    /// they change.
    pub fn follow_warnings(
        &self,
        report: impl Fn(ProviderName, Vec<Warning>) + Clone + Send + 'static,
    ) -> Vec<BoxFuture<'static, ()>> {
        let mut followers: Vec<BoxFuture<'static, ()>> = Vec::new();
        for (name, throttled) in &self.shared.providers {
            let Some(stale) = throttled.provider.warnings_stale() else { continue };
            let name = name.clone();
            let provider = Arc::clone(&throttled.provider);
            let run = self.shared.run;
            let report = report.clone();

            followers.push(Box::pin(async move {
                let mut last = Vec::new();
                loop {
                    stale.notified().await;

                    // If the provider cannot be asked, its last warnings stay.
                    if let Some(warnings) = provider.warnings(run).await
                        && warnings != last
                    {
                        last.clone_from(&warnings);
                        report(name.clone(), warnings);
                    }

                    tokio::time::sleep(PAUSE).await;
                }
            }));
        }
        followers
    }
}
