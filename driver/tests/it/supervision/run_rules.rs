//! The driver carries out the core's decisions about the whole run, and shows them.

use std::{future::ready, sync::Arc, time::Duration};

use driver::view::{Edit, FactValue, FleetEdit, RefusalKind};
use executor::plugin::{BoxFuture, Preflight, Provider};
use reconciler_core::{
    desired::{NodeSpec, RunSettings, VerifyCommand},
    effect::{CommandKind, EffectFailure, Intent},
    hold::HoldCode,
    id::GroupId,
    reconcile::Wait,
    time::Millis,
};
use tokio::sync::watch;

use crate::support::test_env::{Run, TestEnv, eventually};

/// Gives every image the verdict in the channel, and waits while there is none.
struct Judge(watch::Receiver<Option<bool>>);

impl Preflight for Judge {
    fn name(&self) -> &'static str {
        "judge"
    }

    fn check<'a>(
        &'a self,
        _intent: &'a Intent,
        _provider: &'a dyn Provider,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(ready(Ok(())))
    }

    fn check_image<'a>(&'a self, _image: &'a str) -> BoxFuture<'a, Option<Result<String, String>>> {
        let mut verdicts = self.0.clone();
        Box::pin(async move {
            let is_allowed = *verdicts.wait_for(Option::is_some).await.ok()? == Some(true);
            Some(if is_allowed { Ok("trusted".into()) } else { Err("revoked".into()) })
        })
    }
}

fn web() -> GroupId {
    "web".parse().unwrap()
}

/// A file with two nodes in the group `web`, after `change` to its spec and the run's settings.
fn file(env: &TestEnv, change: impl FnOnce(&mut NodeSpec, &mut RunSettings)) -> Edit {
    let (plain, mut settings) = (env.shape(&[("web", 2)]), RunSettings::default());
    let mut spec = NodeSpec::clone(&plain.group(&web()).unwrap().spec);
    change(&mut spec, &mut settings);
    let digest = format!("{spec:?} {settings:?}");
    let shape = plain.with_specs([(web(), spec.into())]).with_run_settings(settings);
    Edit::File { shape: Box::new(shape), digest }
}

/// The text of the fact `name` in the explanation of `slot`.
fn fact(run: &Run, slot: &str, name: &str) -> Option<String> {
    let facts = run.handle.explain(slot).unwrap().remove(0).facts;
    let FactValue::Text(text) = facts.into_iter().find(|fact| fact.name == name)?.value else {
        return None;
    };
    Some(text)
}

#[test]
fn a_recovered_update_waits_for_its_check_and_is_held_if_that_fails() {
    let env = TestEnv::new(2);
    let (verdict, verdicts) = watch::channel(Some(true));
    let drive =
        || env.drive_with(|driver| driver.with_preflight(Arc::new(Judge(verdicts.clone()))));
    let with_image = |digest: &str| {
        file(&env, |spec, settings| {
            let table = [("image".to_owned(), format!("\"app@sha256:{digest}\""))];
            *spec = spec.clone().with_provider_settings("vast", table);
            settings.supply.digests_only = true;
        })
    };
    let run = drive();
    run.edit(&with_image("aa"));
    run.until("it is up", |view| view.ready == 2);
    env.world.block(CommandKind::CancelBootstrap);
    run.edit(&with_image("bb"));
    env.world.until("web-0 stops", |world| world.count(CommandKind::CancelBootstrap) == 1);
    run.kill();
    env.world.open();

    verdict.send_replace(None);
    let run = drive();
    let waits = format!("waiting for {}", Wait::SupplyCheck);
    run.until("web-1 waits", |view| {
        view.nodes.iter().filter(|node| node.reason == waits).count() == 2
    });
    assert!(fact(&run, "web-1", "supply check").unwrap().contains("once its images have passed"));

    verdict.send_replace(Some(false));
    run.until("the update is held", |view| {
        view.holds.iter().any(|hold| hold.code == HoldCode::UpdateStalled)
    });
    assert!(fact(&run, "web-1", "supply check").unwrap().starts_with("holds the update"));
    assert!(
        env.world.with(|world| world.calls_for(CommandKind::CancelBootstrap, "web-1")).is_empty()
    );

    verdict.send_replace(Some(true));
    eventually("the group is released", || {
        let release = |hash| run.block(run.handle.release("web".to_owned(), hash));
        release(None).and_then(|shown| release(Some(shown.hash))).is_ok_and(|done| done.released)
    });
    run.converged();
    assert_eq!(env.world.with(|world| world.count(CommandKind::CreateLease)), 4);
    assert_eq!(fact(&run, "web-1", "supply check"), None);
    run.stop();
}

#[test]
fn a_plan_says_that_a_shorter_ttl_destroys_the_nodes_at_once() {
    let env = TestEnv::new(2);
    let with_ttl = |hours: u64| {
        file(&env, |_, settings| {
            settings.budget.ttl = [(web(), Millis::from_secs(hours * 3_600))].into();
        })
    };
    let run = env.drive_with(|driver| driver);
    run.edit(&with_ttl(9));
    run.until("it is up", |view| view.ready == 2);
    env.jump(Duration::from_hours(2));
    let notes = |hours| run.plan(&with_ttl(hours)).unwrap().notes(&web());
    assert_eq!(notes(3), [""; 0]);
    assert_eq!(notes(1), ["It has reached its ttl, so a driver destroys its nodes at once."]);

    env.world.block(CommandKind::DestroyLease);
    run.edit(&with_ttl(1));
    run.until("it has expired", |view| view.want == 0);
    assert!(fact(&run, "web-0", "expiry").unwrap().contains("reached ttl"));
    env.world.open();
    run.until("the nodes are gone", |view| view.nodes.is_empty());
    run.stop();
}

#[test]
fn a_group_migrates_unless_a_verify_command_uses_its_data() {
    let mut env = TestEnv::new(3);
    env.provider_names.push("other");
    let verifying = |path: &str| {
        let argv = ["test", "-d", path].map(String::from).to_vec();
        file(&env, |spec, _| {
            spec.boot.verify = vec![VerifyCommand { argv, timeout: Millis::from_secs(5) }];
        })
    };
    let run = env.drive_with(|driver| driver);
    let migrate = |path| {
        run.edit(&verifying(path));
        run.converged();
        let change = FleetEdit::Migrate { group: web(), to: "other".parse().unwrap() };
        run.block(run.handle.plan_change(change.into()))
    };
    let notes = migrate("/srv").unwrap().notes(&web());
    let commit = "The migration is committed once the old nodes are gone.".to_owned();
    assert!(notes.contains(&commit), "{notes:?}");

    let refusal = migrate("{data}").unwrap_err();
    assert!(
        refusal.kind == RefusalKind::Forbidden && refusal.message.contains("slot data"),
        "{refusal:?}"
    );
    run.stop();
}
