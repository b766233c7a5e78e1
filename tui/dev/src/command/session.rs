//! Applies the file, and then follows the saves and the run.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use driver_api::{RequestError, Update};
use driver_client::DriverClient;
use driver_controller::StartMode;
use driver_protocol::{
    Change, Consent, Edit, Frontend, LogQuery, RefusalCode, RefusalKind, Requester, RunState,
    history::Edited, query,
};
use executor_util::task::SpawnBoxed as _;
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    id::{Generation, PlanHash},
    tree::CollectTree as _,
};
use tokio::{task::JoinSet, time::MissedTickBehavior};
use tui_change::change::{entry, request::ChangeRequest};
use tui_inspect::logs;
use tui_release::Intent;
use tui_session::{
    args::flags::{ApplyFlags, ConfirmFlags},
    background::launcher::{Launcher, Starter},
    context::{Context, who},
    known_runs::KnownRun,
    output::{
        divert::{self, Diverted},
        exit::{Exit, Failure},
        print,
    },
    target::Target,
};
use tui_text::node_status::NodeStatus;

use super::{
    saves::{check_save, restart},
    verb::Dev,
};
use crate::{
    Watcher,
    containers::Containers,
    loops::Loops,
    outputs::Outputs,
    project::Project,
    report::Report,
    selection::{Groups, names},
    settings,
    settings::Secrets,
};

/// How often an edit is planned again because somebody else has changed the run.
const PLANS_MAX: u32 = 8;
/// How often the last state is checked for nodes that take long to start.
const REPORT_PERIOD: Duration = Duration::from_secs(1);
/// Time for a driver that is exiting to release the run.
pub(super) const RECONNECT_PAUSE: Duration = Duration::from_millis(200);

pub(super) struct Session<'a> {
    pub(super) target: &'a Target<'a>,
    pub(super) args: &'a Dev,
    pub(super) project: Project,
    pub(super) watcher: Watcher,
    pub(super) outputs: Outputs,
    pub(super) loops: Loops,
    pub(super) containers: Containers,
    pub(super) secrets: Secrets,
    pub(super) report: Report,
    /// Prints the output of nodes, also while an image is built.
    printing: JoinSet<Result<(), Failure>>,
    /// The groups that Ctrl-C stops.
    pub(super) started: Groups,
    /// The groups with a save that could not be loaded.
    pub(super) unloaded: Groups,
    pub(super) is_taken_down: bool,
    /// The time from which the output of nodes is shown.
    since: jiff::Timestamp,
}

pub(super) fn ships(spec: &NodeSpec) -> bool {
    spec.source().is_some() || spec.is_built() || spec.files().next().is_some()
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

impl<'a> Session<'a> {
    pub(super) fn new(
        target: &'a Target<'a>,
        mut project: Project,
        args: &'a Dev,
    ) -> Result<Self, Failure> {
        project.context.launcher = Some(Box::new(Launcher::new(Starter::Change, true)));
        let secrets = settings::secrets(&project);
        settings::note_shell(&project, &secrets);
        let mut session = Self {
            target,
            args,
            project,
            watcher: Watcher::new()?,
            outputs: Outputs::new()?,
            loops: Loops::default(),
            containers: Containers::default(),
            secrets,
            report: Report::default(),
            printing: JoinSet::new(),
            started: Groups::new(),
            unloaded: Groups::new(),
            is_taken_down: false,
            since: jiff::Timestamp::now(),
        };
        if args.exec.is_none() {
            session.watch()?;
        }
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

    /// Applies the file, and starts the groups.
    pub(super) async fn start(&mut self) -> Result<DriverClient, Failure> {
        let edited = tui_release::edited(self.context());
        Box::pin(self.apply(None)).await.map_err(|failure| self.with_port_advice(failure))?;

        let link = self.connect(StartMode::Driving).await?;
        self.start_stopped(&link).await?;
        self.loops.note_reload(Instant::now());
        self.load_earlier_edits(&link, edited).await?;
        Ok(link)
    }

    /// Returns the exit code once the command of `--exec` has ended, the run was taken down from outside,
    /// or nobody reads the output.
    pub(super) async fn follow(&mut self, mut link: DriverClient) -> Result<u8, Failure> {
        // The console shows the output itself.
        let prints_output = !divert::is_active();
        loop {
            if prints_output {
                self.print_output(&link);
            }
            if let Some(command) = &self.args.exec {
                return Box::pin(self.exec(&link, command)).await;
            }
            self.since = Box::pin(self.serve(&link)).await?;
            if print::is_stdout_closed() {
                return Ok(0);
            }
            tokio::time::sleep(RECONNECT_PAUSE).await;
            if self.live().is_none_or(|live| live.origin().down) {
                self.is_taken_down = true;
                self.started.clear();
                return Ok(0);
            }
            if !self.context().is_driven()? {
                print::note("warning: the driver has exited; starting another one");
            }
            link = self.connect(StartMode::Driving).await?;
        }
    }

    fn print_output(&mut self, link: &DriverClient) {
        let mut query = LogQuery::default();
        query.since = Some(self.since.as_microsecond());
        if !self.args.names_or_file.is_empty() {
            query.subjects = names(&self.project.needed);
        }

        self.printing = JoinSet::new();
        self.printing.spawn_boxed(logs::follow(link.clone(), query, self.context().global.json));
    }

    /// Loads saves and reports events until the output has to be opened again. Returns the time from
    /// which to read it then.
    async fn serve(&mut self, link: &DriverClient) -> Result<jiff::Timestamp, Failure> {
        let mut states = link.watch();
        let mut latest = None;
        let followed = self.project.needed.clone();
        let mut ticks = tokio::time::interval(REPORT_PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let mut loaded = Ok(());
            let mut saved_at = None;
            tokio::select! {
                files = self.watcher.next() => {
                    saved_at = Some(jiff::Timestamp::now());
                    let files = self.without_generated(files?);
                    loaded = Box::pin(self.load(link, &files)).await;
                }
                files = self.outputs.watcher.next() => {
                    let files = files?;
                    loaded = self.load_outputs(link, &files).await;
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
                _ = ticks.tick() => if self.report.has_young_node() {
                    let files = self.outputs.follow(&self.project, &self.watcher)?;
                    loaded = self.load_outputs(link, &files).await;
                }
            }
            if let Some(view) = &latest {
                Box::pin(self.show_news(link, view, states.resources())).await?;
                loaded = loaded.and(Box::pin(self.catch_up(link, view)).await);
            }
            if let Err(failure) = loaded {
                print::failure(&self.target.with_hints(failure), self.context().global.json);
                print::note("this save was not loaded; the next one tries again");
                divert::send(Diverted::NotLoaded);
            }
            let follows_others =
                !self.args.names_or_file.is_empty() && followed != self.project.needed;
            if let Some(saved_at) = saved_at
                && (self.printing.try_join_next().is_some() || follows_others)
            {
                self.printing.abort_all();
                return Ok(saved_at);
            }
        }
        Ok(jiff::Timestamp::now())
    }

    /// Applies the file as `up` does. After a save, only the `saved` groups get new code.
    pub(super) async fn apply(&mut self, saved: Option<&Groups>) -> Result<(), Failure> {
        let context = self.context();
        // The remarks on uncommitted files would come with every save.
        let muted = saved.map(|_| print::mute());
        let edit = tui_release::file_edit(context, Intent::Deploy { message: None });
        drop(muted);
        // Ctrl-C also fails a build. The signal is seen here, before the Dockerfile gets the blame.
        tokio::task::yield_now().await;
        let mut edit = edit?;
        let started = self.started_after_apply().await?;
        let kept = if saved.is_some() { self.databases_to_keep() } else { Groups::new() };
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
            let running = context.config.applied().into_iter().flat_map(ClusterShape::groups);
            let unchanged = running.filter(|group| kept.contains(&group.group));
            let unchanged = unchanged.map(|group| (group.group.clone(), Arc::clone(&group.spec)));
            **shape = coded.with_specs(unchanged).with_origin(origin);

            if saved.is_some()
                && let Some(live) = context.config.applied()
            {
                check_save(live, shape)?;
            }
        }
        // `--yes` was given for the file as it was then, so a save that rents a machine still asks.
        let yes = self.args.yes && saved.is_none();
        let flags = ApplyFlags { yes, detach: true, ..ApplyFlags::unasked(Duration::MAX) };
        let request = ChangeRequest {
            is_step: true,
            asks_only_if_costly: true,
            ..ChangeRequest::new(context, &flags)
        };
        let words = [vec!["dev".to_owned()], names(&self.args.names_or_file)].concat().join(" ");
        let how = ConfirmFlags { dry_run: false, confirm: None };
        Box::pin(entry::run_request(request, edit, &words, &how)).await?;
        self.started = started;
        for name in &kept {
            self.report.kept(name);
        }
        Ok(())
    }

    /// The running databases that the file would replace only for their variables.
    fn databases_to_keep(&self) -> Groups {
        let mut kept = Groups::new();
        let live = self.context().config.applied();
        for group in
            self.context().loaded.shape.groups().filter(|group| self.is_database(&group.group))
        {
            let old =
                live.and_then(|live| live.group(&group.group)).filter(|old| old.count_on() > 0);
            if old.is_some_and(|old| settings::only_variables_differ(&old.spec, &group.spec))
                && self.report.is_running(&group.group)
            {
                kept.insert(group.group.clone());
            }
        }
        kept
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
        if !self.project.converted_from.is_empty()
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
