//! Snapshots of whole screens at each supported size.

use std::{fmt::Write as _, sync::Arc};

use driver_protocol::{
    ChangeKind, RefusalKind,
    released::{FileView, Refusal, RunView},
};
use insta::assert_snapshot;
use ratatui::style::Modifier;
use reconciler_core::time::Timestamp;
use tui_kit::options::{Color, Options};
use tui_model::{
    connection::{Lost, Reply, Retry},
    message::{Cmd, Key, Msg},
};

use super::{
    fixture::{AT, Console, ago, options, plan, run_view},
    holds::{inspect_hold, operation, release},
};

const SIZES: [(u16, u16); 5] = [(120, 36), (80, 24), (60, 16), (40, 10), (36, 9)];

fn shoot(name: &str, keys: &str) {
    each(name, |console| {
        for c in keys.chars() {
            console.key(if c == '\n' { Key::Enter } else { Key::Char(c) });
        }
    });
}

/// Snapshots a screen's text at every size, and its styles in the 16-colour palette.
fn each(name: &str, act: impl Fn(&mut Console)) {
    let mut styles = String::new();
    for (width, height) in SIZES {
        for color in [Color::Mono, Color::Sixteen] {
            let options = Options { color, ..options() };
            let mut console = Console::with(options, width, height, run_view());
            act(&mut console);
            if color == Color::Mono {
                snap(name, &console, width, height);
            } else if height > 9 {
                let style_map = style_map(&console, width, height);
                writeln!(styles, "{width}x{height}\n{style_map}").unwrap();
            }
        }
    }
    assert_snapshot!(format!("{name}_styles"), styles);
}

/// The style of every cell: a dot for the default, otherwise a letter that a legend explains.
fn style_map(console: &Console, width: u16, height: u16) -> String {
    let terminal = console.screen(width, height);
    let buffer = terminal.backend().buffer();
    let mut kinds: Vec<String> = Vec::new();
    let mut out = String::new();
    for y in 0..height {
        let row: String = (0..width)
            .map(|x| {
                let cell = &buffer[(x, y)];
                let kind = format!("{:?} on {:?}, {:?}", cell.fg, cell.bg, cell.modifier);
                if kind == "Reset on Reset, NONE" {
                    return '.';
                }
                let at = kinds.iter().position(|known| *known == kind).unwrap_or_else(|| {
                    kinds.push(kind);
                    kinds.len() - 1
                });
                char::from(b'A' + u8::try_from(at).unwrap())
            })
            .collect();
        out += row.trim_end_matches('.');
        out.push('\n');
    }
    for (at, kind) in kinds.iter().enumerate() {
        writeln!(out, "{} = {kind}", char::from(b'A' + u8::try_from(at).unwrap())).unwrap();
    }
    out
}

pub(crate) fn snap(name: &str, console: &Console, width: u16, height: u16) {
    let screen = console.screen(width, height).backend().to_string();
    let trimmed: Vec<&str> = screen.lines().map(|line| line.trim_matches('"').trim_end()).collect();
    assert_snapshot!(format!("{name}_{width}x{height}"), trimmed.join("\n"));
}

#[test]
fn fleet_pane() {
    shoot("fleet", "");
}

#[test]
fn count_with_its_plan() {
    each("count", |console| {
        let asked = console.type_in("-");
        let fewer = plan(&[("cpu-batch", 2, 1, &[("cpu-batch-1", ChangeKind::Destroy, true)])]);
        console.answer(&asked, fewer);
    });
}

#[test]
fn events_pane() {
    shoot("events", "7");
}

#[test]
fn hold_among_the_problems() {
    shoot("holds", "0");
}

#[test]
fn help_popup() {
    shoot("help", "?");
}

#[test]
fn node_detail_popup() {
    shoot("detail", "jjjj\n");
}

#[test]
fn plan_confirmed_by_name() {
    each("plan", |console| {
        let (id, _) = console.ask("<");
        let shown = plan(&[
            ("cpu-batch", 2, 0, &[("cpu-batch-1", ChangeKind::Destroy, true)]),
            (
                "gpu-workers",
                4,
                6,
                &[
                    ("gpu-workers-4", ChangeKind::Create, false),
                    ("gpu-workers-5", ChangeKind::Create, false),
                ],
            ),
        ]);
        console.msg(Msg::Reply(Reply::Plan(id, Ok(shown.into()))));
        console.type_in("cpu-ba");
    });
}

#[test]
fn history_view() {
    shoot("past", "[[");
}

#[test]
fn pass_popup() {
    shoot("pass", "7\n");
}

#[test]
fn overview_pane() {
    shoot("overview", "ojjj");
}

#[test]
fn fleet_sorted_by_problems() {
    shoot("trouble", "sss");
}

#[test]
fn command_being_typed() {
    shoot("command", ":s");
}

#[test]
fn release_prompt() {
    each("release", |console| {
        let id = inspect_hold(console);
        console.msg(Msg::Reply(Reply::Release(id, Ok(Box::new(release(false))))));
    });
}

#[test]
fn open_operations() {
    each("operations", |console| {
        let ordered = console.type_in("0v");
        let [Cmd::Operations { id }] = ordered.as_slice() else { panic!("{ordered:?}") };
        console.msg(Msg::Reply(Reply::Operations(*id, Ok(vec![operation()]))));
        console.key(Key::Down);
    });
}

#[test]
fn lost_connection() {
    each("lost", |console| {
        let retry = Some(Retry { nth: 6, at: Timestamp::from_millis(AT + 4_000) });
        let lost = Lost { retry, ..Lost::new(ago(47), "connection refused") };
        console.msg(Msg::LinkLost(lost));
    });
}

#[test]
fn incompatible_driver() {
    each("incompatible", |console| {
        let lost = Lost { incompatible: true, ..Lost::new(ago(3), "its views have the form 9") };
        console.msg(Msg::LinkLost(lost));
    });
}

#[test]
fn lagging_driver() {
    each("lagging", |console| drop(console.msg(Msg::Lagging(ago(14)))));
}

#[test]
fn quit_prompt_with_a_draft() {
    shoot("quit", "+q");
}

#[test]
fn full_event_text() {
    shoot("wrapped", "7jw");
}

#[test]
fn plan_outcomes() {
    let refusal = |kind| Refusal {
        kind,
        message: "what the plan was made from has changed".to_owned(),
        moved: vec!["cpu-batch-1 was replaced".to_owned()],
        hint: Some("make the plan again, look at it, and confirm its new hash".to_owned()),
    };
    for (name, kind) in [
        ("stale", RefusalKind::Stale),
        ("refused", RefusalKind::Forbidden),
        ("failed", RefusalKind::Journal),
    ] {
        each(name, |console| {
            let (id, _) = console.ask("+");
            console.msg(Msg::Reply(Reply::Plan(id, Err(refusal(kind)))));
        });
    }
    each("asking", |console| drop(console.ask("+")));
}

#[test]
fn save_counts_prompt() {
    each("write_back", |console| {
        let file = FileView {
            path: "cluster.toml".to_owned(),
            problem: None,
            differs: vec![("cpu-batch".parse().unwrap(), 2, 3)],
            off_differs: Vec::new(),
            revised: Vec::new(),
        };
        console.msg(Msg::Snapshot(Arc::new(RunView { file: Some(file), ..run_view() })));
        console.type_in("W");
    });
}

#[test]
fn fleet_in_unicode() {
    let console = Console::with(Options { ascii: false, ..options() }, 120, 36, run_view());
    snap("unicode", &console, 120, 36);
}

/// No colour is used, and the selected row is reversed across its full width.
#[test]
fn monochrome_styles() {
    let mut console = Console::new(80, 24);
    console.key(Key::Char('j'));
    let terminal = console.screen(80, 24);
    let buffer = terminal.backend().buffer();
    assert!(buffer.content().iter().all(|cell| {
        cell.fg == ratatui::style::Color::Reset && cell.bg == ratatui::style::Color::Reset
    }));
    let mut rows = Vec::new();
    for y in 0..24 {
        let row: String = (0..80)
            .map(|x| {
                let style = buffer[(x, y)].modifier;
                match (
                    style.contains(Modifier::REVERSED),
                    style.contains(Modifier::UNDERLINED),
                    style.contains(Modifier::BOLD),
                ) {
                    (true, _, _) => 'R',
                    (_, true, _) => 'U',
                    (_, _, true) => 'B',
                    (false, false, false) => ' ',
                }
            })
            .collect();
        rows.push(row.trim_end().to_owned());
    }
    assert_snapshot!("mono_styles_80x24", rows.join("\n"));
}

#[test]
fn sixteen_colours_keep_the_terminal_background() {
    let options = Options { color: Color::Sixteen, ..options() };
    let console = Console::with(options, 120, 36, run_view());
    let terminal = console.screen(120, 36);
    let cells = terminal.backend().buffer().content();
    assert!(cells.iter().all(|cell| cell.bg == ratatui::style::Color::Reset));
    assert!(cells.iter().any(|cell| cell.fg == ratatui::style::Color::Red));
}

#[test]
fn hostile_text_never_reaches_the_screen() {
    let mut view = run_view();
    for node in &mut view.nodes {
        node.reason =
            "\u{1b}[2J\u{202e}evil\u{7} \u{1f468}\u{200d}\u{1f469} 日本語日本語".to_owned();
    }
    for ascii in [true, false] {
        let options = Options { ascii, ..options() };
        let console = Console::with(options, 120, 36, view.clone());
        let terminal = console.screen(120, 36);
        for cell in terminal.backend().buffer().content() {
            assert!(
                cell.symbol()
                    .chars()
                    .all(|c| !c.is_control() && c != '\u{202e}' && c != '\u{200d}')
            );
            assert!(!ascii || cell.symbol().is_ascii());
        }
    }
}

#[test]
fn placeholder_is_shown_before_the_first_snapshot() {
    let model = tui_model::model::Model::new(options(), 80, 24);
    let console = Console { model, ms: 0 };
    let screen = console.screen(80, 24).backend().to_string();
    assert!(screen.contains("CONNECTING"));
    assert!(screen.contains("waiting for the first snapshot"));
}
