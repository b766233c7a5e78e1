//! Splits a command that is written as one string into its arguments.
//!
//! Quotes and backslashes work as in a shell. Nothing else of a shell does, so a command that
//! relies on more is an error instead of running with arguments that its author did not mean.

/// Stands for one `${...}` while the rest is split. A file's strings cannot contain it.
const MARK: char = '\0';

/// Why a string is not a plain command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NotPlain {
    UnclosedQuote,
    /// It has a space that does not separate words, as text copied from a web page may.
    OddSpace(char),
    /// It uses this feature of a shell.
    Shell(String),
}

/// The arguments of `line`. If `has_variables`, each `${...}` stays whole within one argument.
pub fn split(line: &str, has_variables: bool) -> Result<Vec<String>, NotPlain> {
    let (masked, variables) =
        if has_variables { mask(line) } else { (line.to_owned(), Vec::new()) };
    let words = shell_words::split(&masked).map_err(|_unclosed| NotPlain::UnclosedQuote);
    if let Some(feature) = shell_feature(masked.trim()) {
        return Err(NotPlain::Shell(feature));
    }
    let is_odd = |c: &char| c.is_whitespace() && !c.is_ascii();
    // In a command with quotes, the character may be meant.
    if let Some(space) = masked.chars().find(is_odd).filter(|_| !masked.contains(['"', '\''])) {
        return Err(NotPlain::OddSpace(space));
    }
    let mut variables = variables.into_iter();
    let mut restore = |word: String| {
        let mut parts = word.split(MARK);
        let first = parts.next().unwrap_or_default().to_owned();
        parts.fold(first, |word, rest| word + variables.next().unwrap_or_default() + rest)
    };
    Ok(words?.into_iter().map(&mut restore).collect())
}

/// Replaces each `${...}` with [`MARK`], and returns them in order.
fn mask(line: &str) -> (String, Vec<&str>) {
    let (mut masked, mut variables, mut rest) = (String::new(), Vec::new(), line);
    while let Some(at) = rest.find('$') {
        let (before, from) = rest.split_at(at);
        masked.push_str(before);
        let variable = variable_len(from);
        let (taken, after) =
            from.split_at(variable.unwrap_or(1 + usize::from(from.starts_with("$$"))));
        if variable.is_some() {
            variables.push(taken);
            masked.push(MARK);
        } else {
            masked.push_str(taken);
        }
        rest = after;
    }
    (masked + rest, variables)
}

/// The length of the `${...}` at the start of `text`, whose default may contain others.
fn variable_len(text: &str) -> Option<usize> {
    let mut depth = 0_usize;
    let end = text.strip_prefix("${")?.bytes().position(|byte| {
        let closes = byte == b'}' && depth == 0;
        depth = (depth + usize::from(byte == b'{')).saturating_sub(usize::from(byte == b'}'));
        closes
    })?;
    Some(end + "${}".len())
}

/// Names the first thing in `line` that only a shell understands.
fn shell_feature(line: &str) -> Option<String> {
    let first = line.split_whitespace().next().unwrap_or_default();
    if first
        .split_once('=')
        .is_some_and(|(name, _)| reconciler_core::desired::is_variable_name(name))
    {
        return Some("a variable assignment".to_owned());
    }
    if ["cd", "exec", "export", "source", "."].contains(&first) {
        return Some(format!("`{first}`"));
    }
    let (mut quote, mut starts_word, mut chars) = (None, true, line.chars().peekable());
    while let Some(c) = chars.next() {
        let expands = |next: &char| next.is_ascii_alphanumeric() || "_{($@?!*".contains(*next);
        match (quote, c) {
            (Some(open), _) if c == open => quote = None,
            (Some('\''), _) => {}
            (_, '\\') => drop(chars.next()),
            (_, '`') => return Some("a backquote".to_owned()),
            (_, '$') if chars.peek().is_some_and(expands) => return Some("`$`".to_owned()),
            (None, '\'' | '"') => quote = Some(c),
            (None, '\n') => return Some("a line break without a backslash".to_owned()),
            (None, '|' | '&' | ';' | '<' | '>' | '(' | ')' | '*') => return Some(format!("`{c}`")),
            (None, '~' | '#') if starts_word => return Some(format!("`{c}`")),
            _ => {}
        }
        starts_word = c.is_whitespace();
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn splits_words_as_a_shell_does() {
        let rows: [(&str, &[&str]); 6] = [
            ("python3  app.py --port {port}", &["python3", "app.py", "--port", "{port}"]),
            (
                r#"sh -c 'echo $HOME; ls *' "a b" c\ d ''"#,
                &["sh", "-c", "echo $HOME; ls *", "a b", "c d", ""],
            ),
            (
                "\n  serve \\\n  --bind [::]:80 x?y a#b 5$\n",
                &["serve", "--bind", "[::]:80", "x?y", "a#b", "5$"],
            ),
            (
                "run --name=${NAME:-a b} '${X:?it's ${Y}}'",
                &["run", "--name=${NAME:-a b}", "${X:?it's ${Y}}"],
            ),
            ("echo '$${X} é'", &["echo", "$${X} é"]),
            ("", &[]),
        ];
        for (line, words) in rows {
            assert_eq!(split(line, true).unwrap(), words, "{line}");
        }
    }

    #[test]
    fn refuses_what_needs_a_shell() {
        let lines = [
            "a | b",
            "a && b",
            "a; b",
            "a > log",
            "echo $PORT",
            "echo \"$PORT\"",
            "echo $$PORT",
            "echo $(date)",
            "echo `date`",
            "ls *.txt",
            "ls ~/x",
            "A=1 serve",
            "a\nb",
            "a # b",
            "exec serve",
        ];
        for line in lines {
            assert!(matches!(split(line, true), Err(NotPlain::Shell(_))), "{line}");
        }
        assert!(matches!(split("echo ${PORT}", false), Err(NotPlain::Shell(_))));
        assert_eq!(split("sleep\u{a0}5", true), Err(NotPlain::OddSpace('\u{a0}')));
        assert_eq!(split("echo 'a", true), Err(NotPlain::UnclosedQuote));
    }
}
