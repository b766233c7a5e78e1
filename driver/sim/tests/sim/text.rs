//! The text format of scenarios.

use driver_sim::{Scenario, ScenarioError, Script, generate};

#[test]
fn a_scenario_round_trips_through_text() {
    for seed in 0..20 {
        let scenario = generate(seed);
        assert_eq!(Scenario::read(&scenario.write()).unwrap(), scenario);
        let script = Script::generate(seed);
        assert_eq!(Script::read(&script.write()).unwrap(), script);
    }
}

#[test]
fn an_invalid_line_is_reported_by_number() {
    let text = generate(1).write() + "{\"at\":1,\"input\":\"sleep\"}\n";
    let last = text.lines().count();
    let error = Scenario::read(&text).unwrap_err();
    assert!(matches!(error, ScenarioError::Line { line, .. } if line == last), "{error}");
    assert!(matches!(Scenario::read(" \n"), Err(ScenarioError::Empty)));
}
