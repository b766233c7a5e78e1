//! Reads the variables and the port that a shell command names.

use std::{collections::BTreeSet, ops::Range};

use reconciler_core::{desired::is_variable_name, tree::CollectTree as _};

/// The upper-case variables that a shell command mentions.
pub fn variables(command: &str) -> BTreeSet<&str> {
    let after_dollars = command.split('$').skip(1).map(|text| text.trim_start_matches('{'));
    let names = after_dollars
        .filter_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next());
    names.filter(|name| is_variable_name(name) && !name.contains(char::is_lowercase)).collect_tree()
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
        let address = address.filter(|(host, _)| {
            ["", "0", "0.0.0.0", "127.0.0.1", "localhost", "[::]"].contains(host)
        });
        let flagged =
            ["-p", "--port", "PORT", "runserver", "http.server"].contains(before).then_some(*word);
        let digits = address.map(|(_, port)| port).or(flagged)?;
        let port = digits.parse().ok().filter(|port| *port > 0)?;
        let start = digits.as_ptr().addr() - command.as_ptr().addr();
        Some((port, start..start + digits.len()))
    })
}
