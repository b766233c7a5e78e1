//! A problem found in a config file, and the report that collects all of them.
//!
//! Every text is redacted when it is stored. The `render` module formats the result.

use std::{collections::BTreeSet, ops::Range};

use reconciler_core::{
    hazard::Hazard,
    id::GroupId,
    redact::{Redacted, excerpt},
    tree::CollectTree as _,
};

use crate::parse::source::Lines;

/// A problem in a config file, with its location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// The byte range of the offending text.
    pub span: Range<usize>,
    /// The error message, in lower case without a full stop.
    pub message: Redacted,
    /// A short label shown under the span.
    pub label: Option<Redacted>,
    /// A suggested fix.
    pub hint: Option<Redacted>,
    /// A second location that is involved, with its label.
    pub related: Option<(Range<usize>, Redacted)>,
    /// True if a syntax error elsewhere could have caused this problem, such as a key that only
    /// seems to be missing. It is dropped if the file has syntax errors.
    pub doubtful: bool,
    /// True if the span contains a credential, which excerpts must mask.
    pub secret: bool,
}

impl Diagnostic {
    /// Creates a diagnostic for `span`.
    pub fn new(span: Range<usize>, message: impl AsRef<str>) -> Self {
        Self {
            span,
            message: sanitize(message.as_ref()),
            label: None,
            hint: None,
            related: None,
            doubtful: false,
            secret: false,
        }
    }

    /// Adds a short label under the span.
    #[must_use]
    pub fn label(mut self, label: impl AsRef<str>) -> Self {
        self.label = Some(sanitize(label.as_ref()));
        self
    }

    /// Adds a suggested fix.
    #[must_use]
    pub fn hint(mut self, hint: impl AsRef<str>) -> Self {
        self.hint = Some(sanitize(hint.as_ref()));
        self
    }

    /// Adds a second location that is involved.
    #[must_use]
    pub fn related(mut self, span: Range<usize>, label: impl AsRef<str>) -> Self {
        self.related = Some((span, sanitize(label.as_ref())));
        self
    }

    /// Marks the span as a credential.
    #[must_use]
    pub fn secret(mut self) -> Self {
        self.secret = true;
        self
    }

    /// Marks the problem as a possible consequence of a syntax error.
    #[must_use]
    pub fn doubtful(mut self) -> Self {
        self.doubtful = true;
        self
    }
}

/// Redacts `text`, then truncates it. In the other order, half of a secret could escape redaction.
fn sanitize(text: &str) -> Redacted {
    Redacted::new(&excerpt(Redacted::new(text).as_str()))
}

/// The checks that a file can relax. The default is the strictness of version 1.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rules {
    /// A literal credential is only a warning.
    pub warn_credentials: bool,
    /// A word in braces that is no placeholder is text.
    pub lenient_placeholders: bool,
}

/// A problem that leaves the file valid, but refuses its deploy.
#[derive(Clone, Debug)]
pub struct Harm {
    pub hazard: Hazard,
    /// The group that would suffer it. `None` stands for the whole run.
    pub group: Option<GroupId>,
    pub diagnostic: Diagnostic,
}

/// All problems found in one file.
#[derive(Clone, Debug, Default)]
pub struct Report {
    list: Vec<Diagnostic>,
    warnings: Vec<Diagnostic>,
    harms: Vec<Harm>,
    pub rules: Rules,
}

impl Report {
    pub fn with_rules(rules: Rules) -> Self {
        Self { rules, ..Self::default() }
    }

    /// Adds a problem that leaves the file valid.
    pub fn warn(&mut self, diagnostic: Diagnostic) {
        self.warnings.push(diagnostic);
    }

    /// Adds a problem that refuses every deploy which changes the run.
    pub fn refuse(&mut self, hazard: Hazard, diagnostic: Diagnostic) {
        self.harms.push(Harm { hazard, group: None, diagnostic });
    }

    /// Adds a problem that refuses the deploys which create or replace nodes of `group`.
    pub fn refuse_group(&mut self, group: &GroupId, hazard: Hazard, diagnostic: Diagnostic) {
        self.harms.push(Harm { hazard, group: Some(group.clone()), diagnostic });
    }

    pub fn take_harms(&mut self) -> Vec<Harm> {
        std::mem::take(&mut self.harms)
    }

    /// Reports a literal credential, as an error or a warning.
    pub fn credential(&mut self, diagnostic: Diagnostic) {
        let mut found = diagnostic.label("value hidden").secret();
        if self.rules.warn_credentials {
            found.message = format!("{} and will be stored in the journal", found.message).into();
            self.warn(found);
        } else {
            self.push(found);
        }
    }

    /// Adds the warnings of `other`, and those of its errors that `edit` returns.
    pub fn absorb(&mut self, other: Self, edit: impl Fn(Diagnostic) -> Option<Diagnostic>) {
        self.list.extend(other.list.into_iter().filter_map(edit));
        self.warnings.extend(other.warnings);
        self.harms.extend(other.harms);
    }

    /// A report whose errors are the warnings of this one.
    #[must_use]
    pub fn into_warnings(self) -> Self {
        Self { list: self.warnings, ..Self::default() }
    }

    pub fn iter(&self) -> impl Iterator<Item = &Diagnostic> {
        self.list.iter()
    }

    pub fn push(&mut self, diagnostic: Diagnostic) {
        self.list.push(diagnostic);
    }

    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// The number of problems. Readers compare it before and after a table to learn whether the
    /// table is valid.
    pub fn len(&self) -> usize {
        self.list.len()
    }

    /// Returns all problems sorted by position, except those that a syntax error may have caused.
    pub fn finish(self, lines: &Lines, syntax: Vec<Diagnostic>) -> Vec<Diagnostic> {
        let broken: BTreeSet<_> = syntax.iter().map(|d| lines.number(d.span.start)).collect_tree();
        let follows = |d: &Diagnostic| {
            !broken.is_empty() && (d.doubtful || broken.contains(&lines.number(d.span.start)))
        };
        let mut all = syntax;
        all.extend(self.list.into_iter().filter(|d| !follows(d)));
        // The sort is stable, so problems at one position stay in the order of the file format.
        all.sort_by_key(|d| (d.span.start, d.span.end));
        // A problem in a template is found once for each group that extends it.
        let mut unique: Vec<Diagnostic> = Vec::new();
        for problem in all {
            let mut here = unique.iter().rev().take_while(|it| it.span == problem.span);
            if !here.any(|it| *it == problem) {
                unique.push(problem);
            }
        }
        unique
    }
}
