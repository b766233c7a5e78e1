//! Checks images against a policy without a driver.

use std::sync::Arc;

use driver_controller::options::Options;
use driver_event_loop::providers::build_providers;
use executor_dispatch::supply::{Subject, Verifier};
use executor_plugin::ImageWant;
use reconciler_core::{desired::ClusterShape, supply::ImageVerdict};

use crate::offline::{Offline, OfflineError};

impl Offline {
    /// Checks images against the policy of `file`, and changes nothing. Returns the verdicts on the
    /// images that `file` names now, and on any others that the run's groups are locked to.
    ///
    /// # Errors
    /// Fails if a provider cannot be built.
    pub async fn verify_supply(
        &self,
        options: &Options,
        file: &ClusterShape,
    ) -> Result<(Vec<ImageVerdict>, Vec<ImageVerdict>), OfflineError> {
        let (providers, _) = build_providers(options, self.holdings(), false)?;
        let verifier =
            Verifier::new(providers, options.base_dir.clone(), Arc::clone(&options.clock));
        let subjects = |shape: &ClusterShape| -> Vec<Subject> {
            let groups = shape.groups().filter(|group| group.count > 0);
            groups.flat_map(|group| Subject::of_group(shape, group)).collect()
        };
        let mut all = subjects(file);
        for subject in &mut all {
            subject.request.want = ImageWant::Present;
        }
        let declared = all.len();
        all.extend(self.recovered.shape.iter().flat_map(|row| subjects(&row.shape)));
        let mut named = verifier.verify_all(file.supply(), &all).await;
        let mut deployed = named.split_off(declared);
        deployed
            .retain(|old| !named.iter().any(|it| it.group == old.group && it.name() == old.name()));
        Ok((named, deployed))
    }
}
