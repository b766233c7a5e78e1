//! Checks that each function and test that the page of guarantees names is in the file that it
//! links to.

use super::files::File;

const PAGE: &str = "docs/reference/guarantees.md";
/// The first line of a table whose rows must each name a function and a test.
const HEADER: &str = "| Guarantee | Kept by | Test |";

#[derive(Clone, Copy)]
enum Kind {
    Function,
    Test,
}

/// A name in code font that links to a Rust file.
struct Link<'a> {
    /// The name, without the type that it belongs to.
    name: &'a str,
    /// Relative to the workspace root.
    path: &'a str,
}

pub(super) fn check(files: &[File]) -> Vec<String> {
    let Some(page) = files.iter().find(|file| file.path == PAGE) else {
        return vec![format!("{PAGE}: the page is missing")];
    };

    let mut findings = Vec::new();
    let mut is_in_table = false;
    for (line, number) in page.text.lines().zip(1..) {
        if line == HEADER || !line.starts_with('|') {
            is_in_table = line == HEADER;
        } else if is_in_table && !line.starts_with("|---") {
            for problem in check_row(line, files) {
                findings.push(format!("{PAGE}:{number}: {problem}"));
            }
        }
    }
    findings
}

fn check_row(row: &str, files: &[File]) -> Vec<String> {
    let cells: Vec<&str> = row.trim_matches('|').split('|').collect();
    let &[_guarantee, functions, tests] = cells.as_slice() else {
        return vec!["a row needs three cells".to_owned()];
    };

    let mut problems = Vec::new();
    for (cell, kind, word) in [(functions, Kind::Function, "function"), (tests, Kind::Test, "test")]
    {
        for entry in cell.split(',').map(str::trim) {
            let Some(Link { name, path }) = parse_link(entry) else {
                problems.push(format!("link each {word} to its file: [`NAME`](../../PATH)"));
                continue;
            };

            let file = files.iter().find(|file| file.path == path);
            if !file.is_some_and(|file| defines(&file.text, name, kind)) {
                problems.push(format!("{path} has no {word} `{name}`; update the row"));
            }
        }
    }
    problems
}

fn parse_link(entry: &str) -> Option<Link<'_>> {
    let inner = entry.strip_prefix("[`")?.strip_suffix(')')?;
    let (qualified, path) = inner.split_once("`](../../")?;
    Some(Link { name: qualified.rsplit("::").next()?, path })
}

/// Reads lines and not the syntax tree, which lacks the tests inside of `proptest!`.
fn defines(source: &str, name: &str, kind: Kind) -> bool {
    let mut is_test = false;
    for line in source.lines().map(str::trim).filter(|line| !line.starts_with("//")) {
        is_test |= line == "#[test]" || line.starts_with("#[tokio::test");

        let Some((_, signature)) = line.split_once("fn ") else { continue };
        let is_right_kind = is_test == matches!(kind, Kind::Test);
        if is_right_kind && signature.split(['(', '<']).next() == Some(name) {
            return true;
        }
        is_test = false;
    }
    false
}

#[cfg(test)]
mod tests {
    use super::{File, HEADER, PAGE, check};

    const SOURCE: &str = "pub fn keeps<T>(value: T) {}\n\
                          // fn removed() {}\n\
                          proptest! {\n#[test]\nfn holds(seed: u64) {}\n}\n\
                          fn helper() {}\n";
    const KEEPS: &str = "[`Type::keeps`](../../a.rs)";
    const HOLDS: &str = "[`holds`](../../a.rs)";

    fn findings(functions: &str, tests: &str) -> Vec<String> {
        let row = format!("| It works. | {functions} | {tests} |");
        let page = format!("{HEADER}\n|---|---|---|\n{row}\n\n| Another | table |\n");
        check(&[File::new(PAGE, &page).unwrap(), File::new("a.rs", SOURCE).unwrap()])
    }

    #[test]
    fn a_row_with_existing_names_passes() {
        assert_eq!(findings(&format!("{KEEPS}, [`helper`](../../a.rs)"), HOLDS), [""; 0]);
    }

    #[test]
    fn a_wrong_or_missing_name_is_reported_with_its_line() {
        for (functions, tests, problem) in [
            ("[`keep`](../../a.rs)", HOLDS, "a.rs has no function `keep`"),
            ("[`removed`](../../a.rs)", HOLDS, "a.rs has no function `removed`"),
            ("[`keeps`](../../b.rs)", HOLDS, "b.rs has no function `keeps`"),
            (HOLDS, HOLDS, "a.rs has no function `holds`"),
            (KEEPS, "[`helper`](../../a.rs)", "a.rs has no test `helper`"),
            (KEEPS, "`holds`", "link each test"),
            (KEEPS, "", "link each test"),
            (KEEPS, "a | b", "a row needs three cells"),
        ] {
            let found = findings(functions, tests);
            assert_eq!(found.len(), 1, "{problem}: {found:?}");
            assert!(found[0].starts_with(&format!("{PAGE}:3: {problem}")), "{found:?}");
        }
    }

    #[test]
    fn a_missing_page_is_reported() {
        assert_eq!(check(&[]).len(), 1);
    }
}
