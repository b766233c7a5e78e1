//! The dots of a node replay its recorded passes, and a paused view steps through them.

use std::sync::Arc;

use driver_protocol::{EventView, PassView, released::RunView};
use reconciler_core::{id::PassNumber, observed::StageName};
use tui_model::message::Msg;

use super::fixture::{Console, ago, event, node, options, run_view};

/// The stages of a start, each with its ribbon letter and its cell.
const START: [(StageName, char, &str); 7] = [
    (StageName::New, 'N', "@....... new"),
    (StageName::LeaseRequested, 'N', "#@...... leasing"),
    (StageName::LeaseCreated, 'L', "##@..... leased"),
    (StageName::EndpointKnown, 'E', "###@.... located"),
    (StageName::BootstrapRunning, 'B', "####@... starting"),
    (StageName::SwactorJoined, 'B', "#####@.. joined"),
    (StageName::HandedOff, 'H', "######@. running"),
];

/// The sample run after `cpu-batch-2` has gone through `starts` starts, one stage in each pass.
fn started(starts: usize) -> RunView {
    let mut view = run_view();
    let mut new = node("cpu-batch-2");
    new.ribbon = ".".repeat(14);

    let mut before: Option<StageName> = None;
    for (stage, letter, _) in START.repeat(starts) {
        view.pass = PassNumber::new(view.pass.get() + 1);
        view.passes.insert(0, PassView { pass: view.pass, ..view.passes[0].clone() });

        let text = match before.replace(stage) {
            Some(before) => format!("{} -> {}", before.as_str(), stage.as_str()),
            None => "created in stage new".to_owned(),
        };
        let change = event(view.events[0].seq + 1, 0, "cpu-batch-2", "stage", &text);
        view.events.insert(0, EventView { pass: view.pass, ..change });

        new.ribbon.push(letter);
        new.stage = stage;
        new.since = ago(0);
    }
    view.nodes.insert(2, new);
    view
}

fn row(console: &Console) -> String {
    let screen = console.text();
    screen.lines().find(|line| line.contains("cpu-batch-2")).unwrap_or_default().to_owned()
}

/// Lets time pass. Returns true if that needs a redraw.
fn wait(console: &mut Console, ms: u64) -> bool {
    console.model.take_dirty();
    console.ms += ms;
    console.tick();
    console.model.take_dirty()
}

#[test]
fn a_start_between_two_frames_shows_each_stage_while_the_status_is_current() {
    for (width, height) in [(80, 24), (160, 45)] {
        let mut console = Console::new(width, height);
        console.msg(Msg::Snapshot(Arc::new(started(1))));

        for (stage, _, cell) in START {
            let row = row(&console);
            assert!(row.contains(cell) && row.contains("Running"), "no {cell:?} in {row}");
            assert!(!wait(&mut console, 199));
            assert_eq!(wait(&mut console, 1), stage != StageName::HandedOff, "{stage:?}");
        }
    }
}

#[test]
fn the_dots_never_lag_by_more_than_two_seconds() {
    let mut console = Console::new(80, 24);
    console.msg(Msg::Snapshot(Arc::new(started(4))));
    wait(&mut console, 1_999);
    assert!(!row(&console).contains("running"), "{}", row(&console));
    wait(&mut console, 1);
    assert!(row(&console).contains("running"), "{}", row(&console));
}

#[test]
fn a_start_from_before_the_console_is_not_replayed() {
    let console = Console::with(options(), 80, 24, started(1));
    assert!(row(&console).contains("######@. running"), "{}", row(&console));
}

#[test]
fn a_paused_view_steps_through_the_passes_that_it_has_missed() {
    let mut console = Console::new(80, 24);
    console.type_in(" ");
    console.msg(Msg::Snapshot(Arc::new(started(1))));
    console.assert_shows(&["PAUSED at pass 418", "7 behind"]);

    for ((_, _, cell), pass) in START.into_iter().zip(419..) {
        console.type_in("]");
        console.assert_shows(&[&format!("PAUSED at pass {pass}")]);
        assert!(row(&console).contains(cell), "no {cell:?} in {}", row(&console));
    }

    console.type_in("]");
    console.assert_shows(&["PAUSED at pass 425", "already at the latest pass"]);
    console.type_in(" ");
    console.assert_shows(&["CONVERGING"]);
}

#[test]
fn a_node_that_waits_for_its_retry_shows_where_it_failed() {
    let mut view = run_view();
    view.nodes[8].stage = StageName::Destroyed;
    view.nodes[8].reached = StageName::Destroyed;
    for (seq, text) in [(19, "bootstrap-running -> failed"), (20, "failed -> destroyed")] {
        view.events.insert(0, event(seq, 0, "gpu-workers-11", "stage", text));
    }
    Console::with(options(), 80, 24, view).assert_shows(&["Backoff      ####X... failed"]);
}

#[test]
fn a_failing_row_gives_its_cause_first() {
    Console::new(80, 24).assert_shows(&["##X..... failed    quota exceeded; retry in 12s"]);

    let mut console = Console::new(40, 10);
    console.type_in("G");
    console.assert_shows(&["Backoff     quota ex"]);
}
