//! The open tests of a driver, the answers to its clients, and the work that is due.

use std::{
    collections::{BTreeMap, VecDeque},
    mem,
    time::Duration,
};

use checkpoint::model::event::Subject;
use driver_backend::options::Options;
use driver_event_loop::context::Context;
use driver_mailbox::doctor::{Call, CheckResult, Progress, TestRequest, Verdict};
use driver_protocol::{Refusal, RefusalKind, refusal::refuse};
use driver_work::{Basis, Driver, Due, Failure, Task, Work};
use executor_kit::conformance::{self, Check};
use executor_plugin::permit::Permit;
use reconciler_core::id::{ProviderName, Uuid};

use crate::{
    admission::{self, LiveRun},
    record::{self, Record},
    task::{Outcome, Setup, TestError},
};

/// The most open tests, and the most results that are kept for clients.
const TESTS_MAX: usize = 32;
const RETRY_PAUSE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(crate) struct ProviderTests {
    open: BTreeMap<Uuid, Test>,
    results: VecDeque<(Uuid, Progress)>,
}

struct Test {
    record: Record,
    stage: Stage,
    /// The inputs of the checks, until they start.
    setup: Option<Setup>,
    progress: Progress,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    Checking,
    /// Each `down` raises the round, which repeats a failed cleanup at once.
    Cleaning {
        round: u32,
    },
}

const FIRST_CLEANUP: Stage = Stage::Cleaning { round: 0 };

impl ProviderTests {
    /// Takes over the tests that earlier drivers have left open.
    pub(crate) fn recover(options: &Options) -> Self {
        let mut tests = Self::default();
        for record in Record::all(&options.documents())
            .into_iter()
            .chain(record::abandoned(options.paths.dir()))
        {
            tests.add(record, FIRST_CLEANUP, None);
        }
        tests
    }

    /// Ends all checks, and has their nodes destroyed.
    pub(crate) fn cancel_all(&mut self) {
        for test in self.open.values_mut() {
            match &mut test.stage {
                Stage::Checking => test.stage = FIRST_CLEANUP,
                Stage::Cleaning { .. } if test.progress.is_running => {}
                Stage::Cleaning { round } => *round = round.wrapping_add(1),
            }
        }
    }

    fn add(&mut self, record: Record, stage: Stage, setup: Option<Setup>) {
        let progress = Progress { is_running: true, ..Progress::default() };
        self.open.insert(record.id, Test { record, stage, setup, progress });
    }

    fn progress(&self, id: Uuid) -> Option<&Progress> {
        if let Some(test) = self.open.get(&id) {
            return Some(&test.progress);
        }
        self.results.iter().find(|(ended, _)| *ended == id).map(|(_, progress)| progress)
    }
}

/// Handles a client's call. Each can be repeated. An unknown test counts as ended.
pub(crate) fn answer(cx: &mut Context, call: &Call) -> Result<Progress, Refusal> {
    let id = match call {
        Call::Start(request) => {
            if cx.features.get::<ProviderTests>().progress(request.id).is_none() {
                admit(cx, request)?;
            }
            request.id
        }
        Call::Poll(id) => *id,
        Call::Cancel(id) => {
            if let Some(test) = cx.features.get_mut::<ProviderTests>().open.get_mut(id)
                && test.stage == Stage::Checking
            {
                test.stage = FIRST_CLEANUP;
            }
            *id
        }
    };
    Ok(cx.features.get::<ProviderTests>().progress(id).cloned().unwrap_or_default())
}

fn admit(cx: &mut Context, request: &TestRequest) -> Result<(), Refusal> {
    let open = &cx.features.get::<ProviderTests>().open;
    // The budget is checked for one test at a time.
    if open.len() >= TESTS_MAX || open.values().any(|test| test.stage == Stage::Checking) {
        let refusal = refuse(RefusalKind::Busy, "an earlier provider test has not ended");
        return Err(refusal.with_hint("levelhead status"));
    }
    let record = Record::new(request, cx.now());
    let controller = &cx.controller;
    let run = LiveRun {
        shape: controller.shape(),
        cluster: controller.cluster(),
        ledger: controller.ledger(),
    };
    let setup = admission::admit(&cx.work.options, &run, request, &record)?;
    cx.features.get_mut::<ProviderTests>().add(record, Stage::Checking, Some(setup));
    record_event(
        cx,
        &request.provider,
        &format!("test {} started by {:.160}", request.id, request.who),
    );
    Ok(())
}

impl Work<Context> for ProviderTests {
    type Key = Uuid;
    type Item = Stage;
    type Output = Outcome;
    type Error = TestError;

    const NAME: &'static str = "provider test";
    /// The task itself waits until its record is durable.
    const BASIS: Basis = Basis::Shape;
    /// Each call of the suite has a timeout.
    const TIME_MAX: Option<Duration> = None;

    fn due(cx: &Context) -> Vec<Due<Uuid, Stage>> {
        cx.features.get::<Self>().open.iter().map(|(id, test)| Due::now(*id, test.stage)).collect()
    }

    fn start(
        cx: &mut Context,
        id: &Uuid,
        stage: &Stage,
        permit: Permit,
    ) -> Option<Task<Outcome, TestError>> {
        let test = cx.features.get_mut::<Self>().open.get_mut(id)?;
        if *stage == Stage::Checking {
            return Some(Box::pin(test.setup.take()?.run_checks(Some(permit))));
        }
        let record = test.record.clone();
        let setup = Setup::new(&cx.work.options, record);
        Some(Box::pin(async move { setup?.clean_up(Some(permit)).await }))
    }

    fn fold(
        cx: &mut Context,
        id: &Uuid,
        stage: &Stage,
        result: Result<Outcome, Failure<TestError>>,
    ) -> Duration {
        let Some(mut test) = cx.features.get_mut::<Self>().open.remove(id) else {
            return RETRY_PAUSE;
        };
        match result {
            Ok(Outcome { report, may_have_nodes }) => {
                for check in report.into_iter().flat_map(|report| report.checks) {
                    test.progress.checks.push(check_result(check, |why| cx.redact(why)));
                }
                if !may_have_nodes {
                    close(cx, test);
                    return RETRY_PAUSE;
                }
                test.stage = FIRST_CLEANUP;
            }
            Err(failure) => {
                let why = cx.redact(&failure.to_string());
                if *stage == Stage::Checking {
                    test.progress.error = Some(why);
                    test.stage = FIRST_CLEANUP;
                } else if mem::take(&mut test.progress.is_running) {
                    let message = format!("cannot destroy the nodes of test {id}: {why}");
                    record_event(cx, &test.record.provider, &message);
                }
            }
        }
        cx.features.get_mut::<Self>().open.insert(*id, test);
        RETRY_PAUSE
    }

    fn is_obsolete(cx: &Context, id: &Uuid, stage: &Stage) -> bool {
        cx.features.get::<Self>().open.get(id).is_none_or(|test| test.stage != *stage)
    }

    fn delays_exit(stage: &Stage) -> bool {
        *stage != Stage::Checking
    }
}

pub(crate) fn check_result(check: Check, redact: impl Fn(&str) -> String) -> CheckResult {
    let (verdict, why) = match check.outcome {
        conformance::Outcome::Passed => (Verdict::Passed, None),
        conformance::Outcome::Failed(why) => (Verdict::Failed, Some(why)),
        conformance::Outcome::Skipped(why) => (Verdict::Skipped, Some(why)),
    };
    CheckResult {
        name: check.name.to_owned(),
        cites: check.cites.iter().copied().map(str::to_owned).collect(),
        verdict,
        why: why.map(|why| redact(&why)),
    }
}

fn close(cx: &mut Context, Test { record, progress, .. }: Test) {
    let has_failure = progress.checks.iter().any(|check| check.verdict == Verdict::Failed);
    let result = if has_failure || progress.error.is_some() {
        "failed"
    } else if progress.checks.is_empty() {
        "did not finish"
    } else {
        "passed"
    };
    record_event(cx, &record.provider, &format!("test {} {result}, and is closed", record.id));
    let results = &mut cx.features.get_mut::<ProviderTests>().results;
    results.push_front((record.id, Progress { is_running: false, ..progress }));
    results.truncate(TESTS_MAX);
}

fn record_event(cx: &mut Context, provider: &ProviderName, text: &str) {
    cx.controller.keep_plans_valid();
    let subject = Subject::Provider(provider.clone());
    let commit = cx.controller.record_alone(subject, "doctor", text, cx.now());
    cx.submit(commit);
    cx.work.has_news = true;
}
