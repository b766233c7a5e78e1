//! Compares two texts line by line.

/// The number of unchanged lines shown around a change.
const CONTEXT: usize = 2;
/// Above this many pairs of lines, the changed region is shown as removed and added as a whole.
const PAIRS_MAX: usize = 4_000_000;

/// The changed lines, marked with `-` and `+`, and their context. Each run of lines starts with `@`
/// and its place in the new text.
pub(super) fn unified(old: &str, new: &str) -> Vec<String> {
    let marked = align(&old.lines().collect::<Vec<_>>(), &new.lines().collect::<Vec<_>>());
    let (mut out, mut number, mut in_run, mut table) = (Vec::new(), 1, false, "");
    for (at, (sign, line)) in marked.iter().enumerate() {
        let mut near = marked.iter().take(at + CONTEXT + 1).skip(at.saturating_sub(CONTEXT));
        let is_shown = near.any(|(sign, _)| *sign != ' ');
        if is_shown && !in_run {
            out.push(format!("@line {number}  {table}").trim_end().to_owned());
        }
        if is_shown {
            out.push(format!("{sign}{line}"));
        }
        if line.starts_with('[') {
            table = line;
        }
        in_run = is_shown;
        number += usize::from(*sign != '-');
    }
    out
}

/// Every line of both texts with its sign, along a longest common subsequence.
fn align<'a>(old: &[&'a str], new: &[&'a str]) -> Vec<(char, &'a str)> {
    let head = old.iter().zip(new).take_while(|(a, b)| a == b).count();
    let ends = old[head..].iter().rev().zip(new[head..].iter().rev());
    let tail = ends.take_while(|(a, b)| a == b).count();
    let (from, to) = (&old[head..old.len() - tail], &new[head..new.len() - tail]);
    let signed = |sign, lines: &[&'a str]| lines.iter().map(|it| (sign, *it)).collect::<Vec<_>>();
    let mut out = signed(' ', &old[..head]);
    let (mut i, mut j) = (0, 0);
    if from.len().saturating_mul(to.len()) <= PAIRS_MAX {
        let mut common = vec![vec![0_u32; to.len() + 1]; from.len() + 1];
        for (i, a) in from.iter().enumerate().rev() {
            for (j, b) in to.iter().enumerate().rev() {
                let skipping = common[i + 1][j].max(common[i][j + 1]);
                common[i][j] = if a == b { common[i + 1][j + 1] + 1 } else { skipping };
            }
        }
        while let (Some(a), Some(b)) = (from.get(i), to.get(j)) {
            let step = if a == b {
                (' ', *a)
            } else if common[i + 1][j] >= common[i][j + 1] {
                ('-', *a)
            } else {
                ('+', *b)
            };
            (i, j) = (i + usize::from(step.0 != '+'), j + usize::from(step.0 != '-'));
            out.push(step);
        }
    }
    let rest =
        [signed('-', &from[i..]), signed('+', &to[j..]), signed(' ', &old[old.len() - tail..])];
    out.extend(rest.concat());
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
