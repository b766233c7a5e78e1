//! The interactive confirmation prompt.

use std::io::{self, BufRead as _, Write as _};

use driver_protocol::Plan;
use executor_util::task::spawn_blocking;
use tui_session::output::{divert, escape, exit::Failure, print};

/// Returns the word that confirmed the plan, or `None` if the user declined or stdin is not a
/// terminal.
pub(crate) async fn ask(plan: &Plan, deletes_data: bool) -> Result<Option<String>, Failure> {
    let named = plan.demand.as_ref().filter(|demand| demand.confirm == "name");
    let risky =
        deletes_data || plan.destroy.max(plan.replace) > 0 || plan.stop.max(plan.restart) > 0;
    let question = match named {
        Some(demand) => format!("Continue? Type {}: ", demand.name),
        None if deletes_data => "This deletes data. Continue? Type yes: ".to_owned(),
        None if risky => "This stops running nodes. Continue? Type yes: ".to_owned(),
        None if plan.demand.is_some() => "Continue? Type yes: ".to_owned(),
        None => "Continue? [y/N] ".to_owned(),
    };
    let Some(answer) = read(question).await? else { return Ok(None) };
    let answer = answer.trim();
    if let Some(demand) = named {
        return Ok((answer == demand.name).then(|| answer.to_owned()));
    }
    let letter_is_enough = !risky && plan.demand.is_none();
    let yes = answer.eq_ignore_ascii_case("yes")
        || (letter_is_enough && answer.eq_ignore_ascii_case("y"));
    Ok(yes.then(|| "yes".to_owned()))
}

/// True if the user answers `question` with `word`.
pub async fn ask_for(question: &str, word: &str) -> Result<bool, Failure> {
    let answer = read(question.to_owned()).await?;
    Ok(answer.is_some_and(|answer| answer.trim().eq_ignore_ascii_case(word)))
}

/// True if the user answers `question` with `yes`.
pub async fn ask_yes(question: &str) -> Result<bool, Failure> {
    ask_for(question, "yes").await
}

/// The answer to `question`, or `None` if stdin is not a terminal.
async fn read(question: String) -> Result<Option<String>, Failure> {
    if divert::is_active() {
        print::note("cannot ask for confirmation in the console; quit, and start `dev` again");
        return Ok(None);
    }
    if !tui_session::remote_command::terminals().0 {
        print::note("cannot ask for confirmation: stdin is not a terminal; use --yes or --confirm");
        return Ok(None);
    }
    let answer = spawn_blocking(move || {
        let mut err = io::stderr().lock();
        write!(err, "{}", escape::line(&question))?;
        err.flush()?;
        let mut answer = String::new();
        io::stdin().lock().read_line(&mut answer)?;
        Ok::<_, io::Error>(answer)
    });
    let answer =
        answer.await.map_err(|error| Failure::internal("cannot read the confirmation", &error))?;
    let answer =
        answer.map_err(|error| Failure::internal("cannot read the confirmation", &error))?;
    Ok(Some(answer))
}
