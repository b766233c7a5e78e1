//! The `after`, `kind` and `power` keys of a group.

use reconciler_core::desired::{GateCondition, GroupKind};

use crate::support::{HEAD, checked, problems};

/// A minimal group. `more` starts on the third line.
fn group(name: &str, more: &str) -> String {
    format!("[group.{name}]\ncount = 1\n{more}\n[group.{name}.boot]\ncommand = [\"x\"]\n")
}

/// The only problem in a file with these groups, as (message, line, column, hint).
fn refused(groups: &[String]) -> (String, usize, usize, String) {
    let found = problems(&format!("{HEAD}{}", groups.concat()));
    let [problem] = found.as_slice() else {
        panic!("{} problems instead of one: {found:#?}", found.len());
    };
    let hint = problem.hint.clone().unwrap_or_default();
    (problem.message.clone(), problem.line, problem.column, hint)
}

#[test]
fn after_kind_and_power_are_read() {
    let web = group("web", "after = { db = \"ready\", setup = \"completed\" }\npower = \"off\"");
    let text = [HEAD.to_owned(), group("db", ""), group("setup", "kind = \"job\""), web].concat();
    let loaded = checked(&text).unwrap();
    let of = |name: &str| loaded.shape.group(&name.parse().unwrap()).unwrap();
    assert_eq!(of("setup").policy.kind, GroupKind::Job);
    assert_eq!(of("db").policy.kind, GroupKind::Service);
    let after: Vec<_> = of("web").policy.after.iter().map(|(on, c)| (on.as_str(), *c)).collect();
    assert_eq!(after, [("db", GateCondition::Ready), ("setup", GateCondition::Completed)]);
    assert!(of("web").power.is_all_off() && of("db").power.is_plain());
    assert_eq!(of("web").revision, of("web").spec.revision(), "these keys keep the revision");
}

#[test]
fn dependency_on_an_unknown_group_is_refused() {
    let web = group("web", "after = { dbb = \"ready\" }");
    let (message, line, column, hint) = refused(&[group("db", ""), web]);
    assert_eq!(message, "group `web` depends on unknown group `dbb`");
    assert_eq!((line, column, hint.as_str()), (11, 11, "did you mean `db`?"));
    let far = group("web", "after = { postgres = \"ready\" }");
    assert_eq!(refused(&[group("db", ""), far]).3, "other groups: `db`");
}

#[test]
fn dependency_on_itself_is_refused() {
    let (message, line, column, _) = refused(&[group("web", "after = { web = \"started\" }")]);
    assert_eq!((message.as_str(), line, column), ("group `web` depends on itself", 6, 11));
}

#[test]
fn dependency_cycle_is_reported_with_all_its_groups() {
    let on = |name: &str| format!("after = {{ {name} = \"started\" }}");
    let cycle = [group("a", &on("b")), group("b", &on("c")), group("c", &on("a"))];
    let (message, line, column, hint) = refused(&[&cycle[..], &[group("d", &on("a"))]].concat());
    assert_eq!(message, "dependency cycle: a -> b -> c -> a");
    assert_eq!((line, column), (6, 11));
    assert!(hint.contains("remove one `after` entry"), "{hint}");
}

#[test]
fn only_jobs_can_be_awaited_as_completed() {
    let web = group("web", "after = { db = \"completed\" }");
    let (message, line, column, hint) = refused(&[group("db", ""), web]);
    assert_eq!(message, "`db` is not a job, so it never completes");
    assert_eq!((line, column), (11, 16));
    assert!(hint.contains("kind = \"job\""), "{hint}");
}

#[test]
fn unknown_keys_and_values_are_refused() {
    let rows = [
        ("after = { db = \"redy\" }", "unknown dependency condition `redy`", 16, "\"ready\"?"),
        ("after = { db = 1 }", "expected a string, found an integer", 16, "\"1\""),
        (
            "after = [\"db\"]",
            "expected a table of groups and conditions, found an array",
            9,
            "after = { db = \"ready\" }",
        ),
        ("kind = \"batch\"", "unknown group kind `batch`", 8, "\"job\""),
        ("power = \"down\"", "unknown value `down` for `power`", 9, "\"off\""),
        ("powr = \"off\"", "unknown key `powr`", 1, "`power`"),
    ];
    for (more, message, column, hint) in rows {
        let found = refused(&[group("db", ""), group("web", more)]);
        assert_eq!((found.0.as_str(), found.1, found.2), (message, 11, column), "{more}");
        assert!(found.3.contains(hint), "{more}: {}", found.3);
    }
}
