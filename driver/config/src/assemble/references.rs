//! Fills the strings that are references to secrets.

use std::ops::Range;

use driver_sections::values::credential;
use driver_syntax::{
    diagnostics::diagnostic::Report,
    parse::{
        command_line::{NotPlain, split},
        reader::At,
        version::FileVersion,
    },
};
use executor_secret::variables::{EnvReference, Piece};
use reconciler_core::desired::is_variable_name;

use super::{
    fill::{Filler, Place, Problem},
    scope::Use,
};

pub(super) const COMMAND: &str = "cmd:";

impl Filler {
    /// Fills `text`, and makes it name the env files that have its variable. A variable alone
    /// becomes a reference to it.
    pub(super) fn secret_reference(
        &mut self,
        text: &str,
        span: &Range<usize>,
        out: &mut Report,
    ) -> Result<String, Problem> {
        if let Some(line) = text.strip_prefix(COMMAND) {
            return self.secret_command(line, span, out);
        }
        let pieces = self.pieces(text)?;
        if let [Piece::Variable(name)] = *pieces {
            self.scope.used_as_credentials.insert(name.to_owned());
            return Ok(self.reference(name));
        }
        let text = self.join(&pieces, Place::Other, span, out)?;
        let Some(name) = text.strip_prefix("env:").filter(|name| is_variable_name(name)) else {
            return Ok(text);
        };
        if self.scope.variables.get(name).is_some_and(|variable| !variable.is_empty()) {
            self.scope.used_as_credentials.insert(name.to_owned());
        }
        if self.scope.variables.in_environment(name).is_none() {
            self.note_file_use(name, Use::Referenced);
        }
        Ok(EnvReference::to(&self.scope.variables, name).to_string())
    }

    /// Splits the line before it is filled, so that a variable cannot add arguments.
    fn secret_command(
        &mut self,
        line: &str,
        span: &Range<usize>,
        out: &mut Report,
    ) -> Result<String, Problem> {
        let mut words = split(line, self.version == FileVersion::V2).map_err(not_plain)?;
        if words.first().is_none_or(String::is_empty) {
            let hint = "name a program that prints the secret, as in \"cmd:pass show shop/db\"";
            return Err(Problem::new("`cmd:` must be followed by a command", hint));
        }
        for word in &mut words {
            let pieces = self.pieces(word)?;
            *word = self.join(&pieces, Place::Other, span, out)?;
        }
        let located = words.iter().map(|word| At { value: word.as_str(), span: span.clone() });
        credential::check(&located.collect::<Vec<_>>(), out);
        Ok(format!("{COMMAND}{}", shell_words::join(words)))
    }
}

fn not_plain(why: NotPlain) -> Problem {
    match why {
        NotPlain::UnclosedQuote => Problem::new("the command has an unclosed quote", "close it"),
        NotPlain::OddSpace(space) => Problem::new(
            format!("the command has the special space U+{:04X}", u32::from(space)),
            "type an ordinary space instead",
        ),
        NotPlain::Shell(feature) => Problem::new(
            format!("the command uses {feature}, which needs a shell"),
            "run it in one: \"cmd:sh -c 'YOUR COMMAND'\"",
        ),
    }
}
