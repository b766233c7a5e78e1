//! Leases of release 0.1 record no backend. A backend is accepted for them once it shows one of them.

use std::{collections::BTreeMap, fs, sync::Arc, time::Duration};

use checkpoint::{
    local::{paths::StatePaths, this_machine},
    model::owner::OwnerClaim,
    sqlite::Journal,
    store::OpenError,
};
use driver::{
    Backends, Options, StartMode, StopReason, StoreWake,
    config::{self, ProviderRegistry},
    start_on, system_clock,
};
use executor::{
    plugin::{ProviderEnv, ProviderFactory},
    provider::exec::ExecFactory,
    secret::Secrets,
};

use super::account::{Account, DOWN, UP, file};
use crate::support::world::World;

/// A journal and providers that record no backend, as in release 0.1.
fn unguarded(options: &Options, wake: StoreWake) -> Result<Backends, OpenError> {
    let claim = OwnerClaim {
        run: options.uuid,
        name: options.run.clone(),
        pid: std::process::id(),
        started: (options.clock)(),
        host: "test".to_owned(),
        machine: this_machine(),
    };
    let (journal, recovered) = Journal::open(options.paths.dir(), &claim, wake)?;
    let mut providers = BTreeMap::new();
    for (name, decl) in &options.providers {
        let (state_dir, base_dir) = (options.paths.provider(name), options.base_dir.clone());
        let place = ProviderEnv { state_dir, base_dir, secrets: Secrets::default() };
        providers.insert(name.clone(), ExecFactory.build(&decl.options, &place).unwrap());
    }
    Ok(Backends { fence: journal.fence_reader(), store: Box::new(journal), recovered, providers })
}

/// Two nodes in the account `first`, whose leases record no backend.
fn old_fleet() -> (World, Account) {
    let world = World::new(&file("first", "web"));
    let first = Account::new(&world, "first");
    let registry = ProviderRegistry::new([Arc::new(ExecFactory) as Arc<dyn ProviderFactory>]);
    let loaded = config::load(&world.file(), &registry).unwrap();
    let options = Options {
        paths: StatePaths::new(world.state()),
        run: loaded.shape.run.clone(),
        uuid: loaded.shape.uuid,
        providers: loaded.providers,
        catalogue: registry,
        base_dir: world.dir().to_owned(),
        secrets: Secrets::default(),
        parallelism: loaded.parallelism,
        pace: Duration::ZERO,
        agents: None,
        follow: None,
        begin: StartMode::Driving,
        clock: system_clock(),
    };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _entered = runtime.enter();
    let driver = start_on(options, unguarded).unwrap();
    let (handle, running) = (driver.handle(), runtime.spawn(driver.run()));
    world.expect(0, &UP);
    handle.stop(StopReason::Done);
    runtime.block_on(running).unwrap().unwrap();
    (world, first)
}

#[test]
fn old_leases_are_adopted_by_the_backend_that_has_them() {
    let (world, first) = old_fleet();
    let _second = Account::new(&world, "second");
    let process = "[provider.cloud]\nkind = \"process\"\n".to_owned();
    for elsewhere in [file("second", "web"), process + &crate::support::world::servers("local", 0)]
    {
        world.write(&elsewhere);
        assert!(world.expect(71, &DOWN).err.contains("recorded no backend"));
    }
    world.write(&file("first", "web"));
    world.expect(0, &UP);
    assert_eq!(first.requests("create-lease").len(), 2, "no node was replaced");
    world.write(&file("second", "web"));
    assert!(world.expect(71, &DOWN).err.contains("2 leases on program"), "it is recorded now");
}

#[test]
fn old_leases_that_are_all_gone_can_be_given_up() {
    let (world, first) = old_fleet();
    first.machines().iter().for_each(|machine| fs::remove_file(machine).unwrap());
    let refused = world.expect(71, &["driver", "FILE"]);
    assert_eq!(world.paste(refused.next().split('`').nth(1).unwrap()).code, 0);
    world.expect(0, &DOWN);
}
