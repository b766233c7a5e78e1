//! The node filter.
//!
//! A filter is a list of terms, all of which must match: plain text, `re:`, `status:`, `stage:`,
//! `group:`, `hold:`, `age>` or `age<`. A leading `!` negates a term. Invalid and incomplete terms
//! are ignored, so that the list does not flicker while the user types.

use driver_protocol::{NodeView, released};
use reconciler_core::{
    observed::StageName,
    time::{Millis, Timestamp},
};
use regex::{Regex, RegexBuilder};
use tui_kit::style::{clock, stage};
use tui_text::node_status::NodeStatus;

/// The memory limit for a compiled regex. It rejects patterns such as `(a{99}){99}{99}`.
const PATTERN_BYTES_MAX: usize = 1 << 20;

/// A parsed node filter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    raw: String,
    terms: Vec<Term>,
    problem: Option<String>,
    unfinished: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Term {
    negated: bool,
    test: Test,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Test {
    Text(String),
    Pattern(Pattern),
    Status(String),
    Stage(String),
    Group(String),
    Hold(bool),
    Older(Millis),
    Younger(Millis),
}

#[derive(Clone, Debug)]
struct Pattern(Regex);

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.0.as_str() == other.0.as_str()
    }
}

impl Eq for Pattern {}

impl Filter {
    /// Parses a filter. Invalid terms are skipped and reported by [`Self::problem`].
    pub fn new(raw: &str) -> Self {
        let mut filter = Self { raw: raw.trim().to_owned(), ..Self::default() };
        for word in raw.split_whitespace() {
            match term(word) {
                Ok(Some(term)) => filter.terms.push(term),
                Ok(None) => {
                    filter.unfinished.get_or_insert_with(|| format!("{word} is incomplete"));
                }
                Err(problem) => drop(filter.problem.get_or_insert(problem)),
            }
        }
        filter
    }

    /// The text as typed.
    pub fn as_str(&self) -> &str {
        &self.raw
    }

    /// The error for the first invalid term.
    pub fn problem(&self) -> Option<&str> {
        self.problem.as_deref()
    }

    /// The error to show when the filter is submitted: the first invalid term, or else the first
    /// incomplete one.
    pub fn complaint(&self) -> Option<&str> {
        self.problem().or(self.unfinished.as_deref())
    }

    /// True if the filter has no valid terms, and so matches every node.
    pub fn is_empty(&self) -> bool {
        self.terms.is_empty()
    }

    /// True if `node` matches at time `now`.
    pub fn matches(&self, node: &released::NodeView, now: Timestamp) -> bool {
        self.accepts(&node.clone().into(), now.since(node.since))
    }

    #[doc(hidden)]
    pub fn accepts(&self, node: &NodeView, age: Millis) -> bool {
        self.terms.iter().all(|term| term.test.matches(node, age) != term.negated)
    }

    /// The time until an age term changes its result for a node of this `age`.
    pub(crate) fn until_changes(&self, age: Millis) -> Option<Millis> {
        let changes = self.terms.iter().filter_map(|term| match &term.test {
            // An age exactly equal to the limit is neither older nor younger.
            Test::Older(than) | Test::Younger(than) => {
                let at = if age < *than { than.get() } else { than.get().saturating_add(1) };
                at.checked_sub(age.get()).filter(|left| *left > 0)
            }
            Test::Text(_)
            | Test::Pattern(_)
            | Test::Status(_)
            | Test::Stage(_)
            | Test::Group(_)
            | Test::Hold(_) => None,
        });
        changes.min().map(Millis::new)
    }

    /// True if the filter has an age term.
    pub(crate) fn counts_ages(&self) -> bool {
        self.terms.iter().any(|term| matches!(term.test, Test::Older(_) | Test::Younger(_)))
    }
}

impl Test {
    fn matches(&self, node: &NodeView, age: Millis) -> bool {
        match self {
            Self::Text(text) => {
                any_field(node, |field| field.to_lowercase().contains(text.as_str()))
            }
            Self::Pattern(pattern) => any_field(node, |field| pattern.0.is_match(field)),
            Self::Status(prefix) => has_prefix(NodeStatus::of(node), prefix),
            Self::Stage(text) => has_stage(node, text),
            Self::Group(text) => node.slot.group.as_str().contains(text.as_str()),
            Self::Hold(held) => node.hold.is_some() == *held,
            Self::Older(than) => age > *than,
            Self::Younger(than) => age < *than,
        }
    }
}

/// Parses one term. Returns `None` if it is incomplete.
fn term(word: &str) -> Result<Option<Term>, String> {
    let (negated, word) = word.strip_prefix('!').map_or((false, word), |rest| (true, rest));
    if word.is_empty() {
        return Ok(None);
    }
    Ok(test(word)?.map(|test| Term { negated, test }))
}

fn test(word: &str) -> Result<Option<Test>, String> {
    if let Some(pattern) = word.strip_prefix("re:") {
        return if pattern.is_empty() { Ok(None) } else { pattern_of(pattern).map(Some) };
    }
    let lower = word.to_lowercase();
    if let Some(rest) =
        lower.strip_prefix("age").filter(|rest| !rest.starts_with(char::is_alphanumeric))
        && !rest.is_empty()
    {
        return age(rest);
    }
    let Some((key, value)) = lower.split_once(':') else { return Ok(Some(Test::Text(lower))) };
    match (key, value) {
        ("status" | "stage" | "group" | "hold", "") => Ok(None),
        ("status", _) if NodeStatus::ALL.into_iter().any(|status| has_prefix(status, value)) => {
            Ok(Some(Test::Status(value.to_owned())))
        }
        ("status", _) => Err(format!("unknown status {value}; the help screen lists the statuses")),
        ("stage", _) => Ok(Some(Test::Stage(value.to_owned()))),
        ("group", _) => Ok(Some(Test::Group(value.to_owned()))),
        ("hold", "y" | "ye" | "yes") => Ok(Some(Test::Hold(true))),
        ("hold", "n" | "no") => Ok(Some(Test::Hold(false))),
        ("hold", _) => Err("hold: expects yes or no".to_owned()),
        (key, _) if !key.is_empty() && key.chars().all(char::is_alphabetic) => {
            Err(format!("unknown filter {key}: (use status: group: stage: hold: re: or age>)"))
        }
        _ => Ok(Some(Test::Text(lower))),
    }
}

fn pattern_of(pattern: &str) -> Result<Test, String> {
    // tidy: reads the errors of the regex parser
    let built = RegexBuilder::new(pattern)
        .case_insensitive(true)
        .size_limit(PATTERN_BYTES_MAX)
        .dfa_size_limit(PATTERN_BYTES_MAX)
        .build();
    built.map(|regex| Test::Pattern(Pattern(regex))).map_err(|error| {
        let text = error.to_string();
        let last = text.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default().trim();
        format!("re:{pattern} is not a valid regex: {}", last.trim_start_matches("error: "))
    })
}

fn age(rest: &str) -> Result<Option<Test>, String> {
    let (older, length) = match (rest.strip_prefix('>'), rest.strip_prefix('<')) {
        (Some(length), _) => (true, length),
        (None, Some(length)) => (false, length),
        (None, None) => return Err("age needs a comparison, such as age>5m or age<30s".to_owned()),
    };
    if length.bytes().all(|byte| byte.is_ascii_digit()) {
        // The unit has not been typed yet.
        return Ok(None);
    }
    let length = clock::read_length(length).ok_or_else(|| {
        format!("invalid duration {length}; use a form such as 30s, 5m, 2h or 1d")
    })?;
    Ok(Some(if older { Test::Older(length) } else { Test::Younger(length) }))
}

/// True if `predicate` holds for any searchable text of the node.
fn any_field(node: &NodeView, predicate: impl Fn(&str) -> bool) -> bool {
    predicate(&node.slot.to_string())
        || predicate(NodeStatus::of(node).as_str())
        || predicate(stage::Shown::of(node).word())
        || predicate(node.stage.as_str())
        || node.hold.is_some_and(|code| predicate(code.as_str()))
        || predicate(&node.reason)
        || node.last_error.as_ref().is_some_and(|error| predicate(error))
}

fn has_prefix(status: NodeStatus, prefix: &str) -> bool {
    status.as_str().get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
}

/// Matches a single character against the stage letter, and longer text against the stage name.
fn has_stage(node: &NodeView, text: &str) -> bool {
    let mut letters = text.chars();
    if let (Some(letter), None) = (letters.next(), letters.next()) {
        return stage::Shown::of(node).letter().to_lowercase().eq(letter.to_lowercase());
    }
    node.stage.as_str().contains(text)
        || stage::Shown::of(node).word().to_lowercase().contains(text)
}

/// True if the node is held or has failed recently.
pub fn is_problem(node: &released::NodeView) -> bool {
    has_problem(&node.clone().into())
}

pub(crate) fn has_problem(node: &NodeView) -> bool {
    node.hold.is_some() || node.stage == StageName::Failed || node.failures > 0
}
