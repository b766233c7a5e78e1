//! Finds and stops the proxies that the journal does not know, after it was replaced.

use std::{fs, path::Path};

use executor_util::{mutex::locked, task::SpawnBoxed as _};
use reconciler_model::id::{ResourceId, ResourceName};

use super::{
    control::Proxy,
    dns,
    routes::{DNS_DIR, Services},
};
use crate::protocol::{Command, Request};

impl Services {
    /// True if the service `name` has a running proxy. `dir` is that of [`Self::new`].
    pub fn has_proxy(dir: &Path, name: &ResourceName) -> bool {
        Proxy { dir: dir.join(name.as_str()) }.is_running()
    }

    /// Stops the proxies that are neither declared nor recorded, once for each driver. It waits
    /// until the run has no orphans, since those proxies may still serve them.
    ///
    /// Call it within the runtime, after [`Self::update`], once the providers have been listed.
    pub fn stop_strays(&self) {
        let mut stopping = locked(&self.0.strays);
        let Some(view) = self.view().filter(|_| stopping.is_none()) else { return };
        if view.observed.groups().any(|(_, group)| group.orphans().next().is_some()) {
            return;
        }
        let is_known = |name: &str| {
            if name == DNS_DIR {
                let is_recorded = view.observed.resources().any(|it| it.spec.as_dns().is_some());
                return is_recorded || dns::declared(&view).is_some();
            }
            let Ok(name) = name.parse::<ResourceName>() else { return true };
            let is_wanted = view.service(&name).is_some() && !view.desired.origin().down;
            is_wanted || view.observed.resource(&ResourceId::service(name)).is_some()
        };
        let stops = stopping.insert(tokio::task::JoinSet::new());
        for entry in fs::read_dir(&self.0.dir).into_iter().flatten().flatten() {
            let (proxy, stop) =
                (Proxy { dir: entry.path() }, Request::new(view.version.0, Command::Stop));
            if entry.file_name().to_str().is_none_or(is_known) || !proxy.is_running() {
                continue;
            }
            stops.spawn_boxed(async move {
                if let Err(error) = proxy.stopped(&proxy.request(&stop).await) {
                    let dir = proxy.dir.display();
                    tracing::warn!(error = %error.message, %dir, "cannot stop an unknown proxy");
                }
            });
        }
    }
}
