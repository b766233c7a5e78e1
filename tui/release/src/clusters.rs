//! Asks the clusters of a file what they would refuse, and which images they run.

use std::collections::BTreeMap;

use executor_plugin::{ProviderEnv, platform::Review};
use executor_secret::Secrets;
use reconciler_core::{desired::RunNodeGroupSpec, id::ProviderName};
use tui_session::{context::Context, output::print};

use crate::machines::{block_on, platform_of};

pub(crate) fn review(context: &Context) -> BTreeMap<ProviderName, Review> {
    let mut reviews = BTreeMap::new();
    let shape = &context.loaded.shape;
    for (name, decl) in &context.loaded.providers {
        let Some(factory) = context.catalogue.get(&decl.kind).filter(|kind| kind.is_platform())
        else {
            continue;
        };
        if !shape
            .groups()
            .any(|group| shape.placement().providers_of(&group.group, &group.spec).contains(name))
        {
            continue;
        }
        let env = ProviderEnv {
            state_dir: context.paths.provider(name),
            base_dir: context.base_dir(),
            secrets: Secrets::default(),
        };
        // The kubeconfig may exist only on the driver's server.
        let Ok(platform) = factory.platform(&decl.options, &env) else { continue };
        let shape = shape.clone();
        if let Ok(Ok(review)) = block_on(async move { platform.review(&shape).await }) {
            reviews.insert(name.clone(), review);
        }
    }
    reviews
}

pub(crate) fn warn(context: &Context, reviews: &BTreeMap<ProviderName, Review>) {
    for warning in reviews.values().flat_map(|review| &review.warnings) {
        print::note(format!("warning: {warning}"));
    }
    let has_server =
        context.config.resolved.as_ref().is_some_and(|file| file.driver.host.is_some());
    if !has_server && let Some(name) = reviews.keys().next() {
        print::note(format!(
            "note: nothing heals bare Pods, runs schedules or raises alerts while this machine is off; `[driver] host = \"{name}\"` runs the driver in the cluster"
        ));
    }
}

/// The platform to build for, unless the builder's own will do.
pub(crate) fn platform(review: &Review, group: &RunNodeGroupSpec) -> Option<String> {
    let own = platform_of(std::env::consts::ARCH);
    let selector =
        group.spec.provider_settings("kubernetes").find(|(key, _)| *key == "node_selector");
    let selector: serde_json::Value =
        selector.and_then(|(_, json)| serde_json::from_str(json).ok()).unwrap_or_default();
    let chosen = if let Some(selected) = selector["kubernetes.io/arch"].as_str() {
        platform_of(selected)
    } else {
        let chosen = choose(review, &own)?;
        if review.architectures.len() > 1 || (review.is_guess && chosen != own) {
            print::note(format!(
                "warning: building `{}` for {chosen}, which some of the cluster's nodes may not run; `shape.platform` chooses both the image and the nodes",
                group.group
            ));
        }
        chosen
    };
    (chosen != own).then_some(chosen)
}

/// Prefers `own`, which needs no emulator.
fn choose(review: &Review, own: &str) -> Option<String> {
    let all = || review.architectures.iter().map(|name| platform_of(name));
    all().find(|platform| platform == own).or_else(|| all().next())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_arm_laptop_builds_for_the_nodes() {
        let chosen = |nodes: &[&str]| {
            let architectures = nodes.iter().map(ToString::to_string).collect();
            choose(&Review { architectures, ..Review::default() }, "linux/arm64")
        };
        assert_eq!(chosen(&["amd64"]).unwrap(), "linux/amd64");
        assert_eq!(chosen(&["amd64", "arm64"]).unwrap(), "linux/arm64");
        assert_eq!(chosen(&[]), None);
    }
}
