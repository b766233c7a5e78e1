//! Maps the names of the input to names that a config file accepts.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use reconciler_core::{id::GroupId, limits::NAME_LEN_MAX, tree::CollectTree as _};

/// Leaves room for the number that tells two equal names apart.
const STEM_MAX: usize = NAME_LEN_MAX - 7;

/// Returns `name` if it is valid, or else a similar name that is.
pub(super) fn valid(name: &str) -> String {
    if name.parse::<GroupId>().is_ok() {
        return name.to_owned();
    }
    let words = name.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let joined = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
    let prefix = if joined.starts_with(|c: char| c.is_ascii_alphabetic()) { "" } else { "app-" };
    let cut: String = prefix.chars().chain(joined.chars()).take(STEM_MAX).collect();
    cut.trim_end_matches('-').to_owned()
}

/// Gives each name a distinct valid one. A name that is usable stays as it is.
pub(super) fn assign<'a>(
    names: impl IntoIterator<Item = &'a String>,
    reserved: &[&str],
) -> BTreeMap<String, String> {
    let mut names = Vec::from_iter(names);
    let all: BTreeSet<String> = names.iter().map(|name| valid(name)).collect_tree();
    // `web-1` beside `web` would be the name of a slot.
    let usable = |name: &str| match valid(name).rsplit_once('-') {
        Some((group, index)) if all.contains(group) && index.parse::<u32>().is_ok() => {
            format!("{group}_{index}")
        }
        Some(_) | None => valid(name),
    };
    names.sort_by_key(|name| usable(name) != **name);

    let mut taken = BTreeSet::new();
    let mut assigned = BTreeMap::new();
    for name in names {
        let new = unused(&usable(name), |new| taken.contains(new) || reserved.contains(&new));
        taken.insert(new.clone());
        assigned.insert(name.clone(), new);
    }
    assigned
}

/// `name`, with a number if it is taken.
pub(super) fn unused(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let numbered = (2..=u16::MAX).map(|number| format!("{name:.STEM_MAX$}_{number}"));
    [name.to_owned()].into_iter().chain(numbered).find(|name| !is_taken(name)).unwrap_or_default()
}

/// A port of this machine, which a second checkout can change without an edit of the file.
pub(super) fn port_variable(port: u16) -> String {
    format!("${{PORT_{port}:-{port}}}")
}

/// The last part of a directory's path, which names a project that has no name.
pub(super) fn of_directory(directory: &Path) -> String {
    let path = directory.join(".").canonicalize().unwrap_or_default();
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_gets_a_distinct_valid_one() {
        let long = "x".repeat(80);
        let names = ["a.b", "a-b", "web", "web-1", "2fa", "My_App", "é", "host", &long];
        let assigned = assign(&names.map(str::to_owned), &["host"]);
        let new: Vec<&str> = names.iter().map(|name| assigned[*name].as_str()).collect();
        let cut = "x".repeat(STEM_MAX);
        assert_eq!(
            new,
            ["a-b_2", "a-b", "web", "web_1", "app-2fa", "My_App", "app", "host_2", &cut]
        );
    }
}
