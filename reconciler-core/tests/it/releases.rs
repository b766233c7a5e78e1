//! The history of releases, the targets of rollbacks, and the code that a reload keeps.

use std::{collections::BTreeMap, sync::Arc};

use reconciler_core::{
    desired::{ClusterShape, GateCondition, GroupKind, GroupSettings, JobSchedule, NodeSpec},
    hazard::Hazard,
    id::SessionId,
    observed::{ClusterState, NodeStage, StageName},
    release::{
        Course, Deploy, Kind, NoRollback, Outcome, Pending, Pointers, Refresh, Release,
        ReleaseNote, Rollback, Scope, Source, UNBUILT, VariablesEdit, after_deploy, after_file,
        course_of_rollback, going_back_together, jobs_released_with, newer_release, outcome,
        pointers, restore, results,
    },
    run_record::RunFact,
};

use crate::support::builders::{T0, gated, group, in_stage, node_spec, shape, stage, state};

/// The groups `migrate`, `web` and `worker`. The image of each is its version.
struct Run(ClusterShape, BTreeMap<u64, Outcome>);

fn declared(image: &str) -> ClusterShape {
    let after = [("migrate", GateCondition::Completed)];
    let groups = [
        ("migrate", 1, GroupKind::Job, &[][..]),
        ("web", 1, GroupKind::Service, &after),
        ("worker", 1, GroupKind::Service, &[]),
    ];
    gated(1, image, &groups).expect("a valid shape")
}

impl Run {
    fn new() -> Self {
        let first = declared("1");
        let mut run = Self(ClusterShape::empty(first.run.clone(), first.uuid), BTreeMap::new());
        run.commit(Kind::Deploy, &first);
        run
    }

    fn ready(&self) -> ClusterState {
        let slots = self.0.groups().map(|group| format!("{}-0", group.group));
        let mut ready = state(slots.map(|slot| {
            let mut dormant = stage(StageName::Dormant);
            if let NodeStage::Dormant { completed, .. } = &mut dormant {
                *completed = (slot == "migrate-0").then_some(T0);
            }
            let mut record = in_stage(&self.0, &slot, dormant);
            record.next_session = SessionId::new(2);
            record
        }));
        ready.fold_run_record(RunFact::Results(self.1.clone()));
        if let Some(results) = results(&ready, &self.0) {
            ready.fold_run_record(RunFact::Results(results));
        }
        ready
    }

    fn commit(&mut self, kind: Kind, target: &ClusterShape) {
        self.commit_in(&self.ready(), kind, target);
    }

    fn commit_in(&mut self, observed: &ClusterState, kind: Kind, target: &ClusterShape) {
        self.commit_as(observed, (kind, None), None, target);
    }

    fn commit_as(
        &mut self,
        observed: &ClusterState,
        (kind, rollback): (Kind, Option<&Rollback>),
        refresh: Option<Refresh>,
        target: &ClusterShape,
    ) {
        let note = &ReleaseNote::default();
        let deploy = Deploy {
            kind,
            at: T0,
            author: "op",
            note,
            refresh,
            rollback,
            reshapes: false,
            is_file: false,
            is_prepared: false,
            is_room_limited: false,
            is_reload: false,
            keys: &|_, _| Vec::new(),
        };
        let mut origin = self.0.origin().clone();
        let target = target.with_origin(origin.clone());
        let (releases, results) = after_deploy(observed, [&self.0, &target], &deploy);
        origin.releases = releases.expect("a release");
        self.1 = results;
        self.0 = target.with_origin(origin);
    }

    fn at(&self, names: &str, version: &str) -> ClusterShape {
        self.0.with_specs(names.split(' ').map(|name| (group(name), node_spec(version).into())))
    }

    fn deploy(&mut self, names: &str, version: &str) {
        self.commit(Kind::Deploy, &self.at(names, version));
    }

    fn set_variable(&mut self, name: &str) {
        let mut edit = VariablesEdit::default();
        edit.groups.entry(group("web")).or_default().env.insert(name.into(), Some("new".into()));
        let target = edit.applied_to(&self.0);
        self.commit_as(&self.ready(), (Kind::Deploy, None), Some(Refresh::Variables), &target);
    }

    fn rollback(&self, names: &str, to: Option<u64>) -> Result<Rollback, NoRollback> {
        let groups: Vec<_> = names.split_whitespace().map(group).collect();
        let course = course_of_rollback(&self.ready(), &self.0, Kind::Rollback, &groups, to)?;
        Ok(course.rollback().expect("a rollback").clone())
    }

    fn serving(&self) -> Option<u64> {
        pointers(&self.ready(), &self.0).serving
    }

    /// Returns the versions of all groups afterwards.
    fn roll_back(&mut self, names: &str, to: Option<u64>) -> Result<String, NoRollback> {
        let rollback = self.rollback(names, to)?;
        let target = restore(&self.ready(), [&self.0, &self.0], &rollback)?;
        self.commit_as(&self.ready(), (Kind::Rollback, Some(&rollback)), None, &target);
        Ok(self.0.groups().filter_map(|group| group.spec.shape.image.clone()).collect())
    }

    fn results(&self) -> String {
        let all = self.0.origin().releases.list.iter();
        let words =
            all.map(|release| outcome(release, &self.ready(), &self.0).text_for(release.kind));
        words.collect::<Vec<_>>().join(", ")
    }
}

#[test]
fn each_rollback_undoes_one_more_deploy_and_runs_no_job() {
    let mut run = Run::new();
    run.deploy("migrate web worker", "2");
    run.deploy("migrate web", "3");
    assert_eq!(run.rollback("", None).unwrap().jobs, [group("migrate")]);
    assert_eq!(run.roll_back("", None).unwrap(), "322");
    assert_eq!(run.results(), "deployed, deployed, rolled back, restored");
    assert_eq!(run.roll_back("", None).unwrap(), "311");
    assert_eq!(run.results(), "deployed, rolled back, rolled back, restored, restored");
    assert_eq!(run.roll_back("", None), Err(NoRollback::NoRelease));
    assert_eq!(run.roll_back("", Some(3)).unwrap(), "332");
    assert!(run.results().starts_with("deployed, rolled back, deployed,"), "{}", run.results());
}

#[test]
fn a_rollback_cannot_return_to_a_release_whose_migration_has_not_completed() {
    let mut run = Run::new();
    run.deploy("migrate web", "2");
    run.roll_back("", None).unwrap();
    assert!(run.rollback("", Some(2)).is_ok());

    let mut unmigrated = state([]);
    unmigrated.fold_run_record(RunFact::Results(run.1.clone()));
    let to = |number| course_of_rollback(&unmigrated, &run.0, Kind::Rollback, &[], Some(number));
    assert_eq!(to(2).err(), Some(NoRollback::Unmigrated(2, group("migrate"))));
    let to_first = to(1).unwrap();
    assert_eq!(to_first.rollback().unwrap().jobs, [group("migrate")], "the job does not run again");
}

#[test]
fn only_a_rollback_to_an_earlier_release_drops_what_waits_for_the_open_one() {
    let mut run = Run::new();
    run.deploy("web", "2");

    let mut origin = run.0.origin().clone();
    let (awaited, removed_groups) = ([group("web")].into(), [group("worker")].into());
    let pending = Pending { awaited, removed_groups, baseline: 1, ..Pending::default() };
    origin.releases.pending = Some(Arc::new(pending));
    let live = run.0.with_origin(origin);

    let to = |number| course_of_rollback(&run.ready(), &live, Kind::Rollback, &[], Some(number));
    assert!(matches!(to(1), Ok(Course::Return(rollback)) if rollback.scope == Scope::Everything));
    assert!(matches!(to(2), Ok(Course::Aside)));
}

#[test]
fn a_rollback_goes_by_the_whole_release_that_runs_afterwards() {
    let mut run = Run::new();
    run.deploy("web", "2");
    run.deploy("worker", "3");
    let expected = Pointers { serving: Some(3), rolling_out: None, previous: Some(2) };
    assert_eq!(pointers(&run.ready(), &run.0), expected);
    assert_eq!(run.roll_back("", None).unwrap(), "121");
    assert_eq!(run.serving(), Some(2));

    let before = run.ready();
    run.deploy("worker", "5");
    let expected = Pointers { serving: Some(2), rolling_out: Some(5), previous: Some(2) };
    assert_eq!(pointers(&before, &run.0), expected);
    run.commit_in(&before, Kind::AutomaticRollback, &run.at("worker", "1"));
    assert_eq!(run.serving(), Some(2));

    run.deploy("worker", "7");
    assert_eq!(run.roll_back("web", None).unwrap(), "117");
    assert_eq!(run.serving(), Some(8), "no earlier release had this mix");
}

#[test]
fn no_later_change_edits_a_release_or_its_shape() {
    let mut run = Run::new();
    run.deploy("web", "2");
    run.set_variable("MODE");
    run.deploy("web worker", "4");
    let before = run.0.origin().releases.clone();

    run.roll_back("", None).unwrap();
    run.roll_back("", None).unwrap();
    run.deploy("web", "7");
    let after = &run.0.origin().releases;
    assert!(after.list.starts_with(&before.list) && after.shapes.starts_with(&before.shapes));
}

#[test]
fn a_stored_shape_has_only_the_present_releases_and_the_code_that_may_still_run() {
    let mut run = Run::new();
    (2..=9).for_each(|version| run.deploy("migrate web worker", &version.to_string()));
    let (plain, rows) = run.0.split_history();

    let json = serde_json::to_value(&plain).unwrap();
    let old_form = &json["origin"]["releases"];
    assert_eq!(old_form["list"].as_array().unwrap().len(), 1);
    let kept = old_form["kept"].as_array().unwrap().iter();
    assert_eq!(kept.map(|kept| &kept["spec"]["shape"]["image"]).collect::<Vec<_>>(), ["8"; 3]);

    let stored: ClusterShape = serde_json::from_value(json).unwrap();
    assert_eq!(stored.join_history(rows), run.0);
    assert_eq!(stored.join_history(Vec::new()).origin().releases.last_number(), 9);
}

#[test]
fn each_rollback_keeps_a_variable_that_was_set_later() {
    let mut run = Run::new();
    run.deploy("web", "2");
    run.deploy("web", "3");
    let web = group("web");
    run.set_variable("DB_HOST");
    for (versions, release) in [("121", 2), ("111", 1)] {
        assert_eq!(run.roll_back("", None).unwrap(), versions);
        let now = run.0.group(&web).unwrap();
        assert_eq!(now.spec.boot.env["DB_HOST"], "new");
        assert_eq!(run.0.origin().releases.number_of(&web, now.revision, u64::MAX), Some(release));
        assert_eq!(run.results().split(", ").nth(3), Some("deployed"), "the change is kept");
    }
    assert_eq!(run.roll_back("", None), Err(NoRollback::NoRelease));
}

#[test]
fn a_failure_that_a_change_of_variables_has_followed_does_not_block_a_rollback() {
    let mut run = Run::new();
    run.deploy("web", "2");
    run.deploy("web", "3");
    run.commit(Kind::AutomaticRollback, &run.at("web", "2"));
    run.set_variable("MODE");
    assert_eq!(run.roll_back("", None).unwrap(), "111");
}

#[test]
fn only_a_number_undoes_a_finished_change_of_variables() {
    let mut run = Run::new();
    run.set_variable("MODE");
    assert_eq!(run.roll_back("", None), Err(NoRollback::NoRelease));

    run.roll_back("", Some(1)).unwrap();
    assert!(!web_of(&run.0).boot.env.contains_key("MODE"));
    assert_eq!(run.results(), "deployed, rolled back, restored");
}

#[test]
fn named_groups_go_back_alone() {
    let mut run = Run::new();
    run.deploy("web", "2");
    run.deploy("worker", "3");
    assert_eq!(run.roll_back("web", None).unwrap(), "113");
    assert_eq!(run.roll_back("web", None), Err(NoRollback::NoEarlier(group("web"))));
    assert_eq!(run.roll_back("web", Some(2)).unwrap(), "123");
    assert_eq!(run.roll_back("", Some(9)), Err(NoRollback::Unknown(9)));
    run.deploy("migrate", "4");
    assert_eq!(run.roll_back("", None), Err(NoRollback::OnlyJob(group("migrate"))));
}

#[test]
fn a_first_revision_that_never_served_is_not_restored() {
    let mut run = Run::new();
    run.commit_in(&state([]), Kind::Deploy, &run.at("web", "2"));
    assert_eq!(run.roll_back("web", None), Err(NoRollback::NoEarlier(group("web"))));
}

#[test]
fn a_release_that_failed_or_never_finished_is_not_restored() {
    let mut run = Run::new();
    run.deploy("web", "2");
    run.deploy("web", "3");
    run.commit(Kind::AutomaticRollback, &run.at("web", "2"));
    assert_eq!(run.roll_back("", None), Err(NoRollback::RolledBack(3)));
    assert_eq!(run.roll_back("web", None), Err(NoRollback::RolledBack(3)));
    let before = run.ready();
    run.deploy("web", "5");
    run.commit_in(&before, Kind::Deploy, &run.at("web", "6"));
    assert_eq!(run.results(), "deployed, deployed, failed, restored, superseded, deployed");
    assert_eq!(run.roll_back("", None).unwrap(), "121");
}

#[test]
fn a_scheduled_job_goes_back_with_the_update_that_it_was_deployed_with() {
    let mut run = Run::new();
    let back = |run: &Run| {
        let mut settings = GroupSettings::default();
        settings.schedule = Some(JobSchedule::default());
        let live = run.0.clone().with_settings(&group("migrate"), settings);
        let jobs = jobs_released_with(&live, &group("web"));
        jobs.iter().filter_map(|kept| kept.spec.shape.image.clone()).collect::<String>()
    };
    run.deploy("migrate web", "2");
    assert_eq!(back(&run), "1");
    assert!(jobs_released_with(&run.0, &group("web")).is_empty(), "a migration stays");
    run.deploy("web", "3");
    assert_eq!(back(&run), "");

    let before = run.ready();
    run.deploy("migrate web", "4");
    run.commit_in(&before, Kind::Deploy, &run.at("migrate web", "5"));
    assert_eq!(back(&run), "2", "release 4 never finished");
    run.deploy("migrate", "6");
    assert_eq!(back(&run), "", "a later deploy changed the job alone");
}

/// `live` with an edit of its newest release.
fn with_last_release(live: &ClusterShape, edit: impl FnOnce(&mut Release)) -> ClusterShape {
    let mut origin = live.origin().clone();
    edit(Arc::make_mut(origin.releases.list.last_mut().expect("a release")));
    live.with_origin(origin)
}

fn in_dev(shape: &ClusterShape) -> ClusterShape {
    let mut origin = shape.origin().clone();
    origin.started_by_dev = Some([].into());
    shape.with_origin(origin)
}

#[test]
fn groups_go_back_together_except_in_dev_and_in_a_release_of_an_earlier_version() {
    let mut run = Run::new();
    let before = run.ready();
    run.deploy("web worker", "2");
    assert_eq!(going_back_together(&before, &run.0).len(), 2);
    assert!(going_back_together(&before, &in_dev(&run.0)).is_empty());

    let upgraded = with_last_release(&run.0, |release| release.is_atomic = None);
    assert!(going_back_together(&before, &upgraded).is_empty());

    let mut origin = upgraded.origin().clone();
    let pending = Pending { is_atomic: true, baseline: 1, ..Pending::default() };
    origin.releases.pending = Some(Arc::new(pending));
    assert_eq!(going_back_together(&before, &upgraded.with_origin(origin)).len(), 2);
}

#[test]
fn an_older_commit_needs_the_users_word_except_in_dev() {
    let live = with_last_release(&Run::new().0, |release| {
        release.commit = Some("bbbb".to_owned().into());
        release.committed_at = Some(20);
    });
    let file = |committed_at, allowed: &[Hazard]| {
        let file = declared("2");
        let mut origin = file.origin().clone();
        origin.options.release.committed_at = Some(committed_at);
        origin.options.release.allowed = allowed.iter().copied().collect();
        file.with_origin(origin)
    };

    assert!(newer_release(&live, &file(10, &[])).is_some());
    assert!(newer_release(&live, &file(30, &[])).is_none());
    assert!(newer_release(&live, &file(10, &[Hazard::NewerRelease])).is_none());
    assert!(newer_release(&live, &in_dev(&file(10, &[]))).is_none());
}

#[test]
fn five_deploys_can_be_undone_and_fifty_releases_are_listed() {
    let mut run = Run::new();
    (2..=60).for_each(|version| run.deploy("web", &version.to_string()));
    let releases = &run.0.origin().releases;
    assert_eq!((releases.list.len(), releases.shapes.len()), (50, 5));
    assert_eq!(run.roll_back("", Some(54)), Err(NoRollback::NotKept(group("web"))));
    assert_eq!(run.roll_back("", Some(55)).unwrap(), "1551");
}

#[test]
fn changes_of_variables_do_not_push_out_a_deploy() {
    let mut run = Run::new();
    (1..=6).for_each(|number| run.set_variable(&format!("V{number}")));
    run.deploy("web", "8");
    assert_eq!(run.roll_back("", Some(1)).unwrap(), "111");
    assert_eq!(web_of(&run.0).boot.env["V6"], "new");
}

/// `file` as a driver reloads it.
fn reloaded(file: &ClusterShape) -> ClusterShape {
    let mut origin = file.origin().clone();
    origin.options.keeps_release = true;
    file.with_origin(origin)
}

fn web_of(shape: &ClusterShape) -> &Arc<NodeSpec> {
    &shape.group(&group("web")).expect("a group").spec
}

#[test]
fn a_reload_leaves_a_rollback_alone_until_the_group_is_edited() {
    let mut run = Run::new();
    run.deploy("web", "2");
    run.roll_back("", None).unwrap();
    let web = |run: &Run, file: &ClusterShape| web_of(&file.with_live_edits_of(&run.0)).clone();
    let [same, edited] = ["2", "3"].map(|version| reloaded(&declared(version)));
    assert_eq!(*web(&run, &same), node_spec("1"));
    assert_eq!(*web(&run, &edited), node_spec("3"));
    assert_eq!(*web(&run, &declared("2")), node_spec("2"));
    let undone = |file| after_file(run.0.origin().releases.clone(), file).undone.len();
    assert_eq!([undone(&same), undone(&edited), undone(&declared("2"))], [1, 0, 0]);
}

#[test]
fn another_command_or_setup_for_shipped_code_waits_for_a_deploy() {
    let shape = |command: &str, setup: &str, snapshot: Option<&str>| {
        let source = Source {
            dir: ".".into(),
            snapshot: snapshot.map(Into::into),
            setup: vec![setup.into()],
            ..Source::default()
        };
        let mut spec = node_spec("x").with_source(source);
        spec.boot.command = vec![command.into()];
        declared("x").with_specs([(group("web"), spec.into())])
    };
    let live = shape("./a", "make", Some("1"));
    let waits =
        |file: &ClusterShape| file.with_live_edits_of(&live).group_without_code(&live).is_some();
    assert!(!waits(&reloaded(&shape("./a", "make", None))));
    assert!(waits(&reloaded(&shape("./b", "make", None))));
    assert!(waits(&reloaded(&shape("./a", "ninja", None))));
    assert!(!waits(&shape("./b", "ninja", Some("2"))));
}

#[test]
fn a_reload_takes_its_code_from_the_release_or_is_refused() {
    let source = |dir: &str, id: Option<&str>| {
        let source = Source { dir: dir.into(), snapshot: id.map(Into::into), ..Source::default() };
        node_spec("x").with_source(source)
    };
    let files =
        |path: &str, digest: &str| node_spec("x").with_files([(path.into(), digest.into())]);
    let built = |image| node_spec("x").with_built_image(image);
    let with = |name, spec: NodeSpec| declared("x").with_specs([(group(name), spec.into())]);
    for (owner, live, file, has_code) in [
        ("web", source(".", Some("a")), source(".", None), true),
        ("worker", source(".", Some("a")), source(".", None), true),
        ("web", source(".", Some("a")), source("app", None), false),
        ("web", files("app", "a"), files("app", "b"), true),
        ("web", files("app", "a"), files("lib", "a"), false),
        ("web", built("built:1"), built(UNBUILT), true),
        ("web", node_spec("pulled:1"), built(UNBUILT), false),
    ] {
        let live_shape = with(owner, live.clone());
        let target = reloaded(&with("web", file)).with_live_edits_of(&live_shape);
        // A group that begins to use the snapshot of another one has a new setup, and waits too.
        let is_applied = has_code && owner == "web";
        assert_eq!(target.group_without_code(&live_shape).is_none(), is_applied, "{live:?}");
        assert_eq!(**web_of(&target) == live, has_code, "{live:?}");
    }
}

#[test]
fn only_a_group_without_nodes_may_lack_its_image_and_no_rollback_returns_to_that() {
    let unbuilt = node_spec("1").with_built_image(UNBUILT);
    let file = declared("1").with_specs([(group("worker"), unbuilt.into())]);
    let idle = file.with_counts(&[(group("worker"), 0)].into()).unwrap();
    let mut run = Run(ClusterShape::empty(file.run.clone(), file.uuid), BTreeMap::new());
    assert!(file.group_without_code(&run.0).is_some());
    assert!(idle.group_without_code(&run.0).is_none());
    run.commit(Kind::Deploy, &idle);
    run.commit_in(&state([]), Kind::Deploy, &declared("1"));
    assert!(run.roll_back("worker", None).is_err());
}

#[test]
fn file_that_only_brings_an_image_keeps_the_edits_made_during_its_build() {
    let file = shape(&[("old", 1), ("web", 2), ("worker", 0)]);
    let mut origin = file.origin().clone();
    origin.options.scales = Some([(group("worker"), 1)].into());
    let sent = file.with_origin(origin).scaled_like(&file).unwrap();

    let live = shape(&[("web", 5), ("worker", 0)]);
    let counts = sent.scaled_like(&live).unwrap().counts();
    assert_eq!(counts, [(group("web"), 5), (group("worker"), 1)].into());
    assert_eq!(file.scaled_like(&live).unwrap(), file, "an ordinary file sets its own counts");
}
