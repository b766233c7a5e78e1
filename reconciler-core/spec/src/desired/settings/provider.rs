//! The parts of a node's spec that concern its provider: the site that it was placed on, and
//! settings that only one kind of provider understands.

use alloc::{borrow::ToOwned, format, string::String};

use crate::{desired::NodeSpec, id::ProviderName};

const SITE: &str = "site";

impl NodeSpec {
    /// The site that this attempt was placed on, such as an SSH host. A group's spec has none.
    pub fn site(&self) -> Option<&str> {
        self.setting(SITE)
    }

    /// The spec of an attempt that is placed at `provider`, and on `site` if that has sites.
    #[must_use]
    pub fn placed(mut self, provider: ProviderName, site: Option<&str>) -> Self {
        self.provider = provider;
        self.set_setting(SITE, site.map(ToOwned::to_owned));
        self
    }

    /// The group's table for providers of `kind`, such as `[group.NAME.vast]`. Each value is JSON.
    pub fn provider_settings(&self, kind: &str) -> impl Iterator<Item = (&str, &str)> {
        let prefix = format!("for.{kind}.");
        self.stored_settings()
            .filter_map(move |(key, value)| Some((key.strip_prefix(prefix.as_str())?, value)))
    }

    /// The same spec with another table for providers of `kind`.
    #[must_use]
    pub fn with_provider_settings(
        mut self,
        kind: &str,
        entries: impl IntoIterator<Item = (String, String)>,
    ) -> Self {
        self.set_settings_in(&format!("for.{kind}"), entries);
        self
    }
}
