//! Output of a node as it is printed: cleaned, and named by its source.

use std::path::Path;

use reconciler_core::id::LogicalNodeId;

use crate::cli::{output::print, session::context::Context};

/// Prints text of a file or another source; its name comes before the first of it.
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

/// Says that a node is there and wrote nothing, so that silence is not taken for a fault.
pub(crate) fn nothing_written(slot: &LogicalNodeId) {
    print::note(format!("{slot} has written nothing"));
}

/// Text that cannot move a cursor or colour a terminal; line ends and tabs stay.
fn plain(text: &str) -> String {
    let is_invisible = |c: char| matches!(c, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}');
    text.chars()
        .filter(|c| (!c.is_control() && !is_invisible(*c)) || matches!(c, '\n' | '\t'))
        .collect()
}
