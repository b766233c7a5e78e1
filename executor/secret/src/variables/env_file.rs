//! Reads the `NAME=value` lines of an env file, with the syntax of Compose.

use std::{
    fs::File,
    io::{self, Read as _},
    path::Path,
};

use reconciler_model::{desired::is_variable_name, redact::is_secret_key};
use rustix::fs::{Mode, OFlags};
use serde::{Deserialize, Serialize};

/// The maximum size of an env file.
const BYTES_MAX: u64 = 1 << 20;

/// The most malformed lines that are tolerated.
const MALFORMED_MAX: usize = 64;

const BLANKS: [char; 2] = [' ', '\t'];

/// Why an env file cannot be used. It never quotes the file.
#[derive(Debug, thiserror::Error)]
pub enum EnvFileError {
    /// The file cannot be read.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// A line is malformed.
    #[error("line {line}: {why}")]
    Syntax {
        /// The 1-based line.
        line: usize,
        /// The problem.
        why: &'static str,
    },
}

/// How the values of an env file are read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EnvFormat {
    /// Only `${NAME}` is a variable, and it must be set.
    #[default]
    Strict,
    /// As Compose reads a project's `.env`: `$NAME` is a variable too, and an unset one is empty.
    Compose,
    /// As Compose reads the `env_file` of a service: the variables of the project take precedence
    /// over those of the file.
    ComposeService,
    /// Everything after the `=` is the value.
    Raw,
}

/// One variable of a file.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(Debug))]
pub(super) struct Entry {
    pub(super) name: String,
    /// The value before expansion. `None` for a bare name, which takes the value that it has.
    pub(super) template: Option<String>,
}

impl Entry {
    pub(super) fn literal(name: &str, value: &str) -> Self {
        Self { name: name.to_owned(), template: Some(value.replace('$', "$$")) }
    }

    /// The template in the syntax of [`EnvFormat::Strict`].
    pub(super) fn template_as(&self, format: EnvFormat) -> Option<String> {
        match format {
            EnvFormat::Strict | EnvFormat::Raw => self.template.clone(),
            EnvFormat::Compose | EnvFormat::ComposeService => {
                self.template.as_deref().map(with_defaults)
            }
        }
    }
}

/// The line that gives `name` exactly this value, in any format but the raw one.
#[doc(hidden)]
pub fn line_of(name: &str, value: &str) -> String {
    if value.chars().all(|c| c.is_ascii_alphanumeric() || "_-.,:/@+=%".contains(c)) {
        return format!("{name}={value}");
    }
    if !value.contains(['\'', '\\', '\n', '\r']) {
        return format!("{name}='{value}'");
    }
    let pairs = [("\\", "\\\\"), ("\"", "\\\""), ("$", "\\$"), ("\n", "\\n"), ("\r", "\\r")];
    let escaped = pairs.iter().fold(value.to_owned(), |text, (from, to)| text.replace(from, to));
    format!("{name}=\"{escaped}\"")
}

/// The variables of the file whose values are not what they seem, each with the reason.
#[doc(hidden)]
pub fn changed_on_reading(
    path: &Path,
    format: EnvFormat,
    is_set: impl Fn(&str) -> bool,
) -> Vec<(String, &'static str)> {
    let mut found = Vec::new();
    // Its reader reports a file that cannot be read.
    let text =
        if format == EnvFormat::Raw { String::new() } else { text_of(path).unwrap_or_default() };
    for line in text.trim_start_matches('\u{feff}').lines() {
        let Ok((Entry { name, template: Some(template) }, _)) = entry(line.trim_start()) else {
            continue;
        };
        let written = line.split_once(['=', ':']).map_or("", |(_, value)| value.trim());
        let names = template.split("$$").flat_map(|part| part.split('$').skip(1));
        let mut names = names
            .filter_map(|rest| rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next());
        let comment =
            written.strip_prefix(&template).and_then(|rest| rest.trim_start().strip_prefix('#'));
        if written.starts_with('\'') {
            continue;
        }
        if written.contains("$$") && template.contains("$$") {
            found.push((name, "`$$` becomes `$`"));
        } else if format != EnvFormat::Strict
            && names.any(|name| is_variable_name(name) && !is_set(name))
        {
            found.push((name, "the word after `$` is dropped, as a variable that is not set"));
        } else if comment.is_some_and(|text| !text.is_empty() && !text.contains(BLANKS))
            && is_secret_key(&name)
        {
            found.push((name, "the text from `#` on is dropped, as a comment"));
        }
    }
    found
}

/// With `is_tolerant`, a malformed line is no error, and spoils only the variable that it names.
pub(super) fn read(
    path: &Path,
    format: EnvFormat,
    is_tolerant: bool,
) -> Result<Vec<Entry>, EnvFileError> {
    let text = text_of(path)?;
    if format == EnvFormat::Raw {
        return Ok(parse_raw(&text));
    }
    parse(&if is_tolerant { without_malformed_lines(&text) } else { text })
}

pub(super) fn text_of(path: &Path) -> Result<String, EnvFileError> {
    // Without `NONBLOCK`, opening a FIFO that has no writer would block forever.
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NOCTTY | OFlags::NONBLOCK;
    let file = File::from(rustix::fs::open(path, flags, Mode::empty()).map_err(io::Error::from)?);
    if !file.metadata()?.is_file() && path != Path::new("/dev/null") {
        return Err(io::Error::other("it is not a regular file").into());
    }
    let mut bytes = Vec::new();
    if file.take(BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > BYTES_MAX {
        return Err(io::Error::other("it is larger than 1 MiB").into());
    }
    let text = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    Ok(text.ok_or_else(|| io::Error::other("it is not UTF-8 text"))?)
}

/// Rewrites `$NAME` and `${NAME}` to `${NAME-}`.
fn with_defaults(template: &str) -> String {
    let (mut out, mut rest) = (String::new(), template);
    while let Some((before, after)) = rest.split_once('$') {
        out.extend([before, "$"]);
        let braced = after.strip_prefix('{');
        let text = braced.unwrap_or(after);
        let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let (name, tail) = text.split_at(end.unwrap_or(text.len()));
        let tail = if braced.is_some() { tail.strip_prefix('}') } else { Some(tail) };
        rest = if let Some(tail) = tail.filter(|_| name.starts_with(|c: char| !c.is_ascii_digit()))
        {
            out.extend(["{", name, "-}"]);
            tail
        } else if let Some(tail) = after.strip_prefix('$') {
            out.push('$');
            tail
        } else {
            after
        };
    }
    out + rest
}

fn parse_raw(text: &str) -> Vec<Entry> {
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim_start);
    let entry = |line: &str| match line.split_once('=') {
        Some((name, value)) => Entry::literal(name, value),
        None => Entry { name: line.trim_end().to_owned(), template: None },
    };
    lines.filter(|line| !line.is_empty() && !line.starts_with('#')).map(entry).collect()
}

pub(super) fn parse(text: &str) -> Result<Vec<Entry>, EnvFileError> {
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n");
    let (mut rest, mut entries) = (text.trim_start(), Vec::new());
    while !rest.is_empty() {
        rest = if rest.starts_with('#') {
            split_line(rest).1
        } else {
            let (entry, after) = entry(rest).map_err(|why| {
                let line = text[..text.len() - rest.len()].matches('\n').count() + 1;
                EnvFileError::Syntax { line, why }
            })?;
            entries.push(entry);
            after
        }
        .trim_start();
    }
    Ok(entries)
}

/// Replaces each malformed line with one that gives its variable a value which cannot be expanded.
fn without_malformed_lines(text: &str) -> String {
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");
    let mut lines: Vec<String> = text.split(['\n', '\r']).map(str::to_owned).collect();
    for _ in 0..MALFORMED_MAX {
        let Err(EnvFileError::Syntax { line, .. }) = parse(&lines.join("\n")) else { break };
        let Some(line) = lines.get_mut(line - 1) else { break };
        let head = line.split(['=', ':']).next().unwrap_or_default();
        *line = entry(head).map(|(it, _)| format!("{}=${{", it.name)).unwrap_or_default();
    }
    lines.join("\n")
}

fn split_line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

/// Reads one entry, and returns it with the text after it.
fn entry(text: &str) -> Result<(Entry, &str), &'static str> {
    const EXPECTED: &str = "expected NAME=value";
    let exported = text.strip_prefix("export").filter(|rest| rest.starts_with(BLANKS));
    let text = exported.unwrap_or(text).trim_start_matches(BLANKS);
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '_' | '.' | '-'));
    let (name, rest) = text.split_at(end.unwrap_or(text.len()));
    if name.is_empty() {
        return Err(EXPECTED);
    }
    let name = name.to_owned();
    let Some(value) = rest.trim_start_matches(BLANKS).strip_prefix(['=', ':']) else {
        return Ok((Entry { name, template: None }, end_of_line(rest).ok_or(EXPECTED)?));
    };
    let trimmed = value.trim_start_matches(BLANKS);
    let (template, rest) = if let Some(quote @ ('"' | '\'')) = trimmed.chars().next() {
        let (template, rest) = quoted(&trimmed[1..], quote).ok_or("the quote is not closed")?;
        (template, end_of_line(rest).ok_or("there is text after the closing quote")?)
    } else {
        let (line, rest) = split_line(value);
        let comment = line.match_indices('#').find(|(at, _)| line[..*at].ends_with(BLANKS));
        (line[..comment.map_or(line.len(), |(at, _)| at)].trim().to_owned(), rest)
    };
    Ok((Entry { name, template: Some(template) }, rest))
}

/// The text after this line, if the rest of the line is blank or a comment.
fn end_of_line(text: &str) -> Option<&str> {
    let (line, rest) = split_line(text);
    let line = line.trim_start();
    (line.is_empty() || line.starts_with('#')).then_some(rest)
}

/// Reads up to the closing quote. A dollar sign that is only text is doubled.
fn quoted(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut value, mut chars) = (String::new(), text.chars());
    loop {
        match chars.next()? {
            c if c == quote => return Some((value, chars.as_str())),
            '$' if quote == '\'' => value.push_str("$$"),
            '\\' => {
                let escaped = match (quote, chars.clone().next()?) {
                    ('\'', '\'') => "'",
                    ('"', '"') => "\"",
                    ('"', '\\') => "\\",
                    ('"', '$') => "$$",
                    ('"', 'n') => "\n",
                    ('"', 'r') => "\r",
                    ('"', 't') => "\t",
                    _ => {
                        value.push('\\');
                        continue;
                    }
                };
                value.push_str(escaped);
                chars.next();
            }
            c => value.push(c),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dotenv_syntax_is_read() {
        let text = "\u{feff}# note\r\n\r\nexport A = 1 # one\r\nB=#fff\nC= # none\nD\n\
                    E=\"a\\n\\\"b\\\" \\$ \\d\" # note\nF='$x \\n\r\ny'\nexport=a=b\ng.h: i j ";
        let entries = parse(text).unwrap();
        let read: Vec<_> = entries.iter().map(|e| (&*e.name, e.template.as_deref())).collect();
        let want = [
            ("A", Some("1")),
            ("B", Some("#fff")),
            ("C", Some("")),
            ("D", None),
            ("E", Some("a\n\"b\" $$ \\d")),
            ("F", Some("$$x \\n\ny")),
            ("export", Some("a=b")),
            ("g.h", Some("i j")),
        ];
        assert_eq!(read, want);
    }

    #[test]
    fn compose_expands_bare_names_and_reads_unset_ones_as_empty() {
        for (template, want) in [
            ("https://$HOST/${DIR}x", "https://${HOST-}/${DIR-}x"),
            ("$$A $$$A 5$ $1 $(x) é$é", "$$A $$${A-} 5$ $1 $(x) é$é"),
            ("${A:-$B} ${A:?why} ${", "${A:-${B-}} ${A:?why} ${"),
        ] {
            assert_eq!(with_defaults(template), want);
        }
    }

    #[test]
    fn raw_values_keep_quotes_and_dollar_signs() {
        let entry = Entry { name: "A".into(), template: Some("\"$$b\" # c".into()) };
        assert_eq!(parse_raw("# note\r\n\nA=\"$b\" # c\r\n"), [entry]);
    }

    #[test]
    fn a_malformed_line_spoils_only_its_own_variable() {
        let text = without_malformed_lines("A=1\r\n<<<<<<< HEAD\nB=2\nexport B=\"open\nC=3");
        assert_eq!(text, "A=1\n\nB=2\nB=${\nC=3");
    }

    #[test]
    fn an_exported_line_gives_the_value_back() {
        for value in ["", "a=b", "a b #c", "p$$w${X}", "it's \"\\n\"\r\n$HOME\\", " é\t"] {
            assert_eq!(parse(&line_of("A", value)).unwrap(), [Entry::literal("A", value)]);
        }
    }

    #[test]
    fn values_that_change_on_reading_are_found() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = "A=p$$w\nB=\"p$$w\"\nC='p$$w'\nD=p$word\nE=$SET/x\nF=\"\\$5\"\nPASSWORD=a #1b\nG=1 # $$ note\n";
        std::fs::write(&file, text).unwrap();
        for (format, names) in [
            (EnvFormat::Strict, "A B PASSWORD"),
            (EnvFormat::Compose, "A B D PASSWORD"),
            (EnvFormat::Raw, ""),
        ] {
            let found = changed_on_reading(file.path(), format, |name| name == "SET");
            assert_eq!(
                found.into_iter().map(|(name, _)| name).collect::<Vec<_>>().join(" "),
                names
            );
        }
    }

    #[test]
    fn errors_name_the_line() {
        for (text, want) in [
            ("A=1\n\nB=\"open\nC=2", "line 3: the quote is not closed"),
            ("A='x'y", "line 1: there is text after the closing quote"),
            ("A=1\r\ntwo words", "line 2: expected NAME=value"),
            ("=1", "line 1: expected NAME=value"),
        ] {
            assert_eq!(parse(text).unwrap_err().to_string(), want);
        }
    }
}
