//! Hints show the correct form for common mistakes.

use super::support::{HEAD, WEB, problems};

/// Each row has an invalid line of a group, and a text that its hint must contain.
fn assert_hints(rows: &[(&str, &str)]) {
    for (line, hint) in rows {
        let found = problems(&format!("{HEAD}[group.db]\n{WEB}{line}"));
        let hints = found.iter().filter_map(|problem| problem.hint.as_deref());
        let hints: Vec<&str> = hints.collect();
        assert!(hints.iter().any(|text| text.contains(hint)), "{line}: {found:#?}");
    }
}

#[test]
fn hint_shows_the_correct_form() {
    let update = "[group.web.policy.update]\n";
    assert_hints(&[
        (&format!("{update}max_surge = \"150%\"\n"), "from \"0%\" to \"100%\""),
        (&format!("{update}max_unavailable = \"99999999999%\"\n"), "from \"0%\" to \"100%\""),
    ]);
    for (line, hint) in [
        ("after = [\"db\"]\n", "write `after = { db = \"ready\" }`"),
        ("after = \"db\"\n", "write `after = { db = \"ready\" }`"),
        ("power = false\n", "write `power = \"off\"`"),
        ("power = true\n", "write `power = \"on\"`"),
    ] {
        let text =
            format!("{HEAD}[group.web]\n{line}count = 1\n[group.web.boot]\ncommand = [\"a\"]\n");
        let found = problems(&text);
        let hints = found.iter().filter_map(|problem| problem.hint.as_deref());
        assert!(hints.into_iter().any(|text| text.contains(hint)), "{line}: {found:#?}");
    }
}
