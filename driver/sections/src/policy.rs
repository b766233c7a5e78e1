//! The `policy` table of a group, and the checks for settings that conflict.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::{
        reader::Section,
        setting::{Setting, report_conflict},
    },
};
use executor_plugin::Capabilities;
use reconciler_core::{
    desired::{GroupKind, GroupSettings, Policy, RestartPolicy, Timeouts},
    limits,
    time::Millis,
};

use super::{
    boot::Boot,
    hooks,
    probes::{table, times::Bounds},
    update,
};

/// The maximum jitter in percent. More could shrink a delay to almost nothing.
const JITTER_MAX: u32 = 50;

/// Reads `policy`, and merges in the policy settings from `boot`.
pub(crate) fn read(
    group: &Section<'_>,
    boot: &Boot,
    capabilities: Option<&Capabilities>,
    out: &mut Report,
) -> (Policy, GroupSettings) {
    let policy = group.sub("policy", &keys::POLICY, out);
    let mut settings = GroupSettings::default();
    let restart = restart(&policy, group.raw("schedule").is_some(), &mut settings, out);
    let default = Policy::default();
    let settle = Setting::new("settle", boot.settle.as_ref(), default.settle);
    let stable = Setting::new("stable", policy.duration("stable", out).as_ref(), default.stable);
    let grace = Setting::new("stop_grace", boot.stop_grace.as_ref(), default.stop_grace);
    if settle.value == Millis::ZERO && stable.value == Millis::ZERO {
        let message = "`settle` and `stable` must not both be zero";
        report_conflict(&settle, &stable, message, out);
    }
    let (timeouts, bootstrap) = timeouts(&policy, &settle, &grace, boot, out);
    let lost = policy.whole("max_lost_per_pass", 1..=limits::GROUP_COUNT_MAX, out);
    // If `settle` exceeds the bootstrap timeout, that was already reported.
    let joins = Some(&settle).filter(|settle| settle.value < timeouts.bootstrap);
    let (update, progress) = update::read(&policy, joins, out);
    let hooks = hooks::read(&policy, boot, capabilities, out);
    let bounds = Bounds { bootstrap, progress };
    let probes = table::read(&policy, boot, capabilities, &bounds, &mut settings, out);
    let policy = Policy {
        restart,
        timeouts,
        settle: settle.value,
        stable: stable.value,
        stop_grace: grace.value,
        max_lost_per_pass: lost.map(|lost| lost.value),
        update,
        hooks,
        probes,
        ..default
    };
    (policy, settings)
}

/// Reads `policy.restart.when`. Returns true for a service that an exit with status 0 completes.
pub(crate) fn completes(group: &Section<'_>, kind: GroupKind, out: &mut Report) -> bool {
    let quiet = &mut Report::default();
    let restart = group.sub_free("policy", "", quiet).sub_free("restart", "", quiet);
    let Some(when) = restart.text("when", out) else { return false };
    let (message, hint) = match (when.value, kind) {
        ("always", GroupKind::Service) => return false,
        ("failure" | "never", kind) => return kind == GroupKind::Service,
        ("always", GroupKind::Job) => {
            ("a job is not restarted after it succeeds".to_owned(), "remove `when` or `kind`")
        }
        (other, _) => (
            format!("unknown value `{other}` for `when`"),
            "use \"always\", \"failure\" or \"never\"",
        ),
    };
    out.push(Diagnostic::new(when.span, message).hint(hint));
    false
}

fn restart(
    policy: &Section<'_>,
    is_scheduled: bool,
    settings: &mut GroupSettings,
    out: &mut Report,
) -> RestartPolicy {
    let restart = policy.sub("restart", &keys::RESTART, out);
    let default = RestartPolicy::default();
    let initial = restart.duration("initial", out);
    let initial = Setting::new("initial", initial.as_ref(), default.initial);
    let cap = Setting::new("cap", restart.duration("cap", out).as_ref(), default.cap);
    initial.reject_zero("a failing node would restart without a delay", out);
    if cap.value < initial.value {
        report_conflict(
            &initial,
            &cap,
            "the maximum restart delay is shorter than the initial delay",
            out,
        );
    }
    let attempts = restart.whole("attempts", 1..=1_000, out);
    // Any other value is a limit by itself. Leaving the flag unset for it keeps plan hashes
    // unchanged.
    settings.limit_attempts =
        attempts.as_ref().is_some_and(|given| given.value == default.attempts);
    let is_once = restart.raw("when").and_then(|when| when.get_ref().as_str()) == Some("never");
    if let Some(given) = attempts.as_ref().filter(|given| is_once && given.value != 1) {
        let message = "`attempts` has no effect with `when = \"never\"`";
        out.push(Diagnostic::new(given.span.clone(), message).hint("remove one of the two keys"));
    }
    // A scheduled job is retried only if the file asks for that.
    let is_once = is_once || (is_scheduled && restart.raw("when").is_none());
    let jitter = restart.whole("jitter", 0..=JITTER_MAX, out);
    RestartPolicy {
        attempts: attempts
            .map_or(if is_once { 1 } else { default.attempts }, |attempts| attempts.value),
        initial: initial.value,
        cap: cap.value,
        jitter_percent: jitter.map_or(default.jitter_percent, |jitter| jitter.value),
    }
}

/// Returns the timeouts, and the bootstrap timeout with its location.
fn timeouts(
    policy: &Section<'_>,
    settle: &Setting,
    grace: &Setting,
    boot: &Boot,
    out: &mut Report,
) -> (Timeouts, Setting) {
    let section = policy.sub("timeouts", &keys::TIMEOUTS, out);
    let mut read = |key: &'static str, default: Millis| {
        let setting = Setting::new(key, section.duration(key, out).as_ref(), default);
        setting.reject_zero("every call would time out", out);
        setting
    };
    let default = Timeouts::default();
    let create = read("create", default.create);
    let endpoint = read("endpoint", default.endpoint);
    let bootstrap = read("bootstrap", default.bootstrap);
    let cancel = read("cancel", default.cancel);
    let destroy = read("destroy", default.destroy);
    // A zero was already reported, so do not report it again as a conflict.
    if cancel.value <= grace.value && cancel.value != Millis::ZERO {
        let message = "the `cancel` timeout must be longer than `stop_grace`";
        report_conflict(grace, &cancel, message, out);
    }
    if settle.value >= bootstrap.value && bootstrap.value != Millis::ZERO {
        let message = "the `bootstrap` timeout must be longer than `settle`";
        report_conflict(settle, &bootstrap, message, out);
    }
    for timeout in &boot.verify_timeouts {
        if timeout.value > bootstrap.value && bootstrap.value != Millis::ZERO {
            let verify = Setting::new("timeout", Some(timeout), timeout.value);
            let message = "a verify command's timeout exceeds the `bootstrap` timeout";
            report_conflict(&verify, &bootstrap, message, out);
        }
    }
    let timeouts = Timeouts {
        create: create.value,
        endpoint: endpoint.value,
        bootstrap: bootstrap.value,
        cancel: cancel.value,
        destroy: destroy.value,
    };
    (timeouts, bootstrap)
}
