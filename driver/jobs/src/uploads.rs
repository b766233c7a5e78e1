//! Reports the progress of the inputs that are being sent.

use std::{
    collections::BTreeMap,
    io,
    sync::{Mutex, Weak},
    time::Duration,
};

use driver_event_loop::context::Context;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use executor_util::mutex::locked;
use reconciler_core::job::{JobChange, Upload};

use super::chores::Attempt;
use crate::feature::Jobs;

const PERIOD: Duration = Duration::from_secs(2);
/// The most reports for one input.
const STEPS: u64 = 20;

pub(super) type Uploads = BTreeMap<Attempt, Weak<Mutex<Upload>>>;

pub(super) struct ReportUploads;

impl Work<Context> for ReportUploads {
    type Key = Attempt;
    type Item = ();
    type Output = ();
    type Error = io::Error;

    const NAME: &'static str = "progress of inputs";
    const BASIS: Basis = Basis::Records;
    const TIME_MAX: Option<Duration> = None;

    fn is_active(cx: &Context) -> bool {
        !cx.features.get::<Jobs>().uploads.is_empty()
    }

    fn due(cx: &Context) -> Vec<Due<Attempt, ()>> {
        let uploads = &cx.features.get::<Jobs>().uploads;
        let open = uploads.iter().filter(|(_, progress)| progress.strong_count() > 0);
        open.map(|(attempt, _)| Due::now(attempt.clone(), ())).collect()
    }

    fn start(_: &mut Context, _: &Attempt, (): &(), _: Permit) -> Option<Task<(), io::Error>> {
        Some(Box::pin(async { Ok(()) }))
    }

    fn fold(
        cx: &mut Context,
        attempt: &Attempt,
        (): &(),
        _: Result<(), Failure<io::Error>>,
    ) -> Duration {
        let Some(progress) = cx.features.get::<Jobs>().uploads.get(attempt).and_then(Weak::upgrade)
        else {
            return PERIOD;
        };
        let upload = *locked(&progress);
        let known = attempt.record(cx).and_then(|record| record.job()?.upload);
        if upload.sent < upload.total
            && known.is_none_or(|known| known.sent.abs_diff(upload.sent) > upload.total / STEPS)
        {
            attempt.fold(cx, JobChange::Uploading(upload));
        }
        PERIOD
    }
}
