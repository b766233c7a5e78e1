//! The policy of `levelhead dev`, for the keys that a file leaves out.
//!
//! The defaults of production keep the old code serving until the new code has proven itself. On a laptop
//! that hides an edit, and many development servers refuse to run twice in one folder.

use driver_sections::parsed_group::ParsedGroup;
use driver_syntax::{diagnostics::diagnostic::Report, parse::reader::Section};
use reconciler_core::{
    desired::{OnFailure, ResourceSpec, UpdateMode, UpdatePolicy},
    id::ResourceName,
    time::Millis,
};

/// Any of these says how nodes are replaced.
const ORDER_KEYS: [&str; 5] = ["mode", "max_surge", "max_unavailable", "canary", "max_errors"];

pub(crate) fn apply(
    root: &Section<'_>,
    groups: &mut [ParsedGroup<'_>],
    resources: &mut [(ResourceName, ResourceSpec)],
) {
    for group in groups {
        let written = group.table(&["policy", "update"]);
        if ORDER_KEYS.iter().all(|key| written.raw(key).is_none()) {
            group.may_surge = false;
            group.settings.surge_unless_data = false;
            let usual = UpdatePolicy::default();
            let update = &mut group.policy_mut().update;
            update.mode = UpdateMode::Recreate;
            update.max_surge = usual.max_surge;
            update.max_unavailable = usual.max_unavailable;
        }
        if written.raw("max_errors").is_none() {
            group.settings.max_errors = None;
            if written.raw("observation").is_none() {
                group.policy_mut().update.observation = Millis::ZERO;
            }
        }
        if written.raw("on_failure").is_none() {
            group.policy_mut().update.on_failure = OnFailure::Hold;
        }
    }
    let quiet = &mut Report::default();
    let services = root.sub_free("service", "", quiet);
    for (name, resource) in resources {
        if let ResourceSpec::Service(service) = resource
            && services.sub_free(name.as_str(), "", quiet).raw("drain").is_none()
        {
            service.drain = Millis::ZERO;
        }
    }
}
