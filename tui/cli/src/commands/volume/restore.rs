//! `levelhead volume restore`.

use std::path::PathBuf;

use clap::Args;
use driver_protocol::Edit;
use reconciler_core::resource::ResourceState;
use tui_session::{
    absolute_path::absolute,
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print, style,
    },
};

use super::{
    known::{self, blocking},
    save::describe,
    target::{Target, TargetArgs},
};

#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    #[command(flatten)]
    pub(super) of: TargetArgs,
    /// The name of one of the volume's snapshots, or the path of a backup.
    #[arg(value_name = "SNAPSHOT|BACKUP")]
    source: PathBuf,
}

pub(super) async fn run(context: &Context, args: RestoreArgs) -> Outcome {
    let (target, name) = (Target::open(context, &args.of).await?, &args.of.volume);
    let source = source(context, &args)?;
    if args.of.stop {
        // No node should stop for an archive that cannot be restored.
        let (it, source) = (target.clone(), source.clone());
        blocking(move || it.store.verify(&it.volume, it.slot.as_ref(), &source)).await?;
    }
    let job = move |it: Target| it.store.restore(&it.volume, it.slot.as_ref(), &source);
    let restored = target.run(context, |_| true, job).await?;
    // A driver inspects lost volumes before it plans, and so sees at once that this one is back.
    if let Ok(Some(driver)) = context.attached().await {
        drop(driver.propose(Edit::None.into()).await);
    }
    if context.global.json {
        print::json(&restored)?;
        return Ok(Exit::Done);
    }
    let manifest = restored.from.manifest.as_ref();
    let made = manifest.map(|manifest| style::time(manifest.created)).unwrap_or_default();
    print::line(format!("restored volume `{name}` to its state of {made}: {}", describe(manifest)));
    if let Some(previous) = &restored.previous {
        print::line(format!("its earlier content is in snapshot `{}`", previous.name));
    }
    let record = known::volumes(context)?.remove(name).and_then(|known| known.record);
    if !context.is_driven()? && record.is_none_or(|record| record.state == ResourceState::Lost) {
        print::note(format!("next: {}", context.command("up")));
    }
    Ok(Exit::Done)
}

/// The newest snapshot with the given name, or else the file.
fn source(context: &Context, args: &RestoreArgs) -> Result<PathBuf, Failure> {
    let snapshots = known::snapshots(context)?.remove(&args.of.volume).unwrap_or_default();
    let named = snapshots.into_iter().filter(|one| args.source.as_os_str() == one.name.as_str());
    if let Some(snapshot) = named.max_by_key(|one| one.manifest.as_ref().map(|it| it.created)) {
        return Ok(snapshot.path);
    }
    if args.source.symlink_metadata().is_ok() {
        return absolute(&args.source);
    }
    let (source, volume) = (args.source.display(), &args.of.volume);
    let text = format!("`{source}` is neither a snapshot of volume `{volume}` nor a file");
    Err(Failure::new(Exit::Invalid, text).hint("levelhead volume list"))
}
