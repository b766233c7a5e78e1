//! Applies the file, and then turns each save into an ordinary change of the run.

use std::{collections::BTreeSet, path::PathBuf, sync::Arc, time::Duration};

use driver_api::{RequestError, Update};
use driver_controller::StartMode;
use driver_protocol::{
    Change, Consent, Edit, Frontend, LogQuery, RefusalCode, RefusalKind, Requester, RunState,
    history::Edited, query,
};
use driver_runtime::DriverClient;
use executor_util::task::SpawnBoxed as _;
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    id::{Generation, GroupId, PlanHash},
    tree::CollectTree as _,
};
use tokio::task::JoinSet;
use tui_dev::{WatchError, Watcher, selection::Groups};
use tui_release::Intent;
use tui_session::{
    args::flags::{ApplyFlags, ConfirmFlags},
    background::launcher::Launcher,
    context::{Context, who},
    known_runs::KnownRun,
    output::{
        exit::{Exit, Failure, Outcome, chain},
        print,
    },
};
use tui_text::node_status::NodeStatus;

use super::{
    project::Project,
    report::{self, Report},
};
use crate::{
    change::{entry, request::ChangeRequest},
    commands::{deploy::secrets::note_old_secrets, logs},
    verbs::target::Target,
};

/// How often an edit is planned again because somebody else has changed the run.
const PLANS_MAX: u32 = 8;
/// How often the last state is checked for nodes that take long to start.
const REPORT_PERIOD: Duration = Duration::from_secs(1);
/// Time for a driver that is exiting to release the run.
pub(super) const RECONNECT_PAUSE: Duration = Duration::from_millis(200);

pub(super) struct Session<'a> {
    target: &'a Target<'a>,
    project: Project,
    named: &'a [GroupId],
    yes: bool,
    watcher: Watcher,
    report: Report,
    /// Prints the output of nodes, also while an image is built.
    printing: JoinSet<Result<(), Failure>>,
    /// The groups that Ctrl-C stops.
    pub(super) started: Groups,
    /// The groups with a save that could not be loaded.
    unloaded: Groups,
}

fn cannot_watch(error: &WatchError) -> Failure {
    Failure::new(Exit::Unavailable, chain(error)).hint(error.hint())
}

fn ships(spec: &NodeSpec) -> bool {
    spec.source().is_some() || spec.is_built() || spec.files().next().is_some()
}

pub(super) fn names<'a>(groups: impl IntoIterator<Item = &'a GroupId>) -> Vec<String> {
    groups.into_iter().map(ToString::to_string).collect()
}

/// Has the driver plan and confirm `change` in one step.
pub(super) async fn confirm(link: &DriverClient, change: Change) -> Result<Generation, Failure> {
    let mut plans = 1;
    loop {
        let consent = Consent::since(PlanHash::of(b"dev"), link.run_view(None).await?.generation);
        let source = Requester { face: Frontend::Cli, who: who(), typed: Some("yes".to_owned()) };
        match link.confirm(change.clone(), consent, source).await {
            Err(RequestError::Refused(refusal))
                if refusal.kind == RefusalKind::Stale && plans < PLANS_MAX =>
            {
                plans += 1;
            }
            answer => return Ok(answer?.generation),
        }
    }
}

/// Leaves out stopped groups and scheduled jobs, which read their code when they next start.
async fn restart(link: &DriverClient, live: &ClusterShape, groups: &Groups) -> Result<(), Failure> {
    let runs = |name: &&GroupId| {
        live.group(name).is_some_and(|group| group.count_on() > 0) && live.schedule(name).is_none()
    };
    let subjects = names(groups.iter().filter(runs));
    if !subjects.is_empty() {
        confirm(link, Edit::Restart { subjects }.into()).await?;
    }
    Ok(())
}

impl<'a> Session<'a> {
    pub(super) fn new(
        target: &'a Target<'a>,
        mut project: Project,
        named: &'a [GroupId],
        yes: bool,
    ) -> Result<Self, Failure> {
        project.context.launcher = Some(Box::new(Launcher::new(true)));
        let mut session = Self {
            target,
            project,
            named,
            yes,
            watcher: Watcher::new().map_err(|error| cannot_watch(&error))?,
            report: Report::default(),
            printing: JoinSet::new(),
            started: Groups::new(),
            unloaded: Groups::new(),
        };
        session.watch()?;
        Ok(session)
    }

    pub(super) const fn context(&self) -> &Context {
        &self.project.context
    }

    /// The shape that the journal has now.
    pub(super) fn live(&self) -> Option<Arc<ClusterShape>> {
        KnownRun::read(self.context().paths.dir()).map(|run| run.shape)
    }

    /// Connects to the driver, and starts one if there is none.
    pub(super) async fn connect(&self, begin: StartMode) -> Result<DriverClient, Failure> {
        Ok(tui_session::attach::Session::open(self.context(), begin, Duration::ZERO).await?.link)
    }

    /// Returns once the run was taken down from outside, or nobody reads the output.
    pub(super) async fn run(&mut self) -> Outcome {
        let mut since = jiff::Timestamp::now();
        let edited = tui_release::edited(self.context());
        Box::pin(self.apply(None)).await.map_err(|failure| self.with_port_advice(failure))?;
        let mut link = self.connect(StartMode::Driving).await?;
        self.start_stopped(&link).await?;
        self.load_earlier_edits(&link, edited).await?;
        loop {
            let mut query = LogQuery::default();
            query.since = Some(since.as_microsecond());
            if !self.named.is_empty() {
                query.subjects = names(&self.project.needed);
            }
            self.printing = JoinSet::new();
            self.printing.spawn_boxed(logs::follow(
                link.clone(),
                query,
                self.context().global.json,
            ));
            since = Box::pin(self.serve(&link)).await?;
            if print::is_stdout_closed() {
                return Ok(Exit::Done);
            }
            tokio::time::sleep(RECONNECT_PAUSE).await;
            if self.live().is_none_or(|live| live.origin().down) {
                print::note("the run was taken down by another command");
                self.started.clear();
                return Ok(Exit::Done);
            }
            if !self.context().is_driven()? {
                print::note("warning: the driver has exited; starting another one");
            }
            link = self.connect(StartMode::Driving).await?;
        }
    }

    /// Loads saves and reports events until the output has to be opened again. Returns the time from
    /// which to read it then.
    async fn serve(&mut self, link: &DriverClient) -> Result<jiff::Timestamp, Failure> {
        let mut states = link.watch();
        let mut latest = None;
        let followed = self.project.needed.clone();
        loop {
            tokio::select! {
                files = self.watcher.next() => {
                    let files = files.map_err(|error| cannot_watch(&error))?;
                    let saved_at = jiff::Timestamp::now();
                    if let Err(failure) = Box::pin(self.load(link, &files)).await {
                        print::failure(&self.target.with_hints(failure), self.context().global.json);
                        print::note("this save was not loaded; the next one tries again");
                    }
                    let is_cut = self.printing.try_join_next().is_some();
                    if is_cut || (!self.named.is_empty() && followed != self.project.needed) {
                        self.printing.abort_all();
                        return Ok(saved_at);
                    }
                }
                update = states.next_update() => match update {
                    Ok(Update::View(view)) => {
                        let is_over = !view.has_work() && view.state == RunState::Converged;
                        if is_over && self.live().is_some_and(|live| live.origin().down) {
                            break;
                        }
                        latest = Some(view);
                    }
                    Ok(Update::Gap(_) | Update::Failover | Update::Alive) => {}
                    Err(_gone) => break,
                },
                Some(ended) = self.printing.join_next() => match ended {
                    Ok(Err(failure)) if failure.exit != Exit::Unavailable => return Err(failure),
                    Ok(_) | Err(_) => break,
                },
                () = tokio::time::sleep(REPORT_PERIOD) => {}
            }
            if let Some(view) = &latest {
                self.report.show(&self.project, view, states.resources());
            }
        }
        Ok(jiff::Timestamp::now())
    }

    fn watch(&mut self) -> Result<(), Failure> {
        self.watcher.set_scope(self.project.scope()?).map_err(|error| cannot_watch(&error))?;
        report::watching(&self.project, &self.watcher);
        Ok(())
    }

    /// Reads the file again. Its notes are shown only if it `has_changed`.
    fn reopen(&mut self, has_changed: bool) -> Result<(), Failure> {
        if self.project.converted_from.is_none() {
            // A branch without the file must not bring a Procfile's groups in its place.
            driver_config::read(self.target.file).map_err(driver_config::ConfigError::from)?;
        }
        let muted = (!has_changed).then(print::mute);
        let mut project = Project::open(self.target, self.named)?;
        drop(muted);
        if project.context.loaded.shape.uuid != self.context().loaded.shape.uuid {
            let failure = Failure::new(Exit::Invalid, "the file now describes another run");
            return Err(failure.hint("press Ctrl-C, and run `levelhead dev` again"));
        }
        project.check_names(self.named)?;
        project.context.launcher = self.project.context.launcher.take();
        self.project = project;
        if has_changed { self.watch() } else { Ok(()) }
    }

    async fn load(
        &mut self,
        link: &DriverClient,
        files: &BTreeSet<PathBuf>,
    ) -> Result<(), Failure> {
        let is_config = !files.is_disjoint(&self.watcher.scope().config);
        let Some(before) = self.live() else { return Ok(()) };
        self.unloaded.extend(self.watcher.scope().groups_of(files));
        self.unloaded.retain(|name| before.group(name).is_some_and(|group| group.count > 0));
        let groups = self.unloaded.clone();
        if groups.is_empty() && !is_config {
            return Ok(());
        }
        self.report.saved(self.project.context.base_dir().as_path(), files, &groups);
        let needs_file = |name: &GroupId| {
            is_config || before.group(name).is_some_and(|group| ships(&group.spec))
        };
        let (mut applied, in_place): (Groups, Groups) = groups.into_iter().partition(needs_file);
        // These must not wait for the build of another group, nor fail with it.
        restart(link, &before, &in_place).await?;
        self.unloaded.clone_from(&applied);
        if is_config || !applied.is_empty() {
            self.reopen(is_config)?;
            Box::pin(self.apply(Some(&applied))).await?;
            let Some(after) = self.live() else { return Ok(()) };
            // A new revision replaces its nodes anyway.
            let revision = |shape: &ClusterShape, name: &GroupId| {
                shape.group(name).map(|group| group.revision)
            };
            applied.retain(|name| revision(&before, name) == revision(&after, name));
            restart(link, &after, &applied).await?;
        }
        self.unloaded.clear();
        if is_config {
            Box::pin(note_old_secrets(self.context())).await;
        }
        Ok(())
    }

    /// Applies the file as `up` does. After a save, only the `saved` groups get new code.
    async fn apply(&mut self, saved: Option<&Groups>) -> Result<(), Failure> {
        let context = self.context();
        // The remarks on uncommitted files would come with every save.
        let muted = saved.map(|_| print::mute());
        let edit = tui_release::file_edit(context, Intent::Deploy { message: None });
        drop(muted);
        // Ctrl-C also fails a build. The signal is seen here, before the Dockerfile gets the blame.
        tokio::task::yield_now().await;
        let mut edit = edit?;
        let started = self.started_after_apply().await?;
        if let Edit::File { shape, .. } = &mut edit {
            let mut origin = shape.origin().clone();
            origin.started_by_dev = Some(started.clone());
            let coded = shape.with_code(|group| {
                // A watched image may be built on one whose files were saved.
                let follows_base =
                    group.spec.is_built() && self.watcher.scope().groups.contains_key(&group.group);
                let is_due = follows_base || saved.is_none_or(|saved| saved.contains(&group.group));
                let live = context.config.applied().and_then(|live| live.group(&group.group));
                match live {
                    Some(live)
                        if !is_due
                            && live.count > 0
                            && ships(&live.spec)
                            && live.spec.written_digest() == group.spec.written_digest() =>
                    {
                        NodeSpec::clone(&live.spec)
                    }
                    Some(_) | None => NodeSpec::clone(&group.spec),
                }
            });
            **shape = coded.with_origin(origin);
        }
        let flags =
            ApplyFlags { yes: self.yes, detach: true, ..ApplyFlags::unasked(Duration::MAX) };
        let request = ChangeRequest {
            is_step: true,
            asks_only_if_costly: true,
            ..ChangeRequest::new(context, &flags)
        };
        let words = [vec!["dev".to_owned()], names(self.named)].concat().join(" ");
        let how = ConfirmFlags { dry_run: false, confirm: None };
        Box::pin(entry::run_request(request, edit, &words, &how)).await?;
        self.started = started;
        Ok(())
    }

    /// [`Self::started`] with the groups that do not run yet, and those of a `dev` that was killed.
    async fn started_after_apply(&self) -> Result<Groups, Failure> {
        let context = self.context();
        context.migrate_journal()?;
        let mut started = self.started.clone();
        let mut others = Groups::new();
        if let Some(live) = self.live() {
            started.extend(live.origin().started_by_dev.iter().flatten().cloned());
            // After a reboot the run still wants its nodes, but has none.
            let is_alive = context.is_driven()?
                || (live.wants_nodes() && {
                    let view = context.query(query::Run).await?;
                    let alive = [NodeStatus::Starting, NodeStatus::Running, NodeStatus::NotReady];
                    view.nodes.iter().any(|node| alive.contains(&NodeStatus::of(node)))
                });
            for group in live.groups().filter(|group| group.count > 0) {
                let stays = if group.count_on() > 0 {
                    is_alive
                } else {
                    !self.project.needed.contains(&group.group)
                };
                others.extend(stays.then(|| group.group.clone()));
            }
        }
        let declared = context.loaded.shape.groups().filter(|group| {
            group.count > 0 || context.loaded.shape.autoscale(&group.group).is_some()
        });
        started.extend(
            declared.map(|group| group.group.clone()).filter(|name| !others.contains(name)),
        );
        Ok(started)
    }

    /// Nodes that were running already may be older than the last save.
    async fn load_earlier_edits(
        &self,
        link: &DriverClient,
        edited: Vec<Edited>,
    ) -> Result<(), Failure> {
        let (watched, others): (Vec<_>, Vec<_>) = edited
            .into_iter()
            .partition(|edit| self.watcher.scope().groups.contains_key(&edit.group));
        tui_release::edited_lines(self.context(), &others).iter().for_each(print::note);
        for edit in &watched {
            print::note(format!("{} changed earlier; reloading {}", edit.summary(), edit.group));
        }
        let Some(live) = self.live() else { return Ok(()) };
        restart(link, &live, &watched.into_iter().map(|edit| edit.group).collect_tree()).await
    }

    /// A converted project has no file in which to change a port.
    fn with_port_advice(&self, mut failure: Failure) -> Failure {
        if self.project.converted_from.is_some()
            && failure.refusal.as_deref() == Some(&RefusalCode::PortInUse)
        {
            let advice = "note: PORT=5001 moves the `web` of a Procfile or Dockerfile, and a variable such as PORT_6379=6380 any other port";
            failure.details.push(advice.to_owned());
        }
        failure
    }

    /// Applying the file keeps an earlier `stop` or `scale` to zero.
    async fn start_stopped(&self, link: &DriverClient) -> Result<(), Failure> {
        let Some(live) = self.live() else { return Ok(()) };
        for name in &self.project.needed {
            let declared =
                self.context().loaded.shape.group(name).map_or(0, |group| group.count_on());
            let Some(group) =
                live.group(name).filter(|group| group.count_on() == 0 && declared > 0)
            else {
                continue;
            };
            if group.count == 0 {
                confirm(link, Edit::Counts { counts: [(name.clone(), declared)].into() }.into())
                    .await?;
            }
            confirm(link, Edit::Start { subjects: names([name]) }.into()).await?;
        }
        Ok(())
    }
}
