//! The `autoscale` table.

use crate::support::{HEAD, checked, problems};

/// A group whose table has `keys` on line 6, followed by `more`.
fn file(keys: &str, more: &str) -> String {
    format!("{HEAD}[group.one]\nboot.command = ['true']\nautoscale = {{ {keys} }}\n{more}")
}

#[test]
fn a_group_starts_with_min_or_with_its_count_within_the_range() {
    for (min, more, count) in
        [("", "", 1), ("min = 0,", "", 0), ("", "count = 3", 3), ("", "count = 9", 4)]
    {
        let shape = checked(&file(&format!("{min} max = 4, command = 'wc -l', target = 2"), more))
            .unwrap()
            .shape;
        assert_eq!(shape.groups().next().unwrap().count, count, "{min} {more}");
        assert_eq!(shape.autoscaled().next().unwrap().1.command.as_deref().unwrap(), ["wc", "-l"]);
    }
}

#[test]
fn each_mistake_has_one_error_at_its_line() {
    let valid = "max = 2, command = 'q', target = 1";
    let rows = [
        ("connections = 1", "", "`max` is missing", 6),
        ("max = 2", "", "`connections` is missing", 6),
        ("max = 2, command = 'q'", "", "`target` is missing", 6),
        ("max = 2, target = 1", "", "no effect without `command`", 6),
        ("max = 2, command = 'q', connections = 1", "", "no effect with `command`", 6),
        ("max = 2, connections = 0", "", "`connections` is too small", 6),
        ("max = 2, connections = 1", "", "add [service.one]", 6),
        ("min = 3, max = 2, command = 'q', target = 1", "", "from 0 to 2", 6),
        (valid, "kind = 'job'", "not for jobs", 6),
        (valid, "boot.ports.http = 8080", "keep `autoscale.max` at 1", 7),
    ];
    for (keys, more, words, line) in rows {
        let found = serde_json::to_value(problems(&file(keys, more))).unwrap();
        assert!(
            found[1].is_null() && found[0]["line"] == line && found.to_string().contains(words),
            "{keys}: {found}"
        );
    }
}
