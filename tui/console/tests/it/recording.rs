//! Recording and replay. The console's state depends only on its messages, so a replay shows the
//! same screens.

use std::{
    fs::{self, File},
    sync::Arc,
};

use ratatui::{Terminal, backend::TestBackend};
use reconciler_core::{
    id::{Generation, PassNumber},
    time::Timestamp,
};
use tui_console::{
    runtime::recording::{Player, Recorder, TapeError},
    update::update,
};
use tui_model::{
    connection::Lost,
    message::{Key, Msg},
    model::Model,
};

use super::fixture::{Console, options, run_view};

fn shot(model: &Model) -> String {
    let mut terminal = Terminal::new(TestBackend::new(120, 36)).unwrap();
    terminal.draw(|frame| tui_view::draw(model, frame)).unwrap();
    terminal.backend().to_string()
}

/// The messages of a sample session.
fn session() -> Vec<Msg> {
    let clock = Console::new(120, 36);
    let mut later = run_view();
    later.generation = Generation::new(43);
    later.pass = PassNumber::new(419);
    later
        .passes
        .insert(0, driver_protocol::PassView { pass: later.pass, ..later.passes[0].clone() });
    for (at, node) in later.nodes.iter_mut().enumerate() {
        let last = node.ribbon.pop().unwrap();
        node.ribbon.push(last);
        node.ribbon.push(if at == 0 { 'F' } else { last });
        node.ribbon.remove(0);
    }
    later.nodes[0].ready = false;
    let key = |key| Msg::Key(key, clock.now());
    vec![
        Msg::Tick(clock.now()),
        Msg::Snapshot(Arc::new(run_view())),
        Msg::Painted(clock.now()),
        key(Key::Char('j')),
        key(Key::Char('+')),
        Msg::Snapshot(Arc::new(later.clone())),
        Msg::Snapshot(Arc::new(later)),
        key(Key::Char('[')),
        key(Key::Ctrl('d')),
        Msg::LinkLost(Lost::new(Timestamp::ZERO, "gone")),
        key(Key::Esc),
    ]
}

fn record(dir: &std::path::Path) -> (std::path::PathBuf, Vec<String>) {
    let path = dir.join("record");
    let mut recorder =
        Recorder::begin(File::create(&path).unwrap(), &options(), (120, 36)).unwrap();
    let mut model = Model::new(options(), 120, 36);
    let mut shots = Vec::new();
    for msg in session() {
        recorder.note(&msg).unwrap();
        drop(update(&mut model, msg));
        shots.push(shot(&model));
    }
    (path, shots)
}

fn player(path: &std::path::Path) -> Player {
    let file = std::io::BufReader::new(File::open(path).unwrap());
    Player::read(file, options(), (120, 36)).unwrap()
}

#[test]
fn recording_replays_forwards_and_backwards() {
    let dir = tempfile::tempdir().unwrap();
    let (path, shots) = record(dir.path());
    let mut player = player(&path);
    let mut again = Vec::new();
    while player.forward() {
        again.push(shot(player.model()));
    }
    // A snapshot that equals the previous one is not recorded.
    let reported: Vec<&String> =
        shots.iter().enumerate().filter(|(at, _)| *at != 6).map(|it| it.1).collect();
    assert_eq!(again.iter().collect::<Vec<_>>(), reported);
    player.back();
    player.back();
    player.advance();
    player.advance();
    assert_eq!(shot(player.model()), *shots.last().unwrap(), "back and forward is where it was");
    player.seek(0);
    assert_eq!(shot(player.model()), shot(&Model::new(options(), 120, 36)));
}

#[test]
fn snapshot_is_stored_as_a_diff() {
    let dir = tempfile::tempdir().unwrap();
    let (path, _) = record(dir.path());
    let text = fs::read_to_string(path).unwrap();
    assert_eq!(text.matches("\"schema\"").count(), 1, "one whole snapshot: {text}");
    assert_eq!(text.matches("\"line\":\"delta\"").count(), 1);
}

#[test]
fn invalid_recording_is_reported_with_its_line() {
    let dir = tempfile::tempdir().unwrap();
    let (path, _) = record(dir.path());
    let read = |text: &str| Player::read(text.as_bytes(), options(), (80, 24)).unwrap_err();
    assert!(matches!(read("version = 1"), TapeError::Unknown));
    assert!(matches!(read(""), TapeError::Unknown));
    let text = fs::read_to_string(path).unwrap();
    assert!(matches!(
        read(&text.replacen("\"version\":1", "\"version\":9", 1)),
        TapeError::Unknown
    ));
    let broken = text.replacen("{\"line\":\"delta\"", "{\"line\":\"del", 1);
    let TapeError::Line { line, .. } = read(&broken) else { panic!("expected a line error") };
    assert_eq!(line, text.lines().position(|line| line.contains("\"delta\"")).unwrap() + 1);
}

/// A killed console leaves at most one partial line, and everything before it is replayed.
#[test]
fn truncated_recording_plays_up_to_the_cut() {
    let dir = tempfile::tempdir().unwrap();
    let (path, shots) = record(dir.path());
    let whole = fs::read(path).unwrap();
    let last = whole[..whole.len() - 1].iter().rposition(|byte| *byte == b'\n').unwrap();
    for end in [last + 2, whole.len() - 5, whole.len() - 2] {
        let mut player = Player::read(&whole[..end], options(), (120, 36)).unwrap();
        assert!(player.is_cut());
        player.seek(usize::MAX);
        assert_eq!(shot(player.model()), shots[shots.len() - 2], "all but the last message");
    }
    assert!(!Player::read(&whole[..=last], options(), (120, 36)).unwrap().is_cut());
    assert!(!Player::read(&whole[..], options(), (120, 36)).unwrap().is_cut());
}
