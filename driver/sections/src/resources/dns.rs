//! The `[dns]` table.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::Section,
};
use reconciler_core::{
    desired::{DnsSpec, ResourceSpec},
    id::ResourceName,
};

use super::services::listen;

/// A name has at most 253 characters, and a port, a protocol and a slot come before the domain.
const DOMAIN_LEN_MAX: usize = 100;

/// Reads the table into the resource `dns.server`.
pub(super) fn read(root: &Section<'_>, out: &mut Report) -> Option<(ResourceName, ResourceSpec)> {
    root.raw("dns")?;
    let table = root.sub("dns", &keys::DNS, out);
    let hint = "write an address such as `listen = \"127.0.0.1:5300\"`";
    table.require("listen", hint, out);
    let (address, domain) = (listen(&table, out), domain(root, &table, out));
    if address?.port() == 0 {
        out.push(Diagnostic::new(table.raw("listen")?.span(), "DNS needs a fixed port").hint(hint));
    }
    Some(("server".parse().ok()?, ResourceSpec::Dns(DnsSpec::new(address?, domain?))))
}

fn domain(root: &Section<'_>, table: &Section<'_>, out: &mut Report) -> Option<String> {
    let Some(written) = table.text("domain", out) else {
        return Some(format!(
            "{}.internal",
            root.raw("run")?.get_ref().as_str()?.to_ascii_lowercase()
        ));
    };
    let domain = written.value.trim_matches('.').to_ascii_lowercase();
    let is_legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
    let is_label = |label: &str| (1..=63).contains(&label.len()) && label.chars().all(is_legal);
    if domain.len() > DOMAIN_LEN_MAX || !domain.split('.').all(is_label) {
        let hint =
            format!("use a name such as \"shop.internal\", of at most {DOMAIN_LEN_MAX} characters");
        out.push(Diagnostic::new(written.span, "invalid domain").hint(hint));
    }
    Some(domain)
}
