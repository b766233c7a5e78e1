//! `levelhead ownership handoff`: takes over an operation whose lease has expired.

use checkpoint::{
    read_journal,
    sqlite::handoff::{Handoff, HandoffError},
};
use driver_controller::system_clock;
use driver_event_loop::providers::StartError;
use reconciler_core::{
    id::{Fence, IdError, OperationId},
    ownership::{Claimed, ControllerId, LeaseLength},
    time::Timestamp,
};
use tui_session::{
    context::{Context, who},
    output::{
        exit::{Exit, Failure, Outcome, chain},
        print,
    },
};

use super::args::HandoffArgs;

const STATUS_HINT: &str = "`levelhead ownership status` shows the current owners";

pub(crate) fn run(context: &Context, args: &HandoffArgs) -> Outcome {
    let refused = |message: String| {
        Failure::new(Exit::Refused, format!("{message}; nothing was changed")).hint(STATUS_HINT)
    };
    let length = LeaseLength::from_secs(args.lease).ok_or_else(|| {
        Failure::new(Exit::Usage, format!("--lease {} is out of range", args.lease))
            .hint("use 1 to 900 seconds")
    })?;
    if context.cluster()?.is_some() {
        let text = "on etcd, each new leader takes over every open operation; nothing was changed";
        let hint = "`levelhead driver` resumes it, and `levelhead recovery` shows other choices";
        return Err(Failure::new(Exit::Refused, text).hint(hint));
    }
    let operation = OperationId::new(args.operation);
    let reader = read_journal(context.paths.dir()).map_err(StartError::Journal)?;
    let leases = reader.leases().map_err(StartError::Journal)?;
    drop(reader);
    // An operation's group never changes, so it is read from the journal. Everything that can
    // change comes from the flags.
    let Some(found) = leases.into_iter().find(|row| row.operation == operation) else {
        return Err(refused(format!("operation {operation} is not open")));
    };
    let handoff = Handoff {
        dir: context.paths.dir(),
        asked: Claimed {
            operation,
            group: found.group,
            plan: args.plan.expand(found.plan),
            fence: Fence::new(args.fence),
            owner: args.owner.clone(),
            until: Timestamp::from_millis(args.until),
        },
        to: new_owner().map_err(|error| Failure::new(Exit::Usage, error.to_string()))?,
        length,
        target: args.to,
        now: system_clock()(),
    };
    let done = handoff.perform().map_err(|error| match error {
        HandoffError::Journal(error) => StartError::Journal(error).into(),
        HandoffError::Refused { ref refusal, .. }
            if matches!(refusal, reconciler_core::ownership::HandoffRefusal::Stale(_)) =>
        {
            Failure::new(Exit::Stale, format!("{}; nothing was changed", chain(&error)))
                .hint(STATUS_HINT)
        }
        HandoffError::NotOpen(_)
        | HandoffError::Busy(_)
        | HandoffError::NoWayBack(_)
        | HandoffError::Refused { .. } => refused(chain(&error)),
    })?;
    if context.global.json {
        print::json(&done)?;
        return Ok(Exit::Done);
    }
    print::line(format!(
        "operation {operation} now belongs to {} (term {}, action {}), with {} attempts",
        done.lease.owner, done.lease.fence, done.target, done.attached
    ));
    // The next driver performs the requested action.
    print::line(format!("next: {}", context.command("driver")));
    Ok(Exit::Done)
}

/// The current user as a controller ID.
fn new_owner() -> Result<ControllerId, IdError> {
    who().replace(' ', ":").parse()
}
