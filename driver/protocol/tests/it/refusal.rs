//! Refusals between clients and drivers of different releases.

use driver_protocol::{
    Member, Refusal, RefusalCode, RefusalKind, health::not_leader, refusal::refuse, released,
};
use reconciler_core::hazard::Hazard;
use serde_json::{Value, json};

fn without_code(kind: &str, message: &str) -> Value {
    json!({"kind": kind, "message": message, "moved": [], "hint": null})
}

fn code_of(body: Value) -> RefusalCode {
    serde_json::from_value::<Refusal>(body).unwrap().code
}

fn member() -> Member {
    serde_json::from_value(json!({"host": "db1", "pid": 7, "address": null, "since": 0})).unwrap()
}

#[test]
fn json_gains_the_code_and_its_data_and_an_old_client_ignores_them() {
    let code = RefusalCode::UnknownSubject { name: "wub".to_owned() };
    let refusal = refuse(RefusalKind::Invalid, "there is no group `wub`").with_code(code);
    let mut expected = without_code("invalid", "there is no group `wub`");
    assert_eq!(json!(released::Refusal::from(refusal.clone())), expected);
    expected["code"] = json!("unknown-subject");
    expected["name"] = json!("wub");
    assert_eq!(json!(refusal), expected);
    assert_eq!(serde_json::from_value::<Refusal>(expected.clone()).unwrap(), refusal);
    assert_eq!(serde_json::from_value::<released::Refusal>(expected).unwrap(), refusal.into());
}

#[test]
fn a_standby_names_its_leader_with_or_without_a_code() {
    let refusal = not_leader(Some(&member()));
    let expected = RefusalCode::NotLeader { leader: Some(Box::new(member())) };
    let mut body = json!(refusal);
    assert_eq!(body["leader"], json!(member()));
    assert_eq!(code_of(body.clone()), expected);
    body.as_object_mut().unwrap().remove("code");
    assert_eq!(code_of(body), expected);
    assert_eq!(json!(not_leader(None)).get("leader"), Some(&Value::Null));
}

#[test]
fn the_messages_of_old_drivers_get_codes() {
    for (kind, message, expected) in [
        ("unavailable", "the driver has stopped", RefusalCode::DriverStopped),
        ("invalid", "no such API route", RefusalCode::NoRoute),
        ("invalid", "there is no such call", RefusalCode::NoRoute),
        ("invalid", "not the leader of anything", RefusalCode::Other),
        ("forbidden", "a guardrail forbids it", RefusalCode::Other),
    ] {
        assert_eq!(code_of(without_code(kind, message)), expected, "{message}");
    }
}

#[test]
fn the_message_is_not_read_if_there_is_a_code() {
    for code in ["other", "from-a-later-release"] {
        let mut body = without_code("unavailable", "the driver has stopped");
        body["code"] = json!(code);
        assert_eq!(code_of(body), RefusalCode::Other, "{code}");
    }
}

#[test]
fn a_hazard_is_its_own_code_and_names_its_override() {
    for hazard in Hazard::ALL {
        let advice = vec!["[volume.data]".to_owned()];
        let refusal = Refusal::hazard(hazard, "it would do harm", advice.clone(), "add the lines");
        let body = json!(refusal);
        assert_eq!((&body["code"], &body["advice"]), (&json!(hazard.code()), &json!(advice)));
        assert!(body["hint"].as_str().unwrap().ends_with(&format!("`--allow {hazard}`")));
        assert_eq!(serde_json::from_value::<Refusal>(body).unwrap(), refusal);
    }
}
