//! `levelhead man`: generates man pages from the help.

use std::{
    fs::{self, OpenOptions},
    io::Write as _,
    path::Path,
};

use clap::Command;
use tui_session::output::{
    exit::{Exit, Failure, Outcome},
    print,
};
use tui_text::help::EXAMPLES;

use crate::args::help;

/// Prints the main page or, with `dir`, writes one page per verb there.
pub(crate) fn run(dir: Option<&Path>) -> Outcome {
    let mut command = help::command().disable_help_subcommand(true);
    command.build();
    let Some(dir) = dir else {
        print::raw(&page(command, "levelhead")?);
        return Ok(Exit::Done);
    };
    let cannot = |error: std::io::Error| {
        Failure::new(Exit::Invalid, format!("cannot write into {}: {error}", dir.display()))
    };
    fs::create_dir_all(dir).map_err(cannot)?;
    let mut written = 0;
    for (name, command) in pages("levelhead", &command) {
        let text = page(command, &name)?;
        let path = dir.join(format!("{name}.1"));
        let mut options = OpenOptions::new();
        let file = options.write(true).create(true).truncate(true).open(&path);
        file.and_then(|mut file| file.write_all(&text)).map_err(cannot)?;
        written += 1;
    }
    print::note(format!(
        "wrote {written} pages; start with `man -l {}/levelhead.1`",
        dir.display()
    ));
    Ok(Exit::Done)
}

/// `command` and its visible subcommands, each with the name of its page.
fn pages(name: &str, command: &Command) -> Vec<(String, Command)> {
    let mut all = vec![(name.to_owned(), command.clone())];
    let shown = |verb: &&Command| !verb.is_hide_set();
    for verb in command.get_subcommands().filter(shown) {
        all.extend(pages(&format!("{name}-{}", verb.get_name()), verb));
    }
    all
}

fn page(command: Command, title: &str) -> Result<Vec<u8>, Failure> {
    let mut text = Vec::new();
    let made = clap_mangen::Man::new(command).title(title).render(&mut text);
    made.map_err(|error| Failure::internal("cannot render the man page", &error))?;
    // `clap_mangen` puts the text after the options in a section called EXTRA.
    let extra = format!(".SH EXTRA\n{EXAMPLES}");
    let text = String::from_utf8_lossy(&text).replace(&extra, ".SH EXAMPLES\n");
    Ok(text.replace(".SH EXTRA\n", ".SH NOTES\n").into_bytes())
}
