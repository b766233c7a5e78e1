//! Checks that an embedding program adds.

use std::{future::ready, sync::Arc};

use driver::view::{Edit, RefusalKind};
use executor::plugin::{BoxFuture, Preflight, Provider};
use reconciler_core::{
    desired::{ClusterShape, RunNodeGroupSpec, RunSettings},
    effect::{Certainty, CommandKind, EffectFailure, FailureClass, Intent},
};

use crate::support::test_env::TestEnv;

/// Allows one repository, and no node in the slot `web-1`.
struct Picky;

impl Preflight for Picky {
    fn name(&self) -> &'static str {
        "picky"
    }

    fn check<'a>(
        &'a self,
        intent: &'a Intent,
        _provider: &'a dyn Provider,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let (certainty, class) = (Certainty::Definite, FailureClass::Invalid);
        let refusal = EffectFailure { certainty, class, message: "not there".into() };
        Box::pin(ready(if intent.slot.index == 1 { Err(refusal) } else { Ok(()) }))
    }

    fn check_image<'a>(&'a self, image: &'a str) -> BoxFuture<'a, Option<Result<String, String>>> {
        let is_ours = image.starts_with("ours@");
        Box::pin(ready(Some(if is_ours { Ok("ours".into()) } else { Err("theirs".into()) })))
    }
}

/// Two nodes that name `image` as `vast.image`, under a policy that needs no cosign.
fn file(env: &TestEnv, image: &str) -> Edit {
    let plain = env.shape(&[("web", 2)]);
    let web = plain.groups().next().unwrap();
    let table = [("image".to_owned(), format!("\"{image}\""))];
    let spec = (*web.spec).clone().with_provider_settings("vast", table);
    let groups = [RunNodeGroupSpec::new(web.group.clone(), 2, spec, (*web.policy).clone())];
    let shape = ClusterShape::new(plain.run.clone(), plain.uuid, plain.generation, groups).unwrap();
    let mut settings = RunSettings::default();
    settings.supply.digests_only = true;
    Edit::File { shape: Box::new(shape.with_run_settings(settings)), digest: image.to_owned() }
}

#[test]
fn an_added_check_refuses_images_and_effects() {
    let env = TestEnv::new(2);
    let run = env.drive_with(|driver| driver.with_preflight(Arc::new(Picky)));
    for (image, why) in [("other@sha256:ab", "theirs"), ("ours:1", "allows no tag")] {
        let refusal = run.plan(&file(&env, image)).unwrap_err();
        assert!(
            refusal.kind == RefusalKind::Forbidden && refusal.message.contains(why),
            "{refusal:?}"
        );
    }
    run.edit(&file(&env, "ours@sha256:ab"));
    env.world.until("web-0 runs", |world| world.running() == ["web-0"]);
    run.until("web-1 is held", |view| view.nodes.iter().any(|node| node.hold.is_some()));
    assert_eq!(env.world.with(|world| world.count(CommandKind::CreateLease)), 1);
}
