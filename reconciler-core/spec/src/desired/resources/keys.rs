//! The settings of a resource under their keys in the config file.

use alloc::{collections::BTreeMap, format, string::String, vec::Vec};

use super::{
    dns::DnsSpec,
    ingress::{HttpOptions, HttpRoute},
    network::NetworkSpec,
    service::ServiceSpec,
    spec::ResourceSpec,
    volume::VolumeSpec,
};
use crate::{id::PlanHash, redact::Redacted, util::tree::CollectTree as _};

impl ResourceSpec {
    /// Every setting that has a value, as TOML. Plans hash these and show how they change.
    pub fn keys(&self) -> BTreeMap<&'static str, String> {
        let optional = |value: &Option<String>| value.as_ref().map(|value| text(value));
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
                ("provider", Some(text(provider))),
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
                files_from,
                size,
                external,
                name,
                site,
                for_containers,
                adopt,
                copy_of,
            }) => &[
                ("copy_of", copy_of.as_ref().map(|volume| text(volume))),
                ("compose_project", flag(adopt)),
                ("provider", Some(text(provider))),
                ("host", optional(site)),
                ("for_containers", flag(for_containers)),
                ("access", Some(text(&access.as_str()))),
                ("reclaim", Some(text(&reclaim.as_str()))),
                ("files_from", files_from.as_ref().map(|group| text(group))),
                ("size", optional(size)),
                ("min_free", min_free_mib.map(|mib| format!("\"{mib} MiB\""))),
                ("external", flag(external)),
                ("name", optional(name)),
            ],
            Self::Dns(DnsSpec { listen, domain }) => {
                &[("listen", Some(text(listen))), ("domain", Some(text(domain)))]
            }
            Self::Service(service) => &service_keys(service),
        };
        let http = self.as_service().and_then(|service| service.http.as_ref());
        let all = keys.iter().cloned().chain(http.into_iter().flat_map(http_keys));
        all.filter_map(|(key, value)| Some((key, value?))).collect_tree()
    }
}

fn service_keys(service: &ServiceSpec) -> [(&'static str, Option<String>); 9] {
    let ServiceSpec { group, port, listen, drain, idle_timeout, proxy_protocol, http } = service;
    let http = http.as_ref();
    [
        ("group", Some(text(group))),
        ("port", Some(text(port))),
        ("listen", Some(text(listen))),
        ("drain", Some(text(&duration(drain.get())))),
        ("idle_timeout", idle_timeout.map(|limit| text(&duration(limit.get())))),
        ("proxy_protocol", proxy_protocol.then(|| "true".into())),
        ("domains", http.map(|it| format!("{:?}", it.domains))),
        ("path", http.filter(|it| !it.path.is_empty()).map(|it| text(&it.path))),
        ("tls", http.and_then(|it| it.tls.shown())),
    ]
}

fn http_keys(http: &HttpRoute) -> [(&'static str, Option<String>); 11] {
    let HttpOptions {
        redirect_from,
        basic_auth,
        sticky,
        strip_path,
        buffer,
        max_body,
        response_timeout,
        error_pages,
    } = &*http.options;
    let page = |(status, html): (&String, &String)| {
        format!("{status}.html {}", PlanHash::of(html.as_bytes()).short())
    };
    let pages: Vec<_> = error_pages.iter().map(page).collect();
    let annotation = |(name, value): (&String, &String)| format!("{name:?} = {value:?}");
    let annotations: Vec<_> = http.native.annotations.iter().map(annotation).collect();
    // The command of a `cmd:` may have a credential of its own.
    let login = basic_auth.as_ref().map(|reference| Redacted::new(&format!("{reference}")));
    [
        ("redirect_from", (!redirect_from.is_empty()).then(|| format!("{redirect_from:?}"))),
        ("basic_auth", login.map(|reference| text(&reference))),
        ("sticky", sticky.then(|| "true".into())),
        ("strip_path", strip_path.then(|| "true".into())),
        ("buffer", buffer.then(|| "true".into())),
        ("max_body", max_body.map(size)),
        ("response_timeout", response_timeout.map(|limit| text(&duration(limit.get())))),
        ("error_pages", (!pages.is_empty()).then(|| format!("{pages:?}"))),
        ("ingress.gateway", http.native.retires_gateway.then(|| "false".into())),
        ("ingress.class", http.native.class.as_ref().map(|class| text(class))),
        (
            "ingress.annotations",
            (!annotations.is_empty()).then(|| format!("{{ {} }}", annotations.join(", "))),
        ),
    ]
}

fn size(bytes: u64) -> String {
    if bytes.is_multiple_of(1 << 20) {
        format!("\"{} MiB\"", bytes >> 20)
    } else {
        format!("{bytes}")
    }
}

fn text(value: &dyn core::fmt::Display) -> String {
    format!("{:?}", format!("{value}"))
}

fn duration(millis: u64) -> String {
    if millis.is_multiple_of(1000) { format!("{}s", millis / 1000) } else { format!("{millis}ms") }
}
