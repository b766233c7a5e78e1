//! Words the outputs and the rented machines of jobs.

use driver_protocol::status::{JobView, MachineState};

use super::{escape, style};

/// A line for each node with outputs or with an idle machine, and one for the first rental to end.
pub fn lines(jobs: &[JobView]) -> Vec<String> {
    let in_use = jobs.iter().filter(|job| job.machine == Some(MachineState::InUse));
    let first = in_use.filter_map(|job| Some((job.until?, &job.slot))).min();
    let ends = first
        .map(|(at, slot)| format!("{slot}: the offer of its machine ends on {}", style::time(at)));
    let has_files = jobs.iter().any(|job| job.fetched.is_some_and(|fetched| fetched.files > 0));
    let mut lines: Vec<String> = jobs.iter().filter_map(line).chain(ends).collect();
    if has_files && let Some(command) = crate::remote_command::current() {
        let server = escape::line(&command.server_name);
        lines.push(format!(
            "the results are on the server {server}; `levelhead fetch` copies them here"
        ));
    }
    lines
}

/// True if a person should look.
fn is_problem(job: &JobView) -> bool {
    job.problem.is_some() || (job.machine == Some(MachineState::Idle) && job.until.is_none())
}

fn line(job: &JobView) -> Option<String> {
    let outputs = job.outputs.as_ref().map(|folder| match job.fetched {
        None => format!("nothing fetched to {folder} yet"),
        Some(fetched) if fetched.files == 0 => format!("no file has arrived in {folder}"),
        Some(fetched) => {
            let noun = if fetched.files == 1 { "file" } else { "files" };
            format!("{} {noun} in {folder}, fetched {}", fetched.files, style::time(fetched.at))
        }
    });
    let mut trial: Vec<_> =
        job.values.iter().map(|(name, value)| format!("{name}={value}")).collect();
    trial.extend(job.gpu.iter().map(|gpu| format!("on {gpu}")));
    let mut parts = Vec::from_iter(outputs);
    parts.extend(job.upload.map(|upload| upload.to_string()));
    parts.extend(job.resumed_from.iter().map(|save| format!("resumed from {save}")));
    parts.extend(job.newest_save.iter().map(|save| format!("would resume from {save}")));
    parts.extend(job.fallback.map(|fallback| fallback.to_string()));
    let earlier = job.fallback.and_then(|fallback| fallback.fetched_at);
    parts.extend(earlier.map(|at| format!("the earlier state was fetched {}", style::time(at))));
    parts.extend(job.problem.clone());
    parts.extend(machine(job));
    if !job.values.is_empty() {
        parts.insert(0, trial.join(" "));
    } else if !parts.is_empty() {
        parts.extend(trial);
    }
    let warning = if is_problem(job) { "warning: " } else { "" };
    (!parts.is_empty())
        .then(|| format!("{warning}{}: {}", job.slot, escape::line(&parts.join("; "))))
}

fn machine(job: &JobView) -> Option<String> {
    let price = job.price_per_hour.as_ref().map(|it| format!(" at {it}/h")).unwrap_or_default();
    let stops = job.stops_at.map(|at| format!(" until it is stopped {}", style::time(at)));
    Some(match (job.machine?, job.until) {
        (MachineState::InUse, _) => format!("its idle machine is billed{price}{}", stops?),
        (MachineState::Idle, _) if job.has_commands => {
            format!("an open `exec` or forward keeps its machine{price}")
        }
        (MachineState::Released, _) => "its machine is released".to_owned(),
        (MachineState::Stopped, _) => format!("its machine is stopped, and keeps its disk{price}"),
        (MachineState::Idle, Some(at)) => {
            format!("its machine is still rented{price} until {}", style::time(at))
        }
        (MachineState::Idle, None) => {
            let advice = if job.outputs.is_some() {
                "save its results with `levelhead cp`, correct `outputs.from`"
            } else {
                "set `release_after`"
            };
            let stops = stops.unwrap_or_default();
            format!("its machine is still rented{price}{stops}; {advice}, or run `levelhead down`")
        }
    })
}
