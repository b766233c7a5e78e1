//! Counts lines of code. Blank lines, comments and inline tests are free, so that no limit discourages them.

/// The crates that only serve development.
const TOOLS: [&str; 4] = ["xtask/", "driver/sim/", "executor/testing/", "reconciler-core/fixture/"];

/// The crate that `path` counts towards. Tests and development tools count towards none.
pub(super) fn product_crate(path: &str) -> Option<&str> {
    let (name, _) = path.split_once("/src/")?;
    let stem = path.strip_suffix(".rs")?;

    let is_tool = TOOLS.iter().any(|tool| path.starts_with(tool));
    let is_test = stem.split('/').any(|part| part == "test" || part == "tests")
        || stem.ends_with("_test")
        || stem.ends_with("_tests");
    (!is_tool && !is_test).then_some(name)
}

pub(super) fn lines_of_code(text: &str) -> usize {
    let lines: Vec<&str> = text.lines().collect();
    let mut rest = lines.as_slice();
    let mut count = 0;

    while let Some((line, following)) = rest.split_first() {
        if let Some(after) = after_test_module(rest) {
            rest = after;
            continue;
        }

        let line = line.trim();
        if !line.is_empty() && !line.starts_with("//") {
            count += 1;
        }
        rest = following;
    }
    count
}

/// If `lines` begin with a `#[cfg(test)] mod NAME { … }`, returns the lines after it.
fn after_test_module<'a>(lines: &'a [&'a str]) -> Option<&'a [&'a str]> {
    let rest = lines.strip_prefix(&["#[cfg(test)]"])?;
    let header = rest.iter().find(|line| !line.starts_with("#["))?;
    if !header.starts_with("mod ") || !header.ends_with(" {") {
        return None;
    }

    // rustfmt indents everything inside the module.
    let end = rest.iter().position(|line| *line == "}")?;
    rest.get(end + 1..)
}

#[cfg(test)]
mod tests {
    use super::{lines_of_code, product_crate};

    #[test]
    fn blank_lines_and_comments_are_free() {
        assert_eq!(
            lines_of_code("//! A.\n\n/// B.\nfn f() {\n    // C.\n  \n    g(); // D.\n}\n"),
            3
        );
    }

    #[test]
    fn only_inline_test_modules_are_free() {
        let module = "#[cfg(test)]\n#[expect(unused)]\nmod tests {\n    fn f() {\n    }\n}\n";
        assert_eq!(lines_of_code(&format!("fn a() {{}}\n{module}fn b() {{}}\n")), 2);
        assert_eq!(lines_of_code("#[cfg(test)]\nmod tests;\nfn f() {\n}\n"), 4);
        assert_eq!(lines_of_code("#[cfg(test)]\nfn f() {\n}\n"), 3);
    }

    #[test]
    fn tests_and_tools_belong_to_no_crate() {
        assert_eq!(product_crate("driver/api/src/latest.rs"), Some("driver/api"));
        for path in [
            "driver/api/src/tests.rs",
            "driver/api/src/tests/a.rs",
            "driver/api/src/a_tests.rs",
            "driver/api/src/help.txt",
            "driver/api/build.rs",
            "driver/sim/src/a.rs",
        ] {
            assert_eq!(product_crate(path), None, "{path}");
        }
    }
}
