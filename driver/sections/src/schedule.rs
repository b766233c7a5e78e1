//! The keys that say when a job runs, and for how long.

use driver_calendar::cron;
use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::{Section, quantity},
};
use reconciler_core::desired::{Cron, GroupKind, GroupSettings, JobSchedule, Overlap};

/// Reads `schedule`, `timezone`, `overlap` and `time_limit` of a group.
pub(crate) fn read(
    group: &Section<'_>,
    kind: GroupKind,
    settings: &mut GroupSettings,
    out: &mut Report,
) {
    let mut refuse = |key: &str, message: &str, hint: &str| {
        if let Some(value) = group.raw(key) {
            out.push(Diagnostic::new(value.span(), format!("`{key}` {message}")).hint(hint));
        }
    };
    for key in ["schedule", "time_limit"].into_iter().filter(|_| kind != GroupKind::Job) {
        refuse(key, "is only for jobs", "add `kind = \"job\"` to this group");
    }
    for key in ["timezone", "overlap"].into_iter().filter(|_| group.raw("schedule").is_none()) {
        refuse(key, "has no effect without `schedule`", "add one, such as `schedule = \"@daily\"`");
    }
    settings.time_limit = group.period("time_limit", out);
    let Some(text) = group.text("schedule", out) else { return };
    let mut schedule = JobSchedule::default();
    if text.value.eq_ignore_ascii_case(JobSchedule::MANUAL) {
        timezone(group, out);
    } else {
        schedule.cron = times(group, out);
    }
    schedule.overlap = overlap(group, out);
    settings.schedule = Some(schedule);
}

/// Reads the pattern in `schedule`, and `timezone`.
pub(crate) fn times(table: &Section<'_>, out: &mut Report) -> Option<Cron> {
    let zone = timezone(table, out);
    let pattern = quantity(table.text("schedule", out)?, cron::pattern, out)?;
    let times = Cron::new(&pattern.value, zone.as_deref().unwrap_or(Cron::UTC));
    let unused_zone = if zone.is_none() { driver_calendar::local_zone() } else { None };
    for warning in cron::warnings(&times, unused_zone.as_deref(), &pattern.span) {
        out.warn(warning);
    }
    Some(times)
}

fn timezone(table: &Section<'_>, out: &mut Report) -> Option<String> {
    Some(quantity(table.text("timezone", out)?, driver_calendar::timezone, out)?.value)
}

fn overlap(group: &Section<'_>, out: &mut Report) -> Overlap {
    let Some(text) = group.text("overlap", out) else { return Overlap::default() };
    let known = [Overlap::Skip, Overlap::Replace].into_iter().find(|it| it.as_str() == text.value);
    known.unwrap_or_else(|| {
        let message = format!("unknown value `{}` for `overlap`", text.value);
        let hint = "use \"skip\" to let the old run finish, or \"replace\" to stop it";
        out.push(Diagnostic::new(text.span, message).hint(hint));
        Overlap::default()
    })
}
