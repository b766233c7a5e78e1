//! The menu of the accessible console, shown alongside the output of `watch`.
//!
//! Output is only ever appended, so it works with screen readers and logs. Changes are planned and
//! confirmed as in the full-screen console.

use driver_api::RequestError;
use driver_protocol::{Change, Consent, Edit, Frontend, Requester, RunView, query};
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines, Stdin};
use tui_model::model::confirm::Confirmation;
use tui_session::{
    context::{Context, who},
    output::{
        exit::{Exit, Failure, Outcome},
        plan_text, print,
    },
};
use tui_text::node_status::NodeStatus;

use super::{link::Link, opening::Offer};

const MENU: [&str; 8] = [
    "status of the run",
    "problems",
    "scale a group",
    "stop, start or restart a group or a node",
    "release a hold",
    "explain a node",
    "quit",
    "supervise the run",
];
const POWER_VERBS: [&str; 3] = ["stop", "start", "restart"];
/// The maximum number of choices listed. The others can be typed by name.
const LISTED_MAX: usize = 40;

/// Runs the menu on standard input until the user quits. Never returns if the input is closed.
pub(crate) async fn talk(
    context: &Context,
    link: &Link,
    read_only: bool,
    offer: Option<Offer>,
) -> Outcome {
    let lines = BufReader::new(tokio::io::stdin()).lines();
    let mut menu = Menu { context, link, read_only, lines };
    if let Err(error) = menu.open(offer).await {
        report(context, error);
    }

    print::note("Press Enter for the menu, or Ctrl-C to quit.");
    loop {
        menu.line().await;

        // The last entry is only for a run without a driver.
        let offered = MENU.len() - usize::from(read_only || link.driver().is_some());
        match menu.choice("Choose an action.", &MENU[..offered]).await {
            Some(6) => return Ok(Exit::Done),
            Some(at) => {
                if let Err(error) = menu.act(at).await {
                    report(context, error);
                }
            }
            None => {}
        }
    }
}

struct Menu<'c> {
    context: &'c Context,
    link: &'c Link,
    read_only: bool,
    lines: Lines<BufReader<Stdin>>,
}

impl Menu<'_> {
    /// Describes a run without a driver, and shows the plan that the console opens on.
    async fn open(&mut self, offer: Option<Offer>) -> Result<(), RequestError> {
        if self.link.driver().is_none() {
            let view = self.link.query(query::Run).await?;
            print::note(format!("the run is not supervised; {}", summary(&view)));
        }

        let Some(offer) = offer else { return Ok(()) };
        if !offer.has_news(self.link).await {
            return Ok(());
        }
        let view = self.link.query(query::Run).await?;
        self.change(&view, offer.edit).await
    }

    /// Reads a line. At the end of input, waits forever so that the run can still be watched.
    async fn line(&mut self) -> String {
        match self.lines.next_line().await {
            Ok(Some(line)) => line.trim().to_owned(),
            Ok(None) | Err(_) => std::future::pending().await,
        }
    }

    async fn answer(&mut self, question: &str) -> String {
        print::note(question);
        self.line().await
    }

    /// Asks the user to choose from `all` by number or name. Returns `None` if they cancel.
    async fn choice(&mut self, question: &str, all: &[impl AsRef<str>]) -> Option<usize> {
        for (at, one) in all.iter().enumerate().take(LISTED_MAX) {
            print::note(format!("{}  {}", at.saturating_add(1), one.as_ref()));
        }
        if let Some(more) = all.len().checked_sub(LISTED_MAX).filter(|more| *more > 0) {
            print::note(format!("and {more} more, which you can enter by name"));
        }
        let answer = self.answer(&format!("{question} Enter a number, or 0 to cancel:")).await;
        let chosen = chosen(&answer, all);
        if chosen.is_none() && !answer.is_empty() && answer != "0" {
            print::note(format!("{answer} is not one of the choices"));
        }
        chosen
    }

    async fn act(&mut self, at: usize) -> Result<(), RequestError> {
        let view = self.link.query(query::Run).await?;
        match at {
            0 => {
                print::note(summary(&view));
                status_counts(&view).for_each(print::note);
            }
            1 => self.problems(&view),
            2 => return self.count(&view).await,
            3 => return self.power(&view).await,
            4 => return self.release(&view).await,
            5 => return self.explain(&view).await,
            _ => return self.change(&view, Edit::None).await,
        }
        Ok(())
    }

    fn problems(&self, view: &RunView) {
        let hints = &self.context.hints;
        for hold in &view.holds {
            print::note(format!(
                "hold {}: {}: {}",
                hold.subject,
                hold.code.as_str(),
                hints.text(&hold.text)
            ));
        }
        for one in &view.outstanding {
            print::note(format!("{}: {}", one.heading(), hints.text(&one.line())));
        }
        if view.holds.is_empty() && view.outstanding.is_empty() {
            print::note("no problems");
        }
    }

    async fn count(&mut self, view: &RunView) -> Result<(), RequestError> {
        let names: Vec<String> =
            view.groups.iter().map(|it| format!("{} (count {})", it.group, it.want)).collect();
        let Some(group) = self.choice("Which group?", &names).await else { return Ok(()) };
        let Some(group) = view.groups.get(group) else { return Ok(()) };
        let answer = self.answer(&format!("New node count for {}:", group.group)).await;
        let Ok(count) = answer.parse() else {
            print::note(format!("{answer} is not a valid count; nothing was changed"));
            return Ok(());
        };
        self.change(view, Edit::Counts { counts: [(group.group.clone(), count)].into() }).await
    }

    async fn power(&mut self, view: &RunView) -> Result<(), RequestError> {
        let Some(verb) = self.choice("Which action?", &POWER_VERBS).await else { return Ok(()) };
        let groups = view.groups.iter().map(|it| it.group.to_string());
        let names: Vec<String> = groups.chain(slots(view)).collect();
        let Some(name) =
            self.choice("Which group or node?", &names).await.and_then(|at| names.get(at))
        else {
            return Ok(());
        };
        let subjects = vec![name.clone()];
        let edit = match verb {
            0 => Edit::Stop { subjects },
            1 => Edit::Start { subjects },
            _ => Edit::Restart { subjects },
        };
        self.change(view, edit).await
    }

    /// Shows the plan for an edit, and applies it once confirmed.
    async fn change(&mut self, view: &RunView, edit: Edit) -> Result<(), RequestError> {
        if self.read_only {
            print::note("this console is read-only");
            return Ok(());
        }
        let plan = self.context.hints.proposed(self.link.propose(edit.clone().into()).await?);
        plan_text::lines(&plan).into_iter().for_each(print::note);
        let mut change = Change::from(edit);
        if plan.outside_window.is_some() {
            let reason = self.answer("To override the maintenance windows, type a reason:").await;
            if reason.is_empty() {
                print::note("nothing was changed");
                return Ok(());
            }
            change.override_maintenance = Some(reason);
        }
        let confirmation = Confirmation::of(&plan, &view.run);
        let starts_driver = self.link.driver().is_none();
        if starts_driver {
            print::note("Once this is applied, the console supervises the run until you quit.");
        }
        let response = match &confirmation {
            Confirmation::Nothing if !starts_driver => return Ok(()),
            Confirmation::Nothing | Confirmation::Enter => {
                (self.choice("Apply this plan?", &["apply", "cancel"]).await == Some(0))
                    .then(|| "yes".to_owned())
            }
            Confirmation::Name(name) => self.typed(name).await,
        };
        let Some(response) = response else {
            print::note("nothing was changed");
            return Ok(());
        };
        let named = plan.demand.as_ref().is_some_and(|demand| demand.confirm == "name");
        let typed = if named { response } else { "yes".to_owned() };
        let source = Requester { face: Frontend::Console, who: who(), typed: Some(typed) };
        self.link.confirm(change, Consent::to(plan.hash), source).await?;
        print::note("the change was accepted");
        Ok(())
    }

    async fn typed(&mut self, word: &str) -> Option<String> {
        let answer =
            self.answer(&format!("This plan may disrupt nodes. Type {word} to apply:")).await;
        (answer == word).then_some(answer)
    }

    async fn release(&mut self, view: &RunView) -> Result<(), RequestError> {
        if view.holds.is_empty() {
            print::note("there are no holds");
            return Ok(());
        }
        let names: Vec<&str> = view.holds.iter().map(|hold| hold.subject.as_str()).collect();
        let Some(at) = self.choice("Which hold?", &names).await else { return Ok(()) };
        let Some(subject) = names.get(at).map(ToString::to_string) else { return Ok(()) };
        let driver = self.link.require_driver()?;
        let shown = driver.release(subject.clone(), None).await?;
        shown.holds.iter().for_each(|hold| print::note(format!("hold {hold}")));
        shown.seen.iter().for_each(|seen| print::note(format!("found {seen}")));
        if self.read_only {
            print::note("this console is read-only");
            return Ok(());
        }
        if self.answer(&format!("Type {subject} to release it:")).await != subject {
            print::note("nothing was changed");
            return Ok(());
        }
        driver.release(subject.clone(), Some(shown.hash)).await?;
        print::note(format!("released {subject}"));
        Ok(())
    }

    async fn explain(&mut self, view: &RunView) -> Result<(), RequestError> {
        let names: Vec<String> = slots(view).collect();
        let Some(name) = self.choice("Which node?", &names).await.and_then(|at| names.get(at))
        else {
            return Ok(());
        };
        for one in self.link.query(query::Explain { subject: name.to_owned() }).await? {
            let one = self.context.hints.explanation(one);
            print::note(format!(
                "{}: {}: {}",
                one.node.slot,
                NodeStatus::of(&one.node),
                one.node.reason
            ));
            for blocker in &one.blockers {
                let out = blocker.way_out.as_ref().map(|out| format!(" next: {out}"));
                print::note(format!("blocked by: {}{}", blocker.what, out.unwrap_or_default()));
            }
        }
        Ok(())
    }
}

fn slots(view: &RunView) -> impl Iterator<Item = String> {
    view.nodes.iter().map(|node| node.slot.to_string())
}

/// One line for each status that some node has, such as `3 Running`.
fn status_counts(view: &RunView) -> impl Iterator<Item = String> {
    NodeStatus::ALL.into_iter().filter_map(|status| {
        let count = view.nodes.iter().filter(|node| NodeStatus::of(node) == status).count();
        (count > 0).then(|| format!("{count} {status}"))
    })
}

fn summary(view: &RunView) -> String {
    let held =
        if view.holds.is_empty() { String::new() } else { format!(", {} held", view.holds.len()) };
    format!("{} of {} nodes ready{held}, pass {}", view.ready, view.want, view.pass)
}

/// Prints an error without leaving the menu.
fn report(context: &Context, error: RequestError) {
    print::failure(&Failure::from(error).with_run_flags(&context.hints), false);
}

/// Resolves a number or name to an index into `all`.
fn chosen(answer: &str, all: &[impl AsRef<str>]) -> Option<usize> {
    let named = || {
        let mut found = all.iter().enumerate().filter(|(_, one)| {
            let words = one.as_ref();
            words == answer || words.split(' ').next() == Some(answer)
        });
        found.next().map(|(at, _)| at)
    };
    match answer.parse::<usize>() {
        Ok(number) => number.checked_sub(1).filter(|at| *at < all.len().min(LISTED_MAX)),
        Err(_) if answer.is_empty() => None,
        Err(_) => named(),
    }
}

#[cfg(test)]
mod tests {
    use super::chosen;

    #[test]
    fn an_answer_is_a_number_or_a_name_of_the_list() {
        let all = ["web (count 3)", "db (count 1)"];
        assert_eq!(chosen("1", &all), Some(0));
        assert_eq!(chosen("db", &all), Some(1));
        for nothing in ["", "0", "3", "-1", "d", "18446744073709551616"] {
            assert_eq!(chosen(nothing, &all), None, "{nothing:?}");
        }
    }
}
