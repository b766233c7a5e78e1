//! `levelhead console`: opens the dashboard on a run, with or without a driver.

use std::{
    fs::File,
    io::{BufReader, ErrorKind, IsTerminal as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
    sync::Arc,
};

use driver_api::RequestError;
use driver_mailbox::message::StopReason;
use driver_protocol::{
    Change, Consent, Edit, Frontend, Refusal, RefusalKind, Requester, query, refusal::refuse,
    released::ExplainView,
};
use executor_util::task;
use reconciler_core::id::{Generation, LogicalNodeId};
use rustix::process::Signal;
use tokio::sync::{Notify, mpsc, watch};
use tui_console::{
    ConsoleError,
    runtime::{
        recording::{Player, TapeError},
        tools::{ToolServer, Tools},
        usage::UsageFeed,
    },
};
use tui_inspect::watch as watch_lines;
use tui_kit::{
    keymap::Keymap,
    options::{Color, Options, ascii_from_locale},
};
use tui_model::{
    connection::{Ask, Connection, DriverLink, Reply, Request},
    model::{
        confirm::Confirmed,
        external::{Finished, is_deploy},
        facts::Fact,
    },
};
use tui_session::{
    args::{
        global::Global,
        values::{ConsoleFlags, Palette},
    },
    context::{Context, who},
    output::{
        divert::Diverted,
        exit::{Exit, Failure, Outcome, chain},
        print,
    },
    settings,
    signals::{StopSignals, exit_of},
};

use crate::interactive::{
    accessible, dev, edits, fact_feed,
    feed::{self, Outlets},
    link::Link,
    local_access::LocalAccess,
    log_feed,
    opening::{self, Offer, Opening},
    programs::{self, Owner},
};

/// `of_dev` has the messages of the `dev` whose screen this is.
pub(crate) async fn run(
    context: &Arc<Context>,
    flags: &ConsoleFlags,
    of_dev: Option<mpsc::UnboundedReceiver<Diverted>>,
) -> Outcome {
    let read_only = flags.read_only || (context.remote.is_some() && !flags.write);
    if is_accessible(flags) {
        let talk = async |link: &Link, offer| lines(context, link, read_only, offer).await;
        return Box::pin(with_link(context, flags, talk)).await;
    }
    if !has_terminal() {
        let failure = Failure::new(Exit::Usage, "the console needs a terminal");
        return Err(failure.hint("`levelhead watch` prints changes as plain lines"));
    }

    let mut keys = settings::read(&flags.settings.origin())?.keys;
    if context.remote.is_some() || tui_session::remote_command::current().is_some() {
        keys = keys.without_file();
    }
    let record = flags.record.as_deref().map(create_recording).transpose()?;

    let show = async |link: &Link, offer| {
        let options = Options {
            ascii: ascii(flags),
            color: color(&context.global, flags),
            read_only,
            embedded: link.has_own_driver(),
            offset: offset(),
            who: who(),
            place: context.hints.clone(),
            keys,
            sync: !flags.no_sync,
        };
        shown(context, link, options, (record, offer), of_dev).await
    };
    Box::pin(with_link(context, flags, show)).await
}

/// Runs `front_end`, and then stops the console's own driver if it has started one.
async fn with_link(
    context: &Arc<Context>,
    flags: &ConsoleFlags,
    front_end: impl AsyncFnOnce(&Link, Option<Offer>) -> Outcome,
) -> Outcome {
    let _guard = context.log()?;
    context.check_may_lead()?;
    let attached = context.attached().await?;
    let Opening { mut session, offer } = if attached.is_some() || flags.read_only {
        Opening::default()
    } else {
        opening::open(context, flags.pace).await?
    };

    let driver = session.as_ref().map(|own| own.link.clone()).or(attached);
    let (started, mut late) = mpsc::unbounded_channel();
    let link = Link::new(context, driver, flags.pace, started);
    let driver_failed = async {
        if session.is_none() {
            session = late.recv().await;
        }
        match &mut session {
            Some(session) => session.own.failed().await,
            None => std::future::pending().await,
        }
    };
    let outcome = tokio::select! {
        outcome = Box::pin(front_end(&link, offer)) => outcome,
        failure = driver_failed => Err(failure),
        never = link.search() => match never {},
    };

    if let Some(session) = session.or_else(|| late.try_recv().ok()) {
        session.close(StopReason::Done).await?;
    }
    outcome
}

pub(super) fn is_accessible(flags: &ConsoleFlags) -> bool {
    let variable = std::env::var_os("ACCESSIBLE");
    flags.accessible || variable.is_some_and(|value| !value.is_empty() && value != "0")
}

pub(super) fn has_terminal() -> bool {
    let is_capable =
        std::env::var_os("TERM").is_some_and(|term| !term.is_empty() && term != "dumb");
    is_capable && std::io::stdout().is_terminal()
}

/// The accessible console: one line per change, and numbered menus on stdin.
async fn lines(context: &Context, link: &Link, read_only: bool, offer: Option<Offer>) -> Outcome {
    tokio::select! {
        outcome = changes(context, link) => outcome,
        outcome = accessible::talk(context, link, read_only, offer) => outcome,
    }
}

/// Prints the changes of the run whenever it has a driver.
async fn changes(context: &Context, link: &Link) -> Outcome {
    if let Some(driver) = link.driver() {
        return watch_lines::follow(context, &driver).await;
    }

    let mut stops = StopSignals::listen()?;
    let mut drivers = link.changes();
    loop {
        let driver = drivers.borrow_and_update().clone();
        if let Some(driver) = driver {
            match watch_lines::follow(context, &driver).await {
                Ok(exit) => return Ok(exit),
                // The run is unsupervised again, as it was at the start.
                Err(failure) => print::note(failure.message),
            }
        }
        tokio::select! {
            _ = drivers.changed() => {}
            reason = stops.requested() => return Ok(exit_of(reason)),
        }
    }
}

/// Creates the file for `--record`, readable only by its owner. Never overwrites.
fn create_recording(path: &Path) -> Result<File, Failure> {
    let made = File::options().write(true).create_new(true).mode(0o600).open(path);
    made.map_err(|error| {
        let shown = path.display();
        if error.kind() == ErrorKind::AlreadyExists {
            let failure = Failure::new(Exit::Invalid, format!("{shown} already exists"));
            return failure.hint("name a file that does not exist");
        }
        let failure = Failure::new(Exit::Invalid, format!("cannot record into {shown}: {error}"));
        failure.hint("name a file in a directory that exists and that you can write to")
    })
}

/// Plays back a recording, without a driver.
pub(crate) async fn replay(
    global: &Global,
    file: &Path,
    flags: &ConsoleFlags,
    record: &Path,
) -> Outcome {
    let options = Options {
        ascii: ascii(flags),
        color: color(global, flags),
        read_only: false,
        embedded: false,
        offset: offset(),
        who: who(),
        place: global.hints(file),
        // The recording has its own key bindings.
        keys: Keymap::default(),
        sync: !flags.no_sync,
    };
    let read = |screen| {
        let file = File::open(record).map_err(TapeError::from)?;
        Player::read(BufReader::new(file), options, screen)
    };
    let played = tui_console::replay(read).await.map_err(|error| {
        let text = format!("{}: {}", record.display(), chain(&error));
        Failure::new(Exit::Invalid, text).hint("name a file that `console --record` wrote")
    })?;
    ended(played)
}

/// The local time zone's offset from UTC, in seconds.
fn offset() -> i32 {
    jiff::tz::TimeZone::system().to_offset(jiff::Timestamp::now()).seconds()
}

fn ascii(flags: &ConsoleFlags) -> bool {
    let locale = ["LC_ALL", "LC_CTYPE", "LANG"].map(|name| std::env::var(name).ok());
    flags.ascii || !flags.unicode && ascii_from_locale(locale.each_ref().map(Option::as_deref))
}

fn color(global: &Global, flags: &ConsoleFlags) -> Color {
    let color = when(global);
    match (flags.palette, color) {
        (_, Color::Mono) | (Palette::Mono, _) => Color::Mono,
        (Palette::Ansi, color) => color,
        (Palette::Blind, _) => Color::Blind,
    }
}

fn when(global: &Global) -> Color {
    use tui_session::output::style::When;
    match global.color {
        When::Always => Color::Sixteen,
        When::Never => Color::Mono,
        When::Auto => {
            let [refused, forced, term] =
                ["NO_COLOR", "CLICOLOR_FORCE", "TERM"].map(|name| std::env::var(name).ok());
            Color::from_env(refused.as_deref(), forced.as_deref(), term.as_deref())
        }
    }
}

async fn shown(
    context: &Arc<Context>,
    link: &Link,
    options: Options,
    (record, offer): (Option<File>, Option<Offer>),
    of_dev: Option<mpsc::UnboundedReceiver<Diverted>>,
) -> Outcome {
    let (shown, snapshots) = watch::channel(Connection::Connecting);
    let (requests, requests_rx) = mpsc::unbounded_channel();
    let (answers, replies) = mpsc::unbounded_channel();
    let source = Requester { face: Frontend::Console, who: options.who.clone(), typed: None };
    let reconnect_now = Arc::new(Notify::new());
    let (shown_resources, resources) = watch::channel(Vec::new());
    let outlets =
        Outlets { shown, resources: shown_resources, reconnect_now: Arc::clone(&reconnect_now) };
    let mut feed = task::spawn(feed::feed(link.clone(), outlets));
    let usage = UsageFeed::new(Some(Arc::new(link.clone())));
    let (tools, ToolServer { request, delivery, launches, messages, confirmed, edits, interest }) =
        Tools::new();
    let mut logs = task::spawn(log_feed::feed(link.clone(), request, delivery));
    let search = Box::pin(edits::feed(context, interest.clone(), messages.clone()));
    let mut features = task::spawn(fact_feed::feed(link.clone(), interest, messages.clone()));
    let mut offering =
        task::spawn(show_offer(link.clone(), offer, snapshots.clone(), messages.clone()));
    let owner = if of_dev.is_some() { Owner::Dev } else { Owner::Console };
    let relay = Box::pin(dev::relay(of_dev, messages.clone()));
    let results = messages.clone();
    let local = LocalAccess::of(context);
    let mut serve = task::spawn(serve(
        link.clone(),
        local,
        source,
        Inbox { confirmed, edits, requests: requests_rx },
        answers,
        messages,
    ));
    let console_link = DriverLink { snapshots, requests, replies, again: reconnect_now };
    let console =
        tui_console::run_with_resources(console_link, resources, tools, usage, options, record);
    let ended = tokio::select! {
        biased;
        ended = Box::pin(console) => ended,
        // It ends only after the console has.
        () = Box::pin(programs::serve(context, link, owner, launches, results)) => Ok(()),
        () = relay => Ok(()),
        never = search => match never {},
    };
    offering.abort();
    features.abort();
    logs.abort();
    feed.abort();
    serve.abort();
    // The tasks were aborted, so their results do not matter.
    drop(((&mut feed).await, (&mut serve).await, (&mut logs).await, (&mut features).await));
    drop((&mut offering).await);
    self::ended(ended)
}

/// Opens the plan of `offer` once the console shows the run.
async fn show_offer(
    link: Link,
    offer: Option<Offer>,
    mut snapshots: watch::Receiver<Connection>,
    messages: mpsc::UnboundedSender<Finished>,
) {
    let Some(offer) = offer else { return };
    let is_shown = snapshots.wait_for(|state| matches!(state, Connection::Live(_))).await.is_ok();
    if is_shown && offer.has_news(&link).await {
        let Offer { edit, remarks } = offer;
        // The console may have exited.
        drop(messages.send(Finished::Shipped { edit: Some(Box::new(edit)), remarks }));
    }
}

fn ended(ended: Result<(), ConsoleError>) -> Outcome {
    match ended {
        Ok(()) => Ok(Exit::Done),
        Err(ConsoleError::Signalled(number)) if number == Signal::INT.as_raw() => {
            Ok(Exit::Interrupted)
        }
        // A hangup and SIGTERM are both normal ways for the console to end.
        Err(ConsoleError::Signalled(_) | ConsoleError::HungUp) => Ok(Exit::Terminated),
        Err(error @ ConsoleError::NotATerminal) => Err(Failure::new(Exit::Usage, chain(&error))),
        Err(error @ ConsoleError::Terminal(_)) => Err(Failure::new(Exit::Internal, chain(&error))),
    }
}

/// The channels on which the console asks for something.
struct Inbox {
    confirmed: mpsc::UnboundedReceiver<Confirmed>,
    edits: mpsc::UnboundedReceiver<(u64, Edit)>,
    requests: mpsc::UnboundedReceiver<Request>,
}

/// Serves the console's requests in order. A confirmation goes first, so that no later plan
/// overtakes it.
async fn serve(
    link: Link,
    local: LocalAccess,
    source: Requester,
    mut inbox: Inbox,
    answers: mpsc::UnboundedSender<Reply>,
    messages: mpsc::UnboundedSender<Finished>,
) {
    loop {
        let reply = tokio::select! {
            biased;
            Some(confirmed) = inbox.confirmed.recv() => {
                let id = confirmed.id();
                let applied = apply(&link, &local, confirmed, &source, &messages).await;
                if link.has_own_driver() {
                    drop(messages.send(Finished::Fact(Fact::OwnDriver)));
                }
                Reply::Applied(id, applied.map_err(Into::into))
            }
            Some((id, edit)) = inbox.edits.recv() => planned(&link, id, edit).await,
            Some(request) = inbox.requests.recv() => answer(&link, &local, request).await,
            else => return,
        };
        if answers.send(reply).is_err() {
            return;
        }
    }
}

async fn planned(link: &Link, id: u64, edit: Edit) -> Reply {
    let plan = link.propose(edit.into()).await.map_err(refusal);
    Reply::Plan(id, plan.map(|plan| Box::new(plan.into())).map_err(Into::into))
}

async fn answer(link: &Link, local: &LocalAccess, Request { id, ask }: Request) -> Reply {
    match ask {
        Ask::Plan(edit) => planned(link, id, edit.into()).await,
        // A console with tools sends its confirmations through those.
        Ask::Apply { .. } => Reply::Applied(
            id,
            Err(refuse(RefusalKind::Invalid, "the plan was not confirmed").into()),
        ),
        Ask::Release { subject, confirm } => {
            let released = match link.require_driver() {
                Ok(driver) => driver.release(subject, confirm).await.map_err(refusal),
                Err(refusal) => Err(refusal),
            };
            Reply::Release(id, released.map(Box::new).map_err(Into::into))
        }
        Ask::Operations => Reply::Operations(id, local.operations().map_err(Into::into)),
        Ask::Explain(slot) => Reply::Explained(id, explain(link, &slot).await.map_err(Into::into)),
        Ask::WriteBack(counts) => Reply::Written(id, local.write_back(&counts).map_err(Into::into)),
    }
}

/// Applies a confirmed plan. An edited file is written afterwards, when the driver's reload has
/// nothing left to do.
async fn apply(
    link: &Link,
    local: &LocalAccess,
    confirmed: Confirmed,
    source: &Requester,
    messages: &mpsc::UnboundedSender<Finished>,
) -> Result<Generation, Refusal> {
    let consent = Consent::to(confirmed.hash());
    let (change, typed) = confirmed.into_change();
    let source = Requester { typed, ..source.clone() };
    let accept = |change: Change| async move {
        let accepted = link.confirm(change, consent, source).await;
        accepted.map(|accepted| accepted.generation).map_err(refusal)
    };
    if is_deploy(&change.edit) {
        return accept(change).await;
    }
    let Edit::File { digest, .. } = &change.edit else { return accept(change).await };
    let copy = local.file_copy()?;
    let text = copy
        .to_save(digest)
        .map_err(|message| refuse(RefusalKind::Invalid, message).with_hint(copy.kept()))?;
    let generation = accept(change).await?;
    if let Err(message) = copy.save(&text) {
        tracing::warn!("{message}");
        drop(messages.send(Finished::Message(message)));
    }
    Ok(generation)
}

async fn explain(link: &Link, slot: &LogicalNodeId) -> Result<Box<ExplainView>, Refusal> {
    let views = link.query(query::Explain { subject: slot.to_string() }).await.map_err(refusal)?;
    let missing =
        || refuse(RefusalKind::Invalid, format!("the driver has no information about {slot}"));
    views.into_iter().next().map(|view| Box::new(view.into())).ok_or_else(missing)
}

fn refusal(error: impl Into<RequestError>) -> Refusal {
    match error.into() {
        RequestError::Refused(refusal) => refusal,
        RequestError::Failed(error) => refuse(RefusalKind::Unavailable, chain(&error))
            .with_hint("check the status before you retry"),
    }
}
