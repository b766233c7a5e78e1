//! Hides the paths in quoted output from a client without the `logs` grant.
//!
//! The last lines of a failed node may be an access log, with a visitor's password-reset link. They reach
//! events, holds, operations and releases, so this filters whole responses instead of each of those.

use std::sync::LazyLock;

use axum::{
    body::{Body, Bytes},
    http::header::CONTENT_LENGTH,
    response::Response,
};
use driver_protocol::legacy::QUOTED_OUTPUT;
use futures_util::TryStreamExt as _;
use regex::{Captures, Regex};

/// The rest of a JSON string.
const REST: &str = r#"(?:[^"\\\n]|\\.)*"#;

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the literal is a valid pattern")
}

/// A quote in a message, or a field that holds output.
static QUOTE: LazyLock<Regex> = LazyLock::new(|| {
    pattern(&format!(r#"(?:{QUOTED_OUTPUT}|"(?:said|tail)":"){REST}|"lines":\[(?:"{REST}",?)*"#))
});
/// An escape outside a path is matched too, so that it is never split.
static PATH: LazyLock<Regex> = LazyLock::new(|| pattern(r#"(\\.)|(/)(?:[^ "\\]|\\[^n"])+"#));

fn without_paths(json: &str) -> String {
    let hide =
        |found: &Captures<'_>| found.get(1).map_or("/...", |escape| escape.as_str()).to_owned();
    let in_quote = |quote: &Captures<'_>| PATH.replace_all(&quote[0], hide).into_owned();
    QUOTE.replace_all(json, in_quote).into_owned()
}

/// Each piece of the body must be whole lines of JSON.
pub(crate) fn hide(mut response: Response) -> Response {
    response.headers_mut().remove(CONTENT_LENGTH);
    let filter = |piece: Bytes| without_paths(&String::from_utf8_lossy(&piece));
    response.map(|body| Body::from_stream(body.into_data_stream().map_ok(filter)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_paths_in_quotes_are_hidden() {
        let answer = |path: &str| {
            json!({
                "file": "/srv/cluster.toml",
                "text": format!("./serve exited with status 1; last output: \"GET {path}\" 500"),
                "old": format!("new nodes failed; failing paths: {path}"),
                "tail": format!("{path}\nnext"),
                "lines": ["a", format!("\\{path}")],
            })
        };
        for path in ["/reset/abc?token=1", "/a\\", "/\u{1}\u{e9}"] {
            assert_eq!(without_paths(&answer(path).to_string()), answer("/...").to_string());
        }
    }
}
