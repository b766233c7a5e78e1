//! `levelhead fetch`: copies the results of jobs from the driver's server to this machine.
//!
//! It starts `levelhead fetch --send FOLDER`, which runs on the server like any other command.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs::File,
    io::{self, BufReader},
    os::fd::AsFd as _,
    path::Path,
    process::{Command, Stdio},
};

use executor_results::Received;
use serde_json::json;
use tui_session::{
    args::flags::FileFlag,
    context::Context,
    output::{
        escape,
        exit::{Exit, Failure},
        print,
    },
};

#[derive(Debug, clap::Args)]
pub(crate) struct Fetch {
    /// The server's part, for the results in this folder.
    #[arg(long, hide = true, value_name = "FOLDER")]
    send: Option<String>,
    #[command(flatten)]
    file: FileFlag,
}

/// Returns the exit code. `options` select the run.
pub(crate) fn run(context: &Context, args: &Fetch, options: &[OsString]) -> Result<u8, Failure> {
    let failed = |error: io::Error| {
        Failure::new(Exit::Unavailable, format!("cannot copy the results: {error}"))
    };
    if let Some(folder) = &args.send {
        let mut output = File::from(io::stdout().as_fd().try_clone_to_owned().map_err(failed)?);
        let folder = executor_results::folder(&context.base_dir(), folder);
        return executor_results::pass_on(&folder, &mut io::stdin().lock(), &mut output)
            .map(|()| 0)
            .map_err(failed);
    }
    let shape = &context.loaded.shape;
    // Each folder of results, with the groups that mirror theirs.
    let mut folders: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for group in shape.groups() {
        if let Some(outputs) = shape.settings(&group.group).and_then(|own| own.job.outputs.as_ref())
        {
            folders
                .entry(&outputs.to)
                .or_default()
                .extend(outputs.mirror.then(|| group.group.as_str()));
        }
    }
    if folders.is_empty() {
        let hint = "add `outputs = \"out\"` to a job that writes to {data}/out";
        return Err(Failure::new(Exit::Invalid, "no group of the file has `outputs`").hint(hint));
    }
    if context.config.resolved.as_ref().is_none_or(|file| file.driver.host.is_none()) {
        let all = folders.into_keys().collect::<Vec<_>>().join(", ");
        print::note(format!(
            "nothing to copy: the file has no `driver.host`, so the results arrive in {all}"
        ));
        return Ok(0);
    }
    let mut results = Vec::new();
    for (folder, mirrored) in folders {
        let here = executor_results::folder(&context.base_dir(), folder);
        match copy(options, folder, &here, &mirrored).map_err(failed)? {
            Ok(copied) => results.extend(
                copied.into_iter().map(|(slot, received)| (Path::new(folder).join(slot), received)),
            ),
            Err(code) => return Ok(code),
        }
    }
    if context.global.json {
        let entry = |(folder, received): &(_, Received)| json!({"folder": folder, "files": received.files, "bytes": received.bytes});
        print::json(&json!({"results": results.iter().map(entry).collect::<Vec<_>>()}))?;
    } else if results.is_empty() {
        print::note("the server has no results yet");
    } else {
        for (folder, Received { files, .. }) in &results {
            print::line(format!("{}: {files} file(s)", escape::line(&folder.to_string_lossy())));
        }
    }
    Ok(0)
}

/// The inner error is the exit code of the server's part, which has printed its reason.
fn copy(
    options: &[OsString],
    folder: &str,
    here: &Path,
    mirrored: &[&str],
) -> io::Result<Result<BTreeMap<String, Received>, u8>> {
    let mut command = Command::new(executor_os::executable::running());
    command.arg("fetch").args(options).arg(format!("--send={folder}"));
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let mut from = BufReader::new(child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?);
    let mut to = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let copied = executor_results::take_over(here, mirrored, &mut from, &mut to);
    drop((from, to));
    let code = child.wait()?.code().and_then(|code| u8::try_from(code).ok());
    match (copied, code) {
        (Err(error), Some(code @ 1..)) if error.kind() == io::ErrorKind::UnexpectedEof => {
            Ok(Err(code))
        }
        (copied, _) => copied.map(Ok),
    }
}
