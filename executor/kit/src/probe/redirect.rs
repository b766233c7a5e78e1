//! Resolves the `Location` of a redirect against the request, as RFC 3986 section 5.2 describes.

use hyper::Uri;

/// The path and query that `location` leads to from `current`.
///
/// Returns `None` if it is malformed, or if `is_same_server` rejects its scheme (absent in
/// `//host`), host and port.
pub(super) fn resolve(
    current: &str,
    location: &str,
    is_same_server: impl Fn(Option<&str>, &str, Option<u16>) -> bool,
) -> Option<String> {
    let location = location.split('#').next()?;
    let has_scheme = location.split(['/', '?']).next().is_some_and(|first| first.contains(':'));
    let target = if has_scheme || location.starts_with("//") {
        let url = if has_scheme { location.to_owned() } else { format!("http:{location}") };
        let url: Uri = url.parse().ok()?;
        let scheme = if has_scheme { Some(url.scheme_str()?) } else { None };
        is_same_server(scheme, url.host()?, url.port_u16()).then_some(())?;
        url.query().map_or_else(|| url.path().to_owned(), |query| format!("{}?{query}", url.path()))
    } else {
        let path = current.split('?').next()?;
        match location.chars().next() {
            None => current.to_owned(),
            Some('/') => location.to_owned(),
            Some('?') => format!("{path}{location}"),
            Some(_) => format!("{}/{location}", path.rsplit_once('/')?.0),
        }
    };
    let (path, query) = target.split_at(target.find('?').unwrap_or(target.len()));
    let target = without_dot_segments(path) + query;
    target.parse::<Uri>().is_ok().then_some(target)
}

fn without_dot_segments(path: &str) -> String {
    let mut kept = Vec::new();
    for segment in path.split('/').skip(1) {
        match segment {
            "." => {}
            ".." => drop(kept.pop()),
            _ => kept.push(segment),
        }
    }
    if path.ends_with("/.") || path.ends_with("/..") {
        kept.push("");
    }
    format!("/{}", kept.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_location_is_resolved_against_the_request() {
        let here = |scheme: Option<&str>, host: &str, port: Option<u16>| {
            scheme.is_none_or(|scheme| scheme == "http") && host == "web" && port == Some(81)
        };
        for (location, expected) in [
            ("/ready", Some("/ready")),
            ("login", Some("/a/b/login")),
            ("../x?to=/../y#part", Some("/a/x?to=/../y")),
            ("..", Some("/a/")),
            ("?y=2", Some("/a/b/c?y=2")),
            ("login?next=http://web/", Some("/a/b/login?next=http://web/")),
            ("http://web:81", Some("/")),
            ("//web:81/x", Some("/x")),
            ("http://web:82/x", None),
            ("https://web:81/x", None),
            ("//other:81/x", None),
            ("mailto:someone", None),
            ("/a b", None),
        ] {
            assert_eq!(resolve("/a/b/c?x=1", location, here).as_deref(), expected, "{location}");
        }
    }
}
