//! The `policy.hooks` table of a group.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::{
        quantity,
        reader::{At, Section},
    },
};
use executor_plugin::Capabilities;
use reconciler_core::{
    desired::{Hook, HookPoint, Hooks},
    limits,
    time::Millis,
};

use super::boot::{self, Boot};

/// Reads `hooks`. `capabilities` is `None` if the group's provider is unknown or invalid.
pub(crate) fn read(
    policy: &Section<'_>,
    boot: &Boot,
    capabilities: Option<&Capabilities>,
    out: &mut Report,
) -> Hooks {
    let section = policy.sub("hooks", &keys::HOOKS, out);
    let mut read = |point: HookPoint| {
        let key = key(point);
        let value = section.raw(key)?;
        if let Some(gap) = capabilities.filter(|capabilities| !capabilities.hooks) {
            let message =
                format!("capability gap: this `{}` provider does not support hooks", gap.kind);
            let hint = match gap.kind {
                "exec" => "if the provider's program handles `run-hook`, set `hooks = true`".into(),
                _ => format!("remove `{key}`, or choose a provider that supports hooks"),
            };
            out.push(Diagnostic::new(value.span(), message).hint(hint));
        }
        read_hook(&Section::open(value, &keys::HOOK, out), boot, out)
    };
    Hooks {
        pre_start: read(HookPoint::PreStart),
        post_start: read(HookPoint::PostStart),
        pre_stop: read(HookPoint::PreStop),
        post_stop: read(HookPoint::PostStop),
    }
}

const fn key(point: HookPoint) -> &'static str {
    match point {
        HookPoint::PreStart => "pre_start",
        HookPoint::PostStart => "post_start",
        HookPoint::PreStop => "pre_stop",
        HookPoint::PostStop => "post_stop",
    }
}

fn read_hook(section: &Section<'_>, boot: &Boot, out: &mut Report) -> Option<Hook> {
    section.require("command", "add `command = [\"PROGRAM\", \"ARG\"]`", out);
    let argv = boot::command(section, out);
    for text in &argv {
        boot.check_hook(text, out);
    }
    let timeout = section.duration("timeout", out);
    if let Some(timeout) = &timeout {
        check_timeout(timeout, out);
    }
    let timeout = timeout.map_or(limits::HOOK_TIMEOUT, |timeout| timeout.value);
    (!argv.is_empty()).then(|| Hook { argv: boot::owned(&argv), timeout })
}

fn check_timeout(timeout: &At<Millis>, out: &mut Report) {
    let most = limits::HOOK_TIMEOUT_MAX;
    let message = if timeout.value == Millis::ZERO {
        "`timeout` must not be zero".to_owned()
    } else if timeout.value > most {
        format!("a hook's `timeout` must be at most {}", quantity::show(most))
    } else {
        return;
    };
    let hint = "a node is blocked while its hook runs; use a duration such as \"10s\"";
    out.push(Diagnostic::new(timeout.span.clone(), message).hint(hint));
}
