//! The commands among the stored settings of a spec, and their redaction.
//!
//! Redaction finds the value of `--password` by its place in a list of arguments. A stored setting
//! is no such list, so its command is redacted before the spec is shown.

use alloc::{string::String, vec::Vec};

use super::words;
use crate::{
    desired::NodeSpec,
    redact::{MARK, arguments},
};

/// The settings that hold a command as joined words.
const JOINED: [&str; 2] = ["entrypoint.command", "healthcheck.command"];
/// The JSON that is merged into a Pod. Its containers have commands.
const POD: &str = "for.kubernetes.spec";

#[doc(hidden)]
impl NodeSpec {
    /// Every command of the spec. The strings of `kubernetes.spec` count as one.
    pub fn commands(&self) -> Vec<Vec<String>> {
        let mut all = Vec::from([self.boot.command.clone()]);
        all.extend(self.boot.verify.iter().map(|verify| verify.argv.clone()));
        if let Some(source) = self.source() {
            all.push(source.setup);
            all.extend(source.install.map(|install| install.command));
        }
        all.extend(JOINED.iter().filter_map(|key| self.setting(key)).map(words::split));
        all.extend(self.setting(POD).map(strings_of));
        all
    }

    /// A copy for display, without the credentials in the commands of its stored settings.
    #[must_use]
    pub fn with_stored_commands_redacted(&self) -> Self {
        let mut shown = self.clone();
        if let Some(mut source) = self.source() {
            source.setup = redacted(&source.setup);
            if let Some(install) = &mut source.install {
                install.command = redacted(&install.command);
            }
            shown = shown.with_source(source);
        }
        for key in JOINED {
            if let Some(joined) = self.setting(key) {
                shown.set_setting(key, Some(words::join(redacted(&words::split(joined)))));
            }
        }
        if let Some(json) = self.setting(POD) {
            let mut pieces = split_at_quotes(json);
            let strings = redacted(&strings_of(json));
            for (piece, string) in pieces.iter_mut().skip(1).step_by(2).zip(&strings) {
                *piece = string;
            }
            shown.set_setting(POD, Some(pieces.join("\"")));
        }
        shown
    }
}

/// An argument without a credential stays exactly as it is, because plans hash the result.
fn redacted(argv: &[String]) -> Vec<String> {
    let pairs = argv.iter().zip(arguments(argv.iter().map(String::as_str)));
    pairs.map(|(raw, clean)| if clean.contains(MARK) { clean } else { raw.clone() }).collect()
}

fn strings_of(json: &str) -> Vec<String> {
    split_at_quotes(json).into_iter().skip(1).step_by(2).map(String::from).collect()
}

/// Every second piece is the content of a string.
fn split_at_quotes(json: &str) -> Vec<&str> {
    let mut is_escaped = false;
    let is_quote = |next: char| {
        let is_quote = next == '"' && !is_escaped;
        is_escaped = next == '\\' && !is_escaped;
        is_quote
    };
    json.split(is_quote).collect()
}
