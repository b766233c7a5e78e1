//! Remapped keys, input validation, and the frame time display.

use driver_protocol::{ChangeKind, DemandView};
use ratatui::{Terminal, backend::TestBackend};
use tui_console::runtime::recording::{Player, Recorder};
use tui_kit::{
    keymap::{Keymap, Remap},
    options::Options,
};
use tui_model::{
    connection::{Ask, Reply},
    message::{Cmd, Key, Msg, Perf},
};

use super::fixture::{Console, options, plan, run_view};

fn remapped() -> Console {
    let remap = |scope: &str, action: &str, key| Remap {
        scope: scope.to_owned(),
        action: action.to_owned(),
        keys: vec![key],
    };
    let keys = Keymap::with(&[
        remap("panes", "problems", Key::Char('z')),
        remap("panes", "plan", Key::Ctrl('p')),
        remap("reading", "leave", Key::Char('.')),
    ]);
    let options = Options { keys: keys.unwrap(), ..options() };
    Console::with(options, 120, 36, run_view())
}

fn shown(console: &Console) -> String {
    console.screen(120, 36).backend().to_string()
}

#[test]
fn remapped_key_replaces_the_default() {
    let mut console = remapped();
    console.key(Key::Char('x'));
    assert!(!shown(&console).contains("problems  2/9"), "the old key is free");
    console.key(Key::Char('z'));
    assert!(shown(&console).contains("problems  2/9"), "{}", shown(&console));
    assert!(console.key(Key::Char('p')).is_empty());
    assert!(matches!(console.key(Key::Ctrl('p')).as_slice(), [Cmd::Plan { .. }]));
}

/// However the count is entered, the error names the limit and the value is never clamped.
#[test]
fn count_over_the_limit_is_refused() {
    for digits in ["100001", "99999999", "999999999999999"] {
        let mut console = Console::with(options(), 120, 36, run_view());
        console.key(Key::Char('='));
        digits.chars().for_each(|digit| drop(console.key(Key::Char(digit))));
        console.key(Key::Enter);
        let reported = shown(&console);
        assert!(reported.contains("a group can have at most 100000 nodes"), "{reported}");
        console.key(Key::Esc);
        assert!(shown(&console).contains("[-] 2 [+]"), "{}", shown(&console));

        console.key(Key::Char(':'));
        format!("scale cpu-batch {digits}").chars().for_each(|c| drop(console.key(Key::Char(c))));
        console.key(Key::Enter);
        assert!(shown(&console).contains("a group can have at most 100000 nodes"), "{digits}");
        assert!(shown(&console).contains("[-] 2 [+]"), "{}", shown(&console));
    }
}

#[test]
fn footer_help_and_popups_show_the_current_bindings() {
    let mut console = remapped();
    console.key(Key::Char('+'));
    assert!(shown(&console).contains("Ctrl-P shows it in full"), "{}", shown(&console));
    console.key(Key::Char('?'));
    let help = shown(&console);
    assert!(help.contains("Ctrl-P  show the plan"), "{help}");
    assert!(help.contains(". close"), "the popup footer shows it too: {help}");
    console.key(Key::Esc);
    assert!(console.model.has_popup(), "Esc no longer closes it");
    console.key(Key::Char('.'));
    assert!(!console.model.has_popup());
}

/// Settings that use one of the keys of the tools stay valid, and the tool keeps its command.
#[test]
fn users_binding_wins_over_the_default_of_a_tool() {
    let keys = vec![Key::Char('L'), Key::Char('r')];
    let remap = Remap { scope: "panes".to_owned(), action: "problems".to_owned(), keys };
    let holds = Remap {
        scope: "holds".to_owned(),
        action: "release".to_owned(),
        keys: vec![Key::Char('X')],
    };
    let options = Options { keys: Keymap::with(&[remap, holds]).unwrap(), ..options() };
    let mut console = Console::with(options, 120, 36, run_view());
    assert!(console.key(Key::Char('r')).is_empty());
    assert!(shown(&console).contains("problems  2/9"), "{}", shown(&console));
    assert!(shown(&console).contains(":logs logs"), "{}", shown(&console));
    assert!(matches!(console.key(Key::Char('X')).as_slice(), [Cmd::Plan { .. }]));
}

/// In a recording from before the tools, their keys did nothing.
#[test]
fn released_recording_replays_without_the_tools() {
    let begin = r#"{"line":"begin","version":1,"width":120,"height":36,"embedded":false,"read_only":false}"#;
    let msgs = [Msg::Snapshot(run_view().into()), Msg::Key(Key::Char('r'), remapped().now())];
    let lines = msgs.map(|msg| serde_json::json!({ "line": "msg", "msg": msg }).to_string());
    let text = format!("{begin}\n{}\n", lines.join("\n"));
    let mut player = Player::read(text.as_bytes(), options(), (120, 36)).unwrap();
    while player.forward() {}
    assert!(player.model().selected().is_some() && !player.model().has_popup());
}

/// A recording replays with the bindings that it was made with.
#[test]
fn recording_keeps_its_key_bindings() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("record");
    let console = remapped();
    let file = std::fs::File::create(&path).unwrap();
    let keys = Keymap::with(&[Remap {
        scope: "panes".to_owned(),
        action: "problems".to_owned(),
        keys: vec![Key::Char('z')],
    }]);
    let made = Options { keys: keys.unwrap(), ..options() };
    let mut recorder = Recorder::begin(file, &made, (120, 36)).unwrap();
    for msg in [
        Msg::Tick(console.now()),
        Msg::Snapshot(std::sync::Arc::new(run_view())),
        Msg::Key(Key::Char('z'), console.now()),
    ] {
        recorder.note(&msg).unwrap();
    }
    let read = std::fs::read(&path).unwrap();
    let mut player = Player::read(read.as_slice(), options(), (120, 36)).unwrap();
    while player.forward() {}
    let mut terminal = Terminal::new(TestBackend::new(120, 36)).unwrap();
    terminal.draw(|frame| tui_view::draw(player.model(), frame)).unwrap();
    assert!(terminal.backend().to_string().contains("problems  2/9"));
}

/// A guardrail raises the required confirmation, and the typed name is sent to the driver.
#[test]
fn guardrail_requires_the_name_and_shows_its_reason() {
    let mut shown_plan =
        plan(&[("cpu-batch", 1, 2, &[("cpu-batch-1", ChangeKind::Create, false)])]);
    shown_plan.demand = Some(DemandView {
        confirm: "name".to_owned(),
        name: "prod".to_owned(),
        reasons: vec!["it holds the accounts".to_owned()],
    });
    let mut console = Console::new(120, 36);
    let (id, _) = console.ask("");
    console.msg(Msg::Reply(Reply::Plan(id, Ok(Box::new(shown_plan)))));
    console.paint();
    assert!(shown(&console).contains("guardrail: it holds the accounts"), "{}", shown(&console));
    console.type_in("a");
    assert!(console.key(Key::Enter).is_empty(), "a name is wanted, not a key");
    console.key(Key::Backspace);
    console.type_in("prod");
    let cmds = console.key(Key::Enter);
    let [Cmd::Apply(confirmed)] = cmds.as_slice() else { panic!("{cmds:?}") };
    let ask = confirmed.clone().into_request().ask;
    assert!(matches!(ask, Ask::Apply { typed: Some(typed), .. } if typed == "prod"));
}

#[test]
fn invalid_filter_is_reported_in_the_input_line() {
    let mut console = Console::new(120, 36);
    console.type_in("/re:(");
    let text = shown(&console);
    assert!(text.contains("re:( is not a valid regex: unclosed group"), "{text}");
    assert!(text.contains("cpu-batch-1"), "nothing is hidden: {text}");
    console.key(Key::Enter);
    assert!(shown(&console).contains("/re:(_"), "the input stays editable");
    console.key(Key::Esc);
    console.type_in(":filter stag:boot");
    console.key(Key::Enter);
    assert!(shown(&console).contains("unknown filter stag:"), "{}", shown(&console));
}

/// The time is shown with the next frame.
#[test]
fn frame_time_is_shown_without_forcing_a_redraw() {
    let mut console = Console::new(120, 36);
    console.type_in(":perf");
    console.key(Key::Enter);
    console.model.take_dirty();
    console.msg(Msg::Perf(Perf { micros: 1_234, bytes: 567, keys: 1, replies: 2 }));
    assert!(!console.model.take_dirty());
    let text = shown(&console);
    assert!(text.contains("frame 1.234 ms  567 bytes  0 passes skipped"), "{text}");
    let mut later = run_view();
    later.pass = reconciler_core::id::PassNumber::new(later.pass.get() + 4);
    console.msg(Msg::Snapshot(std::sync::Arc::new(later)));
    assert!(shown(&console).contains("3 passes skipped"), "{}", shown(&console));
    console.type_in(":perf");
    console.key(Key::Enter);
    assert!(!shown(&console).contains("passes skipped"));
}
