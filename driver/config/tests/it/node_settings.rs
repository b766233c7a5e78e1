//! The keys of `boot` that control how a workload is started and stopped.

use std::sync::Arc;

use reconciler_core::desired::{NodeSpec, StopTarget};

use super::support::{HEAD, WEB, checked, problems};

fn spec(keys: &str) -> Arc<NodeSpec> {
    let loaded = checked(&format!("{HEAD}{WEB}{keys}\n")).unwrap();
    Arc::clone(&loaded.shape.groups().next().unwrap().spec)
}

#[test]
fn stop_signals_are_accepted_in_their_usual_spellings() {
    let rows = [
        ("\"INT\"", 2, "SIGINT"),
        ("\"SIGQUIT\"", 3, "SIGQUIT"),
        ("\"sigwinch\"", 28, "SIGWINCH"),
        ("10", 10, "SIGUSR1"),
        ("\"SIGRTMIN\"", 34, "SIGRTMIN"),
        ("\"SIGRTMIN+3\"", 37, "SIGRTMIN+3"),
    ];
    for (written, number, name) in rows {
        let signal = spec(&format!("stop_signal = {written}")).settings().stop_signal.unwrap();
        assert_eq!((signal.number(), signal.to_string().as_str()), (number, name), "{written}");
    }
}

#[test]
fn settings_are_part_of_the_revision_and_are_not_labels() {
    let spec = spec("stop_target = \"main\"\nstdin = \"open\"\nuser = \"postgres:1000\"");
    let settings = spec.settings();
    assert_eq!(settings.stop_target, Some(StopTarget::Main));
    assert!(settings.open_stdin);
    assert_eq!(settings.user.as_deref(), Some("postgres:1000"));
    assert_eq!(spec.declared_labels().count(), 0);
    assert_ne!(spec.revision(), self::spec("").revision());
}

#[test]
fn spelling_out_the_defaults_keeps_the_revision() {
    let explicit = spec("stop_signal = \"TERM\"\nstop_target = \"group\"\nstdin = \"closed\"");
    assert_eq!(explicit.revision(), spec("").revision());
}

#[test]
fn invalid_setting_is_refused_at_its_line() {
    let rows = [
        "stop_signal = \"INTERRUPT\"",
        "stop_signal = \"STOP\"",
        "stop_signal = 0",
        "stop_signal = \"RTMIN+31\"",
        "stop_target = \"all\"",
        "stdin = true",
        "user = \"\"",
        "user = \"a:b:c\"",
        "user = -1",
    ];
    for row in rows {
        let found = problems(&format!("{HEAD}{WEB}{row}\n"));
        assert_eq!(found.iter().map(|problem| problem.line).collect::<Vec<_>>(), [9], "{row}");
    }
}

#[test]
fn a_process_can_have_a_terminal() {
    assert!(spec("tty = true").has_terminal());
    assert_ne!(spec("tty = true").revision(), spec("").revision());
    assert_eq!(spec("tty = false").revision(), spec("").revision());
}
