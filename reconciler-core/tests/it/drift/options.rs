//! A node that was created or started with other options than its provider now has is drift.

#![cfg(test)]

use reconciler_core::{
    desired::{ApplyOptions, ClusterShape, Policy},
    drift::{outdated_options, outdated_services},
    effect::CommandKind,
    fold::Verdict,
    observed::{ClusterState, NodeOptions, NodeOptionsTable, NodeRecord, NodeStage, StageName},
};

use crate::support::builders::{
    T0, dispatch, group, in_stage, of, provider, record, shape, shape_with, stage, state,
};

/// A provider with one option that is fixed at creation, and one that each start reads.
fn table(publish: &str, inherit_env: bool) -> NodeOptionsTable {
    let mut options = NodeOptions::default();
    options.at_create("publish", publish);
    options.at_start("inherit_env", inherit_env);
    let revision = web().group(&group("web")).unwrap().revision;
    [((provider(), revision), options)].into()
}

fn web() -> ClusterShape {
    shape(&[("web", 1)])
}

/// `record` after `command` was sent under `options`, and has led to the stage `reached`.
fn after(
    record: NodeRecord,
    command: CommandKind,
    options: NodeOptionsTable,
    reached: StageName,
) -> NodeRecord {
    let mut seen = state([record]);
    seen.set_node_options(options);
    assert_eq!(dispatch(&mut seen, "web-0", command, 1, T0), Verdict::Applied);

    let mut record = NodeRecord::clone(&of(&seen, "web-0"));
    record.pending = None;
    record.stage = stage(reached);
    record
}

/// A running node that has `publish = "0.0.0.0"` and `inherit_env = true`.
fn running() -> NodeRecord {
    let options = table("0.0.0.0", true);
    let new = record(&web(), "web-0");
    let created = after(new, CommandKind::CreateLease, options.clone(), StageName::EndpointKnown);
    after(created, CommandKind::StartBootstrap, options, StageName::Dormant)
}

/// The state of a driver that has `options`, and has read `record` from the journal.
fn restored(record: &NodeRecord, options: NodeOptionsTable) -> ClusterState {
    let stored = serde_json::to_string(record).unwrap();
    let mut seen = state([serde_json::from_str(&stored).unwrap()]);
    seen.set_node_options(options);
    seen.snapshot()
}

fn outdated(record: &NodeRecord, options: NodeOptionsTable) -> Vec<String> {
    let seen = restored(record, options);
    let found = outdated_options(&seen, &web());
    found.iter().flat_map(|group| &group.names).map(ToString::to_string).collect()
}

#[test]
fn a_later_driver_names_the_options_that_differ() {
    assert_eq!(outdated(&running(), table("127.0.0.1", true)), ["publish"]);
    assert_eq!(outdated(&running(), table("127.0.0.1", false)), ["inherit_env", "publish"]);
    assert!(outdated(&running(), table("0.0.0.0", true)).is_empty());
}

#[test]
fn a_deploy_replaces_the_service_only_if_an_option_differs() {
    for (publish, expected) in [("127.0.0.1", 1), ("0.0.0.0", 0)] {
        let seen = restored(&running(), table(publish, true));
        let found = outdated_services(&seen, &web(), &web(), &ApplyOptions::default());
        assert_eq!(found.len(), expected, "{publish}");
    }
}

#[test]
fn a_restart_in_place_renews_only_the_options_of_the_workload() {
    let edited = table("127.0.0.1", false);
    let mut stopped = running();
    stopped.stage = stage(StageName::EndpointKnown);
    assert_eq!(outdated(&stopped, edited.clone()), ["publish"]);

    let restarted = after(stopped, CommandKind::StartBootstrap, edited.clone(), StageName::Dormant);
    assert_eq!(outdated(&restarted, edited), ["publish"]);
    assert_eq!(outdated(&restarted, table("0.0.0.0", true)), ["inherit_env"]);
}

#[test]
fn an_option_that_was_not_recorded_counts_as_equal() {
    let of_earlier_release = in_stage(&web(), "web-0", stage(StageName::Dormant));
    assert!(outdated(&of_earlier_release, table("127.0.0.1", false)).is_empty());

    let mut with_new_option = table("0.0.0.0", true);
    for options in with_new_option.values_mut() {
        options.at_create("user", "1000");
    }
    assert!(outdated(&running(), with_new_option).is_empty());
}

#[test]
fn nodes_that_are_completed_or_about_to_go_are_left_out() {
    let edited = table("127.0.0.1", false);
    let seen = restored(&running(), edited.clone());
    for wanted in [("web", 1, "v2"), ("web", 0, "v1"), ("other", 1, "v1")] {
        let wanted = shape_with(2, &[wanted], &Policy::default());
        assert!(outdated_options(&seen, &wanted).is_empty());
    }

    let mut done = running();
    if let NodeStage::Dormant { completed, .. } = &mut done.stage {
        *completed = Some(T0);
    }
    assert!(outdated(&done, edited).is_empty());
}
