//! Quotes words for the login shell of a host, which parses every command that `ssh` sends.

/// Joins `argv` into a command that gives the program exactly these words.
///
/// Fish reads backslashes and csh reads `!` even within single quotes, so both go outside.
pub fn command_line(argv: &[&str]) -> String {
    let mut line = String::from("exec");
    for word in argv {
        line.push_str(" '");
        for c in word.chars() {
            match c {
                '\'' | '\\' | '!' => line.extend(['\'', '\\', c, '\'']),
                _ => line.push(c),
            }
        }
        line.push('\'');
    }
    line
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_shell_passes_every_word_unchanged() {
        let words = ["", "a b", "it's", "\\'", "$HOME `id` !! *", "two\nlines", "é"];
        let line = super::command_line(&[&["printf", "%s|"], words.as_slice()].concat());
        let output = std::process::Command::new("sh").args(["-c", &line]).output().unwrap();
        assert_eq!(String::from_utf8(output.stdout).unwrap(), words.join("|") + "|");
    }
}
