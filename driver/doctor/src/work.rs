//! The open tests of a driver, the answers to its clients, and the work that is due.

use std::{
    collections::{BTreeMap, VecDeque},
    mem,
    time::Duration,
};

use driver_backend::options::Options;
use driver_mailbox::doctor::{Call, CheckResult, Progress, TestRequest, Verdict};
use driver_protocol::{Refusal, RefusalKind, refusal::refuse};
use driver_work::{Basis, Driver, Due, Failure, Task, Work};
use executor_kit::conformance::{self, Check};
use executor_plugin::permit::Permit;
use reconciler_core::{
    cost::Ledger,
    desired::ClusterShape,
    id::{ProviderName, Uuid},
    observed::ClusterState,
};

use crate::{
    admission::{self, LiveRun},
    record::{self, Record},
    task::{Outcome, Setup, TestError},
};

/// The most open tests, and the most results that are kept for clients.
const TESTS_MAX: usize = 32;
const RETRY_PAUSE: Duration = Duration::from_secs(30);

/// The driver as a test sees it.
pub trait DoctorDriver: Driver + 'static {
    fn tests(&self) -> &ProviderTests;
    fn tests_mut(&mut self) -> &mut ProviderTests;
    fn options(&self) -> &Options;
    fn shape(&self) -> &ClusterShape;
    fn cluster(&self) -> &ClusterState;
    fn ledger(&self) -> &Ledger;
    /// Journals an event.
    fn report(&mut self, provider: &ProviderName, text: &str);
}

#[derive(Default)]
pub struct ProviderTests {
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
pub enum Stage {
    Checking,
    /// Each `down` raises the round, which repeats a failed cleanup at once.
    Cleaning {
        round: u32,
    },
}

const FIRST_CLEANUP: Stage = Stage::Cleaning { round: 0 };

impl ProviderTests {
    /// Takes over the tests that earlier drivers have left open.
    pub fn recover(options: &Options) -> Self {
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
    pub fn cancel_all(&mut self) {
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
pub fn answer(driver: &mut impl DoctorDriver, call: &Call) -> Result<Progress, Refusal> {
    let id = match call {
        Call::Start(request) => {
            if driver.tests().progress(request.id).is_none() {
                admit(driver, request)?;
            }
            request.id
        }
        Call::Poll(id) => *id,
        Call::Cancel(id) => {
            if let Some(test) = driver.tests_mut().open.get_mut(id)
                && test.stage == Stage::Checking
            {
                test.stage = FIRST_CLEANUP;
            }
            *id
        }
    };
    Ok(driver.tests().progress(id).cloned().unwrap_or_default())
}

fn admit(driver: &mut impl DoctorDriver, request: &TestRequest) -> Result<(), Refusal> {
    let open = &driver.tests().open;
    // The budget is checked for one test at a time.
    if open.len() >= TESTS_MAX || open.values().any(|test| test.stage == Stage::Checking) {
        let refusal = refuse(RefusalKind::Busy, "an earlier provider test has not ended");
        return Err(refusal.with_hint("levelhead status"));
    }
    let record = Record::new(request, driver.now());
    let run = LiveRun { shape: driver.shape(), cluster: driver.cluster(), ledger: driver.ledger() };
    let setup = admission::admit(driver.options(), &run, request, &record)?;
    driver.tests_mut().add(record, Stage::Checking, Some(setup));
    driver
        .report(&request.provider, &format!("test {} started by {:.160}", request.id, request.who));
    Ok(())
}

impl<D: DoctorDriver> Work<D> for ProviderTests {
    type Key = Uuid;
    type Item = Stage;
    type Output = Outcome;
    type Error = TestError;

    const NAME: &'static str = "provider test";
    /// The task itself waits until its record is durable.
    const BASIS: Basis = Basis::Shape;
    /// Each call of the suite has a timeout.
    const TIME_MAX: Option<Duration> = None;

    fn due(driver: &D) -> Vec<Due<Uuid, Stage>> {
        driver.tests().open.iter().map(|(id, test)| Due::now(*id, test.stage)).collect()
    }

    fn start(
        driver: &mut D,
        id: &Uuid,
        stage: &Stage,
        permit: Permit,
    ) -> Option<Task<Outcome, TestError>> {
        let test = driver.tests_mut().open.get_mut(id)?;
        if *stage == Stage::Checking {
            return Some(Box::pin(test.setup.take()?.run_checks(Some(permit))));
        }
        let record = test.record.clone();
        let setup = Setup::new(driver.options(), record);
        Some(Box::pin(async move { setup?.clean_up(Some(permit)).await }))
    }

    fn fold(
        driver: &mut D,
        id: &Uuid,
        stage: &Stage,
        result: Result<Outcome, Failure<TestError>>,
    ) -> Duration {
        let Some(mut test) = driver.tests_mut().open.remove(id) else { return RETRY_PAUSE };
        match result {
            Ok(Outcome { report, may_have_nodes }) => {
                for check in report.into_iter().flat_map(|report| report.checks) {
                    test.progress.checks.push(check_result(check, |why| driver.redact(why)));
                }
                if !may_have_nodes {
                    close(driver, test);
                    return RETRY_PAUSE;
                }
                test.stage = FIRST_CLEANUP;
            }
            Err(failure) => {
                let why = driver.redact(&failure.to_string());
                if *stage == Stage::Checking {
                    test.progress.error = Some(why);
                    test.stage = FIRST_CLEANUP;
                } else if mem::take(&mut test.progress.is_running) {
                    let message = format!("cannot destroy the nodes of test {id}: {why}");
                    driver.report(&test.record.provider, &message);
                }
            }
        }
        driver.tests_mut().open.insert(*id, test);
        RETRY_PAUSE
    }

    fn is_obsolete(driver: &D, id: &Uuid, stage: &Stage) -> bool {
        driver.tests().open.get(id).is_none_or(|test| test.stage != *stage)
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

fn close(driver: &mut impl DoctorDriver, Test { record, progress, .. }: Test) {
    let has_failure = progress.checks.iter().any(|check| check.verdict == Verdict::Failed);
    let result = if has_failure || progress.error.is_some() {
        "failed"
    } else if progress.checks.is_empty() {
        "did not finish"
    } else {
        "passed"
    };
    driver.report(&record.provider, &format!("test {} {result}, and is closed", record.id));
    let results = &mut driver.tests_mut().results;
    results.push_front((record.id, Progress { is_running: false, ..progress }));
    results.truncate(TESTS_MAX);
}
