//! Compares two texts line by line.

use std::time::Duration;

use similar::TextDiff;

/// The number of unchanged lines shown around a change.
const CONTEXT: usize = 2;
/// After this long, the rest is shown as removed and added as a whole.
const TIMEOUT: Duration = Duration::from_millis(500);

/// The changed lines, marked with `-` and `+`, and their context. Each run of lines starts with `@`
/// and its place in the new text.
pub(super) fn unified(old: &str, new: &str) -> Vec<String> {
    let (old, new): (Vec<&str>, Vec<&str>) = (old.lines().collect(), new.lines().collect());
    let diff = TextDiff::configure().timeout(TIMEOUT).diff_slices(&old, &new);
    let mut out = Vec::new();
    for run in diff.grouped_ops(CONTEXT) {
        let start = run.first().map_or(0, |first| first.new_range().start);
        let table = new.iter().take(start).rfind(|line| line.starts_with('['));
        out.push(format!("@line {}  {}", start + 1, table.unwrap_or(&"")).trim_end().to_owned());
        let changes = run.iter().flat_map(|op| diff.iter_changes(op));
        out.extend(changes.map(|change| format!("{}{}", change.tag(), change.value())));
    }
    out
}

#[cfg(test)]
mod tests {
    #[test]
    fn distant_changes_are_separate_runs() {
        let diff = super::unified("a\n[t]\nc\nd\ne\nf\ng\nh\n", "A\n[t]\nc\nd\ne\nf\ng\nh\ni\n");
        assert_eq!(diff, ["@line 1", "-a", "+A", " [t]", " c", "@line 7  [t]", " g", " h", "+i"]);
    }
}
