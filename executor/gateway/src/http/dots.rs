//! Finds the dot segments with which a request could leave the `path` of its service.
//!
//! A node gets the path as the client sent it, and servers disagree on its meaning: nginx decodes
//! `%2f` before it resolves `..`, Tomcat drops `;x` from a segment, and others take `\` for `/`. No
//! normal form is right for all of them. So anything that some server reads as `..` counts as a step
//! up, and only a segment that all of them read as a name counts as a step down.

/// Spellings that some servers turn into a dot or a separator: `%u` escapes, overlong UTF-8, and the
/// characters that Unicode normalization maps to them.
const ALIASES: [(&[u8], &[u8]); 16] = [
    (b"%u002e", b"."),
    (b"%u002f", b"/"),
    (b"%u005c", b"/"),
    (b"\xc0\xae", b"."),
    (b"\xc0\xaf", b"/"),
    (b"\xc1\x9c", b"/"),
    (b"\xe0\x80\xae", b"."),
    (b"\xe0\x80\xaf", b"/"),
    ("\u{2024}".as_bytes(), b"."),
    ("\u{2025}".as_bytes(), b".."),
    ("\u{fe30}".as_bytes(), b".."),
    ("\u{fe52}".as_bytes(), b"."),
    ("\u{ff0e}".as_bytes(), b"."),
    ("\u{ff0f}".as_bytes(), b"/"),
    ("\u{ff3c}".as_bytes(), b"/"),
    (b"\\", b"/"),
];

/// The effect of the dot segments in a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dots {
    /// It has none.
    Absent,
    /// No server resolves them to a place above the start of the path.
    Inside,
    /// Some server may.
    Outside,
}

impl Dots {
    /// `path` is empty or starts with a slash.
    pub(super) fn of(path: &str) -> Self {
        let has_leading_dot = path.split('/').any(|segment| segment.starts_with('.'));
        if !has_leading_dot && path.is_ascii() && !path.contains(['%', '\\']) {
            return Self::Absent;
        }
        let mut found = Self::Absent;
        let mut depth = 0_usize;
        for segment in path.split('/') {
            for (index, part) in decoded(segment).split(|byte| *byte == b'/').enumerate() {
                match dots_in(part) {
                    Some(2) if depth == 0 => return Self::Outside,
                    Some(2) => {
                        depth -= 1;
                        found = Self::Inside;
                    }
                    Some(1) => found = Self::Inside,
                    // A server that does not decode `a%2fb` goes down only one level.
                    None if index == 0 => depth += 1,
                    Some(_) | None => {}
                }
            }
        }
        found
    }
}

/// True if some server may read `path` as `start` or a path below it.
pub(super) fn may_start_with(path: &str, start: &str) -> bool {
    fn names(decoded: &[u8]) -> impl Iterator<Item = &[u8]> {
        let segments = decoded.split(|byte| *byte == b'/');
        let names =
            segments.filter_map(|segment| segment.split(|byte| b";\0".contains(byte)).next());
        names.map(<[u8]>::trim_ascii).filter(|name| !name.is_empty())
    }
    let path = decoded(path);
    let mut found = names(&path);
    names(&decoded(start)).all(|name| found.next() == Some(name))
}

/// The number of dots in `part`, if it has nothing else but blanks and parameters.
fn dots_in(part: &[u8]) -> Option<usize> {
    let mut dots = 0;
    for byte in part {
        match byte {
            b';' | b'?' | b'#' | 0 => break,
            b'.' => dots += 1,
            1..=b' ' => {}
            _ => return None,
        }
    }
    Some(dots)
}

/// Decodes `segment` until nothing is left to decode, as a chain of proxies might. Each result is
/// examined again as soon as it is written, so the time stays linear.
fn decoded(segment: &str) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(segment.len());
    for byte in segment.bytes() {
        bytes.push(byte.to_ascii_lowercase());
        while let Some(escaped) = last_escape(&bytes) {
            bytes.truncate(bytes.len() - 3);
            bytes.push(escaped.to_ascii_lowercase());
        }
        if let Some((alias, plain)) = ALIASES.iter().find(|(alias, _)| bytes.ends_with(alias)) {
            bytes.truncate(bytes.len() - alias.len());
            bytes.extend_from_slice(plain);
        }
    }
    bytes
}

/// The value of the `%XX` at the end of `bytes`.
fn last_escape(bytes: &[u8]) -> Option<u8> {
    let [.., b'%', high, low] = *bytes else { return None };
    u8::try_from(char::from(high).to_digit(16)? * 16 + char::from(low).to_digit(16)?).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::Dots;

    #[test]
    fn every_spelling_of_a_step_up_is_found() {
        let outside = r"/.. /../x /%2e%2E/x /.%2e/x /..%2fx /%2e%2e%2Fx /..\x /..%5cx /\..\x /..;/x
            /..;a=b/x /..%3b/x /%252e%252e/x /%25%32%65./x /%u002E./x /%c0%ae%c0%ae/x /..%c0%afx
            /%ef%bc%8e%ef%bc%8e/x /．．/x /..%00/x /..%20/x /.%09./x /..%3f //../x /./../x /;a/../x
            /a/../../x /a%2fb/../../x /a%2f..%2f..%2fx /../public/x";
        let inside = "/a/../b /./a /a/b/%2e%2e/../c /a%2f..%2fb";
        let absent = "/ /a..b /..a /a../b /... /.well-known/x /a%2fb /100% /%zz /a;b=.. //a /é";
        for (paths, expected) in
            [(outside, Dots::Outside), (inside, Dots::Inside), (absent, Dots::Absent)]
        {
            for path in paths.split_whitespace() {
                assert_eq!(Dots::of(path), expected, "{path}");
            }
        }
    }

    /// One of the things that servers do to a path before they resolve it.
    fn rewritten(path: &str, habit: u8) -> String {
        match habit {
            0 => path.replace("%2e", "."),
            1 => path.replace("%2f", "/"),
            2 => path.replace('\\', "/"),
            3 => path.replace("%25", "%"),
            _ => {
                let names = path.split('/').map(|segment| segment.split(';').next().unwrap());
                names.collect::<Vec<_>>().join("/")
            }
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(5_000))]

        #[test]
        fn no_server_leaves_a_path_that_is_accepted(
            path in r"(/(a|\.|\.\.|%2e|%252e|%2f|\\|;){0,4}){1,4}",
            habits in proptest::collection::vec(0..5_u8, 0..5),
        ) {
            let seen = habits.iter().fold(path.clone(), |path, habit| rewritten(&path, *habit));
            let depth = seen.split('/').try_fold(0_u32, |depth, segment| match segment {
                "" | "." => Some(depth),
                ".." => depth.checked_sub(1),
                _ => Some(depth + 1),
            });
            prop_assert!(depth.is_some() || Dots::of(&path) == Dots::Outside, "{seen}");
        }
    }
}
