//! Digests from another digest version are recomputed from the stored spec, so that an upgrade
//! replaces no node.

use reconciler_core::{
    desired::{BootSpec, ClusterShape, NodeSpec, SecretRef, SecretRefError, revision},
    fold::Transition,
    id::RevisionDigest,
    observed::{ClusterState, DeleteReason, NodeRecord, StageName},
    reconcile::{ReconcilePlan, reconcile},
};

use crate::support::builders::{T0, group, in_stage, of, shape, shape_with, stage, state};

/// A ready node as another release stored it, with a different digest and digest version.
fn legacy_record(image: &str) -> serde_json::Value {
    let born = shape_with(1, &[("web", 1, image)], &reconciler_core::desired::Policy::default());
    let record = in_stage(&born, "web-0", stage(StageName::Dormant));
    let mut json = serde_json::to_value(&record).expect("a record serializes");
    json["revision"] = RevisionDigest::of(b"as another version digests it").to_string().into();
    json["revision_version"] = 0.into();
    json
}

fn restored(json: serde_json::Value) -> ClusterState {
    let record: NodeRecord = serde_json::from_value(json).expect("a record deserializes");
    ClusterState::restore([record], [], T0)
}

/// A shape of one `v1` node as another release stored it.
fn legacy_shape() -> ClusterShape {
    let mut json = serde_json::to_value(shape(&[("web", 1)])).expect("a shape serializes");
    json["groups"]["web"]["revision"] = RevisionDigest::of(b"another version").to_string().into();
    serde_json::from_value(json).expect("a shape deserializes")
}

fn replaces(plan: &ReconcilePlan) -> bool {
    let begins = Transition::BeginDelete(DeleteReason::Replaced);
    plan.transitions.iter().any(|(_, transition)| *transition == begins)
}

#[test]
fn upgrade_alone_replaces_nothing() {
    let mut state = restored(legacy_record("v1"));
    let plan = reconcile(&state, &legacy_shape().redigested(), T0);
    assert!(plan.is_empty() && plan.reasons.is_empty(), "{plan:?}");
    let record = of(&state, "web-0");
    assert_eq!(record.revision_version, revision::VERSION);
    assert_eq!(record.revision, record.spec.revision());
    assert_eq!(state.group(&group("web")).map(|g| g.at_revision(record.revision)), Some(1));
    assert_eq!(state.take_migrated().len(), 1, "the migrated record is journaled");
    assert_eq!(state.take_migrated().len(), 0, "once");
}

#[test]
fn changed_spec_is_replaced_across_digest_versions() {
    let state = restored(legacy_record("v0"));
    assert!(replaces(&reconcile(&state, &legacy_shape().redigested(), T0)));
}

/// Control for `upgrade_alone_replaces_nothing`.
#[test]
fn unmigrated_digest_would_replace_the_node() {
    let state = restored(legacy_record("v1"));
    assert!(replaces(&reconcile(&state, &legacy_shape(), T0)));
}

#[test]
fn missing_digest_version_defaults_to_the_first() {
    let record = in_stage(&shape(&[("web", 1)]), "web-0", stage(StageName::Dormant));
    let json = serde_json::to_value(&record).expect("a record serializes");
    let is_stored = json.get("revision_version").is_some();
    assert_eq!(is_stored, revision::VERSION != 1, "the first version is omitted");
    let read: NodeRecord = serde_json::from_value(json).expect("a record deserializes");
    assert_eq!(read.revision_version, 1);
    let mut later = record.clone();
    later.revision_version = 7;
    let json = serde_json::to_string(&later).expect("a record serializes");
    let read: NodeRecord = serde_json::from_str(&json).expect("a record deserializes");
    assert_eq!(read.revision_version, 7, "other versions are stored");
    let mut state = state([record.clone()]);
    assert_eq!((state.take_migrated().len(), of(&state, "web-0").revision), (0, record.revision));
}

#[test]
fn each_record_is_migrated_from_its_own_spec() {
    let records = ["v1", "v2", "v2", "v1"].into_iter().enumerate().map(|(n, image)| {
        let mut json = legacy_record(image);
        json["slot"] = format!("web-{n}").into();
        serde_json::from_value::<NodeRecord>(json).expect("a record deserializes")
    });
    let state = ClusterState::restore(records, [], T0);
    for record in state.groups().flat_map(|(_, group)| group.records()) {
        assert_eq!(record.revision, record.spec.revision(), "{}", record.slot);
    }
}

/// The journal therefore accepts the migrated shape under its old generation.
#[test]
fn digest_version_is_not_a_content_change() {
    let (before, present) = (legacy_shape(), shape(&[("web", 1)]));
    assert_ne!(before, present);
    assert!(before.same_content(&present));
    assert_eq!(before.may_become(&before.redigested()), Ok(()));
    let others = [shape(&[("web", 2)]), shape(&[("db", 1)]), shape(&[("db", 1), ("web", 1)])];
    assert!(others.iter().all(|other| !before.same_content(other)));
}

#[test]
fn current_shape_is_unchanged_by_migration() {
    let present = shape(&[("db", 2), ("web", 1)]);
    let again = present.redigested();
    assert_eq!(again, present);
    let shared = |s: &ClusterShape| s.group(&group("web")).map(std::sync::Arc::as_ptr);
    assert_eq!(shared(&again), shared(&present));
}

fn with_secret(reference: Option<&str>) -> NodeSpec {
    let spec = shape(&[("web", 1)]).group(&group("web")).map(|web| (*web.spec).clone());
    let spec = spec.expect("the group is declared");
    let secret = reference.map(|text| ("API_TOKEN".into(), text.parse().expect("a reference")));
    NodeSpec { boot: BootSpec { secret_env: secret.into_iter().collect(), ..spec.boot }, ..spec }
}

#[test]
fn spec_without_secrets_keeps_its_digest_and_stored_form() {
    let plain = with_secret(None);
    assert!(!plain.canon().write().contains("secret"));
    let stored = serde_json::to_value(&plain).expect("a spec serializes");
    assert!(stored["boot"].get("secret_env").is_none());
    assert_eq!(serde_json::from_value::<NodeSpec>(stored).ok(), Some(plain));
}

/// The reference is stored and hashed, never the secret's value.
#[test]
fn secret_reference_is_part_of_the_revision() {
    let [none, env, file] = [None, Some("env:API_TOKEN"), Some("file:keys/api")].map(with_secret);
    assert!(none.revision() != env.revision() && env.revision() != file.revision());
    assert!(file.canon().write().contains(r#""secret-env":{"API_TOKEN":"file:keys/api"}"#));
    assert!(!file.canon().redacted().write().contains("keys/api"), "the secret's path is redacted");
    let stored = serde_json::to_string(&env).expect("a spec serializes");
    assert_eq!(serde_json::from_str::<NodeSpec>(&stored).ok(), Some(env));
}

/// The invalid text may be the secret itself.
#[test]
fn invalid_secret_reference_is_not_quoted_in_the_error() {
    let rows = [
        ("hunter2-hunter2", SecretRefError::NoScheme),
        ("env:", SecretRefError::BadName),
        ("env:2FA", SecretRefError::BadName),
        ("env:A B", SecretRefError::BadName),
        ("file:", SecretRefError::BadPath),
        ("file:a\nb", SecretRefError::BadPath),
    ];
    for (text, why) in rows {
        assert_eq!(text.parse::<SecretRef>(), Err(why), "{text}");
        assert!(!why.to_string().contains("hunter2"));
    }
    for text in ["env:_A1", "file:/run/secrets/db", "file:a b"] {
        assert_eq!(text.parse::<SecretRef>().map(|r| r.to_string()).as_deref(), Ok(text));
    }
}
