//! Parses TOML into a tree with spans, and turns each syntax error into a diagnostic.
//!
//! The parser recovers from errors, so one run reports all of them.

use std::{borrow::Cow, ops::Range};

use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

use crate::diagnostics::diagnostic::Diagnostic;

/// The number of duplicate keys whose first occurrence is looked up. Each lookup parses the
/// preceding text again.
const TRACED_MAX: usize = 16;

/// Returns the parsed tree and the syntax errors.
pub fn parse(text: &str) -> (Spanned<DeTable<'_>>, Vec<Diagnostic>) {
    // tidy: reads the errors of the TOML parser
    let (tree, errors) = DeTable::parse_recoverable(text);
    let mut twice: Vec<Vec<String>> = Vec::new();
    let mut traced = 0;
    let mut diagnostics = Vec::new();
    for error in errors {
        let span = clamp(text, error.span().unwrap_or(text.len()..text.len()));
        if error.message() != "duplicate key" {
            // Redaction would mistake TOML's term "basic string" for a Basic credential.
            let message = error.message().replace("basic string", "string");
            let message = format!("invalid TOML: {message}");
            let hint = pasted(text, &span).unwrap_or_else(|| advice(error.message()));
            diagnostics.push(Diagnostic::new(span, message).hint(hint));
            continue;
        }
        let first = if traced < TRACED_MAX { first_occurrence(text, &span) } else { None };
        traced += 1;
        if let Some(location) = &first {
            // Do not report the keys inside a table that is itself a duplicate.
            let within = |path: &Vec<String>| {
                location.path.len() > path.len() && location.path.starts_with(path)
            };
            if twice.iter().any(within) {
                continue;
            }
            twice.push(location.path.clone());
        }
        diagnostics.push(duplicate(text, span, first));
    }
    (tree, diagnostics)
}

/// Returns a hint if the error is at a character that editors and web pages introduce.
fn pasted(text: &str, span: &Range<usize>) -> Option<&'static str> {
    let at = text.get(text.floor_char_boundary(span.start.saturating_sub(1))..)?;
    let mut near = at.chars().take(span.len().min(80) + 2).peekable();
    while let Some(c) = near.next() {
        return Some(match c {
            '“' | '”' | '‘' | '’' => "replace the curly quotes with straight ones",
            '`' if near.peek() == Some(&'`') => "remove the Markdown fence",
            '\r' if near.peek().is_some_and(|next| *next != '\n') => {
                "save the file with LF or CRLF line ends"
            }
            _ if c.is_whitespace() && !c.is_ascii() => {
                "replace the no-break space with an ordinary one"
            }
            _ => continue,
        });
    }
    None
}

/// Returns a hint for a parser message, or a general one if the message is unknown.
fn advice(message: &str) -> &'static str {
    // tidy: reads the errors of the TOML parser
    const ADVICE: [(&str, &str); 6] = [
        ("unclosed table", "close the header with `]`"),
        ("unclosed array", "close the array with `]`"),
        ("unclosed inline table", "close the table with `}`"),
        ("must be quoted", "put the string in double quotes"),
        ("string", "put the string in double quotes, on one line"),
        ("cannot extend", "define this table in only one place"),
    ];
    let known = ADVICE.iter().find(|(part, _)| message.contains(part));
    known.map_or("write one `NAME = …` per line, and headers as [group.NAME]", |(_, advice)| {
        advice
    })
}

/// Clamps a span to the text and to character boundaries.
fn clamp(text: &str, span: Range<usize>) -> Range<usize> {
    let mut start = span.start.min(text.len());
    while !text.is_char_boundary(start) {
        start -= 1;
    }
    let mut end = span.end.clamp(start, text.len());
    while !text.is_char_boundary(end) {
        end += 1;
    }
    start..end
}

fn duplicate(text: &str, span: Range<usize>, first: Option<KeyLocation>) -> Diagnostic {
    let name = text.get(span.clone()).unwrap_or_default().trim_matches(['"', '\'']);
    let groups = ["group".to_owned(), name.to_owned()];
    let what = if first.as_ref().is_some_and(|location| location.path == groups) {
        format!("group `{name}` is declared twice")
    } else {
        format!("`{name}` is defined twice")
    };
    let diagnostic = Diagnostic::new(span, what)
        .label("again here")
        .hint("remove one of them, or merge them if they are tables");
    match first {
        Some(location) => diagnostic.related(location.span, "first here"),
        None => diagnostic,
    }
}

/// The location and dotted path of a key.
struct KeyLocation {
    path: Vec<String>,
    span: Range<usize>,
}

/// Finds the first occurrence of the key at `span` by parsing the text before its line.
///
/// The second parse is needed because the recovered tree keeps only one of the two. Keys in inline
/// tables are not found, so their errors show one location.
fn first_occurrence(text: &str, span: &Range<usize>) -> Option<KeyLocation> {
    let line_start = text.get(..span.start)?.rfind('\n').map_or(0, |at| at + 1);
    let before = text.get(..line_start)?;
    let line = text.get(line_start..)?.lines().next()?;
    let path = if line.trim_start().starts_with('[') {
        header_path(line)?
    } else {
        let mut path = before.lines().rev().find_map(header_path).unwrap_or_default();
        let key = line.split('=').next()?;
        path.extend(single_path(&format!("{key}= 0"))?);
        path
    };
    let (tree, _) = DeTable::parse_recoverable(before);
    let span = find(tree.get_ref(), &path)?;
    Some(KeyLocation { path, span })
}

fn header_path(line: &str) -> Option<Vec<String>> {
    if !line.trim_start().starts_with('[') {
        return None;
    }
    single_path(line)
}

/// Returns the key path of a fragment that contains exactly one.
fn single_path(fragment: &str) -> Option<Vec<String>> {
    let tree = DeTable::parse(fragment).ok()?;
    let mut path = Vec::new();
    let mut table = tree.get_ref();
    while let Some((key, value)) = table.iter().next() {
        path.push(key.get_ref().to_string());
        match value.get_ref() {
            DeValue::Table(inner) => table = inner,
            DeValue::String(_)
            | DeValue::Integer(_)
            | DeValue::Float(_)
            | DeValue::Boolean(_)
            | DeValue::Datetime(_)
            | DeValue::Array(_) => break,
        }
    }
    if path.is_empty() { None } else { Some(path) }
}

fn find(root: &DeTable<'_>, path: &[String]) -> Option<Range<usize>> {
    let (last, parents) = path.split_last()?;
    let mut table = root;
    for key in parents {
        table = table.get(key.as_str())?.get_ref().as_table()?;
    }
    let wanted: Spanned<Cow<'_, str>> = Spanned::new(0..0, Cow::Borrowed(last.as_str()));
    table.get_key_value(&wanted).map(|(key, _)| key.span())
}
