//! An index from byte offsets to line numbers.

/// The offsets at which the lines of a text start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lines {
    starts: Vec<usize>,
}

impl Lines {
    pub(crate) fn of(text: &str) -> Self {
        let starts = text.match_indices('\n').map(|(at, _)| at + 1);
        Self { starts: std::iter::once(0).chain(starts).collect() }
    }

    /// Returns the 0-based number of the line that contains `offset`.
    pub(crate) fn number(&self, offset: usize) -> usize {
        self.starts.partition_point(|start| *start <= offset).saturating_sub(1)
    }

    /// Returns the offset of the start of the line that contains `offset`.
    pub(crate) fn start(&self, offset: usize) -> usize {
        self.starts.get(self.number(offset)).copied().unwrap_or_default()
    }
}
