//! The texts of a config file and its other inputs in one range of offsets, so that a span also
//! says which file it is in.

use std::{
    ops::Range,
    path::{Path, PathBuf},
};

use super::source::Source;

/// Files whose texts follow each other. The config file is the first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    text: String,
    parts: Vec<(PathBuf, Range<usize>)>,
}

impl Files {
    pub fn new(source: &Source) -> Self {
        Self { text: source.text.clone(), parts: vec![(source.path.clone(), 0..source.text.len())] }
    }

    /// Appends a file and returns its span. A file that must not be quoted is added without text.
    pub fn add(&mut self, path: &Path, text: &str) -> Range<usize> {
        self.text.push('\n');
        let start = self.text.len();
        self.text.push_str(text);
        self.parts.push((path.to_owned(), start..self.text.len()));
        start..self.text.len()
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    /// The path and the span of the file that contains `offset`.
    pub fn at(&self, offset: usize) -> (&Path, Range<usize>) {
        let part = self.parts.iter().rfind(|(_, span)| span.start <= offset);
        part.map_or((Path::new(""), 0..0), |(path, span)| (path, span.clone()))
    }
}
