//! Short scripts: one for each seeded defect, and one for each fault that the simulator has found.

#![cfg(test)]

use driver_sim::{Script, play};
use serde_json::{Value, json};

/// A script with one group, `web`. `group` overrides its keys, and each step is a time in seconds
/// with an input or an action.
pub(crate) fn script(group: &Value, setup: &Value, steps: &Value) -> Script {
    let mut web =
        json!({"name": "web", "count": 1, "provider": "strict", "kind": "service", "surge": 0});
    web.as_object_mut().unwrap().extend(group.as_object().unwrap().clone());
    let mut lines = vec![json!({"story": 1, "seed": 1, "groups": [web]}), json!({"setup": setup})];
    for step in steps.as_array().unwrap() {
        let (at, what) = (step[0].as_u64().unwrap() * 1_000, &step[1]);
        let is_input = serde_json::from_value::<driver_sim::Input>(what.clone()).is_ok();
        lines.push(if is_input {
            json!({"at": at, "input": what})
        } else {
            json!({"action": [at, what]})
        });
    }
    let lines: Vec<_> = lines.iter().map(Value::to_string).collect();
    Script::read(&lines.join("\n")).unwrap()
}

/// Asserts that a script violates the invariant of `defect` with it, and none without it.
#[track_caller]
pub(crate) fn assert_found(defect: &str, script: Script) {
    assert_all_found(&[defect], script);
}

/// Like [`assert_found`], for each of `defects`.
#[track_caller]
pub(crate) fn assert_all_found(defects: &[&str], mut script: Script) {
    let outcome = play(&script);
    assert_eq!(outcome.broken, None, "without {defects:?}:\n{}", outcome.trace);
    let mut missed = Vec::new();
    for name in defects {
        let defect: driver_sim::Defect = serde_json::from_value(json!(name)).unwrap();
        script.defect = Some(defect);
        let outcome = play(&script);
        if outcome.broken.is_none_or(|broken| broken.law != defect.invariant()) {
            missed.push(format!("{} misses {name}:\n{}", defect.invariant(), outcome.trace));
        }
    }
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

pub(crate) fn crash() -> Value {
    json!({"crash": ["now", 1000]})
}

#[test]
fn defects_of_placement_are_found() {
    let (one, three) = (json!({"provider": "own"}), json!({"provider": "own", "count": 3}));
    let hosts = json!({"host-nodes": 2});
    let steps = json!([[10, {"scale": ["web", 7]}]]);
    assert_found("capacity-dropped", script(&one, &hosts, &steps));
    let east = json!({"host-nodes": 2, "east": ["web"]});
    assert_found("labels-mixed-up", script(&three, &east, &json!([])));
    let steps =
        json!([[10, {"command": {"cordon": "b"}}], [15, crash()], [20, {"scale": ["web", 3]}]]);
    assert_found("marks-forgotten", script(&one, &hosts, &steps));
    let steps = json!([[10, {"command": {"drain": "a"}}]]);
    assert_found("drain-is-cordon", script(&three, &hosts, &steps));
}

#[test]
fn a_fixed_port_is_on_each_host_once() {
    let (two, setup) =
        (json!({"provider": "own", "count": 2}), json!({"host-nodes": 4, "fixed-port": ["web"]}));
    let steps = json!([
        [10, {"command": {"drain": "a"}}], [11, crash()], [30, {"scale": ["web", 3]}],
        [40, {"command": {"uncordon": "a"}}], [50, {"scale": ["web", 3]}],
        [60, {"revise": ["web", 1]}], [120, {"scale": ["web", 4]}]
    ]);
    let trace = play(&script(&two, &setup, &steps)).trace;
    for words in ["own/b has another node on port 8080", "confirmed: Scale"] {
        assert!(trace.contains(words), "{words}:\n{trace}");
    }
    assert_found("port-ignored", script(&two, &setup, &steps));
}

#[test]
fn a_default_surge_spares_the_nodes_with_files() {
    let (group, setup) = (json!({"count": 4, "surge": 1}), json!({"keeps-files": "web"}));
    let steps = json!([[20, {"revise": ["web", 1]}], [22, crash()]]);
    assert_found("files-ignored", script(&group, &setup, &steps));
}

#[test]
fn a_node_stays_with_its_files() {
    let group = json!({"provider": "own", "count": 2});
    let setup = json!({"keeps-files": "web", "host-nodes": 2, "replace-after": 20});
    let outage = json!([[20, {"host-down": "b"}], [120, {"host-up": "b"}]]);
    for steps in [outage, json!([[20, {"command": {"drain": "b"}}]])] {
        assert_found("files-unreported", script(&group, &setup, &steps));
    }
    let outcome =
        play(&script(&group, &setup, &json!([[20, {"command": {"migrate": ["web", "strict"]}}]])));
    assert!(outcome.trace.contains("slot data"), "{}", outcome.trace);
}

#[test]
fn an_update_that_cannot_surge_past_an_orphan_waits_instead_of_failing() {
    let setup = json!({"keeps-files": "web", "autoscale": ["web", 6]});
    let steps =
        json!([[15, {"foreign": ["web", 1]}], [175, {"revise": ["web", 3]}], [180, {"load": 6}]]);
    let outcome = play(&script(&json!({"count": 2, "surge": 1}), &setup, &steps));
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert!(outcome.trace.contains("an operator removes foreign-web-1"), "{}", outcome.trace);
    assert!(!outcome.trace.contains("restored-health"), "{}", outcome.trace);
}

#[test]
fn defects_that_duplicate_a_node_are_found() {
    let steps = json!([[10, {"host-down": "a"}], [11, {"command": {"cordon": "a"}}], [150, {"host-up": "a"}]]);
    let hosts = json!({"host-nodes": 2});
    assert_found("outage-is-absence", script(&json!({"provider": "own"}), &hosts, &steps));
    let steps = json!([[20, {"scale": ["web", 2]}]]);
    assert_found("access-ignored", script(&json!({}), &json!({"writer": "web"}), &steps));
}

#[test]
fn defects_of_limits_are_found() {
    let rented = json!({"provider": "rented"});
    let steps = json!([[20, {"scale": ["web", 2]}], [40, {"scale": ["web", 3]}]]);
    assert_found("price-understated", script(&rented, &json!({"max-per-hour": 72}), &steps));
    let steps = json!([[30, crash()], [120, {"scale": ["web", 0]}]]);
    assert_found("spend-forgotten", script(&rented, &json!({"max-total": 1}), &steps));
    assert_found("ttl-forgotten", script(&rented, &json!({"ttl": ["web", 60]}), &steps));
    let exit = json!({"exit": ["web-0", 1]});
    let steps = json!([[10, exit], [20, crash()], [30, exit]]);
    let budget = json!({"restart-budget": [1, 60]});
    assert_found("restarts-forgotten", script(&json!({}), &budget, &steps));
}

#[test]
fn job_that_always_fails_late_uses_up_its_attempts() {
    let exit = json!({"exit": ["web-0", 1]});
    let steps =
        json!([[30, exit], [60, exit], [80, crash()], [90, {"vanish": "web-0"}], [200, exit]]);
    let script = script(&json!({"kind": "job"}), &json!({}), &steps);
    let trace = play(&script).trace;
    assert!(trace.contains("restart.crash-loop"), "{trace}");
    assert_found("attempts-forgotten", script);
}

#[test]
fn defects_of_autoscaling_are_found() {
    let loads = [Some(9), Some(0), None, Some(0)].into_iter().flat_map(|load| [load; 5]);
    let mut steps: Vec<_> =
        (2..).zip(loads).map(|(nth, load)| json!([nth * 5, {"load": load}])).collect();
    steps.push(json!([47, crash()]));
    let setup = json!({"autoscale": ["web", 4], "max-per-hour": 108});
    let script = script(&json!({"provider": "rented"}), &setup, &json!(steps));
    let trace = play(&script).trace;
    for words in ["count 1 -> 3 for a load of 9 at 1 per node; budget", "count 3 -> 0"] {
        assert!(trace.contains(words), "{words}:\n{trace}");
    }
    assert_all_found(&["missing-is-zero", "delay-skipped"], script);
}

#[test]
fn defects_of_jobs_are_found() {
    let steps =
        json!([[30, {"exit": ["train-1", 1]}], [46, crash()], [200, {"vanish": "train-0"}]]);
    for provider in ["rented", "strict"] {
        let script = script(&json!({}), &json!({"training": [provider, 3]}), &steps);
        assert_all_found(&["together-ignored", "fetch-faked"], script);
    }
}

#[test]
fn a_rented_job_without_outputs_is_fetched_from_and_released() {
    let setup = json!({"training": ["rented", 1], "minimal-job": true});
    let steps = json!([[30, {"exit": ["train-0", 0]}]]);
    assert_all_found(&["data-undeclared", "fetch-faked"], script(&json!({}), &setup, &steps));
}

#[test]
fn a_rented_job_is_fetched_from_before_it_migrates() {
    let job = json!({"kind": "job", "provider": "rented"});
    let steps = json!([[30, {"command": {"migrate": ["web", "strict"]}}]]);
    let outcome = play(&script(&job, &json!({"stop-after": 120}), &steps));
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert!(outcome.trace.contains("web-0: fetched and verified"), "{}", outcome.trace);
}

#[test]
fn a_job_outlives_its_machine_but_not_its_own_crash() {
    let setup = json!({"training": ["rented", 1], "minimal-job": true});
    let steps =
        json!([[30, {"vanish": "train-0"}], [150, {"exit": ["train-0", 1]}], [170, crash()]]);
    assert_found("job-retried", script(&json!({}), &setup, &steps));
}

#[test]
fn the_writer_of_a_volume_has_a_minute_to_stop() {
    let steps = json!([[20, {"revise": ["web", 1]}]]);
    assert_found("grace-shortened", script(&json!({}), &json!({"writer": "web"}), &steps));
}

#[test]
fn defects_of_trials_are_found() {
    let setup = json!({"training": ["rented", 2], "at-once": 1, "stop-after": 60});
    let steps = json!([[30, {"exit": ["train-0", 0]}], [60, {"revise": ["train", 1]}]]);
    let defects = [
        "at-once-ignored",
        "giver-unwritten",
        "last-fetch-faked",
        "runs-mixed-up",
        "machine-leaked",
    ];
    assert_all_found(&defects, script(&json!({}), &setup, &steps));
}

#[test]
fn ranks_get_shared_files_only_after_all_were_fetched_from() {
    let steps =
        json!([[30, {"vanish": "train-1"}], [90, {"exit": ["train-0", 1]}], [120, "blind-look"]]);
    assert_found("shared-ignored", script(&json!({}), &json!({"training": ["rented", 3]}), &steps));
}

#[test]
fn a_leaked_one_off_node_is_found() {
    let steps = json!([[10, {"command": {"one-off": "web"}}], [20, {"command": "interrupt"}]]);
    assert_found("one-off-leaked", script(&json!({}), &json!({}), &steps));
}

#[test]
fn trials_take_turns_within_a_budget_for_two() {
    let exit = |index: u32, code: u32| json!({"exit": [format!("train-{index}"), code]});
    let steps = json!([
        [30, exit(1, 0)],
        [31, crash()],
        [70, exit(0, 1)],
        [110, exit(2, 0)],
        [170, exit(3, 0)]
    ]);
    for provider in ["rented", "strict"] {
        let setup = json!({"training": [provider, 5], "at-once": 2, "max-per-hour": 72});
        let outcome = play(&script(&json!({}), &setup, &steps));
        assert_eq!(outcome.broken, None, "{}", outcome.trace);
        assert!(outcome.trace.contains("train-4"), "{}", outcome.trace);
    }
}

#[test]
fn only_gpus_that_are_read_as_idle_for_the_whole_limit_fail_a_job() {
    let idle = |is_idle: Value| json!({"gpus-idle": is_idle});
    let setup = json!({"training": ["rented", 1], "idle-limit": 10});
    let brief = json!([[20, idle(true.into())], [27, idle(false.into())], [30, idle(Value::Null)]]);
    for (steps, fails) in
        [(brief, false), (json!([[20, idle(true.into())], [40, idle(false.into())]]), true)]
    {
        let outcome = play(&script(&json!({}), &setup, &steps));
        assert_eq!(outcome.broken, None, "{}", outcome.trace);
        assert_eq!(outcome.trace.contains("idle_limit of"), fails, "{}", outcome.trace);
    }
}

#[test]
fn a_wait_for_a_limit_that_is_not_reached_does_not_converge() {
    let two = json!({"provider": "rented", "count": 2});
    let steps = json!([[20, {"vanish": "web-0"}]]);
    assert_found("price-overstated", script(&two, &json!({"max-per-hour": 72}), &steps));
}

#[test]
fn an_earlier_count_does_not_excuse_a_lease_too_many() {
    let steps = json!([[20, {"scale": ["web", 1]}], [40, {"vanish": "web-0"}]]);
    assert_found("lease-leaked", script(&json!({"count": 2}), &json!({}), &steps));
}

#[test]
fn defects_of_machines_are_found() {
    let rented = json!({"provider": "rented"});
    let away = json!([[50, {"crash": ["now", 200_000]}], [300, "blind-look"]]);
    let setup = json!({"stop-after": 60, "ttl": ["web", 100]});
    assert_found("deadline-dropped", script(&rented, &setup, &away));
    let setup = json!({"stop-after": 60, "training": ["rented", 1], "ttl": ["train", 100]});
    assert_found("disk-not-kept", script(&json!({}), &setup, &away));

    let setup = json!({"stop-after": 60, "training": ["rented", 1]});
    let steps = json!([
        [30, {"machines-fail": ["transfer", 200_000]}], [31, {"exit": ["train-0", 0]}], [200, "blind-look"]
    ]);
    assert_found("stop-faked", script(&json!({}), &setup, &steps));
    let steps = json!([[50, {"crash": ["now", 100_000]}], [51, {"exit": ["web-0", 1]}]]);
    assert_found("stop-unreported", script(&rented, &json!({"stop-after": 60}), &steps));
}

#[test]
fn defects_of_changes_are_found() {
    let (plain, supply) = (json!({}), json!({"supply": true}));
    let steps = json!([[90, {"revise": ["web", 1]}], [100, crash()]]);
    assert_found("window-misread", script(&plain, &json!({"window": [0, 1]}), &steps));
    let steps = json!([[5, {"revoke": 1}], [10, {"revise": ["web", 1]}], [30, {"approve": 1}]]);
    assert_found("verdict-ignored", script(&plain, &supply, &steps));
    let steps = json!([[10, {"revise": ["web", 1]}], [30, {"revoke": 0}], [31, {"revise": ["web", 0]}], [50, {"approve": 0}]]);
    assert_found("verdict-cached", script(&plain, &supply, &steps));
    let steps = json!([[10, {"command": {"migrate": ["web", "rented"]}}]]);
    assert_found("start-faked", script(&plain, &plain, &steps));
    assert_found("destroy-faked", script(&plain, &plain, &steps));
    assert_found("standby-behind", script(&plain, &plain, &json!([[10, {"exit": ["web-0", 1]}]])));
}

#[test]
fn defects_of_traffic_are_found() {
    let steps = json!([[20, {"ill": ["web-0", 9000]}], [40, {"scale": ["web", 0]}]]);
    assert_found("probe-faked", script(&json!({"probed": true}), &json!({}), &steps));
    let steps = json!([[15, {"scale": ["web", 2]}], [16, {"stop": "web"}]]);
    assert_found("table-delayed", script(&json!({}), &json!({}), &steps));
    let steps = json!([[40, crash()], [40, {"ill": ["web-0", 9000]}], [60, {"scale": ["web", 0]}]]);
    assert_found("checks-ignored", script(&json!({"probed": true}), &json!({}), &steps));
}

/// The slots that waited for a permit of `rented` also counted as waiting for one of `strict`, where
/// their old nodes were. That had permits left, so one pass followed another without a pause.
#[test]
fn surge_that_waits_for_another_provider_does_not_spin() {
    let steps = json!([[20, {"command": {"migrate": ["web", "rented"]}}]]);
    let outcome = play(&script(&json!({"count": 5, "surge": 5}), &json!({}), &steps));
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert!(outcome.trace.contains("is committed"), "{}", outcome.trace);
}

/// The migration was committed at once. Every later scale-up was refused, and so was `budget clear`
/// if the group had expired.
#[test]
fn empty_group_does_not_migrate_to_a_provider_without_its_labels() {
    let steps =
        json!([[5, {"command": {"migrate": ["web", "rented"]}}], [10, {"scale": ["web", 1]}]]);
    let setup = json!({"host-nodes": 1, "east": ["web"]});
    let outcome = play(&script(&json!({"count": 0, "provider": "own"}), &setup, &steps));
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert!(outcome.trace.contains("confirmed: Scale"), "{}", outcome.trace);
}

/// The nodes went to `own`, and the migration to `rented` was reported as committed.
#[test]
fn migrated_group_does_not_migrate_to_a_later_provider_of_its_list() {
    let migrate = |to| json!({"command": {"migrate": ["web", to]}});
    let steps = json!([[10, migrate("strict")], [30, migrate("rented")], [50, migrate("own")]]);
    let setup = json!({"host-nodes": 1, "overflow": ["web"]});
    let outcome = play(&script(&json!({"provider": "own"}), &setup, &steps));
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert!(outcome.trace.contains("provider own is committed"), "{}", outcome.trace);
}

/// The next driver found the workload exited, and restarted it as if it had never started.
#[test]
fn workload_that_exits_before_its_start_is_confirmed_waits_for_the_restart_budget() {
    let exit = |slot| json!({"exit": [slot, 1]});
    let (scale, crash) = (json!({"scale": ["web", 2]}), json!({"crash": ["after-effect", 2000]}));
    let steps = json!([[10, exit("web-0")], [20, scale], [21, crash], [22, exit("web-1")]]);
    let outcome = play(&script(&json!({}), &json!({"restart-budget": [1, 60]}), &steps));
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    let is_unconfirmed = "web-1: the outcome of starting the workload is unknown";
    assert!(outcome.trace.contains(is_unconfirmed), "{}", outcome.trace);
}

#[test]
fn a_one_off_node_borrows_a_volume_and_does_not_outlast_its_client_or_driver() {
    for end in [json!({"command": "interrupt"}), crash()] {
        let steps = json!([
            [10, {"stop": "web"}], [20, {"command": {"one-off": "web"}}], [30, {"start": "web"}], [60, end]
        ]);
        let outcome = play(&script(&json!({}), &json!({"writer": "web"}), &steps));
        assert_eq!(outcome.broken, None, "{}", outcome.trace);
        assert!(outcome.trace.contains("web-run-0: handed-off -> dormant"), "{}", outcome.trace);
    }
}

#[test]
fn defects_of_releases_are_found() {
    let steps = json!([
        [20, {"revise": ["web", 1]}], [40, {"revise": ["web", 2]}], [60, crash()], [70, {"command": {"restore": 2}}],
        [100, {"revise": ["web", 3]}]
    ]);
    for defect in ["releases-forgotten", "kept-mixed-up"] {
        assert_found(defect, script(&json!({}), &json!({}), &steps));
    }
}

#[test]
fn defects_of_schedules_are_found() {
    let (plain, setup) = (json!({}), json!({"schedule": {"every": 20}}));
    let steps = json!([[25, {"exit": ["cron-0", 0]}], [30, crash()]]);
    assert_found("firing-forgotten", script(&plain, &setup, &steps));
    let steps = json!([[25, {"revise": ["cron", 1]}], [30, {"exit": ["cron-0", 0]}]]);
    assert_found("revision-unwritten", script(&plain, &setup, &steps));
    assert_found("run-forgotten", script(&plain, &setup, &json!([[30, crash()]])));
    let steps = json!([[25, {"exit": ["cron-0", 1]}], [30, {"crash": ["now", 55_000]}]]);
    assert_found("missed-firing-dropped", script(&plain, &setup, &steps));
}

/// Steps in which the job `web` and the scheduled job get new code, and `web` then fails for good.
fn failed_migration(then: &Value) -> Script {
    let mut steps = json!([[5, {"exit": ["web-0", 0]}], [8, {"revise": ["web", 1]}], [9, {"revise": ["cron", 1]}]]);
    let all = steps.as_array_mut().unwrap();
    all.extend((10..40).map(|at| json!([at, {"exit": ["web-0", 1]}])));
    all.extend(then.as_array().unwrap().clone());
    script(&json!({"kind": "job"}), &json!({"schedule": {"every": 20, "waits": true}}), &steps)
}

#[test]
fn a_run_that_waited_for_a_fix_starts_with_it() {
    let fix = json!([[50, {"revise": ["cron", 2]}], [51, {"revise": ["web", 2]}], [60, {"exit": ["web-0", 0]}]]);
    let outcome = play(&failed_migration(&fix));
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert!(outcome.trace.contains("restart.crash-loop"), "{}", outcome.trace);
}

#[test]
fn a_rollback_lets_a_schedule_go_on_beside_a_failed_job() {
    let outcome =
        play(&failed_migration(&json!([[50, {"command": {"restore": 1}}], [55, crash()]])));
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert!(outcome.trace.contains("confirmed: Restore"), "{}", outcome.trace);
}

#[test]
fn clock_that_goes_back_repeats_no_firing() {
    let exit = json!({"exit": ["cron-0", 0]});
    let steps = json!([[25, exit], [45, exit], [50, {"clock": -45_000}], [60, crash()]]);
    let outcome = play(&script(&json!({}), &json!({"schedule": {"every": 20}}), &steps));
    assert_eq!(outcome.broken, None, "{}", outcome.trace);
    assert_eq!(
        outcome.trace.matches("starts for 1970-01-12T13:47:00").count(),
        1,
        "{}",
        outcome.trace
    );
}

#[test]
fn defects_of_cautious_updates_are_found() {
    let (three, steps) = (json!({"count": 3}), json!([[20, {"revise": ["web", 1]}]]));
    assert_found("trial-skipped", script(&three, &json!({}), &steps));
    assert_found("trial-skipped", script(&json!({"surge": 1}), &json!({}), &steps));
    assert_found("canary-ignored", script(&three, &json!({"canary": ["web", 1]}), &steps));
}

#[test]
fn repeated_trials_and_idle_machines_are_found() {
    let setup = json!({"stop-after": 60, "training": ["rented", 2], "at-once": 1});
    let steps = json!([
        [30, {"exit": ["train-0", 0]}], [60, {"exit": ["train-1", 0]}], [90, {"scale": ["train", 1]}],
        [100, crash()], [120, {"scale": ["train", 2]}]
    ]);
    assert_found("finished-forgotten", script(&json!({}), &setup, &steps));
    let steps = json!([[30, {"stop": "train-0"}], [300, {"start": "train-0"}]]);
    assert_found("stop-after-unreported", script(&json!({}), &setup, &steps));
    let mut only_destroys = script(&json!({}), &setup, &steps);
    only_destroys.setup.as_mut().unwrap().cannot_stop = true;
    assert_found("stop-after-unreported", only_destroys);
}
