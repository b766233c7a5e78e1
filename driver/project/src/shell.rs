//! Reads the variables and the port that a shell command names.

use std::{collections::BTreeSet, ops::Range};

use reconciler_core::{desired::is_variable_name, tree::CollectTree as _};

/// The upper-case variables that a shell command mentions.
pub fn variables(command: &str) -> BTreeSet<&str> {
    names_after_dollars(command).filter(|name| !name.contains(char::is_lowercase)).collect_tree()
}

pub fn names_after_dollars(text: &str) -> impl Iterator<Item = &str> {
    let after_dollars = text.split('$').skip(1).map(|rest| rest.trim_start_matches('{'));
    let is_end = |c: char| !c.is_ascii_alphanumeric() && c != '_';
    after_dollars
        .filter_map(move |rest| rest.split(is_end).next())
        .filter(|name| is_variable_name(name))
}

/// The port that a command names itself, as in `-p 3000`, `PORT=3000` or `0.0.0.0:8000`, and its place.
pub fn own_port(command: &str) -> Option<(u16, Range<usize>)> {
    if variables(command).contains("PORT") {
        return None;
    }
    let words: Vec<&str> =
        command.split([' ', '\t', '=', '"', '\'']).filter(|word| !word.is_empty()).collect();
    words.iter().zip(words.iter().skip(1)).find_map(|(before, word)| {
        let address = word.trim_start_matches("tcp://").rsplit_once(':');
        let is_local =
            |host| ["", "0", "0.0.0.0", "127.0.0.1", "localhost", "[::]"].contains(&host);
        let address = address.filter(|(host, _)| is_local(*host));
        let flagged =
            ["-p", "--port", "PORT", "runserver", "http.server"].contains(before).then_some(*word);
        let digits = address.map(|(_, port)| port).or(flagged)?;
        let port = digits.parse().ok().filter(|port| *port > 0)?;
        let start = digits.as_ptr().addr() - command.as_ptr().addr();
        Some((port, start..start + digits.len()))
    })
}
