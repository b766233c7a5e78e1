//! Reads `support.txt`, which says how each built-in provider treats each key and verb.

use std::sync::LazyLock;

pub const PROVIDERS: [&str; 6] = ["process", "docker", "ssh", "kubernetes", "vast", "exec"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    Honoured,
    Partly,
    Warned,
    Refused,
}

#[derive(Default)]
pub struct Rule {
    /// One for each of [`PROVIDERS`].
    pub levels: Vec<Level>,
    pub reason: &'static str,
    pub advice: &'static str,
    pub sample: &'static str,
    /// The id of a table or `VERB`, and a name in it.
    pub keys: Vec<(&'static str, &'static str)>,
}

pub static RULES: LazyLock<Vec<Rule>> = LazyLock::new(|| parse(include_str!("support.txt")));

impl Rule {
    pub fn of(table: &str, key: &str) -> Option<&'static Self> {
        RULES.iter().find(|rule| rule.keys.contains(&(table, key)))
    }

    /// `None` for a provider that is not built in.
    pub fn level(&self, kind: &str) -> Option<Level> {
        self.levels.get(PROVIDERS.iter().position(|known| *known == kind)?).copied()
    }
}

fn level(word: &str) -> Option<Level> {
    match word {
        "yes" => Some(Level::Honoured),
        "some" => Some(Level::Partly),
        "warn" => Some(Level::Warned),
        "no" => Some(Level::Refused),
        _ => None,
    }
}

fn parse(text: &'static str) -> Vec<Rule> {
    let mut rules = Vec::new();
    for (first, rest) in text.lines().filter_map(|line| line.split_once(' ')) {
        match (first, rules.last_mut()) {
            ("=", _) => rules.push(Rule {
                levels: rest.split(' ').filter_map(level).collect(),
                ..Rule::default()
            }),
            ("#", _) | (_, None) => {}
            (":", Some(rule)) => {
                (rule.reason, rule.advice) = rest.split_once("; ").unwrap_or_default();
            }
            (">", Some(rule)) => rule.sample = rest,
            (table, Some(rule)) => rule.keys.extend(rest.split(' ').map(|key| (table, key))),
        }
    }
    rules
}
