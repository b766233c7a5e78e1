//! The settings of a resource under their keys in the config file. Each kind lists them beside its fields.

use alloc::{collections::BTreeMap, format, string::String, vec::Vec};

use super::spec::ResourceSpec;
use crate::{time::Millis, util::tree::CollectTree as _};

/// Keys with their values as TOML, or `None` if they are not set.
pub(super) type Keys = Vec<(&'static str, Option<String>)>;

impl ResourceSpec {
    /// Every setting that has a value, as TOML. Plans hash these and show how they change.
    pub fn keys(&self) -> BTreeMap<&'static str, String> {
        let keys = match self {
            Self::Network(network) => network.keys(),
            Self::Volume(volume) => volume.keys(),
            Self::Dns(dns) => dns.keys(),
            Self::Service(service) => service.keys(),
        };
        keys.into_iter().filter_map(|(key, value)| Some((key, value?))).collect_tree()
    }
}

pub(super) fn flag(is_set: bool) -> Option<String> {
    is_set.then(|| "true".into())
}

pub(super) fn size(bytes: u64) -> String {
    if bytes.is_multiple_of(1 << 20) {
        format!("\"{} MiB\"", bytes >> 20)
    } else {
        format!("{bytes}")
    }
}

pub(super) fn text(value: impl core::fmt::Display) -> String {
    format!("{:?}", format!("{value}"))
}

pub(super) fn duration(length: Millis) -> String {
    match length.get() {
        millis if millis.is_multiple_of(1000) => format!("\"{}s\"", millis / 1000),
        millis => format!("\"{millis}ms\""),
    }
}
