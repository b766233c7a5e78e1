//! Runs a scenario: applies its inputs, restarts crashed drivers, and ends with the liveness phase.

use tokio::sync::mpsc::unbounded_channel;

use super::{
    blocking::Turns,
    coverage::Counts,
    invariants::liveness,
    scenario::{event::Broken, model::Scenario, script::Script},
    simulation::SharedSim,
    supervisor::Supervisor,
    world::machines,
};

/// The result of a simulation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The trace, with one line per event.
    pub trace: String,
    /// The first invariant violation, if any.
    pub broken: Option<Broken>,
}

/// Runs a scenario. The same scenario always gives exactly the same outcome.
///
/// # Panics
///
/// Panics if a tokio runtime cannot be built.
pub fn run(scenario: &Scenario) -> Outcome {
    play(&scenario.clone().into())
}

/// Like [`run`], for a script.
pub fn play(script: &Script) -> Outcome {
    play_counted(script).0
}

/// Like [`play`], and also counts how often the precondition of each invariant held.
pub fn play_counted(script: &Script) -> (Outcome, Counts) {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let turns = Turns::install(&mut builder);
    let runtime = builder
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime without threads or I/O can always be built");
    let sim = runtime.block_on(async {
        let (notify_ended, ended) = unbounded_channel();
        let shared = SharedSim::new(script, notify_ended);
        machines::watch(shared.clone());
        let mut supervisor = Supervisor::begin(&shared, &script.scenario, ended);
        if supervisor.play(script).await {
            liveness::play(&mut supervisor).await;
        }
        shared
    });
    // Drop the runtime first, so that effects of dead drivers cannot add to the trace.
    drop(turns);
    drop(runtime);
    sim.with(|sim| {
        let outcome = Outcome { trace: std::mem::take(&mut sim.trace), broken: sim.broken.take() };
        (outcome, std::mem::take(&mut sim.coverage.counts))
    })
}
