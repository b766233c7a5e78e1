//! Follows the declared keys to the JSON Schema, to plans and to the check for older drivers.

use std::sync::Arc;

use driver_config::{Source, check, json_schema};
use driver_sections::ProviderRegistry;
use driver_syntax::keys::{self, Key};
use executor_plugin::ProviderFactory;
use executor_process::ProcessFactory;
use reconciler_core::desired::{ClusterShape, GroupSettings};

const BASE: &str = "run = 'case'\nuuid = '0b6f4e1c-0f0e-4a51-9d58-6f1c2f3a4b5c'\n\
    group.web.boot.command = 'serve {port}'\ngroup.web.boot.ports = ['http']\n";

fn registry() -> ProviderRegistry {
    ProviderRegistry::new([Arc::new(ProcessFactory) as Arc<dyn ProviderFactory>])
}

fn shape_with(edit: &str) -> ClusterShape {
    let source = Source::new("/site/cluster.toml", format!("{BASE}{edit}\n"));
    check(&source, &registry()).unwrap_or_else(|error| panic!("{edit}: {error}")).shape
}

/// True if a plan would show `key`, and a client would check the driver's release for it.
fn is_used(key: &Key, shape: &ClusterShape) -> bool {
    let is_same = |other: &Key| other.name == key.name && other.description == key.description;
    keys::used_in(shape).iter().any(|used| is_same(used.key))
}

/// The parts of a plan's hash that a new key can be in.
fn hashed(shape: &ClusterShape) -> String {
    let web = "web".parse().unwrap();
    let revision = shape.group(&web).unwrap().revision;
    let settings = shape.settings(&web).map(GroupSettings::canon);
    let default = GroupSettings::default().canon();
    let settings = settings.unwrap_or(default).write();
    let resources: Vec<_> = shape.resources().iter().map(|(id, spec)| (id, spec.keys())).collect();
    format!("{revision} {settings} {resources:?} {:?}", shape.run_settings().keys())
}

#[test]
fn each_sample_reaches_plans_and_the_check_for_older_drivers() {
    let plain = shape_with("");
    for (table, key) in keys::all() {
        let Some(sample) = key.sample else { continue };
        let name = format!("{}.{}", table.id, key.name);
        let edited = shape_with(sample.edit());

        assert!(is_used(key, &edited), "declare the field of {name}, or add it to its `keys()`");
        assert!(!is_used(key, &plain), "{name} has a value in a file that does not set it");
        assert_ne!(hashed(&plain), hashed(&edited), "the hash of a plan does not cover {name}");
    }
}

#[test]
fn schema_describes_every_key_that_does_not_belong_to_a_kind_of_provider() {
    let schema = json_schema(&registry()).to_string();
    for (table, key) in keys::all().into_iter().filter(|(_, key)| key.reach != keys::Reach::Startup)
    {
        let description = serde_json::to_string(key.description.trim()).unwrap();
        assert!(schema.contains(&description), "the schema lacks {}.{}", table.id, key.name);
    }
}
