//! Builds the `detail` of a drift. Scripts may compare it, so it keeps the wording of release 0.1
//! where the expected and found values have since been reworded.

use alloc::{borrow::ToOwned, format, string::String};

/// Pairs of a current text and its released form. A pair that ends with a space is a prefix.
type Wording = [(&'static str, &'static str)];

const EXPECTED: &Wording = &[
    ("a plausible observation", "a believable observation"),
    ("only tracked leases", "only what a record accounts for"),
    ("a consistent record", "a record that makes sense"),
    ("this driver's fence or an older one", "no newer fence than ours"),
    ("one lease per attempt", "one lease of the attempt"),
    ("no hold", "a node that may move"),
    ("a restarted workload", "a workload begun anew"),
    ("no dependencies", "no dependency"),
    ("no others", "nothing more"),
];

const FOUND: &Wording = &[
    ("a listing that reports an exit", "a listing that says that it ended"),
    ("no node", "nothing"),
    ("no node; last failure: ", "nothing, after: "),
    ("could not run: ", "not asked: "),
    ("too few results so far", "too few answers"),
    ("different ", "other "),
    ("no dependencies", "no dependency"),
    ("no others", "nothing more"),
];

pub(super) fn format(expected: &str, found: &str) -> String {
    format!("desired={};observed={}", released_expected(expected), released_found(found, expected))
}

fn released_expected(text: &str) -> String {
    if let Some(lease) = text.strip_prefix("only lease ") {
        format!("lease {lease} alone")
    } else if let Some(probe) = text.strip_suffix(" on the replacement node") {
        format!("{probe} of its candidate")
    } else {
        translate(text, EXPECTED)
    }
}

fn released_found(text: &str, expected: &str) -> String {
    // A resource without a record is described as `PROVIDER has LEASE`.
    let is_lease = ["only ", "one lease", "fence "].iter().any(|start| expected.starts_with(start));
    let lease = text.split_once(" has ").filter(|(name, _)| is_lease && !name.contains(' '));
    if let Some((provider, lease)) = lease {
        format!("{provider} holds {lease}")
    } else if let Some(command) = text.strip_prefix("no response to ") {
        format!("{command} without an answer")
    } else {
        translate(text, FOUND)
    }
}

fn translate(text: &str, wording: &Wording) -> String {
    let released = wording.iter().find_map(|(current, released)| {
        let rest = text.strip_prefix(*current)?;
        (rest.is_empty() || current.ends_with(' ')).then(|| format!("{released}{rest}"))
    });
    released.unwrap_or_else(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    #[test]
    fn detail_has_the_wording_of_release_0_1() {
        let cases = [
            (("no node", "a record"), "desired=no node;observed=a record"),
            (("a node", "no node"), "desired=a node;observed=nothing"),
            (("a node", "no node; last failure: x"), "desired=a node;observed=nothing, after: x"),
            (("only lease a", "p has b"), "desired=lease a alone;observed=p holds b"),
            (("x", "no response to Stop"), "desired=x;observed=Stop without an answer"),
            (
                ("no hold", "disk has failed"),
                "desired=a node that may move;observed=disk has failed",
            ),
        ];
        for ((expected, found), detail) in cases {
            assert_eq!(super::format(expected, found), detail);
        }
    }
}
