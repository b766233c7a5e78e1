//! The key `boot.ports`: a list of names, or a table that gives each name a number.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::{self, At, Section},
};
use reconciler_core::{desired::PortSpec, id::GroupId};
use toml::{Spanned, de::DeValue};

use crate::values::placeholder::Host;

/// The maximum number of ports per node. Each is reserved for the node's lifetime.
const PORTS_MAX: usize = 64;

const FORMS: &str =
    "use \"auto\", a number such as 5432, \"53/udp\", or \"HOST_PORT:PORT\" for a container";

/// Returns the ports in the order of the file, because the first one is `{port}`.
pub(crate) fn read(boot: &Section<'_>, host: Host, out: &mut Report) -> Vec<(String, PortSpec)> {
    let Some(value) = boot.raw("ports") else { return Vec::new() };
    let mut listed: Vec<(At<&str>, PortSpec)> = if let DeValue::Array(items) = value.get_ref() {
        items.iter().filter_map(|item| Some((name(item, out)?, PortSpec::default()))).collect()
    } else if value.get_ref().is_table() {
        let table = boot.sub_free("ports", "", out).entries();
        table.map(|(name, value)| (name, port(value, host, out).unwrap_or_default())).collect()
    } else {
        let wrong = reader::wrong_type(value, "an array of names or a table");
        out.push(
            wrong.hint("write `ports = [\"http\"]` for a free port, or `ports = { http = 8080 }`"),
        );
        Vec::new()
    };
    listed.sort_by_key(|(name, _)| name.span.start);
    if listed.len() > PORTS_MAX {
        let message = format!("too many ports: {}", listed.len());
        out.push(
            Diagnostic::new(value.span(), message).hint(format!("at most {PORTS_MAX} are allowed")),
        );
    }
    let mut seen: Vec<(At<&str>, PortSpec)> = Vec::new();
    for (name, port) in listed.into_iter().take(PORTS_MAX) {
        let is_repeated = |(first, known): &&(At<&str>, PortSpec)| {
            first.value == name.value || known.clashes_with(&port)
        };
        if let Some((first, _)) = seen.iter().find(is_repeated) {
            let what = if first.value == name.value {
                format!("port `{}`", name.value)
            } else {
                port.describe()
            };
            let twice =
                Diagnostic::new(name.span, format!("{what} is declared twice")).label("again here");
            out.push(twice.related(first.span.clone(), "first here").hint("remove one of them"));
            continue;
        }
        // Port names follow the same rule as group names.
        if let Err(error) = name.value.parse::<GroupId>() {
            let message = format!("`{}` is not a valid port name", name.value);
            out.push(Diagnostic::new(name.span.clone(), message).hint(error.rule));
        }
        seen.push((name, port));
    }
    seen.into_iter().map(|(name, port)| (name.value.to_owned(), port)).collect()
}

/// Reads an item of the list form. A number there is Compose's spelling of the table form.
fn name<'d>(item: &'d Spanned<DeValue<'d>>, out: &mut Report) -> Option<At<&'d str>> {
    let is_port = |text: &&str| *text != "auto" && text.parse::<PortSpec>().is_ok();
    let quoted = item.get_ref().as_str().filter(is_port).map(|text| format!("\"{text}\""));
    let number = item.get_ref().as_integer().map(ToString::to_string).or(quoted);
    let Some(number) = number else { return reader::text(item, "a string", out) };
    let hint = format!("give it one: `ports = {{ http = {number} }}`");
    out.push(Diagnostic::new(item.span(), "this port has no name").hint(hint));
    None
}

fn port(value: &Spanned<DeValue<'_>>, host: Host, out: &mut Report) -> Option<PortSpec> {
    let text = match value.get_ref().as_integer() {
        Some(number) => number.to_string(),
        None => reader::text(value, "a port", out)?.value.to_owned(),
    };
    let checked =
        text.parse::<PortSpec>().map_err(|why| (format!("invalid port: {why}"), FORMS.to_owned()));
    let checked = checked.and_then(|port| on_host(port, host));
    checked
        .map_err(|(message, hint)| out.push(Diagnostic::new(value.span(), message).hint(hint)))
        .ok()
}

/// The port as this kind of host provides it, or a message and a hint.
fn on_host(mut port: PortSpec, host: Host) -> Result<PortSpec, (String, String)> {
    match host {
        Host::Image => {}
        Host::External if port == PortSpec::default() => {}
        Host::External => {
            let message = "the program of an `exec` provider chooses the ports of its nodes";
            return Err((message.to_owned(), "write \"auto\"".to_owned()));
        }
        Host::Local => {
            if port.address.is_some() || port.host_port.is_some_and(|host| Some(host) != port.port)
            {
                (port.address, port.host_port) = (None, None);
                let message = "a process listens on its port itself, so it cannot be mapped";
                let hint = format!(
                    "write \"{port}\"; a [service.NAME] with `listen` gives it another address"
                );
                return Err((message.to_owned(), hint));
            }
            port.host_port = port.port;
        }
    }
    Ok(port)
}
