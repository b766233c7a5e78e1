//! The `[[guardrail]]` tables.

use reconciler_core::{
    desired::{Demand, GuardedAction, Guardrail},
    id::GroupId,
};

use crate::support::{HEAD, WEB, checked, problems};

fn text(lines: &str) -> String {
    format!("{HEAD}{WEB}[[guardrail]]\n{lines}")
}

fn read(lines: &str) -> Vec<Guardrail> {
    let loaded = checked(&text(lines)).unwrap_or_else(|error| panic!("{}", error.render(false)));
    loaded.shape.guardrails().to_vec()
}

#[test]
fn every_key_of_a_guardrail_is_read() {
    assert!(checked(&format!("{HEAD}{WEB}")).unwrap().shape.guardrails().is_empty());
    let read = read(
        "group = \"web\"\ndeny = [\"destroy\", \"replace\"]\nconfirm = \"name\"\nmax_destroy = 2\n\
         reason = \"it holds the accounts\"\n\
         [[guardrail]]\nconfirm = \"yes\"\nreason = \"look twice\"\n",
    );
    let [one, two] = read.as_slice() else { panic!("{read:?}") };
    assert_eq!(one.group.as_ref().map(GroupId::as_str), Some("web"));
    assert_eq!(
        one.deny.iter().copied().collect::<Vec<_>>(),
        [GuardedAction::Replace, GuardedAction::Destroy]
    );
    assert_eq!((one.confirm, one.max_destroy), (Some(Demand::Name), Some(2)));
    assert_eq!(one.reason, "it holds the accounts");
    assert_eq!((two.group.as_ref(), two.confirm), (None, Some(Demand::Yes)));
}

#[test]
fn guardrails_keep_the_revision() {
    let revision = |text: &str| checked(text).unwrap().shape.groups().next().unwrap().revision;
    let plain = revision(&format!("{HEAD}{WEB}"));
    assert_eq!(revision(&text("max_destroy = 1\nreason = \"few\"\n")), plain);
}

#[test]
fn invalid_guardrail_is_refused_at_its_position() {
    // The guardrail starts on line 9.
    for (lines, line, column, word) in [
        ("deny = [\"destroy\"]\n", 9, 1, "`reason` is missing"),
        ("reason = \"x\"\n", 9, 1, "has no rule"),
        ("reason = \"x\"\ndeny = [\"drown\"]\n", 11, 9, "unknown action `drown`"),
        ("reason = \"x\"\ndeny = []\n", 11, 8, "`deny` is empty"),
        ("reason = \"x\"\nconfirm = \"maybe\"\n", 11, 11, "unknown value `maybe`"),
        ("reason = \"x\"\nmax_destroy = -1\n", 11, 15, "too small"),
        ("reason = \"x\"\ngroup = \"wob\"\ndeny = [\"stop\"]\n", 11, 9, "unknown group `wob`"),
        ("reason = \"\"\nmax_destroy = 1\n", 10, 10, "`reason` is empty"),
        ("reason = \"a\\nb\"\nmax_destroy = 1\n", 10, 10, "several lines"),
        ("reason = \"x\"\nmax_destroys = 1\n", 11, 1, "unknown key `max_destroys`"),
    ] {
        let found = problems(&text(lines));
        let reported = found.iter().any(|problem| {
            (problem.line, problem.column) == (line, column) && problem.message.contains(word)
        });
        assert!(reported, "{lines}: {found:?}");
    }
    let many = "max_destroy = 1\nreason = \"x\"\n[[guardrail]]\n".repeat(100);
    let found = problems(&text(&format!("{many}max_destroy = 1\nreason = \"x\"\n")));
    assert!(found.iter().any(|problem| problem.message.contains("guardrails: 101")), "{found:?}");
    assert!(!problems(&format!("{HEAD}guardrail = 3\n{WEB}")).is_empty());
}
