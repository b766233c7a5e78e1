//! The values of a group that depend on its provider, so that a migration can follow them.

use alloc::{collections::BTreeMap, string::String, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::{
    desired::{Amount, RunNodeGroupSpec},
    id::ProviderName,
    redact::Redacted,
    time::Millis,
    util::tree::CollectTree as _,
};

/// The values that a file gives a group on each of its providers.
pub type DefaultsByProvider = BTreeMap<ProviderName, ProviderDefaults>;

/// The values that a file gives a group on one provider. It has only those that differ between
/// providers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ProviderDefaults {
    /// The reason that the group is invalid on this provider.
    pub problem: Option<Redacted>,
    /// The working directory, which is empty for the provider's own.
    workdir: Option<String>,
    /// Stored settings, such as ports and the default network.
    settings: BTreeMap<String, Option<String>>,
    endpoint_timeout: Option<Millis>,
    progress_deadline: Option<Millis>,
    /// `max_surge` and `max_unavailable`.
    update_limits: Option<(Amount, Amount)>,
}

impl ProviderDefaults {
    /// The values of `group` that are not the same in all of `others`.
    pub fn of(group: &RunNodeGroupSpec, others: &[&RunNodeGroupSpec]) -> Self {
        let keys = others.iter().flat_map(|it| it.spec.stored_settings()).map(|(key, _)| key);
        let setting = |key: &str| {
            let value = varying(group, others, |it| it.spec.setting(key).map(String::from))?;
            Some((key.into(), value))
        };
        Self {
            problem: None,
            workdir: varying(group, others, |it| it.spec.boot.workdir.clone().unwrap_or_default()),
            settings: keys.filter_map(setting).collect_tree(),
            endpoint_timeout: varying(group, others, |it| it.policy.timeouts.endpoint),
            progress_deadline: varying(group, others, |it| it.policy.update.progress_deadline),
            update_limits: varying(group, others, |it| {
                (it.policy.update.max_surge, it.policy.update.max_unavailable)
            }),
        }
    }

    /// Sets the values in `group`. The caller computes the new revision.
    pub(super) fn apply(&self, group: &mut RunNodeGroupSpec) {
        let (spec, policy) = (Arc::make_mut(&mut group.spec), Arc::make_mut(&mut group.policy));
        if let Some(workdir) = &self.workdir {
            spec.boot.workdir = Some(workdir.clone()).filter(|it| !it.is_empty());
        }
        for (key, value) in &self.settings {
            spec.set_setting(key, value.clone());
        }
        policy.timeouts.endpoint = self.endpoint_timeout.unwrap_or(policy.timeouts.endpoint);
        let update = &mut policy.update;
        update.progress_deadline = self.progress_deadline.unwrap_or(update.progress_deadline);
        if let Some(limits) = self.update_limits {
            (update.max_surge, update.max_unavailable) = limits;
        }
    }
}

fn varying<T: PartialEq>(
    group: &RunNodeGroupSpec,
    others: &[&RunNodeGroupSpec],
    read: impl Fn(&RunNodeGroupSpec) -> T,
) -> Option<T> {
    Some(read(group)).filter(|value| others.iter().any(|other| read(other) != *value))
}
