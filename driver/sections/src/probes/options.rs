//! The `host`, `scheme`, `headers` and `statuses` keys of a probe.

use std::{collections::BTreeMap, net::IpAddr};

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::{At, Section, wrong_type},
};
use hyper::header::{HeaderName, HeaderValue};
use reconciler_core::desired::{ProbeCheck, ProbeOptions};
use toml::{Spanned, de::DeValue};

use crate::{boot::Boot, values::credential};

/// The maximum total size of a probe's headers, which are stored in the journal and sent to agents.
const HEADERS_LEN_MAX: usize = 8 * 1024;
const STATUSES_HINT: &str = "write codes and ranges from 200 to 599: statuses = [\"200-399\", 401]";

/// Reads the options of a probe, and reports those that its kind does not use.
pub(crate) fn read(
    probe: &Section<'_>,
    check: &ProbeCheck,
    boot: &Boot,
    out: &mut Report,
) -> ProbeOptions {
    let mut options = ProbeOptions::default();
    let unused: &[&str] = match check {
        ProbeCheck::Http { .. } => {
            options.host = host(probe, true, out);
            options.https = https(probe, out);
            options.headers = headers(probe, boot, out);
            options.statuses = statuses(probe, out);
            &[]
        }
        ProbeCheck::Tcp { .. } => {
            options.host = host(probe, false, out);
            &["scheme", "headers", "statuses"]
        }
        ProbeCheck::Exec { .. } => &["host", "scheme", "headers", "statuses"],
    };
    for (key, _) in probe.entries().filter(|(key, _)| unused.contains(&key.value)) {
        let message = format!("`{}` has no effect on this kind of probe", key.value);
        let hint = "remove it, or use an HTTP probe: http = \"/path\"";
        out.push(Diagnostic::new(key.span, message).hint(hint));
    }
    options
}

fn host(probe: &Section<'_>, may_be_name: bool, out: &mut Report) -> Option<String> {
    let given = probe.text("host", out)?;
    let host = given.value.to_ascii_lowercase();
    let bare = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(&host);
    let is_label = |label: &str| {
        !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    };
    let is_name = host.len() <= 253
        && host.split('.').all(is_label)
        && host.contains(|c: char| c.is_ascii_alphabetic());
    if bare.parse::<IpAddr>().is_ok() || host == "localhost" || (is_name && may_be_name) {
        return Some(bare.to_owned());
    }
    let (message, hint) = if may_be_name {
        (
            "`host` is not an IP address or a host name",
            "write it without a scheme or a port, such as \"::1\" or \"shop.example.com\"",
        )
    } else {
        (
            "`host` of a TCP probe is not an IP address",
            "write the address that the node listens on, such as \"::1\", or \"localhost\"",
        )
    };
    out.push(Diagnostic::new(given.span, message).hint(hint));
    None
}

fn https(probe: &Section<'_>, out: &mut Report) -> bool {
    let Some(scheme) = probe.text("scheme", out) else { return false };
    let https = scheme.value.eq_ignore_ascii_case("https");
    if !https && !scheme.value.eq_ignore_ascii_case("http") {
        out.push(Diagnostic::new(scheme.span, "unknown scheme").hint("use \"http\" or \"https\""));
    }
    https
}

fn headers(probe: &Section<'_>, boot: &Boot, out: &mut Report) -> BTreeMap<String, String> {
    let mut headers = BTreeMap::<String, String>::new();
    for (name, value) in probe.text_map("headers", out) {
        if HeaderName::try_from(name.value).is_err() {
            let hint = "use letters, digits and hyphens, such as X-Probe";
            out.push(Diagnostic::new(name.span.clone(), "invalid header name").hint(hint));
        } else if headers.keys().any(|known| known.eq_ignore_ascii_case(name.value)) {
            let hint = "header names ignore case; remove one of them";
            out.push(Diagnostic::new(name.span.clone(), "the header is set twice").hint(hint));
        }
        check_value(name.value, &value, boot, out);
        headers.insert(name.value.to_owned(), value.value.to_owned());
    }
    let bytes: usize = headers.iter().map(|(name, value)| name.len() + value.len()).sum();
    if let Some(all) = probe.raw("headers").filter(|_| bytes > HEADERS_LEN_MAX) {
        let message = format!("the headers have {bytes} bytes; the limit is {HEADERS_LEN_MAX}");
        out.push(
            Diagnostic::new(all.span(), message).hint("send fewer or shorter headers").secret(),
        );
    }
    headers
}

fn check_value(name: &str, value: &At<&str>, boot: &Boot, out: &mut Report) {
    let at = |message: &str| Diagnostic::new(value.span.clone(), message);
    let mut secrets = ProbeOptions::secrets_in(value.value).peekable();
    if secrets.peek().is_none() && credential::is_in_header(name, value.value) {
        let hint = "add a variable to `boot.secret_env` and refer to it as `{secret:NAME}`";
        let found = at("this header looks like a plaintext credential");
        return out.credential(found.hint(hint));
    }
    credential::check(std::slice::from_ref(value), out);
    if HeaderValue::from_bytes(value.value.as_bytes()).is_err() {
        out.push(at("the header value contains a control character").hint("write it on one line"));
    }
    if secrets.any(|variable| !boot.spec.secret_env.contains_key(variable)) {
        let hint = "declare it in [group.NAME.boot]: secret_env = { NAME = \"file:PATH\" }";
        out.push(at("the header refers to a variable that `secret_env` does not have").hint(hint));
    }
}

fn statuses(probe: &Section<'_>, out: &mut Report) -> Vec<(u16, u16)> {
    let Some(value) = probe.raw("statuses") else { return Vec::new() };
    let DeValue::Array(items) = value.get_ref() else {
        return status_range(value, out).into_iter().collect();
    };
    if items.is_empty() {
        out.push(Diagnostic::new(value.span(), "`statuses` is empty").hint(STATUSES_HINT));
    }
    let mut ranges: Vec<_> = items.iter().filter_map(|item| status_range(item, out)).collect();
    ranges.sort_unstable();
    ranges.dedup();
    ranges
}

fn status_range(item: &Spanned<DeValue<'_>>, out: &mut Report) -> Option<(u16, u16)> {
    let range = if let DeValue::Integer(number) = item.get_ref() {
        u16::from_str_radix(number.as_str(), number.radix()).ok().map(|code| (code, code))
    } else if let DeValue::String(text) = item.get_ref() {
        parse_range(text)
    } else {
        out.push(wrong_type(item, "a status code or a range").hint(STATUSES_HINT));
        return None;
    };
    // A 1xx response is skipped, so a range of only those could never pass.
    let valid =
        |(first, last): &(u16, u16)| (100..=*last).contains(first) && (200..=599).contains(last);
    let range = range.filter(valid);
    if range.is_none() {
        out.push(Diagnostic::new(item.span(), "invalid status code or range").hint(STATUSES_HINT));
    }
    range
}

/// Parses `401`, `200-399` or `2xx`.
fn parse_range(text: &str) -> Option<(u16, u16)> {
    if let Some(class) = text.to_ascii_lowercase().strip_suffix("xx") {
        let first = u16::from(class.parse::<u8>().ok()?) * 100;
        return Some((first, first + 99));
    }
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Some((first.trim().parse().ok()?, last.trim().parse().ok()?))
}
