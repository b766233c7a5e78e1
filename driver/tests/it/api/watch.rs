//! `GET /v1/watch`: deltas reproduce the snapshots, gaps are reported, and slow watchers delay
//! nothing.

use std::{io::Write as _, os::unix::net::UnixStream, sync::Arc, time::Instant};

use driver::{
    DriverClient, StartMode,
    api::Seen,
    view::{Difference, Edit, NodeView, PassView, RunState, RunView, WatchLine, diff},
};
use reconciler_core::{effect::CommandKind, time::Timestamp};
use serde_json::Value;

use crate::support::{
    http::Lines,
    test_env::{Run, TestEnv, counts},
    world::TIMEOUT,
};

/// A minimal watch client that rebuilds the view from the stream.
struct Watcher {
    lines: Lines,
    cursor: String,
    view: Option<RunView>,
    gaps: usize,
    snapshots: usize,
}

impl Watcher {
    fn new(env: &TestEnv, query: &str) -> Self {
        let lines = Lines::get(&env.paths().socket(), &format!("/v1/watch{query}"));
        Self { lines, cursor: String::new(), view: None, gaps: 0, snapshots: 0 }
    }

    /// Processes one line. Returns false once the watch has ended.
    fn step(&mut self) -> bool {
        let Some(line) = self.lines.next() else { return false };
        match serde_json::from_value(line).unwrap() {
            WatchLine::Snapshot { cursor, view } => {
                (self.cursor, self.view) = (cursor, Some(*view));
                self.snapshots += 1;
            }
            WatchLine::Delta { cursor, delta } => {
                self.cursor = cursor;
                delta.apply(self.view.as_mut().expect("a delta follows a snapshot"));
            }
            WatchLine::Gap { .. } => {
                self.gaps += 1;
                self.view = None;
            }
            WatchLine::Alive { .. } => {}
            WatchLine::End { .. } => return false,
        }
        true
    }

    fn until(&mut self, predicate: impl Fn(&RunView) -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        while !self.view.as_ref().is_some_and(&predicate) {
            assert!(Instant::now() < deadline && self.step(), "{:#?}", self.view);
        }
    }
}

/// The view without its timestamp, for comparisons.
fn timeless(view: &RunView) -> RunView {
    RunView { at: Timestamp::default(), ..view.clone() }
}

fn settled(run: &Run, ready: u32) -> impl Fn(&RunView) -> bool {
    run.converged();
    let pass = run.view().pass;
    move |view| view.ready == ready && view.state == RunState::Converged && view.pass >= pass
}

#[test]
fn deltas_reproduce_the_snapshot() {
    let env = TestEnv::new(8);
    let run = env.up(&[("api", 1), ("web", 2)]);
    let mut watcher = Watcher::new(&env, "");
    let mut follow = |edit: &Edit| {
        run.edit(edit);
        run.converged();
        watcher.until(|view| timeless(view) == timeless(&run.view()));
    };
    for (group, n) in [("web", 6), ("web", 1), ("api", 0), ("api", 3)] {
        follow(&counts(&[(group, n)]));
    }
    follow(&Edit::Remove { groups: vec!["api".parse().unwrap()] });
    assert_eq!((watcher.snapshots, watcher.gaps), (1, 0));
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn known_cursor_resumes_and_unknown_cursor_reports_a_gap() {
    let env = TestEnv::new(4);
    let run = env.up(&[("web", 1)]);
    let mut first = Watcher::new(&env, "");
    first.until(|_| true);
    let Watcher { lines, cursor, view, .. } = first;
    drop(lines);
    run.edit(&counts(&[("web", 3)]));
    run.converged();
    let mut second = Watcher { view, ..Watcher::new(&env, &format!("?cursor={cursor}")) };
    second.until(settled(&run, 3));
    second.until(|view| timeless(view) == timeless(&run.view()));
    assert_eq!((second.snapshots, second.gaps), (0, 0));

    for cursor in ["1-2.3", "nonsense", &format!("{}9", second.cursor)] {
        let mut lost = Watcher::new(&env, &format!("?cursor={cursor}"));
        lost.until(|view| view.ready == 3);
        assert_eq!((lost.snapshots, lost.gaps), (1, 1), "{cursor}");
    }
    run.stop();
    let run = env.drive(StartMode::Driving);
    run.client();
    let mut later = Watcher::new(&env, &format!("?cursor={}", second.cursor));
    later.until(|view| view.ready == 3);
    assert_eq!((later.snapshots, later.gaps), (1, 1), "the cursor was another driver's");
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn stalled_watchers_delay_nothing() {
    let env = TestEnv::new(6);
    let run = env.up(&[("web", 1)]);
    run.client();
    let stuck: Vec<UnixStream> = (0..40)
        .map(|_| {
            let mut stream = UnixStream::connect(env.paths().socket()).unwrap();
            stream.write_all(b"GET /v1/watch HTTP/1.1\r\nhost: x\r\n\r\n").unwrap();
            stream
        })
        .collect();
    let mut watcher = Watcher::new(&env, "");
    run.edit(&counts(&[("web", 6)]));
    watcher.until(settled(&run, 6));
    run.stop();
    while watcher.step() {}
    drop(stuck);
    env.world.assert_invariants();
}

#[test]
fn shutdown_ends_the_watch_with_an_end_line() {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 1)]);
    run.client();
    let mut lines = Lines::get(&env.paths().socket(), "/v1/watch");
    assert_eq!(lines.next().unwrap()["type"], "snapshot");
    run.stop();
    let mut last = Value::Null;
    while let Some(line) = lines.next() {
        last = line;
    }
    assert_eq!(last["type"], "end", "{last}");
    env.world.assert_invariants();
}

#[test]
fn watcher_works_embedded_and_attached_and_survives_a_restart() {
    let env = TestEnv::new(4);
    let run = env.up(&[("web", 2)]);
    let mut embedded = DriverClient::Embedded(run.handle.clone()).watch();
    let mut attached = DriverClient::Attached(run.client()).watch();
    run.edit(&counts(&[("web", 4)]));
    run.converged();
    for watcher in [&mut embedded, &mut attached] {
        let view = run.block(async {
            loop {
                match watcher.next().await.unwrap() {
                    Seen::View(view) if view.state == RunState::Converged && view.ready == 4 => {
                        return view;
                    }
                    Seen::View(_) | Seen::Alive => {}
                    Seen::Gap(why) => panic!("{why}"),
                }
            }
        });
        assert_eq!(view.nodes.len(), 4);
    }
    run.stop();
    let run = env.drive(StartMode::Driving);
    run.converged();
    let mut saw = Vec::new();
    run.block(async {
        loop {
            match attached.next().await {
                Ok(Seen::View(view)) if view.driver == run.view().driver => break,
                Ok(Seen::Alive) => {}
                Ok(seen) => saw.push(matches!(seen, Seen::Gap(_))),
                Err(_gone) => tokio::time::sleep(std::time::Duration::from_millis(5)).await,
            }
        }
    });
    assert!(saw.contains(&true), "a change of driver is reported as a gap");
    run.stop();
    env.world.assert_invariants();
}

/// A view with `n` slots.
fn wide(n: u32) -> RunView {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 1)]);
    let view = run.view();
    run.stop();
    let node = view.nodes[0].clone();
    let slot = |index: u32| format!("web-{index}").parse().unwrap();
    let nodes = (0..n).map(|index| NodeView { slot: slot(index), ..node.clone() }).collect();
    RunView { nodes, ..view }
}

#[test]
fn delta_for_one_node_of_ten_thousand_is_under_a_kilobyte() {
    let old = wide(10_000);
    let mut new = old.clone();
    new.pass = new.pass.next();
    new.passes.insert(0, PassView { pass: new.pass, ..old.passes[0].clone() });
    new.passes.truncate(old.passes.len());
    for (index, node) in new.nodes.iter_mut().enumerate() {
        let letter = if index == 5_000 { 'F' } else { node.ribbon.chars().last().unwrap() };
        node.ribbon.push(letter);
        while node.ribbon.len() > new.ribbon_len as usize {
            node.ribbon.remove(0);
        }
    }
    new.nodes[5_000].ready = false;
    new.nodes[5_000].reason = "backing off after failure 2 of 5".to_owned();
    let Difference::Changed(delta) = diff(old.clone(), &new) else { panic!("it changed") };
    let line = WatchLine::Delta { cursor: "1f-18c2a.12345".to_owned(), delta: delta.clone() };
    let text = serde_json::to_string(&line).unwrap();
    assert!(text.len() < 1_024, "{} bytes: {text}", text.len());
    let mut rebuilt = old;
    delta.apply(&mut rebuilt);
    assert_eq!(rebuilt, new);
}

/// The client could not derive this node's ribbon from the earlier view.
#[test]
fn node_that_changed_and_changed_back_is_sent() {
    let old = wide(3);
    let mut new = old.clone();
    for _ in 0..2 {
        new.pass = new.pass.next();
        new.passes.insert(0, PassView { pass: new.pass, ..old.passes[0].clone() });
    }
    for node in &mut new.nodes {
        let last = node.ribbon.chars().last().unwrap();
        let moved = if node.slot.index == 1 { 'F' } else { last };
        node.ribbon = format!("{}{moved}{last}", node.ribbon);
        while node.ribbon.len() > new.ribbon_len as usize {
            node.ribbon.remove(0);
        }
    }
    let Difference::Changed(delta) = diff(old.clone(), &new) else { panic!("it changed") };
    assert_eq!(delta.nodes, new.nodes[1..2]);
    let mut rebuilt = old;
    delta.apply(&mut rebuilt);
    assert_eq!(rebuilt, new);
}

#[test]
fn applying_a_diff_to_any_view_gives_the_later_view() {
    let env = TestEnv::new(9);
    let run = env.up(&[("web", 2)]);
    let mut seen: Vec<Arc<RunView>> = vec![Arc::new(run.view())];
    for (edit, ready, held) in [
        (counts(&[("web", 5)]), 5, CommandKind::CreateLease),
        (env.declare(&[("api", 3), ("web", 4)]), 7, CommandKind::CreateLease),
        (Edit::Stop { subjects: vec!["web-1".to_owned()] }, 6, CommandKind::CancelBootstrap),
        (Edit::Start { subjects: vec!["web-1".to_owned()] }, 7, CommandKind::StartBootstrap),
        (env.declare(&[("api", 3)]), 3, CommandKind::DestroyLease),
    ] {
        // Block an effect, so that an intermediate view is seen however late this thread runs.
        env.world.block(held);
        run.edit(&edit);
        let mut published = run.handle.published();
        run.block(async {
            loop {
                let latest = published.borrow_and_update().clone();
                let view = latest.view();
                let over = view.state == RunState::Converged && view.ready == ready;
                seen.push(Arc::new(view));
                env.world.open();
                if over {
                    return;
                }
                published.changed().await.unwrap();
            }
        });
    }
    run.stop();
    for (index, old) in seen.iter().enumerate() {
        for new in &seen[index..] {
            match diff(RunView::clone(old), new) {
                Difference::Changed(delta) => {
                    let text = serde_json::to_string(&delta).unwrap();
                    let read: driver::view::RunDelta = serde_json::from_str(&text).unwrap();
                    assert_eq!(read, *delta);
                    let mut rebuilt = RunView::clone(old);
                    delta.apply(&mut rebuilt);
                    assert_eq!(rebuilt, **new);
                }
                Difference::Still => assert_eq!(timeless(old), timeless(new)),
                Difference::Unrelated => panic!("both views come from one driver"),
            }
        }
    }
    assert!(seen.len() > 10, "{}", seen.len());
    env.world.assert_invariants();
}
