//! Formats config errors as annotated source excerpts or as JSON.
//!
//! Excerpts quote the file, so credentials in it are masked first.

use std::{fmt, ops::Range, path::PathBuf};

use annotate_snippets::{
    Annotation, AnnotationKind, Group, Level, Renderer, Snippet, normalize_untrusted_str,
};
use reconciler_core::redact::{Redacted, shows};
use serde::{Deserialize, Serialize};

use super::{
    diagnostic::{Diagnostic, Report},
    mask::mask,
};
use crate::parse::{
    files::Files,
    source::{Lines, ReadError},
};

/// The maximum number of diagnostics that [`ConfigError::render`] prints. The rest are counted.
pub const SHOWN_MAX: usize = 64;

/// An error from loading a config file. The CLI exits with status 65.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file could not be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The file's content is invalid.
    #[error("{}", .0.summary())]
    Invalid(Box<Problems>),
}

/// All problems found in the content of one file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problems {
    /// The path of the file.
    pub path: PathBuf,
    files: Files,
    lines: Lines,
    list: Vec<Diagnostic>,
    broken: bool,
}

/// One problem in serializable form, for `--json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProblemView {
    /// The path of the file.
    pub file: String,
    /// The 1-based line of the first offending character, or 0 if the problem has no location.
    pub line: usize,
    /// The 1-based column in characters, or 0 if the problem has no location.
    pub column: usize,
    /// The position just after the last offending character.
    pub end: PlaceView,
    /// The error message.
    pub message: String,
    /// A suggested fix.
    pub hint: Option<String>,
}

/// A position in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PlaceView {
    /// The 1-based line.
    pub line: usize,
    /// The 1-based column, in characters.
    pub column: usize,
}

impl ConfigError {
    /// Formats all problems for a terminal, with colours if `styled` is true.
    pub fn render(&self, styled: bool) -> String {
        let renderer = if styled { Renderer::styled() } else { Renderer::plain() };
        match self {
            Self::Read(error) => {
                let message = one_line(&chain(error));
                let group = Group::with_title(Level::ERROR.primary_title(message))
                    .element(Level::HELP.message(error.hint()));
                renderer.render(&[group])
            }
            Self::Invalid(problems) => problems.render(&renderer),
        }
    }

    /// Returns all problems in serializable form, sorted by position.
    pub fn to_views(&self) -> Vec<ProblemView> {
        match self {
            Self::Read(error) => vec![read_view(error)],
            Self::Invalid(problems) => problems.views(),
        }
    }

    /// Returns all problems as a JSON array.
    pub fn to_json(&self) -> serde_json::Value {
        self.to_views()
            .into_iter()
            .map(|view| {
                serde_json::json!({
                    "file": view.file,
                    "line": view.line,
                    "column": view.column,
                    "end": { "line": view.end.line, "column": view.end.column },
                    "message": view.message,
                    "hint": view.hint,
                })
            })
            .collect()
    }

    /// Returns the diagnostics sorted by position. The slice is empty if the file could not be
    /// read.
    pub fn diagnostics(&self) -> &[Diagnostic] {
        match self {
            Self::Read(_) => &[],
            Self::Invalid(problems) => &problems.list,
        }
    }
}

impl From<Problems> for ConfigError {
    fn from(problems: Problems) -> Self {
        Self::Invalid(Box::new(problems))
    }
}

impl Problems {
    #[doc(hidden)]
    pub fn new(files: Files, report: Report, syntax: Vec<Diagnostic>) -> Self {
        let lines = Lines::of(files.text());
        let broken = !syntax.is_empty();
        let list = report.finish(&lines, syntax);
        Self { path: files.at(0).0.to_owned(), files, lines, list, broken }
    }

    #[doc(hidden)]
    pub fn views(&self) -> Vec<ProblemView> {
        self.list.iter().map(|diagnostic| self.view(diagnostic)).collect()
    }

    /// Returns true if the file has TOML syntax errors, which may hide further problems.
    pub const fn has_broken_syntax(&self) -> bool {
        self.broken
    }

    fn summary(&self) -> String {
        let noun = if self.list.len() == 1 { "problem" } else { "problems" };
        format!("{} has {} {noun}", self.name(), self.list.len())
    }

    fn name(&self) -> String {
        one_line(&self.path.to_string_lossy())
    }

    fn render(&self, renderer: &Renderer) -> String {
        let known = self.list.iter().filter(|d| d.secret).map(|d| d.span.clone());
        let masked = mask(self.files.text(), known);
        let file = MaskedFile { text: &masked, lines: &self.lines, files: &self.files };
        let shown = self.list.iter().take(SHOWN_MAX);
        let mut parts: Vec<String> =
            shown.map(|diagnostic| renderer.render(&[excerpt(&file, diagnostic)])).collect();
        let more = self.list.len().saturating_sub(SHOWN_MAX);
        if more > 0 {
            parts.push(format!("and {more} more"));
        }
        parts.join("\n\n")
    }

    fn position(&self, offset: usize) -> PlaceView {
        let Some(line) = line_number(&self.files, &self.lines, offset) else {
            return PlaceView { line: 0, column: 0 };
        };
        let before = self.files.text().get(self.lines.start(offset)..offset).unwrap_or_default();
        PlaceView { line, column: before.chars().count() + 1 }
    }

    #[doc(hidden)]
    pub fn view(&self, diagnostic: &Diagnostic) -> ProblemView {
        let start = self.position(diagnostic.span.start);
        ProblemView {
            file: one_line(&self.files.at(diagnostic.span.start).0.to_string_lossy()),
            line: start.line,
            column: start.column,
            end: self.position(diagnostic.span.end),
            message: diagnostic.message.to_string(),
            hint: diagnostic.hint.as_ref().map(ToString::to_string),
        }
    }
}

impl fmt::Display for ProblemView {
    /// Formats the problem on one line, with its place and its hint.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}: {}", self.file, self.line, self.column, self.message)?;
        self.hint.iter().try_for_each(|hint| write!(f, "; {hint}"))
    }
}

impl fmt::Display for PlaceView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.line, self.column)
    }
}

/// Builds the report for one diagnostic: the source line, the underlined span and the hint.
fn excerpt<'a>(file: &MaskedFile<'a>, diagnostic: &'a Diagnostic) -> Group<'a> {
    let label = diagnostic.label.as_ref().map(Redacted::as_str);
    let quote = file.quote(AnnotationKind::Primary, &diagnostic.span, label);
    let title = Level::ERROR.primary_title(diagnostic.message.as_str());
    let mut group = Group::with_title(title).elements(quote);
    if let Some((span, label)) = &diagnostic.related {
        group = group.elements(file.quote(AnnotationKind::Context, span, Some(label.as_str())));
    }
    if let Some(hint) = &diagnostic.hint {
        group = group.element(Level::HELP.message(hint.as_str()));
    }
    group
}

/// A file with its credentials masked, safe to quote.
struct MaskedFile<'a> {
    text: &'a str,
    lines: &'a Lines,
    files: &'a Files,
}

impl<'a> MaskedFile<'a> {
    /// Quotes the first line of `span` and underlines the span.
    fn quote(
        &self,
        kind: AnnotationKind,
        span: &Range<usize>,
        label: Option<&'a str>,
    ) -> Option<Snippet<'a, Annotation<'a>>> {
        let start = self.lines.start(span.start);
        let line = self.text.get(start..).unwrap_or_default();
        let line = line.split('\n').next().unwrap_or_default();
        let line = line.strip_suffix('\r').unwrap_or(line);
        let from = (span.start - start).min(line.len());
        let to = (span.end - start).clamp(from, line.len());
        let snippet = Snippet::source(line)
            .line_start(line_number(self.files, self.lines, span.start)?)
            .path(one_line(&self.files.at(span.start).0.to_string_lossy()));
        Some(snippet.annotation(kind.span(from..to).label(label)))
    }
}

/// The 1-based line of `offset` in its own file, or `None` in a further input that has no text.
fn line_number(files: &Files, lines: &Lines, offset: usize) -> Option<usize> {
    let (_, file) = files.at(offset);
    let line = lines.number(offset) - lines.number(file.start) + 1;
    (file.start == 0 || !file.is_empty()).then_some(line)
}

fn read_view(error: &ReadError) -> ProblemView {
    let (path, line, column) = match error {
        ReadError::NotUtf8 { path, line, column, .. } => (path, *line, *column),
        ReadError::Io { path, .. }
        | ReadError::Link { path }
        | ReadError::NotRegular { path }
        | ReadError::TooLarge { path }
        | ReadError::Changed { path } => (path, 0, 0),
    };
    ProblemView {
        file: one_line(&path.to_string_lossy()),
        line,
        column,
        end: PlaceView { line, column },
        message: one_line(&chain(error)),
        hint: Some(error.hint().to_owned()),
    }
}

/// Replaces control characters in untrusted text, such as a path, so that it prints on one line.
fn one_line(text: &str) -> String {
    let shown = |c| if c == ' ' || shows(c) { c } else { char::REPLACEMENT_CHARACTER };
    normalize_untrusted_str(text).chars().map(shown).collect()
}

/// Formats an error and its sources on one line.
fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(source) = cause {
        text.push_str(": ");
        text.push_str(&source.to_string());
        cause = source.source();
    }
    text
}
