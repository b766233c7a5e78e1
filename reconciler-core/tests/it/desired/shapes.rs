//! Shapes: expansion, validation, generations and the fields that make up a revision.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::{BootSpec, ClusterShape, Policy, RunNodeGroupSpec, ShapeError, VerifyCommand},
    id::{Generation, Uuid},
    limits,
    observed::StageName,
    reconcile::{ConvergenceStatus, reconcile, standing},
    time::Millis,
};

use crate::support::{
    builders::{
        RUN, T0, group, in_stage, node_spec, powered, record, shape, shape_with, stage, state,
    },
    world::World,
};

fn try_shape(groups: Vec<RunNodeGroupSpec>) -> Result<ClusterShape, ShapeError> {
    let name = "demo".parse().expect("a run name");
    ClusterShape::new(name, RUN, Generation::new(1), groups)
}

fn spec(name: &str, count: u32) -> RunNodeGroupSpec {
    RunNodeGroupSpec::new(group(name), count, node_spec("v1"), Policy::default())
}

#[test]
fn groups_expand_in_name_and_index_order() {
    let expanded = shape(&[("web", 11), ("db", 1)]).expand();
    let slots: Vec<_> = expanded.iter().map(|spec| spec.slot.to_string()).collect();
    let web = (0..11).map(|n| format!("web-{n}"));
    let want: Vec<_> = std::iter::once("db-0".to_owned()).chain(web).collect();
    assert_eq!(slots, want);
    assert_eq!(shape(&[("db", 1), ("web", 11)]).expand(), expanded);
}

#[test]
fn duplicate_groups_and_excessive_counts_are_rejected() {
    let twice = try_shape(vec![spec("web", 1), spec("web", 2)]);
    assert_eq!(twice, Err(ShapeError::DuplicateGroup(group("web"))));
    let count = limits::GROUP_COUNT_MAX + 1;
    let huge = try_shape(vec![spec("web", count)]);
    assert_eq!(huge, Err(ShapeError::CountTooLarge { group: group("web"), count }));
    let names = (0..=limits::GROUPS_MAX).map(|n| spec(&format!("g{n}"), 0)).collect();
    assert_eq!(try_shape(names), Err(ShapeError::TooManyGroups(limits::GROUPS_MAX + 1)));
}

#[test]
fn deserialized_shape_is_validated() {
    let fine = shape(&[("web", 2)]);
    assert_eq!(fine.check(), Ok(()));
    let count = limits::GROUP_COUNT_MAX + 1;
    let text = serde_json::to_string(&fine).expect("a shape serializes");
    let text = text.replace("\"count\":2", &format!("\"count\":{count}"));
    let read: ClusterShape = serde_json::from_str(&text).expect("the shape deserializes");
    assert_eq!(read.check(), Err(ShapeError::CountTooLarge { group: group("web"), count }));
}

#[test]
fn changed_node_spec_gives_the_next_generation() {
    let old = shape(&[("db", 1), ("web", 2)]);
    let new = old.with_specs([(group("web"), std::sync::Arc::new(node_spec("v2")))]);
    assert_eq!(new.generation, old.generation.next());
    assert_eq!(new.group(&group("web")).expect("it").revision, node_spec("v2").revision());
    assert_eq!(new.group(&group("db")), old.group(&group("db")));
}

/// The run's identity never changes.
#[test]
fn content_changes_only_with_a_higher_generation() {
    let second = shape_with(2, &[("web", 1, "v1")], &Policy::default());
    let changed = shape_with(2, &[("web", 2, "v1")], &Policy::default());
    assert_eq!(second.may_become(&second.clone()), Ok(()));
    assert_eq!(second.may_become(&changed.at_generation(Generation::new(3))), Ok(()));
    let silent = Err(ShapeError::SilentChange(Generation::new(2)));
    assert_eq!(second.may_become(&changed), silent);
    let back = second.at_generation(Generation::new(1));
    let regressed =
        ShapeError::GenerationRegressed { present: Generation::new(2), found: Generation::new(1) };
    assert_eq!(second.may_become(&back), Err(regressed));
    let mut foreign = second.clone();
    foreign.uuid = Uuid::from_bytes([8; 16]);
    let wrong = ShapeError::WrongRun { expected: RUN, found: foreign.uuid };
    assert_eq!(second.may_become(&foreign), Err(wrong));
}

#[test]
fn edit_returns_the_next_generation_and_keeps_the_original() {
    let before = shape(&[("db", 1), ("web", 1)]);
    let counts = BTreeMap::from([(group("web"), 4)]);
    let after = before.with_counts(&counts).expect("a shape");
    assert_eq!(before, shape(&[("db", 1), ("web", 1)]));
    assert_eq!(after.generation, Generation::new(2));
    let counted = |s: &ClusterShape| s.groups().map(|g| g.count).collect::<Vec<_>>();
    assert_eq!((counted(&after), counted(&after.emptied())), (vec![1, 4], vec![0, 0]));
}

#[test]
fn revision_depends_on_the_node_spec_but_not_on_count_or_policy() {
    let revision = |image, count, policy: &Policy| {
        let shape = shape_with(1, &[("web", count, image)], policy);
        shape.groups().next().expect("a group").revision
    };
    let plain = Policy::default();
    let patient = Policy { stable: Millis::from_secs(99), ..Policy::default() };
    assert_eq!(revision("v1", 1, &plain), revision("v1", 7, &patient));
    assert_ne!(revision("v1", 1, &plain), revision("v2", 1, &plain));
    let digest = revision("v1", 1, &plain).to_string();
    assert_eq!(digest, "0b64b65e07929b9bd74997f82942fdba01a2061016c639dd4c9734f4449fea77");
}

#[test]
fn run_converges_when_exactly_the_desired_nodes_are_ready() {
    let wanted = shape(&[("web", 2)]);
    let empty = ConvergenceStatus { want: 2, ..ConvergenceStatus::default() };
    assert_eq!(standing(&state([]), &wanted), empty);
    let mut world = World::new(wanted.clone(), T0);
    let _records = world.pass();
    assert!(!standing(&world.state, &wanted).converged, "pending is not converged");
    assert!(world.settle().is_some());
    let now = standing(&world.state, &wanted);
    assert_eq!((now.want, now.ready, now.converged), (2, 2, true));
    assert!(!standing(&world.state, &shape(&[("web", 1)])).converged, "one too many");
    assert!(!standing(&world.state, &shape(&[])).converged, "an undeclared group");
}

#[test]
fn groups_are_sorted_by_name_regardless_of_insertion_order() {
    let names: Vec<_> = (0..100).map(|n| format!("g{n:03}")).collect();
    let groups: Vec<_> = names.iter().map(|name| (name.as_str(), 1)).collect();
    let shape = shape(&groups);
    for stride in [1, 37, 99] {
        let mixed = (0..100).map(|n| &names[n * stride % 100]);
        let fleet = state(mixed.map(|name| record(&shape, &format!("{name}-0"))));
        let known: Vec<_> = fleet.groups().map(|(name, _)| name.to_string()).collect();
        assert_eq!(known, names, "by {stride}");
        for (name, group) in fleet.groups() {
            let slot = group.record(0).map(|record| record.slot.clone());
            assert_eq!(slot.map(|slot| slot.group), Some(name.clone()));
            assert_eq!(fleet.group(name).map(|group| group.len()), Some(1));
        }
    }
}

/// A different count, policy, revision or run state is noticed. An equal policy is no change.
#[test]
fn steady_group_is_skipped_only_while_its_spec_is_unchanged() {
    let wanted = shape(&[("db", 1), ("web", 2)]);
    let slots = ["db-0", "web-0", "web-1"];
    let fleet = state(slots.map(|slot| in_stage(&wanted, slot, stage(StageName::Dormant))));
    let moves = |other: &ClusterShape| {
        let plan = reconcile(&fleet, other, T0);
        let mut slots: Vec<_> = plan.reasons.iter().map(|(slot, _)| slot.to_string()).collect();
        slots.dedup();
        slots
    };
    assert_eq!(moves(&wanted), [""; 0]);
    assert_eq!(moves(&shape(&[("db", 1), ("web", 2)])), [""; 0], "an equal policy is no change");
    assert_eq!(moves(&shape(&[("db", 1), ("web", 3)])), ["web-2"]);
    assert_eq!(moves(&shape(&[("db", 1), ("web", 1)])), ["web-1"]);
    assert_eq!(moves(&shape(&[("web", 2)])), ["db-0"]);
    let policy = Policy { settle: Millis::new(7), ..Policy::default() };
    let treated = RunNodeGroupSpec::new(group("web"), 2, node_spec("v1"), policy);
    assert_eq!(moves(&wanted.with_group(treated).unwrap()), ["web-0", "web-1"]);
    let renewed = RunNodeGroupSpec::new(group("db"), 1, node_spec("v2"), Policy::default());
    assert_eq!(moves(&wanted.with_group(renewed).unwrap()), ["db-0"]);
    assert_eq!(moves(&powered(&wanted, "db", |power| power.switched(true))), ["db-0"]);
    // A deserialized shape is compared by value too.
    let text = serde_json::to_string(&wanted).unwrap();
    let read: ClusterShape = serde_json::from_str(&text).unwrap();
    assert_eq!((&read, moves(&read).len()), (&wanted, 0));
}

#[test]
fn every_text_of_a_boot_spec_can_use_the_data_directory() {
    let places: [fn(&mut BootSpec, String); 4] = [
        |boot, text| boot.command.push(text),
        |boot, text| drop(boot.env.insert("DIR".to_owned(), text)),
        |boot, text| boot.workdir = Some(text),
        |boot, text| boot.verify.push(VerifyCommand { argv: vec![text], timeout: Millis::ZERO }),
    ];
    let texts = [
        ("{data}", true),
        ("--dir={data}/pg", true),
        ("{{data}", true),
        ("${data}{data}", true),
        ("{{data}} {data}", true),
        ("data", false),
        ("${data}", false),
        ("{{data}}", false),
        ("{database}", false),
    ];
    for (nth, put) in places.into_iter().enumerate() {
        for (text, expected) in texts {
            let mut boot = BootSpec::default();
            put(&mut boot, text.to_owned());
            assert_eq!(boot.uses_data(), expected, "{text} in place {nth}");
        }
    }
}
