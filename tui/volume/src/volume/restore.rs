//! `levelhead volume restore`.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use clap::{ArgGroup, Args};
use driver_controller::StartMode;
use driver_data::{not_kept, path_of};
use driver_planner::plan::guardrails;
use driver_protocol::{Edit, Refusal, RefusalCode};
use executor_volume::{Contents, Manifest, NotKept, SavedCopy, VolumeError};
use reconciler_core::{
    id::LogicalNodeId,
    resource::ResourceState,
    run_record::{DataAction, FilePath, VolumeAction, VolumeWork},
};
use serde::Serialize;
use tui_session::{
    args::flags::ConfirmFlags,
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print, style,
    },
    remote_command,
};
use tui_text::command_hint::quoted;

use super::{
    elsewhere,
    known::{self, blocking},
    request::{self, Succeeded},
    restore_plan::RestorePlan,
    save::{describe, note_losses, size},
    source::{self, Source},
    target::{Target, TargetArgs},
};
use crate::change::prompt;

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("step").args(["cancel", "dry_run", "confirm"]))]
pub struct RestoreArgs {
    #[command(flatten)]
    pub(super) of: TargetArgs,
    /// The name of one of the volume's snapshots, the path of a backup, or `HOST:PATH`.
    #[arg(value_name = "SNAPSHOT|BACKUP", required_unless_present_any = ["latest", "cancel", "keep_current"])]
    source: Option<PathBuf>,
    /// Restore the newest scheduled backup.
    #[arg(long, conflicts_with = "source")]
    latest: bool,
    /// Restore nothing, and accept the content that came back with a server's snapshot.
    #[arg(long, conflicts_with_all = ["source", "latest", "host", "slot", "stop", "cancel", "dry_run", "confirm"])]
    keep_current: bool,
    /// Restore a lost volume on this host, and start its nodes there.
    #[arg(long, value_name = "HOST", conflicts_with = "slot")]
    host: Option<String>,
    #[command(flatten)]
    how: ConfirmFlags,
}

impl RestoreArgs {
    /// The command without its confirmation, for hints.
    fn words(&self) -> String {
        self.words_for(self.source.as_deref())
    }

    fn words_for(&self, source: Option<&Path>) -> String {
        let quote = |text: &str| quoted(Path::new(text));
        let mut words = vec![format!("volume restore {}", self.of.volume)];
        words.push(match source {
            Some(path) => quote(&remote_command::shown(&path.to_string_lossy())),
            None => "--latest".to_owned(),
        });

        words.extend(self.of.slot.iter().map(|slot| format!("--slot {slot}")));
        words.extend(self.host.iter().map(|host| format!("--host {}", quote(host))));
        words.extend(self.of.stop.then(|| "--stop".to_owned()));
        let reason = self.of.override_maintenance.iter();
        words.extend(reason.map(|reason| format!("--override-maintenance={}", quote(reason))));
        words.join(" ")
    }
}

/// The output of `--json`.
#[derive(Serialize)]
struct Restored {
    from: SavedCopy,
    previous: Option<SavedCopy>,
    slots: Vec<LogicalNodeId>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    not_kept: Vec<NotKept>,
}

async fn keep_current(context: &Context, target: &Target) -> Outcome {
    if known::has_old_driver(context).await? {
        let failure = Failure::new(Exit::Refused, "the driver is too old for --keep-current");
        return Err(failure.hint("restart the driver with this version"));
    }

    let work = target.work(context, VolumeAction::Snapshot(FilePath(Vec::new())));
    let work = VolumeWork { keeps_current: true, ..work };
    let Succeeded { exit, .. } =
        request::run(context, target, DataAction::Volume(Box::new(work))).await?;

    let name = &target.name;
    if context.global.json {
        print::json(&serde_json::json!({ "volume": name }))?;
    } else {
        print::line(format!(
            "volume `{name}` keeps its content, and `keep` applies to all its backups"
        ));
    }
    Ok(exit)
}

pub(super) async fn run(context: &Context, args: RestoreArgs) -> Outcome {
    let name = &args.of.volume;
    if args.of.cancel {
        return request::cancel(context, name, "restore").await;
    }
    let mut target = Target::open(context, &args.of).await?;
    target.flags.yes = args.of.yes;
    if args.keep_current {
        return Box::pin(keep_current(context, &target)).await;
    }

    let relocation = elsewhere::request(context, &target, args.host.as_deref())?;
    if let Some(request) = &relocation {
        target.reader.volume.spec = target.reader.volume.spec.on_host(&request.to);
    }
    check_leader(context, &target)?;

    // No node should stop, and nobody be asked, for an archive that cannot be restored.
    let source = Source::find(context, &target, args.source.clone()).await?;
    let contents = match source.verify(&target).await? {
        Ok(contents) => contents,
        Err(why) => return Err(Box::pin(bad_archive(context, &target, &args, &source, &why)).await),
    };
    let manifest = contents.manifest.clone();
    check_room(&target, contents).await?;
    if !manifest.per_slot {
        check_slot(context, &target)?;
    }

    let release = check_release(context, &target, &manifest)?;
    let action = source.action(context, &target, &manifest.sha256, release);
    let asks =
        !args.of.yes && args.how.confirm.is_none() && remote_command::terminals() == (true, true);
    let demand = demand(context, &target, &action, asks || args.how.dry_run)?;

    // Scripts of earlier releases restore without a terminal and without a flag.
    if asks || args.how.dry_run || args.how.confirm.is_some() {
        let plan = RestorePlan::of(context, &target, &source.shown, &manifest).await?;
        if args.how.dry_run {
            return show(context, &args, &plan, demand.or(target.flags.typed).as_deref());
        }
        match args.how.confirm {
            Some(prefix) if prefix.matches(plan.hash) => {}
            Some(_) => return Err(stale(context, &args)),
            None => {
                let word = demand.unwrap_or_else(|| "yes".to_owned());
                ask(&plan, &word).await?;
                target.flags.typed.get_or_insert(word);
            }
        }
    }

    let (restored, mut exit) =
        Box::pin(restore(context, &target, source, manifest, action)).await?;
    if let Some(request) = &relocation {
        exit = elsewhere::switch(context, &target, request).await?;
    } else if let Ok(Some(driver)) = context.attached().await {
        // A driver inspects lost volumes before it plans, and so sees at once that this one is back.
        drop(driver.propose(Edit::None.into()).await);
    }
    if let Some(previous) = &restored.previous {
        note_losses(&format!("snapshot `{}`", previous.name), &previous.not_kept);
    }
    note_losses("the restored volume", &restored.not_kept);
    if context.global.json {
        print::json(&restored)?;
        return Ok(exit);
    }
    let manifest = restored.from.manifest.as_ref();
    let made = manifest.map(|manifest| style::time(manifest.created)).unwrap_or_default();
    print::line(format!("restored volume `{name}` to its state of {made}: {}", describe(manifest)));
    if !restored.slots.is_empty() {
        let slots: Vec<_> = restored.slots.iter().map(ToString::to_string).collect();
        print::line(format!("restored slots: {}; any others are unchanged", slots.join(", ")));
    }
    if let Some(previous) = &restored.previous {
        let what = relocation.as_ref().map_or_else(
            || "its earlier content".to_owned(),
            |request| format!("the old copy that host {} had", request.to),
        );
        let bytes = size(previous.manifest.as_ref().map_or(0, |manifest| manifest.bytes));
        let delete = context.command(&format!("volume snapshot {name} {} --delete", previous.name));
        print::line(format!("{what} is in snapshot `{}`", previous.name));
        print::line(format!("that takes {bytes} until you run `{delete}`"));
    }
    let record = known::volumes(context)?.remove(name).and_then(|known| known.record);
    if !context.is_driven()? && record.is_none_or(|record| record.state == ResourceState::Lost) {
        print::note(format!("next: {}", context.command("up")));
    }
    Ok(exit)
}

/// Names an archive that cannot be used, and the newest backup that can.
async fn bad_archive(
    context: &Context,
    target: &Target,
    args: &RestoreArgs,
    source: &Source,
    why: &str,
) -> Failure {
    let mut failure =
        Failure::new(Exit::Invalid, format!("cannot restore {}: {why}", source.name()));
    let Some(good) = source.newest_good(context, target).await else {
        return failure
            .hint("name another backup, or a snapshot that `levelhead volume list` shows");
    };

    failure.details.push(format!("The newest good backup is {}.", good.name()));
    failure.hint(context.command(&args.words_for(Some(&good.shown))))
}

async fn check_room(target: &Target, contents: Contents) -> Result<(), Failure> {
    let Target { reader, slot, .. } = target.clone();
    match blocking(move || Ok(reader.check_room(slot.as_ref(), &contents))).await? {
        Err(VolumeError::NoSpace(why)) => Err(Failure::new(Exit::Unavailable, why).hint(format!(
            "free some space; `levelhead volume list` shows the snapshots, and `levelhead volume snapshot {} NAME --delete` deletes one",
            target.name
        ))),
        checked => checked.map_err(crate::data_task::failure_of),
    }
}

/// Prints the plan, and the command that applies it. `typed` is the word for a guardrail.
fn show(context: &Context, args: &RestoreArgs, plan: &RestorePlan, typed: Option<&str>) -> Outcome {
    if context.global.json {
        print::json(plan)?;
        return Ok(Exit::Done);
    }

    plan.lines().iter().for_each(print::line);
    let typed = typed.map(|word| format!(" --typed {word}")).unwrap_or_default();
    let words = format!("{} --confirm {}{typed}", args.words(), plan.hash.short());
    print::line(format!("next: {}", context.command(&words)));
    Ok(Exit::Done)
}

fn stale(context: &Context, args: &RestoreArgs) -> Failure {
    let text = format!(
        "that plan no longer applies: volume `{}` was restored since, or the archive, the volume's \
         place or the nodes that use it have changed; nothing was changed",
        args.of.volume
    );
    Failure::new(Exit::Stale, text).hint(context.command(&format!("{} --dry-run", args.words())))
}

/// Shows the plan, and fails unless the user types `word`.
async fn ask(plan: &RestorePlan, word: &str) -> Result<(), Failure> {
    plan.lines().iter().for_each(print::note);
    let question = format!("This replaces the volume's data. Continue? Type {word}: ");
    if prompt::ask_for(&question, word).await? {
        return Ok(());
    }

    let failure = Failure::new(Exit::Refused, "not confirmed; nothing was changed");
    Err(failure.hint(format!("answer {word}, or add --yes")))
}

async fn restore(
    context: &Context,
    target: &Target,
    source: Source,
    manifest: Manifest,
    action: DataAction,
) -> Result<(Restored, Exit), Failure> {
    let mut from = SavedCopy::read(source.shown.clone());
    from.manifest = Some(manifest);
    let staged = blocking(move || source.stage()).await?;
    let result = request::run(context, target, action.clone()).await;
    if let Some(staged) = staged {
        source::discard(context, &staged, &action);
    }
    let Succeeded { report, exit } = result?;
    if report.was_resumed {
        print::note(
            "note: the restore was interrupted and repeated, so the original content may be in an earlier `before-restore` snapshot",
        );
    }
    let mut previous = report.previous.map(|path| SavedCopy::read(path_of(&path)));
    if let Some(previous) = &mut previous {
        // The restore has succeeded, so a host that no longer answers only costs this description.
        if previous.manifest.is_none()
            && let Ok(all) = target.snapshots(context).await
            && let Some(listed) = all.into_iter().find(|saved| saved.path == previous.path)
        {
            *previous = listed;
        }
        previous.not_kept = not_kept(&report.not_saved);
    }
    Ok((
        Restored { from, previous, slots: report.slots, not_kept: not_kept(&report.not_kept) },
        exit,
    ))
}

/// Returns the release of the archive, and names the migrations that came after it.
fn check_release(context: &Context, target: &Target, manifest: &Manifest) -> Result<u64, Failure> {
    let live = known::live(context)?;
    let shape = live.shape();
    // An archive of an earlier version has only its time.
    let by_time =
        shape.origin().releases.list.iter().rfind(|release| release.at <= manifest.created);
    let own = manifest.release.or(by_time.map(|release| release.number)).unwrap_or(0);
    let (release, origin) = if manifest.run == shape.uuid {
        (own, format!("release {own}"))
    } else {
        (0, "another run".to_owned())
    };
    let restore =
        reconciler_core::run_record::Restored { at: driver_controller::system_clock()(), release };
    for job in reconciler_core::release::undone_by(live.cluster(), shape, &target.name, restore) {
        print::note(format!(
            "warning: the archive is of {origin}, so this undoes the migration `{job}`; the next `up` runs it again, as does `{}`",
            context.command(&format!("run {job}"))
        ));
    }
    Ok(release)
}

/// Refuses a slot that no node would read. The copy for a mistyped one would only be left lying.
fn check_slot(context: &Context, target: &Target) -> Result<(), Failure> {
    let Some(slot) = &target.slot else { return Ok(()) };
    let live = known::live(context)?;
    let groups = [live.shape().group(&slot.group), context.loaded.shape.group(&slot.group)];
    let Some(count) = groups.into_iter().flatten().map(|group| group.count).max() else {
        let text = format!("cannot restore the copy of {slot}: there is no group `{}`", slot.group);
        return Err(
            Failure::new(Exit::Invalid, text).hint("correct --slot, or declare that group first")
        );
    };
    if slot.index >= count {
        print::note(format!(
            "warning: no node uses the copy of {slot} until its group is scaled up"
        ));
    }
    Ok(())
}

/// The word that a guardrail still requires. Fails where the driver's guardrails would, unless the
/// user can give that word later.
fn demand(
    context: &Context,
    target: &Target,
    action: &DataAction,
    may_follow: bool,
) -> Result<Option<String>, Failure> {
    let live = known::live(context)?;
    let typed = target.flags.confirmation();
    match guardrails::check_data(live.cluster(), live.shape(), action, typed.as_deref()) {
        Ok(()) => Ok(None),
        Err(Refusal {
            code: RefusalCode::ConfirmationRequired { typed: word }, message, ..
        }) if may_follow && typed.is_none() => {
            print::note(message);
            Ok(Some(word))
        }
        Err(refusal) => Err(refusal.into()),
    }
}

/// Fails if a leader on another machine could start a node on the volume during the restore. The
/// locks that prevent that hold back only this machine's driver, unless they are on an SSH host.
fn check_leader(context: &Context, target: &Target) -> Result<(), Failure> {
    let local = || context.options(StartMode::Waiting, Duration::ZERO).machine_local();
    if target.reader.is_remote() || local().contains(&target.reader.volume.spec.provider) {
        return Ok(());
    }
    context.check_may_lead().map_err(|failure| {
        if failure.exit != Exit::Refused {
            return failure;
        }
        failure.hint("run the restore on the leader's machine")
    })
}
