//! `levelhead release`: shows the holds on slots and groups, and releases them.

use std::time::Duration;

use driver_client::Offline;
use driver_controller::StartMode;
use driver_mailbox::message::StopReason;
use driver_protocol::ReleaseView;
use reconciler_core::id::PlanHash;
use tui_session::{
    args::hash::HashPrefix,
    attach::Session,
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};

/// Inspects `subjects` and shows their holds. Releases them with `yes`, or if `confirm` is the hash
/// of the holds.
pub(crate) async fn run(
    context: &Context,
    subjects: &[String],
    confirm: Option<HashPrefix>,
    yes: bool,
) -> Outcome {
    if confirm.is_some() && subjects.len() > 1 {
        let failure =
            Failure::new(Exit::Usage, "--confirm takes the hash of a single node or group");
        return Err(failure.hint(context.command(&format!("release {} --yes", subjects.join(" ")))));
    }
    if confirm.is_some() || yes {
        context.migrate_journal()?;
    }
    if !context.is_driven()?
        && let Some(views) = inspect_offline(context, subjects, confirm).await?
        && !yes
    {
        return report(context, &views, subjects.len(), true);
    }
    let _guard = context.log()?;
    let mut session = Session::open(context, StartMode::Waiting, Duration::ZERO).await?;
    let mut views = Vec::new();
    let done = release_all(&mut session, subjects, confirm, yes, &mut views).await;
    let own = session.is_own();
    let closed = session.close(StopReason::Done).await;
    if let Err(failure) = done.and(closed) {
        views.retain(|view| view.released);
        if !views.is_empty() {
            report(context, &views, subjects.len(), own)?;
        }
        return Err(failure);
    }
    report(context, &views, subjects.len(), own)
}

/// The holds as they are without a driver, or `None` if a driver has to be started for the answer.
///
/// Starting one raises the fence, which a command that only shows or is refused must not do.
async fn inspect_offline(
    context: &Context,
    subjects: &[String],
    confirm: Option<HashPrefix>,
) -> Result<Option<Vec<ReleaseView>>, Failure> {
    let options = context.options(StartMode::Waiting, Duration::ZERO);
    let offline = Offline::open(&context.paths)?;
    let mut views = Vec::new();
    for subject in distinct(subjects) {
        let hash = confirm.and_then(HashPrefix::complete);
        let mut view = offline.try_release(&options, subject, hash).await?;
        if let (Some(prefix), None, Some(shown)) = (confirm, hash, &view) {
            view = offline.try_release(&options, subject, Some(prefix.expand(shown.hash))).await?;
        }
        views.push(view.filter(|view| !view.released));
    }
    Ok(views.into_iter().collect())
}

/// Checks every subject before the first is released, so that a typing error changes nothing.
async fn release_all(
    session: &mut Session,
    subjects: &[String],
    confirm: Option<HashPrefix>,
    yes: bool,
    views: &mut Vec<ReleaseView>,
) -> Result<(), Failure> {
    for subject in distinct(subjects) {
        let hash = confirm.and_then(HashPrefix::complete);
        let mut view = request(session, subject, hash).await?;
        if let (Some(prefix), None) = (confirm, hash) {
            view = request(session, subject, Some(prefix.expand(view.hash))).await?;
        }
        views.push(view);
    }
    for view in views.iter_mut().filter(|_| yes) {
        *view = request(session, &view.subject, Some(view.hash)).await?;
    }
    Ok(())
}

async fn request(
    session: &mut Session,
    subject: &str,
    confirm: Option<PlanHash>,
) -> Result<ReleaseView, Failure> {
    tokio::select! {
        view = session.link.release(subject.to_owned(), confirm) => view.map_err(Failure::from),
        failure = session.own.failed() => Err(failure),
    }
}

/// The subjects without repeats, and without slots whose group is named too: releasing a group
/// covers its slots.
fn distinct(subjects: &[String]) -> impl Iterator<Item = &String> {
    let covered = |subject: &str| {
        let slot = subject.parse::<reconciler_core::id::LogicalNodeId>();
        slot.is_ok_and(|slot| subjects.iter().any(|other| other == slot.group.as_str()))
    };
    let first = move |(at, subject): (usize, &'_ String)| {
        !subjects.iter().take(at).any(|earlier| earlier == subject) && !covered(subject)
    };
    subjects.iter().enumerate().filter(move |pair| first(*pair)).map(|(_, subject)| subject)
}

/// Prints the result. JSON is one object for one subject, and an array for several.
fn report(context: &Context, views: &[ReleaseView], named: usize, own: bool) -> Outcome {
    match views {
        [view] if context.global.json && named == 1 => print::json(view)?,
        _ if context.global.json => print::json(&views)?,
        _ => {
            for view in views {
                show(context, view, own);
            }
            if own && views.iter().any(|view| view.released) {
                print::line(format!("next: {}", context.command("driver")));
            }
        }
    }
    Ok(Exit::Done)
}

fn show(context: &Context, view: &ReleaseView, own: bool) {
    for hold in &view.holds {
        print::line(context.hints.text(&format!("hold {hold}")));
    }
    for seen in &view.seen {
        print::line(format!("seen {seen}"));
    }
    if !view.released {
        let words = format!("release {} --confirm {}", view.subject, view.hash.short());
        print::line(format!("next: {}", context.command(&words)));
    } else if own {
        print::line(format!("released {}", view.subject));
    } else {
        print::line(format!("released {}; the driver will retry it", view.subject));
    }
}
