//! Settles what a project leaves open: by asking on a terminal, and otherwise by naming the flag.

use std::io;

use driver_import::{Imported, Site};
use driver_project::outcome::Question;
use tui_session::output::{
    exit::{Exit, Failure},
    print,
};

/// Calls `read` again after each answer, which may raise another question.
pub(crate) fn settle(
    site: &mut Site,
    may_ask: bool,
    read: impl Fn(&Site) -> Result<Imported, Failure>,
) -> Result<Imported, Failure> {
    loop {
        let imported = read(site)?;
        let Some(question) = imported.questions.first() else { return Ok(imported) };
        if !(may_ask && tui_session::remote_command::terminals().0) {
            return Ok(imported);
        }
        match question {
            Question::From(files) => {
                site.choices.from = vec![ask("Which file describes the site?", files)?];
            }
            Question::Web(names) => {
                site.choices.web = Some(ask("Which of these serves the site?", names)?);
            }
        }
    }
}

fn ask(question: &str, answers: &[String]) -> Result<String, Failure> {
    print::note(question);
    for (number, answer) in (1..).zip(answers) {
        print::note(format!("  {number}. {answer}"));
    }
    loop {
        print::note("Type a number, or press Enter for the first:");
        let mut line = String::new();
        if io::stdin()
            .read_line(&mut line)
            .map_err(|error| Failure::internal("cannot read the answer", &error))?
            == 0
        {
            return Err(Failure::new(Exit::Refused, "no answer; nothing was written")
                .hint("choose with --from or --web"));
        }
        let typed = line.trim();
        let mut numbered = (1_usize..).zip(answers);
        if let Some((_, answer)) = numbered.find(|(number, answer)| {
            typed.is_empty() || typed == *answer || typed.parse() == Ok(*number)
        }) {
            return Ok(answer.clone());
        }
    }
}
