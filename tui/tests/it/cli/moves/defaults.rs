//! The shape that a migration between Vast.ai and Kubernetes asks for. No provider is contacted.

use std::sync::Arc;

use driver::config::{ProviderRegistry, load};
use executor::{
    plugin::ProviderFactory,
    provider::{kubernetes::KubernetesFactory, vast::VastFactory},
};
use reconciler_core::{
    desired::{ClusterShape, NodeSpec, Probe},
    observed::ClusterState,
    reconcile::check_migration,
};

use crate::support::world::World;

fn shape(world: &World, provider: &str) -> ClusterShape {
    world.write_raw(&format!(
        "run = \"it\"\nuuid = \"{}\"\n\
         [provider.vast]\nkind = \"vast\"\napi_key = \"file:key\"\nurl = \"http://127.0.0.1:1\"\n\
         [provider.k8s]\nkind = \"kubernetes\"\nkubeconfig = \"none\"\n\
         [group.web]\nprovider = \"{provider}\"\nshape.image = \"localhost/web:1\"\n\
         vast.max_price = 1\nboot = {{ command = [\"serve\"], ports = {{ http = 8080 }} }}\n\
         [service.web]\n",
        world.uuid()
    ));
    let kinds = [Arc::new(VastFactory) as Arc<dyn ProviderFactory>, Arc::new(KubernetesFactory)];
    load(world.file().as_ref(), &ProviderRegistry::new(kinds)).unwrap().shape
}

#[test]
fn migration_gives_the_group_that_the_file_would() {
    let (world, name) = (World::new(""), "web".parse().unwrap());
    for (from, to) in [("vast", "k8s"), ("k8s", "vast")] {
        let (file, written, to) = (shape(&world, from), shape(&world, to), to.parse().unwrap());
        let target = file.migrated(&name, &to, Some(&file.origin().defaults[&name][&to]));
        let [old, moved, wanted] = [&file, &target, &written].map(|it| it.group(&name).unwrap());
        let live = (&ClusterState::default(), &file);
        assert_eq!(check_migration(live, old, (&to, &target), false, false), Ok(()));

        assert_eq!(moved.spec.boot, wanted.spec.boot);
        let settings = moved.spec.stored_settings();
        let settings = settings.filter(|(key, _)| *key != NodeSpec::PROVIDER_GENERATION);
        assert_eq!(settings.collect::<Vec<_>>(), wanted.spec.stored_settings().collect::<Vec<_>>());
        assert_eq!(moved.policy.timeouts, wanted.policy.timeouts);
        assert_eq!(moved.policy.update.progress_deadline, wanted.policy.update.progress_deadline);
        for applied in [&file, &written] {
            let next = applied.with_live_edits_of(&target);
            assert_eq!(next.group(&name).unwrap().revision, moved.revision);
            assert!(moved.spec.resources().iter().all(|id| next.resources().get(id).is_some()));
        }
    }
}

#[test]
fn probe_of_the_served_port_replaces_no_pod() {
    let name = "web".parse().unwrap();
    let file = shape(&World::new(""), "k8s");
    let group = file.group(&name).unwrap();

    let mut released = group.policy.probes.clone();
    let probe = released.readiness.replace(Arc::new(Probe::engine_health()));
    assert!(probe.unwrap().is_of_served_port());
    let live = file.with_own(&name, &released, &group.policy.hooks);

    assert_eq!(file.with_live_edits_of(&live).group(&name).unwrap().revision, group.revision);
    assert_eq!(file.needs_driver(group), None);
}
