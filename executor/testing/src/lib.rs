//! Internal: the fixtures that the tests of several crates share.
//!
//! Use it only as a dev-dependency.
//!
//! May depend on: `executor-plugin`, `executor-secret`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_panics_doc, reason = "internal")]

pub mod skip;

use std::{path::Path, sync::Arc};

use executor_plugin::{OptionProblem, ProviderEnv, ProviderOptions};
use executor_secret::Secrets;
use reconciler_model::{
    desired::{BootSpec, DesiredNodeShape, JoinMode, NodeSpec},
    effect::NodeRequest,
    id::{
        AttemptId, AttemptOrdinal, Fence, Generation, LogicalNodeId, ProviderName, RevisionDigest,
        Uuid,
    },
    observed::{LeaseFacts, LeaseId, ProviderMetadata},
};
use serde_json::Value;

pub const RUN: Uuid = Uuid::from_bytes([7; 16]);
pub const FENCE: Fence = Fence::new(3);

pub fn name(text: &str) -> ProviderName {
    text.parse().expect("a good name")
}

pub fn slot(index: u32) -> LogicalNodeId {
    LogicalNodeId::new("web".parse().expect("a good name"), index)
}

pub fn attempt(slot: &LogicalNodeId) -> AttemptId {
    AttemptId::derive(RUN, slot, Generation::new(1), AttemptOrdinal::new(1))
}

pub fn lease() -> LeaseFacts {
    LeaseFacts { id: LeaseId::new("lease-1"), fence: FENCE, handle: ProviderMetadata::default() }
}

pub fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|&word| word.to_owned()).collect()
}

/// A process that sleeps.
pub fn spec() -> NodeSpec {
    NodeSpec {
        role: "worker".to_owned(),
        provider: name("fake"),
        shape: DesiredNodeShape::default(),
        boot: BootSpec { command: words(&["sleep", "60"]), ..BootSpec::default() },
        join: JoinMode::None,
    }
}

/// [`spec`] with an image, and with `table` as the group's table for providers of `kind`.
pub fn spec_for(kind: &str, table: &Value) -> NodeSpec {
    let mut spec = spec();
    spec.shape.image = Some("app:1".to_owned());
    let entries = options(table).into_iter().map(|(key, value)| (key, value.to_string()));
    spec.with_provider_settings(kind, entries)
}

/// The request for the first attempt of `slot`, with [`spec`].
pub fn request(slot: &LogicalNodeId) -> NodeRequest {
    request_with(slot, spec())
}

pub fn request_with(slot: &LogicalNodeId, spec: NodeSpec) -> NodeRequest {
    NodeRequest {
        run: RUN,
        slot: slot.clone(),
        attempt: attempt(slot),
        revision: RevisionDigest::of(b"spec"),
        spec: Arc::new(spec),
    }
}

/// The environment of a provider `own` whose config file is in `dir`.
pub fn provider_env(dir: &Path) -> ProviderEnv {
    ProviderEnv {
        state_dir: dir.join("own"),
        base_dir: dir.to_owned(),
        secrets: Secrets::new(dir.to_owned()),
    }
}

/// The members of a JSON object as options.
pub fn options(table: &Value) -> ProviderOptions {
    table.as_object().expect("options are an object").clone().into_iter().collect()
}

/// Asserts that there is exactly one problem, at `key`, with `text` in its message or its hint.
#[track_caller]
pub fn assert_problem(problems: &[OptionProblem], key: &str, text: &str) {
    let is_expected = |problem: &OptionProblem| {
        let mut texts = problem.hint.iter().chain([&problem.message]);
        problem.key == key && texts.any(|found| found.contains(text))
    };
    assert!(
        matches!(problems, [problem] if is_expected(problem)),
        "expected {text:?} at `{key}`, but found {problems:#?}"
    );
}
