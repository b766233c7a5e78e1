//! The entries of `help.txt`: every verb of the command line, with its description and examples.

const TEXT: &str = include_str!("help.txt");

/// The heading of each entry's examples.
pub const EXAMPLES: &str = "Examples:\n";

/// The entry of one verb or subcommand.
pub struct Entry {
    /// The words after `levelhead`, such as `journal verify`.
    pub path: &'static str,
    pub description: &'static str,
    pub examples: &'static str,
}

/// The headings of the main help, each with its entries.
pub fn groups() -> impl Iterator<Item = (&'static str, impl Iterator<Item = Entry>)> {
    TEXT.split("\n= ").skip(1).map(|group| {
        let mut parts = group.split("\n: ");
        (parts.next().unwrap_or_default().trim(), parts.filter_map(entry))
    })
}

/// The verbs, without their subcommands.
pub fn verbs() -> impl Iterator<Item = &'static str> {
    let paths = groups().flat_map(|(_, entries)| entries).map(|entry| entry.path);
    paths.filter(|path| !path.contains(' '))
}

fn entry(text: &'static str) -> Option<Entry> {
    let (path, text) = text.split_once('\n')?;
    let (description, examples) = text.split_once(EXAMPLES)?;
    Some(Entry { path, description: description.trim(), examples: examples.trim_end() })
}
