//! The screen is redrawn only when its content would change.

use driver_protocol::{RunState, released::RunView};
use reconciler_core::time::{Millis, Timestamp};
use tui_model::message::{Moment, Msg};

use super::fixture::{AT, Console, node, options, run_view};

fn steady() -> RunView {
    RunView {
        state: RunState::Converged,
        nodes: vec![node("cpu-batch-0")],
        holds: Vec::new(),
        ..run_view()
    }
}

fn tick(console: &mut Console, later: u64) -> bool {
    let now =
        Moment { wall: Timestamp::from_millis(AT + later), mono: Millis::new(console.ms + later) };
    console.msg(Msg::Tick(now));
    console.model.take_dirty()
}

#[test]
fn steady_fleet_is_redrawn_only_when_an_age_changes() {
    let mut console = Console::with(options(), 120, 36, RunView { events: Vec::new(), ..steady() });
    assert!(console.model.take_dirty());
    // The node is 2 h 11 min 40 s old.
    assert!(!tick(&mut console, 0));
    assert!(!tick(&mut console, 19_000));
    assert!(tick(&mut console, 20_000));
    assert!(!tick(&mut console, 21_000));
}

#[test]
fn screen_without_ages_is_never_stale() {
    let mut console = Console::with(options(), 80, 24, steady());
    assert!(console.model.take_dirty());
    assert!(!tick(&mut console, 86_400_000));
}

#[test]
fn countdown_is_redrawn_every_second() {
    let mut console = Console::new(80, 29);
    assert!(console.model.take_dirty());
    let painted = (1..=12).filter(|second| tick(&mut console, second * 1_000)).count();
    assert!(painted >= 11, "{painted}");
}

#[test]
fn snapshot_forces_a_redraw_and_clock_rewind_is_harmless() {
    let mut console = Console::new(120, 36);
    assert!(console.model.take_dirty());
    let back =
        Moment { wall: Timestamp::from_millis(AT - 90_000_000), mono: Millis::new(console.ms) };
    console.msg(Msg::Tick(back));
    console.screen(120, 36);
    assert!(console.model.take_dirty());
}
