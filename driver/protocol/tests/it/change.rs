//! Changes, and their released forms.

use driver_protocol::{Change, Edit, RefusalKind, released};
use reconciler_core::plan::DeleteVolumes;
use serde_json::{Value, json};

fn released_change(edit: Value, fleet: Option<Value>) -> released::Change {
    let mut change =
        released::Change::from(serde_json::from_value::<released::Edit>(edit).unwrap());
    change.fleet = fleet.map(|fleet| serde_json::from_value(fleet).unwrap());
    change
}

#[test]
fn every_released_edit_survives_the_round_trip() {
    let edits = [
        json!({"edit": "none"}),
        json!({"edit": "counts", "counts": {"web": 4}}),
        json!({"edit": "down"}),
        json!({"edit": "stop", "subjects": ["web", "api-1"]}),
        json!({"edit": "start", "subjects": ["web"]}),
        json!({"edit": "restart", "subjects": ["web"]}),
        json!({"edit": "restart", "subjects": ["--rolling", "web"]}),
        json!({"edit": "run", "groups": ["job"]}),
        json!({"edit": "rollback", "groups": ["web"]}),
        json!({"edit": "pause", "groups": ["web"]}),
        json!({"edit": "resume", "groups": ["web"]}),
        json!({"edit": "remove", "groups": ["web"]}),
        json!({"edit": "recover", "operation": 7, "verb": "rollback"}),
    ];
    let fleet_edits = [
        json!({"edit": "clear-expiry", "groups": ["web"], "reset": true}),
        json!({"edit": "cancel-deferred"}),
        json!({"edit": "hosts", "action": "drain", "hosts": ["db1"], "abandon_data": true}),
        json!({"edit": "orphans", "action": "adopt", "orphans": ["web-0"]}),
        json!({"edit": "migrate", "group": "web", "to": "box"}),
    ];
    let edits = edits.map(|edit| released_change(edit, None));
    let fleet_edits =
        fleet_edits.map(|fleet| released_change(json!({"edit": "none"}), Some(fleet)));
    for change in edits.into_iter().chain(fleet_edits) {
        let mut change = change.deleting(DeleteVolumes::All);
        change.override_maintenance = Some("disk full".to_owned());
        let internal = Change::try_from(change.clone()).unwrap();
        assert_eq!(internal.edit.keeps_workloads(), change.edit == released::Edit::None);
        assert_eq!(released::Change::from(internal), change);
    }
}

#[test]
fn the_rolling_subject_selects_a_rolling_restart_at_any_position() {
    let subjects = ["web", "--rolling", "api"].map(str::to_owned).into();
    let expected = Edit::RollingRestart { subjects: vec!["web".to_owned(), "api".to_owned()] };
    assert_eq!(Edit::from(released::Edit::Restart { subjects }), expected);
}

#[test]
fn a_fleet_edit_beside_another_edit_is_refused() {
    let both = released_change(json!({"edit": "down"}), Some(json!({"edit": "cancel-deferred"})));
    assert_eq!(Change::try_from(both).unwrap_err().kind, RefusalKind::Invalid);
}
