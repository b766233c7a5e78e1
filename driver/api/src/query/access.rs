//! Redacts the access log. A gateway knows no secrets, so it logs each path as it was requested.

use std::collections::{BTreeMap, BTreeSet};

use driver_protocol::query::AccessPage;
use executor_secret::{Needles, Secrets};
use reconciler_core::{
    desired::ClusterShape,
    redact::{MARK, output_line},
    tree::CollectTree as _,
};

/// A path of this length may have been cut: gateways keep the whole characters in 512 bytes.
const CUT_FROM: usize = 509;

/// Hides the known secrets in `page`, and the paths of a service whose secrets are not known.
pub(super) fn redacted(
    mut page: AccessPage,
    shape: &ClusterShape,
    secrets: &Secrets,
) -> AccessPage {
    let withheld: BTreeMap<_, _> = shape
        .services()
        .filter_map(|(name, service)| Some((name.as_str(), secrets.withheld(&service.group)?)))
        .collect_tree();
    let needles = secrets.needles();
    let mut reasons = BTreeSet::new();
    for line in &mut page.lines {
        let why = withheld.get(line.service.as_str());
        line.text = redacted_line(&line.text, &needles, why.is_some());
        if let Some(why) = why {
            reasons.insert(format!(
                "the paths of service `{}` are withheld, because {why}",
                line.service
            ));
        }
    }
    page.problems.extend(reasons);
    for problem in &mut page.problems {
        *problem = needles.cleaned(problem);
    }
    page
}

/// `text` is `ADDRESS METHOD HOST/PATH VERSION …`.
fn redacted_line(text: &str, needles: &Needles, is_withheld: bool) -> String {
    let is_cut = split_at_path(text).is_some_and(|[_, path, _]| path.len() >= CUT_FROM);
    let text = needles.cleaned(text);
    let Some([before, path, after]) = split_at_path(&text) else { return text };
    let path = if is_withheld {
        format!("/{MARK}")
    } else if is_cut && needles.max_span() > 0 {
        // The end may be the start of a secret. Hiding it only if it is would let a reader guess
        // that secret one character at a time, with requests of their own.
        let kept = path.floor_char_boundary(path.len().saturating_sub(needles.max_span()).max(1));
        output_line(&path[..kept]) + MARK
    } else {
        output_line(path)
    };
    [before, &path, after].concat()
}

/// The text before the path, the path, and the text after it.
fn split_at_path(text: &str) -> Option<[&str; 3]> {
    let (before, rest) = text.split_at(text.find('/')?);
    let (path, after) = rest.split_at(rest.find(' ')?);
    Some([before, path, after])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(path: &str) -> String {
        format!("::1 GET auth.localhost:8443{path} HTTP/2.0 200 1B 0ms web-0")
    }

    fn shown(path: &str) -> String {
        redacted_line(&line(path), &Needles::of(["made-up/value"]), false)
    }

    #[test]
    fn secrets_in_a_path_are_hidden_and_the_rest_stays() {
        for (path, expected) in [
            ("/hook/made-up/value/x", "/hook/[redacted]/x"),
            ("/hook/made-up%2Fvalue", "/hook/[redacted]"),
            ("/a;api_token=other", "/a;api_token=[redacted]"),
            ("/oauth/token", "/oauth/token"),
        ] {
            assert_eq!(shown(path), line(expected));
        }
        assert_eq!(redacted_line(&line("/a"), &Needles::default(), true), line("/[redacted]"));
    }

    #[test]
    fn cut_path_neither_shows_nor_confirms_the_start_of_a_secret() {
        let ending = |end: &str| shown(&format!("/{end:x>511}"));
        assert!(!ending("made-up/val").contains("made"));
        assert_eq!(ending("made-up/val"), ending("made-up/xyz"));
    }
}
