//! Plans, their released form, and the inputs of their hash.

use driver_protocol::{
    Plan,
    plan::bindings::{Bindings, DeletionBinding, EvidenceBinding, ImageBinding},
    released::PlanView,
};
use reconciler_core::{
    id::{GroupId, PlanHash, ProviderName},
    resource::ResourceAction,
};
use serde_json::{Value, json};

/// Printed by `plan --json` of release 0c5449bb. It deletes a volume and sets `destroy_after`.
const SAVED: &str = include_str!("plan-0c5449bb.json");

fn saved() -> Plan {
    serde_json::from_str(SAVED).unwrap()
}

#[test]
fn a_plan_of_the_last_release_is_read_and_written_unchanged() {
    let plan = saved();
    plan.check().unwrap();
    assert!(plan.deletes_volumes());
    let expected: Value = serde_json::from_str(SAVED).unwrap();
    assert_eq!(json!(plan), expected);
    assert_eq!(json!(PlanView::from(plan)), expected);
}

#[test]
fn the_released_form_keeps_the_newer_fields() {
    let (plan, view) = (saved(), PlanView::from(saved()));
    assert_eq!(view, serde_json::from_str(SAVED).unwrap());
    assert_eq!(view.resources(), plan.resources);
    assert_eq!(view.config_changes(None), [r#"+ orphans.destroy_after: "1800000ms""#]);
    assert_eq!(view.basis(), plan.basis());
    view.check().unwrap();
    assert_eq!(Plan::try_from(view).unwrap(), plan);
}

#[test]
fn unreadable_deletions_in_json_are_an_error() {
    let valid: Value = serde_json::from_str(SAVED).unwrap();
    let (mut unknown_action, mut in_header) = (valid.clone(), valid);
    unknown_action["resources"][0]["action"] = json!("shred");
    in_header.as_object_mut().unwrap().remove("resources");
    in_header["bound"]["observed"] = json!(PlanView::from(saved()).bound.observed);
    for damaged in [unknown_action, in_header] {
        assert!(serde_json::from_value::<Plan>(damaged.clone()).is_err(), "{damaged}");
        assert!(serde_json::from_value::<PlanView>(damaged.clone()).is_err(), "{damaged}");
    }
}

#[test]
fn a_damaged_released_plan_never_reads_as_no_deletions() {
    let mut view = PlanView::from(saved());
    view.bound.observed = view.bound.observed.replacen(r#""delete""#, "delete", 1);
    assert!(view.deletes_volumes());
    assert!(view.check().is_err());
    assert!(serde_json::to_string(&view).is_err());
    assert!(!view.is_shown_as(&view));
    assert!(Plan::try_from(view).is_err());
}

#[test]
fn a_saved_duration_in_milliseconds_matches_only_the_same_duration() {
    let made = |shown| serde_json::from_str::<Plan>(&SAVED.replace("1800000ms", shown)).unwrap();
    assert!(saved().is_shown_as(&made("30m")));
    assert!(made("1800s").is_shown_as(&made("30m")));
    assert!(!saved().is_shown_as(&made("31m")));
}

#[test]
fn a_saved_plan_that_hides_its_deletion_does_not_match() {
    let hidden = Plan { resources: Vec::new(), config_changes: Vec::new(), ..saved() };
    assert!(!hidden.is_shown_as(&saved()));
}

#[test]
fn bindings_are_hashed_as_in_the_last_release() {
    let (provider, group): (ProviderName, GroupId) =
        ("box".parse().unwrap(), "web".parse().unwrap());
    let verdict = PlanHash::of(b"verdict");
    let bindings = Bindings {
        evidence: vec![EvidenceBinding {
            provider: provider.clone(),
            group: group.clone(),
            verdict,
        }],
        images: vec![ImageBinding { provider: provider.clone(), group, id: "sha256:1".to_owned() }],
        deletions: vec![DeletionBinding {
            provider: provider.clone(),
            volume: "volume.data".parse().unwrap(),
            action: Some(ResourceAction::Remove),
        }],
    };
    let texts = bindings.hashed_with(&[(provider.clone(), "docker v1".to_owned())].into());
    let expected = format!(
        r#"docker v1 supply.web={verdict} image.web=sha256:1["deletion","volume.data","remove"]"#
    );
    assert_eq!(texts, [(provider, expected)].into());
}

#[test]
fn a_stale_plan_names_the_secret_that_has_another_value() {
    let with_secrets = |names: &[&str], set: Option<&str>| {
        let covers = json!({
            "groups": [], "requested": 1, "providers": {}, "secrets": names, "secret_set": set
        });
        Plan { covers: serde_json::from_value(covers).unwrap(), ..saved() }
    };
    let now = with_secrets(&["DB_PASSWORD"], Some("second"));
    for reviewed in [with_secrets(&[], None), with_secrets(&["DB_PASSWORD"], Some("first"))] {
        let moved = reviewed.basis().moved(&now.basis());
        assert!(moved.len() == 1 && moved[0].contains("secret DB_PASSWORD"), "{moved:?}");
    }
    assert!(now.likely_changes()[0].contains("secret DB_PASSWORD"));
}
