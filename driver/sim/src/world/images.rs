//! The simulated supply check. It refuses the images that the script has revoked.

use std::time::Duration;

use executor_plugin::{BoxFuture, Preflight, Provider};
use reconciler_core::effect::{EffectFailure, Intent};

use crate::{bugs::defects::Defect, scenario::rng::Rng, simulation::SharedSim};

/// The image of every group at a revision.
pub(crate) fn image(revision: u32) -> String {
    format!("registry.test/app@sha256:{revision:064x}")
}

/// The check of one driver.
pub(crate) struct SimCheck {
    pub(crate) shared: SharedSim,
    pub(crate) process: usize,
}

impl Preflight for SimCheck {
    fn name(&self) -> &'static str {
        "sim"
    }

    fn check<'a>(
        &'a self,
        _intent: &'a Intent,
        _provider: &'a dyn Provider,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(std::future::ready(Ok(())))
    }

    fn check_image<'a>(&'a self, image: &'a str) -> BoxFuture<'a, Option<Result<String, String>>> {
        Box::pin(async move {
            let latency =
                self.shared.with(|sim| Rng::new(sim.seed, ("check", sim.now())).between(20, 900));
            tokio::time::sleep(Duration::from_millis(latency)).await;
            let passes = self.shared.with(|sim| {
                let (key, wall) = ((self.process, image.to_owned()), sim.wall());
                if !sim.resources.revoked.contains(image) {
                    sim.truth.verified.insert(key, (sim.now(), wall));
                    return true;
                }
                sim.truth.refused.insert(image.to_owned());
                sim.defect == Some(Defect::VerdictIgnored)
                    || (sim.defect == Some(Defect::VerdictCached)
                        && sim.truth.verified.contains_key(&key))
            });
            Some(if passes { Ok("approved".to_owned()) } else { Err("revoked".to_owned()) })
        })
    }
}
