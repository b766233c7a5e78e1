//! Fuzz tests of the parsers. Any input is either rejected with a position or parsed into a valid
//! value.
//!
//! `cargo xtask fuzz --cases 1000000 fuzz` runs more cases, on stable Rust. Add each finding here
//! as a regression test.

use proptest::prelude::*;
use reconciler_core::{
    canonical::read,
    fixture::{parse, print},
    reconcile::reconcile,
};
use serde_json::Value;

use crate::support::builders::{RUN, T0, catalogue, shape};

/// The lines of one node's lifecycle, from which random fleets are assembled.
const LIFE: &str = include_str!("fixture_life.golden");

/// Parses a fleet. If that succeeds, the fleet must reconcile without a panic and round-trip.
fn fleet_text(text: &str) {
    let state = match parse(text, &catalogue()) {
        Ok(state) => state,
        Err(error) => {
            assert!(error.line <= text.lines().count() && error.column > 0, "{error}\n{text}");
            return;
        }
    };
    let _plan = reconcile(&state, &shape(&[("db", 1), ("web", 2)]), T0);
    let printed = print(&state, &catalogue(), RUN);
    let again = parse(&printed, &catalogue()).unwrap_or_else(|error| panic!("{error}\n{printed}"));
    assert_eq!(print(&again, &catalogue(), RUN), printed, "from {text}");
}

/// Parses canonical JSON, which must succeed exactly if another implementation writes the same
/// text.
fn canonical_text(text: &str) {
    let value = serde_json::from_str::<Value>(text).ok().filter(|value| is_supported(value, 0));
    let theirs = value.map(|value| serde_json_canonicalizer::to_string(&value).expect("JSON"));
    let ours = read(text);
    assert_eq!(ours.is_ok(), theirs.as_deref() == Some(text), "{text}: {ours:?}");
    match ours {
        Ok(value) => assert_eq!(value.write(), text),
        Err(error) => assert!(error.at <= text.len(), "{text}: {error}"),
    }
}

/// Whether the value uses only supported types and is within the depth limit.
fn is_supported(value: &Value, depth: usize) -> bool {
    let inner = |value: &Value| is_supported(value, depth + 1);
    depth <= 32
        && match value {
            Value::Null | Value::Bool(_) | Value::String(_) => true,
            Value::Number(_) => false,
            Value::Array(items) => items.iter().all(inner),
            Value::Object(members) => members.values().all(inner),
        }
}

/// Generates fleets from lifecycle lines by dropping, duplicating and moving words.
fn fleet_like() -> impl Strategy<Value = String> {
    let words: Vec<&str> = LIFE.split_whitespace().collect();
    let lines: Vec<&str> = LIFE.lines().filter(|line| line.starts_with("web-0")).collect();
    let edit = (any::<prop::sample::Index>(), prop::sample::select(words), 0_u8..4);
    let line = (prop::sample::select(lines), prop::collection::vec(edit, 0..4));
    prop::collection::vec(line, 0..4).prop_map(|lines| {
        let mut text = format!("at {}\nrun {RUN}\n", T0.as_millis());
        for (slot, (line, edits)) in lines.into_iter().enumerate() {
            let mut words: Vec<&str> = line.split(' ').collect();
            for (at, other, how) in edits {
                let at = at.index(words.len());
                match how {
                    0 => words[at] = other,
                    1 => words.insert(at, other),
                    2 if words.len() > 1 => drop(words.remove(at)),
                    _ => words.push(words[at]),
                }
            }
            text.push_str(&words.join(" ").replacen("web-0", &format!("web-{slot}"), 1));
            text.push('\n');
        }
        text
    })
}

proptest! {
    #![proptest_config(proptest::test_runner::Config { failure_persistence: None, ..Default::default() })]

    #[test]
    fn mutated_fleet_is_rejected_or_reconciled(text in fleet_like()) {
        fleet_text(&text);
    }

    #[test]
    fn arbitrary_text_is_rejected_or_reconciled(
        text in "(at [0-9]{1,20}\n)?(run [0-9a-f-]{36}\n)?(\\PC|[=# \n]){0,80}",
    ) {
        fleet_text(&text);
    }

    #[test]
    fn parser_accepts_exactly_what_another_implementation_writes(
        text in "([\\[\\]{}:,]|\"[a-c]?\"|\"\\\\(u00[01][0-9a-f]|[bfnrt\"\\\\/])\"|null|true|false| |[0-9]){0,12}",
    ) {
        canonical_text(&text);
    }
}
