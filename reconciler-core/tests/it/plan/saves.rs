//! The saves that wait for `up`.

#![cfg(test)]

use std::{collections::BTreeMap, sync::Arc};

use reconciler_core::{
    cost::Money,
    desired::{ClusterShape, GroupKind, Policy, SecretRef},
    observed::Prices,
    plan::{NeedsUp, needs_up},
    time::Millis,
};

use crate::{
    cost::budgeted,
    support::builders::{group, node_spec, provider, shape, shape_with},
};

fn free(live: &ClusterShape, target: &ClusterShape) -> Option<NeedsUp> {
    needs_up(live, target, &Prices::default())
}

fn web(count: u32, image: &str) -> ClusterShape {
    shape_with(1, &[("web", count, image)], &Policy::default())
}

fn job(count: u32, image: &str) -> ClusterShape {
    shape_with(1, &[("train", count, image)], &Policy { kind: GroupKind::Job, ..Policy::default() })
}

#[test]
fn a_service_that_costs_nothing_may_change() {
    for target in [web(12, "v1"), web(0, "v1"), web(2, "v2"), shape(&[("web", 2), ("db", 1)])] {
        assert_eq!(free(&web(2, "v1"), &target), None);
    }
}

#[test]
fn no_group_is_removed() {
    let live = shape(&[("web", 2), ("db", 1)]);
    assert_eq!(free(&live, &web(2, "v1")), Some(NeedsUp::RemovesGroup(group("db"))));
}

#[test]
fn a_job_may_grow_but_is_neither_ended_nor_repeated() {
    let live = job(2, "v1");
    assert_eq!(free(&live, &job(3, "v1")), None);

    let limited = budgeted(&live, |budget| {
        budget.ttl.insert(group("train"), Millis::from_secs(1));
    });
    assert_eq!(free(&limited, &live), None);

    for target in [job(1, "v1"), job(2, "v2"), shape(&[("train", 2)]), limited] {
        assert_eq!(free(&live, &target), Some(NeedsUp::EndsOrRepeatsJob(group("train"))));
    }
}

#[test]
fn no_machine_is_rented_unless_it_is_known_to_be_free() {
    let live = web(2, "v1");
    let mut prices = Prices::default();
    prices.providers.insert(provider(), BTreeMap::new());
    for target in [web(12, "v1"), web(2, "v2")] {
        assert_eq!(needs_up(&live, &target, &prices), Some(NeedsUp::Rents(group("web"))));
    }
    for target in [web(2, "v1"), web(1, "v1"), web(0, "v2")] {
        assert_eq!(needs_up(&live, &target, &prices), None);
    }

    prices.providers.insert(provider(), [(node_spec("v1").revision(), Money::ZERO)].into());
    assert_eq!(needs_up(&live, &web(12, "v1"), &prices), None);
}

#[test]
fn no_secret_is_lost_and_no_variable_becomes_empty() {
    let with = |plain: Option<&str>, is_secret: bool| {
        let mut spec = node_spec("v1");
        spec.boot.env.extend(plain.map(|value| ("PASS".to_owned(), value.to_owned())));
        if is_secret {
            spec.boot.secret_env.insert("PASS".to_owned(), SecretRef::Env("PASS".to_owned()));
        }
        web(1, "v1").with_specs([(group("web"), Arc::new(spec))])
    };
    let (secret, plain) = (with(None, true), with(Some("x"), false));
    let (empty, absent) = (with(Some(""), false), with(None, false));

    let emptied = NeedsUp::EmptiesVariable { group: group("web"), name: "PASS".to_owned() };
    for (live, target) in [(&secret, &empty), (&secret, &absent), (&plain, &empty)] {
        assert_eq!(free(live, target).as_ref(), Some(&emptied));
    }
    for (live, target) in [(&secret, &plain), (&plain, &absent), (&empty, &secret)] {
        assert_eq!(free(live, target), None);
    }
}
