//! The keys of `boot` that control how a workload is started and stopped.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::{self, At, Section},
};
use reconciler_core::desired::{NodeSettings, StopSignal, StopTarget};
use toml::de::DeValue;

/// The maximum length of `user`: a user and a group name of 32 bytes each, and a colon.
const USER_LEN_MAX: usize = 65;

/// Reads the settings from a group's `boot` table.
pub(crate) fn read(boot: &Section<'_>, has_image: bool, out: &mut Report) -> NodeSettings {
    let mut settings = NodeSettings::default();
    // Spelling out a default must not replace nodes. An image has its own defaults, which these
    // values override.
    settings.stop_signal =
        stop_signal(boot, out).filter(|signal| has_image || *signal != StopSignal::TERM);
    settings.stop_target = word(boot, "stop_target", ["group", "main"], out)
        .and_then(StopTarget::parse)
        .filter(|target| has_image || *target != StopTarget::Group);
    settings.open_stdin = word(boot, "stdin", ["closed", "open"], out) == Some("open");
    settings.user = user(boot, out);
    settings
}

fn stop_signal(boot: &Section<'_>, out: &mut Report) -> Option<StopSignal> {
    let text = text_or_number(boot, "stop_signal", out)?;
    let signal = StopSignal::parse(&text.value);
    if signal.is_none() {
        let hint = "use a signal such as \"TERM\", \"INT\" or \"SIGQUIT\"";
        out.push(Diagnostic::new(text.span, "invalid stop signal").hint(hint));
    }
    signal
}

fn user(boot: &Section<'_>, out: &mut Report) -> Option<String> {
    let user = text_or_number(boot, "user", out)?;
    let is_name = |name: &str| {
        let legal = |c: char| c.is_ascii_alphanumeric() || "._-$@".contains(c);
        !name.is_empty() && !name.starts_with('-') && name.chars().all(legal)
    };
    if user.value.len() > USER_LEN_MAX || !user.value.splitn(2, ':').all(is_name) {
        let hint = "use a name or an ID, with an optional group: \"postgres\", \"1000:1000\"";
        out.push(Diagnostic::new(user.span, "invalid user").hint(hint));
        return None;
    }
    Some(user.value)
}

/// Reads one of two keywords, ignoring case.
fn word(
    boot: &Section<'_>,
    key: &str,
    words: [&'static str; 2],
    out: &mut Report,
) -> Option<&'static str> {
    let value = boot.raw(key)?;
    let text = value.get_ref().as_str().unwrap_or_default();
    let found = words.into_iter().find(|word| word.eq_ignore_ascii_case(text));
    if found.is_none() {
        let [first, second] = words;
        let hint = format!("use \"{first}\" or \"{second}\"");
        out.push(Diagnostic::new(value.span(), format!("invalid value for `{key}`")).hint(hint));
    }
    found
}

fn text_or_number(boot: &Section<'_>, key: &str, out: &mut Report) -> Option<At<String>> {
    let value = boot.raw(key)?;
    let text = if let DeValue::Integer(number) = value.get_ref() {
        number.to_string()
    } else {
        reader::text(value, "a string", out)?.value.to_owned()
    };
    Some(At { value: text, span: value.span() })
}
