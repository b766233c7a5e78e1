//! Finds top-level modules of a crate that import each other.

use std::collections::BTreeMap;

use super::{files::File, uses};

/// The crates, with their nested ones, whose modules are layers. Each of the others has one subject,
/// and cargo keeps the crates themselves from depending on each other.
const LAYERED: [&str; 4] = ["checkpoint", "executor/plugin", "reconciler-core", "xtask"];

pub(super) fn check(files: &[File]) -> Vec<String> {
    // (crate, importing module, imported module) -> the first place that does it.
    let mut imports = BTreeMap::new();
    for file in files {
        let Some((name, rest)) = file.path.split_once("/src/") else { continue };
        if !LAYERED.iter().any(|folder| name.starts_with(folder)) {
            continue;
        }
        let module = rest.split(['/', '.']).next().unwrap_or(rest);
        for used in uses::of(file).iter().filter(|used| !used.in_test) {
            let path = used.path.strip_prefix("crate::").unwrap_or_default();
            let other = path.split("::").next().unwrap_or(path).to_owned();
            if other != module && other != "compat" {
                let place = format!("{}:{}", file.path, used.line);
                imports.entry((name, module.to_owned(), other)).or_insert(place);
            }
        }
    }
    let mutual = imports.iter().filter(|((name, module, other), _)| {
        imports.contains_key(&(*name, other.clone(), module.clone()))
    });
    mutual.map(|((_, a, b), place)| format!("{place}: `{a}` and `{b}` import each other")).collect()
}

#[cfg(test)]
mod tests {
    use super::{File, check};

    #[test]
    fn only_mutual_imports_within_a_crate_are_found() {
        let file = |path, text| File::new(path, text).unwrap();
        let mut files = vec![
            file("xtask/src/a/one.rs", "use crate::{a::two, b::B};"),
            file("checkpoint/src/b.rs", "use crate::a::A;"),
            file("xtask/src/b/mod.rs", "#[cfg(test)] use crate::a::A;"),
        ];
        assert_eq!(check(&files), [""; 0]);
        files.push(file("xtask/src/b/one.rs", "fn f() { crate::a::g() }"));
        assert_eq!(check(&files).len(), 2);
    }
}
