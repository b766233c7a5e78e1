//! Errors in messages.

use std::error::Error;

/// Formats an error and its causes on one line.
pub fn chain(error: &dyn Error) -> String {
    // tidy: reads the messages of libraries, to avoid repeating one
    let mut text = error.to_string();
    let mut last = text.clone();
    let mut cause = error.source();
    while let Some(error) = cause {
        // Some errors already include their cause in their message, and some causes repeat their
        // parent.
        let more = error.to_string().trim_start_matches("I/O error: ").to_owned();
        if !text.ends_with(&more) && !more.ends_with(&last) {
            text.push_str(": ");
            text.push_str(&more);
            last = more;
        }
        cause = error.source();
    }
    text
}
