//! `levelhead volume restore --host`: brings a lost volume back on another host.
//!
//! The run learns of the new host only after the restore, so its nodes never see an empty volume there.

use driver_protocol::Edit;
use reconciler_core::{
    id::ResourceId,
    resource::ResourceState,
    volume_move::{self, MoveRefusal, MoveRequest},
};
use tui_session::{
    args::{
        flags::{ApplyFlags, ConfirmFlags},
        global::Global,
    },
    context::Context,
    output::exit::{Exit, Failure, Outcome},
};

use super::{known, relocate, target::Target};
use crate::change::entry;

/// The move that a restore of `target` ends with, if it goes to another host. Without `host`, that is the
/// one which the run declares for a lost volume.
pub(super) fn request(
    context: &Context,
    target: &Target,
    host: Option<&str>,
) -> Result<Option<MoveRequest>, Failure> {
    let live = known::live(context)?;
    let name = &target.reader.volume.name;
    let record = live.cluster().resource(&ResourceId::volume(name.clone()));
    let is_lost = record.is_some_and(|record| record.state == ResourceState::Lost);
    let declared = live.shape().volume(name).and_then(|volume| volume.site.as_deref());
    let to = host.or(if is_lost { declared } else { None });
    let Some(to) = to.filter(|to| target.reader.volume.spec.site.as_deref() != Some(to)) else {
        return Ok(None);
    };
    let request = MoveRequest {
        volume: name.clone(),
        to: to.to_owned(),
        is_restored: true,
        abandon_data: false,
    };
    let Err(why) = volume_move::begin(live.cluster(), live.shape(), &request) else {
        return Ok(Some(request));
    };
    let hint = if let MoveRefusal::NotLost(from) = &why {
        let forget = context.command(&format!("host forget {from}"));
        let relocate = context.command(&format!("volume move {name} {to}"));
        format!("if {from} is gone for good, first run `{forget}`; otherwise use `{relocate}`")
    } else {
        context.command("status")
    };
    let text = format!("cannot restore volume `{name}` on host {to}: {why}");
    Err(Failure::new(Exit::Refused, text).hint(hint))
}

/// Waits for the nodes of the restored volume. Only a driver before 0.1.4 needs the edit to begin the move.
/// It leaves stdout to the restore.
pub(super) async fn switch(context: &Context, target: &Target, request: &MoveRequest) -> Outcome {
    let global = Global { json: false, ..context.global.clone() };
    let context = Context::open(&global, &context.catalogue, &context.file)?;
    let how = ConfirmFlags { dry_run: false, confirm: None };
    let words = format!("volume restore {} --host {}", request.volume, request.to);
    let moving = Edit::MoveVolume(request.clone());
    let exit = Box::pin(entry::run(
        &context,
        moving,
        &words,
        &how,
        &ApplyFlags { yes: true, ..target.flags.clone() },
    ))
    .await?;
    if matches!(exit, Exit::Done | Exit::Partial) {
        relocate::conclude(&context, request, &format!("{words} BACKUP")).await?;
    }
    Ok(exit)
}
