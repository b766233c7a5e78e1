//! The node detail popup, with the driver's explanation of the node.

use std::sync::Arc;

use driver_protocol::{
    BlockerView, FactValue, FactView, RefusalKind,
    released::{ExplainView, Refusal},
};
use tui_model::{
    connection::{Lost, Reply},
    message::{Cmd, Key, Msg},
};

use super::fixture::{Console, run_view};

/// A console with the popup of `db-replica-0` open, and the id of its request.
fn opened() -> (Console, u64) {
    let mut console = Console::new(120, 36);
    console.type_in("jjjj");
    match console.key(Key::Enter).as_slice() {
        [Cmd::Explain { id, subject }] if subject.to_string() == "db-replica-0" => {
            let id = *id;
            (console, id)
        }
        other => panic!("the popup must request an explanation, not {other:?}"),
    }
}

fn explanation() -> Box<ExplainView> {
    let node = run_view().nodes.into_iter().find(|node| node.slot.to_string() == "db-replica-0");
    let fact = |name: &str, value| FactView { name: name.to_owned(), value };
    Box::new(ExplainView {
        node: node.unwrap(),
        rung: "hold".to_owned(),
        facts: vec![
            fact("failures", FactValue::Count(5)),
            fact("last error", FactValue::Text("quota exceeded".to_owned())),
        ],
        blockers: vec![BlockerView {
            what: "it failed 5 times in a row".to_owned(),
            way_out: Some("levelhead release db-replica-0".to_owned()),
        }],
        drift: Vec::new(),
        text: vec!["db-replica-0 attempt=6 stage=destroyed \u{1b}[31mhold=crash-loop".to_owned()],
        driven: true,
    })
}

fn text(console: &Console) -> String {
    console.screen(120, 36).backend().to_string()
}

#[test]
fn popup_shows_the_deciding_rule() {
    let (mut console, id) = opened();
    assert!(!text(&console).contains("rule"), "no rule is shown before the response");
    console.msg(Msg::Reply(Reply::Explained(id, Ok(explanation()))));
    let shown = text(&console);
    for part in ["rule", "failures", "it failed 5 times in a row; levelhead release db-replica-0"] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    console.type_in("d");
    let raw = text(&console);
    assert!(raw.contains("db-replica-0 attempt=6 stage=destroyed [31mhold=crash-loop"), "{raw}");
    assert!(!raw.contains("rule") && raw.contains("d details"), "{raw}");
    console.type_in("d");
    assert!(text(&console).contains("rule"));
}

/// One request is in flight at a time. A new one is sent only when the node has changed.
#[test]
fn explanation_is_refreshed_when_the_node_changes() {
    let (mut console, id) = opened();
    let mut later = run_view();
    let at = later.nodes.iter().position(|node| node.slot.to_string() == "db-replica-0").unwrap();
    later.nodes[at].failures += 1;
    let news = |view| Msg::Snapshot(Arc::new(view));
    assert!(console.msg(news(later.clone())).is_empty(), "the first answer is still awaited");
    let again = console.msg(Msg::Reply(Reply::Explained(id, Ok(explanation()))));
    let [Cmd::Explain { id: second, .. }] = again.as_slice() else { panic!("{again:?}") };
    assert_ne!(*second, id);
    console.msg(Msg::Reply(Reply::Explained(*second, Ok(explanation()))));
    later.nodes[at].ribbon.push('R');
    assert!(console.msg(news(later.clone())).is_empty(), "only a pass went by");
    console.key(Key::Esc);
    later.nodes[at].failures += 1;
    assert!(console.msg(news(later)).is_empty(), "the popup is closed");
}

/// A refusal from the driver is shown.
#[test]
fn lost_request_is_resent_after_reconnecting() {
    let (mut console, id) = opened();
    console.msg(Msg::LinkLost(Lost::new(reconciler_core::time::Timestamp::ZERO, "gone")));
    let again = console.msg(Msg::Snapshot(Arc::new(run_view())));
    let [Cmd::Explain { id: second, .. }] = again.as_slice() else { panic!("{again:?}") };
    console.msg(Msg::Reply(Reply::Explained(id, Ok(explanation()))));
    assert!(!text(&console).contains("rule"), "that was an answer to the lost question");
    let refusal = Refusal {
        kind: RefusalKind::Invalid,
        message: "there is no node or group `db-replica-0`".to_owned(),
        moved: Vec::new(),
        hint: None,
    };
    console.msg(Msg::Reply(Reply::Explained(*second, Err(refusal))));
    assert!(text(&console).contains("there is no node or group `db-replica-0`"));
}
