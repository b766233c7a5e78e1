//! Prints a node's output, sanitized and labelled with its source.

use std::path::Path;

use reconciler_core::id::LogicalNodeId;

use crate::cli::{output::print, session::context::Context};

/// Prints `text` from the source `path`, after a heading if it is the `first` text from there.
pub(crate) fn show(context: &Context, path: &Path, text: &str, first: bool) {
    if context.global.json {
        for line in plain(text).lines() {
            print::line(serde_json::json!({"file": path, "line": line}).to_string());
        }
        return;
    }
    if first && !text.is_empty() {
        print::note(format!("== {}", path.display()));
    }
    print::raw(plain(text).as_bytes());
}

/// Reports that a node has no output yet, so that silence does not seem like an error.
pub(crate) fn nothing_written(slot: &LogicalNodeId) {
    print::note(format!("{slot} has written nothing"));
}

/// Removes control and invisible characters, except newlines and tabs.
fn plain(text: &str) -> String {
    let is_invisible = |c: char| matches!(c, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}');
    text.chars()
        .filter(|c| (!c.is_control() && !is_invisible(*c)) || matches!(c, '\n' | '\t'))
        .collect()
}
