//! Reads the probes of a group, and reports those that its provider or nodes cannot support.

use std::{ops::Range, sync::Arc};

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::listed,
    },
    keys,
    parse::{
        quantity,
        reader::{At, Section},
        setting::Setting,
    },
};
use executor_plugin::Capabilities;
use reconciler_core::{
    desired::{
        GroupSettings, JoinMode, LivenessBudget, Probe, ProbeCheck, ProbeKind, ProbeOptions, Probes,
    },
    limits,
    time::Millis,
};
use toml::{Spanned, de::DeValue};

use super::options;
use crate::{
    boot::{self, Boot},
    probes::times::{Bounds, Times},
};

const CHECK_HINT: &str = "set one of `exec = [\"…\"]`, `http = \"/path\"` or `tcp = \"PORT\"`";

/// Reads `probes`. `capabilities` is `None` if the group's provider is unknown or invalid.
pub(crate) fn read(
    policy: &Section<'_>,
    boot: &Boot,
    capabilities: Option<&Capabilities>,
    bounds: &Bounds,
    settings: &mut GroupSettings,
    out: &mut Report,
) -> Probes {
    let section = policy.sub("probes", &keys::PROBES, out);
    let mut liveness = None;
    let mut read = |kind: ProbeKind| {
        let value = section.raw(kind.as_str())?;
        let section = Section::open(value, &keys::PROBE, out);
        let (probe, times) = read_probe(&section, value, boot, capabilities, out);
        let options = probe.as_ref().map(|probe| options::read(&section, &probe.check, boot, out));
        if let Some(options) = options.filter(|options| *options != ProbeOptions::default()) {
            settings.probes.insert(kind, Arc::new(options));
        }
        times.check(kind, bounds, out);
        if kind == ProbeKind::Liveness {
            liveness = Some(times);
        }
        probe
    };
    let probes = Probes {
        startup: read(ProbeKind::Startup),
        liveness: read(ProbeKind::Liveness),
        readiness: read(ProbeKind::Readiness),
        budget: LivenessBudget::default(),
    };
    Probes { budget: budget(&section, liveness.as_ref(), out), ..probes }
}

/// Checks that join mode `probe` has a startup or readiness probe to wait for.
pub(crate) fn check_join(
    span: Option<Range<usize>>,
    mode: JoinMode,
    probes: &Probes,
    out: &mut Report,
) {
    let has_probe = probes.startup.is_some() || probes.readiness.is_some();
    if let Some(span) = span.filter(|_| mode == JoinMode::Probe && !has_probe) {
        let message = "join mode `probe` needs a startup or a readiness probe";
        let hint = "declare one in [group.NAME.policy.probes], or use `mode = \"none\"`";
        out.push(Diagnostic::new(span, message).hint(hint));
    }
}

fn budget(section: &Section<'_>, liveness: Option<&Times>, out: &mut Report) -> LivenessBudget {
    let default = LivenessBudget::default();
    let restarts = section.whole("liveness_restarts", 0..=limits::LIVENESS_RESTARTS_MAX, out);
    let window = section.duration("liveness_window", out);
    let setting = Setting::new("liveness_window", window.as_ref(), default.window);
    setting.reject_zero("no restart would count towards the limit", out);
    let given = restarts.as_ref().map(|given| &given.span);
    let given = given.or_else(|| window.as_ref().map(|given| &given.span));
    if let Some(span) = given.filter(|_| liveness.is_none()) {
        let message = "a liveness restart limit is set, but there is no liveness probe";
        let hint = "add a `liveness` probe, or remove `liveness_restarts` and `liveness_window`";
        out.push(Diagnostic::new(span.clone(), message).hint(hint));
    }
    let restarts = restarts.map_or(default.restarts, |given| given.value);
    if let Some(times) = liveness.filter(|_| restarts > 0) {
        times.check_window(&setting, out);
    }
    LivenessBudget { restarts, window: setting.value }
}

fn read_probe(
    section: &Section<'_>,
    value: &Spanned<DeValue<'_>>,
    boot: &Boot,
    capabilities: Option<&Capabilities>,
    out: &mut Report,
) -> (Option<Arc<Probe>>, Times) {
    let check = check(section, value, boot, capabilities, out);
    let initial_delay = section.duration("initial_delay", out);
    bounded("initial_delay", initial_delay.as_ref(), limits::PROBE_PERIOD_MAX, out);
    let interval = section.duration("interval", out);
    bounded("interval", interval.as_ref(), limits::PROBE_PERIOD_MAX, out);
    let often = |given: &&At<Millis>| given.value < limits::PROBE_INTERVAL_MIN;
    if let Some(given) = interval.as_ref().filter(often) {
        let least = quantity::show(limits::PROBE_INTERVAL_MIN);
        let message = format!("`interval` must be at least {least}");
        let hint = "use a longer interval, such as \"1s\"";
        out.push(Diagnostic::new(given.span.clone(), message).hint(hint));
    }
    let timeout = section.duration("timeout", out);
    bounded("timeout", timeout.as_ref(), limits::PROBE_TIMEOUT_MAX, out);
    let timeout = Setting::new("timeout", timeout.as_ref(), limits::PROBE_TIMEOUT);
    timeout.reject_zero("every probe would time out", out);
    let most = limits::PROBE_THRESHOLD_MAX;
    let successes = section.whole("successes", 1..=most, out);
    let failures = section.whole("failures", 1..=most, out);
    let times = Times {
        at: value.span(),
        initial_delay: Setting::new("initial_delay", initial_delay.as_ref(), Millis::ZERO),
        interval: Setting::new("interval", interval.as_ref(), limits::PROBE_INTERVAL),
        timeout,
        successes: successes.map_or(limits::PROBE_SUCCESSES, |given| given.value),
    };
    let probe = check.map(|check| {
        Arc::new(Probe {
            check,
            initial_delay: times.initial_delay.value,
            interval: times.interval.value,
            timeout: times.timeout.value,
            successes: times.successes,
            failures: failures.map_or(limits::PROBE_FAILURES, |given| given.value),
        })
    });
    (probe, times)
}

fn bounded(key: &str, given: Option<&At<Millis>>, most: Millis, out: &mut Report) {
    if let Some(given) = given.filter(|given| given.value > most) {
        let message = format!("`{key}` must be at most {}", quantity::show(most));
        out.push(Diagnostic::new(given.span.clone(), message).hint("use a shorter duration"));
    }
}

fn check(
    section: &Section<'_>,
    value: &Spanned<DeValue<'_>>,
    boot: &Boot,
    capabilities: Option<&Capabilities>,
    out: &mut Report,
) -> Option<ProbeCheck> {
    let given: Vec<_> =
        ["exec", "http", "tcp"].into_iter().filter(|key| section.raw(key).is_some()).collect();
    let &[which] = given.as_slice() else {
        let message = match given.as_slice() {
            [] => "the probe has no check",
            _ => "the probe has more than one check",
        };
        out.push(Diagnostic::new(value.span(), message).hint(CHECK_HINT));
        return None;
    };
    match which {
        "exec" => exec(section, boot, capabilities, out),
        "http" => {
            let path = section.text("http", out);
            let port = port(section, value, boot, out);
            let path = path.filter(|path| check_path(path, out));
            path.zip(port)
                .map(|(path, port)| ProbeCheck::Http { port, path: path.value.to_owned() })
        }
        _ => {
            reject_port(section, "a TCP probe takes its port from `tcp`", out);
            given_port(section, "tcp", boot, out).map(|port| ProbeCheck::Tcp { port })
        }
    }
}

fn reject_port(section: &Section<'_>, message: &str, out: &mut Report) {
    if let Some(port) = section.raw("port") {
        out.push(Diagnostic::new(port.span(), message).hint("remove `port`"));
    }
}

fn exec(
    section: &Section<'_>,
    boot: &Boot,
    capabilities: Option<&Capabilities>,
    out: &mut Report,
) -> Option<ProbeCheck> {
    let written = section.raw("exec")?;
    if let Some(gap) = capabilities.filter(|capabilities| !capabilities.probes) {
        let message =
            format!("capability gap: this `{}` provider cannot run exec probes", gap.kind);
        let hint = "use a network probe: `http = \"/path\"` or `tcp = \"PORT\"`";
        out.push(Diagnostic::new(written.span(), message).hint(hint));
    }
    reject_port(section, "an exec probe does not use `port`", out);
    let argv = boot::command_at("exec", section, out);
    for text in &argv {
        boot.check_hook(text, out);
    }
    let bytes: usize = argv.iter().map(|text| text.value.len()).sum();
    if argv.len() > limits::PROBE_ARGS_MAX || bytes > limits::PROBE_ARGS_LEN_MAX {
        let message = format!(
            "a probe's command is limited to {} arguments and {} bytes",
            limits::PROBE_ARGS_MAX,
            limits::PROBE_ARGS_LEN_MAX
        );
        let hint = "move the command into a script and run that";
        out.push(Diagnostic::new(written.span(), message).hint(hint));
    }
    (!argv.is_empty()).then(|| ProbeCheck::Exec { argv: boot::owned(&argv) })
}

fn check_path(path: &At<&str>, out: &mut Report) -> bool {
    let odd = |c: char| c.is_control() || c == ' ' || !c.is_ascii();
    let message = if !path.value.starts_with('/') || path.value.contains(odd) {
        "invalid HTTP path".to_owned()
    } else if path.value.len() > limits::PROBE_PATH_LEN_MAX {
        format!("the HTTP path is longer than {} bytes", limits::PROBE_PATH_LEN_MAX)
    } else {
        return true;
    };
    let hint = "use an ASCII path without spaces that starts with a slash, such as \"/healthz\"";
    out.push(Diagnostic::new(path.span.clone(), message).hint(hint));
    false
}

/// Returns the port of an HTTP probe: the one in `port`, or else the node's only port.
fn port(
    section: &Section<'_>,
    value: &Spanned<DeValue<'_>>,
    boot: &Boot,
    out: &mut Report,
) -> Option<String> {
    if section.raw("port").is_some() {
        return given_port(section, "port", boot, out);
    }
    let names = boot.port_names()?;
    let (message, hint) = match names.as_slice() {
        [only] => return Some(only.clone()),
        [] => (
            "the node has no port to probe",
            "add one to `ports` in [group.NAME.boot], or set a number: `port = 8080`",
        ),
        _ => ("the node has several ports to probe", "choose one with `port = \"NAME\"`"),
    };
    out.push(Diagnostic::new(value.span(), message).hint(hint));
    None
}

/// Reads a port number or the name of a declared port.
fn given_port(section: &Section<'_>, key: &str, boot: &Boot, out: &mut Report) -> Option<String> {
    if section.raw(key)?.get_ref().is_integer() {
        return section.whole(key, 1..=u16::MAX.into(), out).map(|port| port.value.to_string());
    }
    let given = section.text(key, out)?;
    if let Ok(number) = given.value.parse::<std::num::NonZeroU16>() {
        return Some(number.to_string());
    }
    let names = boot.port_names()?;
    if names.iter().any(|name| name == given.value) {
        return Some(given.value.to_owned());
    }
    let message = format!("the node has no port `{}`", given.value);
    let hint = format!("declared ports: {}", listed(names.iter().map(String::as_str)));
    out.push(Diagnostic::new(given.span.clone(), message).hint(hint));
    None
}
