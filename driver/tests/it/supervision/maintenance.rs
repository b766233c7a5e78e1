//! Maintenance windows, with a clock that the tests move.

use std::{
    fs,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use driver::{
    ConfigWatch, Consent, Content, Load, Options, StartMode, start, system_clock,
    view::{Change, Edit, FleetEdit, Refusal, RefusalKind},
};
use reconciler_core::{
    desired::{ClusterShape, Disruption, Maintenance, RunSettings, Window},
    effect::CommandKind,
    reconcile::WaitCode,
    time::{Millis, Timestamp},
};

use crate::support::{
    test_env::{Run, TestEnv, counts, eventually, source},
    updates::{update_env, with_command},
};

const HOUR: u64 = 3_600_000;

/// `shape` with a window of an hour that opens every day at `at`.
fn daily(shape: ClusterShape, zone: &str, at: (u8, u8)) -> ClusterShape {
    let (mut window, mut maintenance) = (Window::default(), Maintenance::default());
    (window.days, window.at) = ((0..7).collect(), at);
    (window.length, window.allow) = (Millis::new(HOUR), Disruption::ALL.into());
    (maintenance.timezone, maintenance.windows) = (zone.to_owned(), vec![window]);
    let mut settings = RunSettings::default();
    settings.maintenance = Some(maintenance);
    shape.with_run_settings(settings)
}

/// The time of day in UTC that was `hours` ahead about ten minutes ago.
fn in_hours(hours: u64) -> (u8, u8) {
    let minute = (system_clock()().as_millis() + hours * HOUR) / 60_000 - 10;
    ((minute / 60 % 24).try_into().unwrap(), (minute % 60).try_into().unwrap())
}

fn file(shape: ClusterShape, digest: &str) -> Edit {
    Edit::File { shape: Box::new(shape), digest: digest.to_owned() }
}

fn apply(run: &Run, change: impl Into<Change>, reason: Option<&str>) -> Result<(), Refusal> {
    let mut change = change.into();
    change.override_maintenance = reason.map(str::to_owned);
    let plan = run.block(run.handle.plan_change(change.clone()))?;
    let consent = Consent::since(plan.hash, plan.base);
    run.block(run.handle.accept_change(change, consent, source())).map(drop)
}

fn kinds(run: &Run, edit: &Edit) -> Option<String> {
    run.plan(edit).unwrap().outside_window().map(|it| Disruption::list(&it.kinds))
}

fn events(env: &TestEnv, run: &Run) -> Vec<String> {
    env.world.assert_invariants();
    let all = run.view().events.into_iter().filter(|event| event.kind == "maintenance");
    all.flat_map(|event| vec![event.text; event.count.try_into().unwrap()]).collect()
}

#[test]
fn commands_need_a_window_or_an_override() {
    let env = TestEnv::new(4);
    let (run, at) = (env.drive(StartMode::Driving), in_hours(6));
    run.edit(&file(daily(env.shape(&[("web", 2)]), "UTC", at), "closed"));
    run.converged();
    let web = || vec!["web".to_owned()];
    let rolling = vec![Edit::ROLLING.to_owned(), "web".to_owned()];
    let cases = [
        (counts(&[("web", 1)]), "remove"),
        (Edit::Down, "remove"),
        (Edit::Stop { subjects: web() }, "stop"),
        (Edit::Restart { subjects: web() }, "restart"),
        (Edit::Restart { subjects: rolling }, "restart"),
        // This file also has no windows.
        (with_command(&env, "other"), "update"),
    ];
    for (edit, kind) in cases {
        assert_eq!(kinds(&run, &edit).as_deref(), Some(kind));
        assert_eq!(apply(&run, edit, None).unwrap_err().kind, RefusalKind::Forbidden);
    }
    apply(&run, counts(&[("web", 3)]), None).unwrap();
    run.converged();
    assert_eq!(apply(&run, Edit::Down, Some(" ")).unwrap_err().kind, RefusalKind::Invalid);
    apply(&run, counts(&[("web", 2)]), Some("too expensive")).unwrap();
    run.converged();
    let overridden = "overridden by an operator after change 2 (remove): too expensive";
    assert_eq!(events(&env, &run), [overridden]);

    let starts = env.world.with(|state| state.count(CommandKind::StartBootstrap));
    env.world.exit("web-0", 1);
    env.world.until("the repair", |state| state.count(CommandKind::StartBootstrap) > starts);
    run.converged();

    // A wrong window is corrected in a change of its own.
    run.edit(&file(daily(env.shape(&[("web", 2)]), "UTC", in_hours(0)), "open"));
    apply(&run, Edit::Stop { subjects: web() }, None).unwrap();
    run.stop();
}

#[test]
fn both_edges_hold_on_the_day_that_the_clocks_skip_the_start() {
    let env = TestEnv::new(3);
    let run = env.drive(StartMode::Driving);
    run.edit(&file(daily(env.shape(&[("web", 3)]), "Europe/Berlin", (2, 30)), "berlin"));
    run.converged();
    run.stop();
    // 2100-03-28 at 03:30 CEST.
    let opens = 4_109_880_600_000;
    let now = Arc::new(AtomicU64::new(opens - 1));
    let time = Arc::clone(&now);
    let clock = Arc::new(move || Timestamp::from_millis(time.load(Ordering::SeqCst)));
    let run = env.drive_custom(|options| start(Options { clock, ..options }).unwrap());
    let refusal = |at, count| {
        now.store(at, Ordering::SeqCst);
        apply(&run, counts(&[("web", count)]), None).err().map(|refusal| refusal.message)
    };
    assert!(refusal(opens - 1, 2).unwrap().ends_with("until Sun 2100-03-28 03:30 CEST"));
    assert_eq!([refusal(opens, 2), refusal(opens + HOUR - 1, 1)], [None, None]);
    assert!(refusal(opens + HOUR, 0).unwrap().ends_with("until Mon 2100-03-29 02:30 CEST"));
    run.kill();
}

#[test]
fn an_update_outlasts_its_window_and_can_be_rolled_back() {
    for rolls_back in [false, true] {
        let env = update_env();
        let (run, at) = (env.drive(StartMode::Driving), in_hours(0));
        run.edit(&file(daily(env.shape(&[("web", 2)]), "UTC", at), "first"));
        run.converged();
        let first = run.view().groups[0].revision.clone();
        let Edit::File { shape, .. } = with_command(&env, "other") else { panic!("not a file") };
        env.world.block(CommandKind::CreateLease);
        run.edit(&file(daily(*shape, "UTC", at), "second"));
        env.world.until("the update began", |state| state.count(CommandKind::CreateLease) > 2);
        env.jump(Duration::from_hours(2));
        assert_eq!(kinds(&run, &Edit::Down).as_deref(), Some("remove"));
        assert_eq!(kinds(&run, &counts(&[("web", 3)])), None);
        if rolls_back {
            apply(&run, Edit::Rollback { groups: vec!["web".parse().unwrap()] }, None).unwrap();
        }
        env.world.open();
        run.converged();
        assert_eq!(run.view().groups[0].revision == first, rolls_back);
        assert!(events(&env, &run).is_empty());
        run.stop();
    }
}

#[test]
fn the_file_is_deferred_across_restarts_and_can_be_cancelled() {
    let mut env = TestEnv::new(3);
    let (path, at, providers) = (env.path("cluster.toml"), in_hours(6), env.providers());
    let shapes: Vec<_> = (0..4).map(|n| daily(env.shape(&[("web", n)]), "UTC", at)).collect();
    let watched = path.clone();
    let load: Load = Arc::new(move || {
        let digest = fs::read_to_string(&watched).map_err(|error| error.to_string())?;
        let shape = shapes[digest.trim().parse::<usize>().map_err(|it| it.to_string())?].clone();
        Ok(Content { shape, providers: providers.clone(), digest, auto: true })
    });
    env.follow = Some(ConfigWatch { path: path.clone(), load });
    let until_file = |run: &Run, text: &str| {
        run.until(text, |view| {
            view.file.iter().flat_map(|file| &file.problem).any(|problem| problem.contains(text))
        });
    };
    fs::write(&path, "3").unwrap();
    let run = env.drive(StartMode::Driving);
    run.until("it is up", |view| view.ready == 3);
    fs::write(&path, "2").unwrap();
    until_file(&run, "(remove) is deferred until");
    let wait = || {
        let latest = run.handle.published().borrow().clone();
        latest.maintenance(system_clock()()).and_then(|view| view.deferred?.wait)
    };
    assert_eq!(wait(), Some(WaitCode::MaintenanceWindow));
    apply(&run, FleetEdit::CancelDeferred, None).unwrap();
    eventually("nothing waits", || wait().is_none());
    run.stop();

    env.jump(Duration::from_hours(6));
    let run = env.drive(StartMode::Driving);
    run.converged();
    until_file(&run, "is cancelled");
    assert_eq!((run.view().want, kinds(&run, &Edit::Down)), (3, None));
    env.jump(Duration::from_hours(2));
    fs::write(&path, "2\n").unwrap();
    until_file(&run, "is deferred until");
    run.stop();

    let run = env.drive(StartMode::Driving);
    run.converged();
    assert_eq!(run.view().want, 3);
    env.jump(Duration::from_hours(22));
    run.until("the window has opened", |view| view.want == 2);
    run.converged();
    assert_eq!(run.view().file.unwrap().problem, None);
    let events = events(&env, &run);
    let deferrals = events.iter().filter(|text| text.starts_with("deferred")).count();
    assert_eq!((deferrals, events.len()), (2, 3), "{events:?}");
    run.stop();
}
