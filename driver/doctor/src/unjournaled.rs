//! A test that no driver can take, because it is older than 0.1.4 or on another machine.
//!
//! Earlier releases allowed that, and it shows whether a standby can use a provider. The command runs the
//! same tasks as a driver, with the record in a file of its state directory.

use std::{fs::DirBuilder, io, os::unix::fs::DirBuilderExt as _};

use driver_backend::options::Options;
use driver_mailbox::doctor::{Progress, TestRequest};
use driver_protocol::{Refusal, RefusalKind, refusal::refuse};
use reconciler_core::time::Timestamp;

use crate::{
    admission::{self, LiveRun},
    record::{self, Record},
    task::Setup,
    work::check_result,
};

/// Runs the checks. Call [`destroy_abandoned`] afterwards, also if this future was dropped.
pub async fn run_without_journal(
    options: &Options,
    run: &LiveRun<'_>,
    request: &TestRequest,
    now: Timestamp,
) -> Result<Progress, Refusal> {
    let record = Record { is_in_file: true, ..Record::new(request, now) };
    let setup = admission::admit(options, run, request, &record)?;
    let folder = record::folder(options.paths.dir());
    let unwritable = |error: io::Error| {
        refuse(RefusalKind::Journal, format!("cannot write to {}: {error}", folder.display()))
    };
    DirBuilder::new().recursive(true).mode(0o700).create(&folder).map_err(unwritable)?;
    let Some(_lock) = record::lock_files(options.paths.dir()).map_err(unwritable)? else {
        return Err(refuse(RefusalKind::Busy, "an earlier provider test has not ended"));
    };
    let secrets = options.provider_env(&request.provider).secrets;
    let mut progress = Progress::default();
    match setup.run_checks(None).await {
        Ok(outcome) => {
            for check in outcome.report.into_iter().flat_map(|report| report.checks) {
                progress.checks.push(check_result(check, |why| secrets.cleaned(why)));
            }
        }
        Err(error) => progress.error = Some(secrets.cleaned(&error.to_string())),
    }
    Ok(progress)
}

/// Destroys the nodes of such tests that no command runs any more.
pub async fn destroy_abandoned(options: &Options) -> Result<(), Refusal> {
    let state_dir = options.paths.dir();
    record::files(state_dir).flush().await;
    let mut result = Ok(());
    for record in record::abandoned(state_dir) {
        let destroyed = async { Setup::new(options, record.clone())?.clean_up(None).await }.await;
        let Err(error) = destroyed else { continue };
        let why = options.provider_env(&record.provider).secrets.cleaned(&error.to_string());
        let text = format!("cannot destroy the test nodes at `{}`: {why}", record.provider);
        let file = record::folder(state_dir).join(record.document());
        let hint = format!(
            "fix that and run `levelhead doctor`; if you have removed them yourself, delete {}",
            file.display()
        );
        result = Err(refuse(RefusalKind::Unavailable, text).with_hint(hint));
    }
    result
}
