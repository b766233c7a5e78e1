//! The settings of a resource under their keys in the config file.

use alloc::{collections::BTreeMap, format, string::String};

use super::{
    dns::DnsSpec, network::NetworkSpec, service::ServiceSpec, spec::ResourceSpec,
    volume::VolumeSpec,
};

impl ResourceSpec {
    /// Every setting that has a value, as TOML. Plans hash these and show how they change.
    pub fn keys(&self) -> BTreeMap<&'static str, String> {
        let text = |value: &dyn core::fmt::Display| Some(format!("{:?}", format!("{value}")));
        let optional = |value: &Option<String>| value.as_ref().and_then(|value| text(value));
        let flag = |value: &bool| value.then(|| "true".into());
        let keys: &[(&str, Option<String>)] = match self {
            Self::Network(NetworkSpec {
                provider,
                external,
                name,
                internal,
                driver,
                subnet,
                gateway,
                adopt,
            }) => &[
                ("compose_project", flag(adopt)),
                ("provider", text(provider)),
                ("external", flag(external)),
                ("name", optional(name)),
                ("internal", flag(internal)),
                ("driver", optional(driver)),
                ("subnet", optional(subnet)),
                ("gateway", optional(gateway)),
            ],
            Self::Volume(VolumeSpec {
                provider,
                access,
                reclaim,
                min_free_mib,
                external,
                name,
                site,
                for_containers,
                adopt,
            }) => &[
                ("compose_project", flag(adopt)),
                ("provider", text(provider)),
                ("host", optional(site)),
                ("for_containers", flag(for_containers)),
                ("access", text(&access.as_str())),
                ("reclaim", text(&reclaim.as_str())),
                ("min_free", min_free_mib.map(|mib| format!("\"{mib} MiB\""))),
                ("external", flag(external)),
                ("name", optional(name)),
            ],
            Self::Dns(DnsSpec { listen, domain }) => {
                &[("listen", text(listen)), ("domain", text(domain))]
            }
            Self::Service(ServiceSpec {
                group,
                port,
                listen,
                drain,
                idle_timeout,
                proxy_protocol,
                http,
            }) => &[
                ("proxy_protocol", flag(proxy_protocol)),
                ("domains", http.as_ref().map(|it| format!("{:?}", it.domains))),
                (
                    "path",
                    http.as_ref().filter(|it| !it.path.is_empty()).and_then(|it| text(&it.path)),
                ),
                ("tls", http.as_ref().and_then(|it| it.tls.shown())),
                ("idle_timeout", idle_timeout.and_then(|limit| text(&duration(limit.get())))),
                ("group", text(group)),
                ("port", text(port)),
                ("listen", text(listen)),
                ("drain", text(&duration(drain.get()))),
            ],
        };
        keys.iter().filter_map(|(key, value)| Some((*key, value.clone()?))).collect()
    }
}

fn duration(millis: u64) -> String {
    if millis.is_multiple_of(1000) { format!("{}s", millis / 1000) } else { format!("{millis}ms") }
}
