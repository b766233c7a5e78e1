//! Tests the runner on virtual time, with a journal that the test makes durable.

use std::{collections::BTreeMap, convert::Infallible, sync::Arc, time::Duration};

use executor_plugin::permit::{Permit, Revoked};
use reconciler_core::{id::Fence, time::Timestamp};
use tokio::time::{Instant, sleep};

use crate::{Basis, Driver, Due, Failure, Mark, Runner, Task, Work};

const PAUSE: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, PartialEq)]
enum Job {
    Returns(u8),
    Hangs,
    Panics,
}

#[derive(Default)]
struct World {
    due: BTreeMap<u8, Job>,
    submitted: u64,
    durable: u64,
    current_fence: Fence,
    permits: Vec<Permit>,
    results: Vec<Result<u8, Failure<Infallible>>>,
}

impl Driver for World {
    fn now(&self) -> Timestamp {
        Timestamp::ZERO
    }

    fn mark(&mut self, _basis: Basis) -> Option<Mark> {
        Some(Mark(self.submitted))
    }

    fn permit(&self, mark: Mark) -> Option<Permit> {
        let current = self.current_fence;
        (mark.0 <= self.durable).then(|| Permit::issue(Fence::default(), Arc::new(move || current)))
    }

    fn redact(&self, text: &str) -> String {
        text.to_owned()
    }
}

impl Work<World> for Job {
    type Key = u8;
    type Item = Self;
    type Output = u8;
    type Error = Infallible;

    const NAME: &'static str = "job";
    const BASIS: Basis = Basis::Records;
    const RUNNING_MAX: usize = 2;
    const TIME_MAX: Option<Duration> = Some(Duration::from_mins(1));

    fn due(world: &World) -> Vec<Due<u8, Self>> {
        world.due.iter().map(|(key, job)| Due::now(*key, *job)).collect()
    }

    fn start(
        world: &mut World,
        _: &u8,
        job: &Self,
        permit: Permit,
    ) -> Option<Task<u8, Infallible>> {
        world.permits.push(permit);
        let job = *job;
        Some(Box::pin(async move {
            match job {
                Self::Returns(value) => Ok(value),
                Self::Hangs => std::future::pending().await,
                Self::Panics => panic!("on purpose"),
            }
        }))
    }

    fn fold(
        world: &mut World,
        _: &u8,
        _: &Self,
        result: Result<u8, Failure<Infallible>>,
    ) -> Duration {
        world.results.push(result);
        PAUSE
    }

    fn is_obsolete(world: &World, key: &u8, _: &Self) -> bool {
        !world.due.contains_key(key)
    }

    fn delays_exit(_: &Self) -> bool {
        true
    }
}

fn with_jobs(jobs: &[Job]) -> (Runner<World>, World) {
    let mut runner = Runner::new(Arc::new(|| ()));
    runner.register::<Job>();
    (runner, World { due: (0..).zip(jobs.iter().copied()).collect(), ..World::default() })
}

async fn step(runner: &mut Runner<World>, world: &mut World) {
    runner.start_due(world);
    sleep(Duration::from_millis(1)).await;
    runner.fold_results(world);
    runner.start_due(world);
}

#[tokio::test(start_paused = true)]
async fn item_waits_for_its_own_commit_and_not_for_later_ones() {
    let (mut runner, mut world) = with_jobs(&[Job::Returns(1)]);
    world.submitted = 1;
    step(&mut runner, &mut world).await;
    assert!(world.permits.is_empty() && runner.delays_exit());
    world.submitted = 2;
    world.durable = 1;
    step(&mut runner, &mut world).await;
    assert!(matches!(world.results[..], [Ok(1)]) && !runner.delays_exit());
}

#[tokio::test(start_paused = true)]
async fn changed_item_waits_for_the_commit_that_changed_it() {
    let (mut runner, mut world) = with_jobs(&[Job::Returns(1)]);
    world.submitted = 1;
    step(&mut runner, &mut world).await;
    world.due.insert(0, Job::Returns(2));
    world.submitted = 2;
    world.durable = 1;
    step(&mut runner, &mut world).await;
    assert!(world.permits.is_empty());
}

#[tokio::test(start_paused = true)]
async fn equal_item_pauses_and_changed_item_does_not() {
    let (mut runner, mut world) = with_jobs(&[Job::Returns(1)]);
    step(&mut runner, &mut world).await;
    assert_eq!(runner.next_at(), Some(Instant::now() + PAUSE));
    step(&mut runner, &mut world).await;
    world.due.insert(0, Job::Returns(2));
    step(&mut runner, &mut world).await;
    sleep(PAUSE).await;
    step(&mut runner, &mut world).await;
    assert!(matches!(world.results[..], [Ok(1), Ok(2), Ok(2)]), "{:?}", world.results);
}

#[tokio::test(start_paused = true)]
async fn fenced_driver_runs_no_task() {
    let (mut runner, mut world) = with_jobs(&[Job::Panics]);
    world.current_fence = Fence::new(1);
    step(&mut runner, &mut world).await;
    assert!(matches!(world.results[..], [Err(Failure::Revoked(Revoked::Fenced))]));
}

#[tokio::test(start_paused = true)]
async fn panic_and_hang_become_results() {
    let (mut runner, mut world) = with_jobs(&[Job::Panics, Job::Hangs]);
    runner.start_due(&mut world);
    sleep(Duration::from_mins(2)).await;
    runner.fold_results(&mut world);
    assert!(matches!(world.results[..], [Err(Failure::Panicked), Err(Failure::TimedOut(_))]));
}

#[tokio::test(start_paused = true)]
async fn cancelled_item_loses_its_permit_and_frees_its_place() {
    let (mut runner, mut world) = with_jobs(&[Job::Hangs, Job::Hangs, Job::Returns(3)]);
    step(&mut runner, &mut world).await;
    assert_eq!(world.permits.len(), 2);
    world.due.remove(&0);
    step(&mut runner, &mut world).await;
    assert!(matches!(world.results[..], [Ok(3)]));
    assert_eq!(world.permits[0].check(), Err(Revoked::Cancelled));
    assert_eq!(world.permits[1].check(), Ok(()));
    runner.stop();
    assert_eq!(world.permits[1].check(), Err(Revoked::Cancelled));
}

/// A [`Job`] that waits after the start of the driver.
struct Late;

impl Work<World> for Late {
    type Key = u8;
    type Item = Job;
    type Output = u8;
    type Error = Infallible;

    const NAME: &'static str = "late job";
    const BASIS: Basis = Basis::Records;
    const FIRST_AFTER: Duration = PAUSE;
    const TIME_MAX: Option<Duration> = None;

    fn due(world: &World) -> Vec<Due<u8, Job>> {
        Job::due(world)
    }

    fn start(
        world: &mut World,
        key: &u8,
        job: &Job,
        permit: Permit,
    ) -> Option<Task<u8, Infallible>> {
        Job::start(world, key, job, permit)
    }

    fn fold(_: &mut World, _: &u8, _: &Job, _: Result<u8, Failure<Infallible>>) -> Duration {
        PAUSE
    }
}

#[tokio::test(start_paused = true)]
async fn first_pause_ends_although_the_wall_clock_stands_still() {
    let (_, mut world) = with_jobs(&[Job::Returns(1)]);
    let mut runner = Runner::new(Arc::new(|| ()));
    runner.register::<Late>();
    step(&mut runner, &mut world).await;
    assert!(world.permits.is_empty());

    sleep(PAUSE).await;
    step(&mut runner, &mut world).await;
    assert_eq!(world.permits.len(), 1);
}
