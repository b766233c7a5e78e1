//! Reads the keys of a service that concern HTTP, and `proxy_protocol`.

use std::{net::IpAddr, path::Path};

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::{At, Section, wrong_type},
};
use reconciler_core::{
    desired::{HttpRoute, ServiceSpec, Tls},
    id::ResourceName,
};

use super::{options, table::span_of};

/// The most domains of a service. Each gets a certificate of its own.
const DOMAINS_MAX: usize = 100;
const NEED_DOMAINS: &str = "path tls redirect_from basic_auth sticky strip_path buffer max_body \
    response_timeout error_pages ingress";

pub(super) fn read(section: &Section<'_>, dir: &Path, spec: &mut ServiceSpec, out: &mut Report) {
    if let Some(value) = section.raw("proxy_protocol") {
        spec.proxy_protocol = value.get_ref().as_bool().unwrap_or_else(|| {
            out.push(wrong_type(value, "true or false"));
            false
        });
    }
    let mut refuse = |key, message: String, hint| {
        out.push(Diagnostic::new(span_of(section, key), message).hint(hint));
    };
    if section.raw("domains").is_none() {
        for key in NEED_DOMAINS.split(' ').filter(|key| section.raw(key).is_some()) {
            refuse(key, format!("`{key}` needs `domains`"), "add `domains = [\"example.com\"]`");
        }
        return;
    }
    let tls = tls(section, dir, out);
    let names = domains(section, "domains", &tls, out);
    let path = path(section, out);
    let mut options = Box::new(options::read(section, &path, dir, out));
    options.redirect_from = domains(section, "redirect_from", &tls, out);
    let native = Box::new(options::native(section, out));
    if !names.is_empty() {
        let http = HttpRoute { domains: names, path, tls, options, native };
        check_redirects(section, &http, out);
        spec.http = Some(http);
    }
    if spec.proxy_protocol && spec.http.is_some() {
        let message = "a service with `domains` sends no PROXY header";
        let hint = "remove `proxy_protocol`; the header X-Forwarded-For names the client";
        out.push(Diagnostic::new(span_of(section, "proxy_protocol"), message).hint(hint));
    }
}

/// Reads one string, or an array of them.
pub(super) fn words<'d>(section: &Section<'d>, key: &str, out: &mut Report) -> Vec<At<&'d str>> {
    match section.raw(key) {
        Some(value) if value.get_ref().is_str() => section.text(key, out).into_iter().collect(),
        _ => section.texts(key, out).map(|all| all.value).unwrap_or_default(),
    }
}

fn check_redirects(section: &Section<'_>, http: &HttpRoute, out: &mut Report) {
    let redirected = &http.options.redirect_from;
    let (message, hint) = if let Some(both) =
        redirected.iter().find(|name| http.domains.contains(name))
    {
        (format!("{both} is both in `domains` and in `redirect_from`"), "remove it from one")
    } else if !redirected.is_empty() && http.main_domain().is_none() {
        ("`redirect_from` has no domain to lead to".to_owned(), "add one without `*` to `domains`")
    } else {
        return;
    };
    out.push(Diagnostic::new(span_of(section, "redirect_from"), message).hint(hint));
}

fn domains(section: &Section<'_>, key: &str, tls: &Tls, out: &mut Report) -> Vec<String> {
    let written = words(section, key, out);
    if let Some(extra) = written.get(DOMAINS_MAX) {
        let hint = format!("a service can have {DOMAINS_MAX}; add another one for the same group");
        out.push(Diagnostic::new(extra.span.clone(), "too many domains").hint(hint));
    }
    let mut all = Vec::new();
    for At { value, span } in written.into_iter().take(DOMAINS_MAX) {
        let domain = ascii_domain(value.trim()).trim_end_matches('.').to_owned();
        match problem_of(&domain, tls) {
            Some((why, hint)) => {
                out.push(Diagnostic::new(span, format!("{value:?} {why}")).hint(hint));
            }
            None if all.contains(&domain) => {}
            None => all.push(domain),
        }
    }
    all
}

/// The form of a domain that browsers send: lower case, and Punycode for an international name. A
/// name that has no such form is returned as it is.
pub fn ascii_domain(name: &str) -> String {
    if name.is_ascii() {
        return name.to_ascii_lowercase();
    }
    idna::domain_to_ascii(name).unwrap_or_else(|_invalid| name.to_owned())
}

fn problem_of(domain: &str, tls: &Tls) -> Option<(&'static str, &'static str)> {
    let name = domain.strip_prefix("*.").unwrap_or(domain);
    let is_label = |label: &str| {
        (1..64).contains(&label.len())
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    if domain == HttpRoute::ANY {
        let hint = "set `tls = false`, or bring a certificate with `tls = { cert, key }`";
        (*tls == Tls::Automatic).then_some(("is any name, and gets no automatic certificate", hint))
    } else if domain.len() > 253 || !name.split('.').all(is_label) {
        Some(("is not a domain name", "write only the name, as in \"shop.example.com\""))
    } else if domain.parse::<IpAddr>().is_ok() && *tls != Tls::Off {
        Some(("is an address, and HTTPS needs a name", "use a name, or set `tls = false`"))
    } else if name != domain && *tls == Tls::Automatic && !HttpRoute::is_local(domain) {
        let hint = "list the names, or bring a certificate with `tls = { cert, key }`";
        Some(("is a wildcard, which gets no automatic certificate", hint))
    } else {
        None
    }
}

fn path(section: &Section<'_>, out: &mut Report) -> String {
    let Some(At { value, span }) = section.text("path", out) else { return String::new() };
    let inner = value.trim_end_matches("/*").trim_matches('/');
    if !inner.bytes().all(|byte| byte.is_ascii_graphic() && !b"?#*".contains(&byte)) {
        let hint = "write its start as it is in a URL, such as \"/api\"";
        out.push(Diagnostic::new(span, format!("{value:?} is not a path")).hint(hint));
    }
    if inner.is_empty() { String::new() } else { format!("/{inner}") }
}

fn tls(section: &Section<'_>, dir: &Path, out: &mut Report) -> Tls {
    let Some(value) = section.raw("tls") else { return Tls::Automatic };
    if let Some(is_on) = value.get_ref().as_bool() {
        return if is_on { Tls::Automatic } else { Tls::Off };
    }
    if !value.get_ref().is_table() {
        out.push(wrong_type(value, "false, or a table with `cert` and `key`"));
        return Tls::Automatic;
    }
    let table = Section::open(value, &keys::TLS, out);
    let [cert, key] = ["cert", "key"].map(|key| {
        table.require(key, "write `tls = { cert = \"site.crt\", key = \"site.key\" }`", out);
        file(&table, key, dir, out).unwrap_or_default()
    });
    Tls::Files { cert, key }
}

/// Reads the path of a PEM file, and makes it absolute.
pub(super) fn file(table: &Section<'_>, key: &str, dir: &Path, out: &mut Report) -> Option<String> {
    let At { value, span } = table.text(key, out)?;
    if value.contains('\n') || value.is_empty() {
        let wrong = Diagnostic::new(span, format!("`{key}` must be the path of a file"));
        out.push(wrong.label("value hidden").hint("save the text in a file").secret());
        return None;
    }
    let in_home = value.strip_prefix("~/").zip(std::env::home_dir());
    let path = in_home.map_or_else(|| dir.join(value), |(rest, home)| home.join(rest));
    Some(std::path::absolute(&path).unwrap_or(path).to_string_lossy().into_owned())
}

/// Reports a service that wants the requests of an earlier one, or another certificate for them.
pub(super) fn check_against(
    section: &Section<'_>,
    spec: &ServiceSpec,
    earlier: &[(ResourceName, ServiceSpec)],
    out: &mut Report,
) {
    let Some(ours) = &spec.http else { return };
    for (name, theirs) in earlier.iter().filter_map(|(name, it)| Some((name, it.http.as_ref()?))) {
        let Some(domain) = ours.names().find(|name| theirs.names().any(|other| other == *name))
        else {
            continue;
        };
        let (message, hint) = if ours.path == theirs.path {
            let message = format!("service `{name}` already serves {domain}{}", ours.path);
            (message, "give one of them another domain, or a `path`")
        } else if ours.tls != theirs.tls {
            let message = format!("service `{name}` serves {domain} with another `tls`");
            (message, "a domain has one certificate, so give both the same `tls`")
        } else {
            continue;
        };
        out.push(Diagnostic::new(span_of(section, "domains"), message).hint(hint));
    }
}
