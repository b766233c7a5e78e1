//! Redacts secret values from reports before they leave the dispatcher.

use executor_plugin::SessionObservation;
use executor_secret::Secrets;
use reconciler_model::{effect::EffectReport, observed::ProbeAnswer};

use super::report::Report;

/// Redacts every text in `report`, so that it is safe to store and show.
pub(super) fn redact_report(secrets: &Secrets, report: Report) -> Report {
    match report {
        // The common case, which has no text.
        Report::Effect(EffectReport { result: Ok(_), look: None, .. }) => report,
        Report::Effect(EffectReport { step, slot, attempt, command, result, look }) => {
            let redactor = secrets.redactor(&slot.group);
            let result = result.map_err(|mut failure| {
                redactor.clean(&mut failure.message);
                failure
            });
            let look = look.map(|look| redactor.inspection(look));
            Report::Effect(EffectReport { step, slot, attempt, command, result, look })
        }
        Report::Session { slot, attempt, session, observation } => {
            let SessionObservation { seq, stage, mut line } = observation;
            let redactor = secrets.redactor(&slot.group);
            if let Some(line) = &mut line {
                redactor.clean(line);
            }
            let observation = SessionObservation { seq, stage, line };
            Report::Session { slot, attempt, session, observation }
        }
        Report::Listed { provider, listing, visibility } => {
            Report::Listed { provider, listing: secrets.listing(listing), visibility }
        }
        Report::Looked { provider, slot, attempt, look } => {
            let look = secrets.redactor(&slot.group).inspection(look);
            Report::Looked { provider, slot, attempt, look }
        }
        Report::Probed { slot, attempt, session, kind, probe, mut answer } => {
            match &mut answer {
                ProbeAnswer::Failed(why) | ProbeAnswer::Unknown(why) => {
                    secrets.redactor(&slot.group).clean(why);
                }
                ProbeAnswer::Passed => {}
            }
            Report::Probed { slot, attempt, session, kind, probe, answer }
        }
        Report::Said { slot, attempt, session, mut tail } => {
            secrets.redactor(&slot.group).clean(&mut tail);
            Report::Said { slot, attempt, session, tail }
        }
        Report::Exited { slot, attempt, workload, mut exit } => {
            secrets.redactor(&slot.group).clean(&mut exit.tail);
            Report::Exited { slot, attempt, workload, exit }
        }
    }
}
