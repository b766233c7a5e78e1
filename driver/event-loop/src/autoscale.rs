//! Reads the load of the groups with `autoscale`, and has the core's decisions journaled.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    time::Duration,
};

use driver_mailbox::message::Message;
use executor_proxy::service::Services;
use executor_secret::Secrets;
use executor_util::{
    task::{SpawnBoxed as _, spawn_blocking},
    user_command::UserCommand,
};
use reconciler_core::{desired::Autoscale, id::GroupId, observed::LoadReading};
use tokio::{sync::mpsc::UnboundedSender, task::JoinSet};

use crate::context::Context;

/// The pause between two counts of connections. The first request at `min = 0` waits for the next.
const TRAFFIC_PAUSE: Duration = Duration::from_millis(500);
/// The pause between two runs of a command, unless `down_after` is shorter.
const COMMAND_PAUSE: Duration = Duration::from_secs(5);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);

/// The event loop's part.
#[derive(Default)]
pub(crate) struct Autoscaler {
    /// The last reading of each group that has had one since the last decision.
    fresh: BTreeMap<GroupId, LoadReading>,
    /// The groups whose readings were reported as missing.
    failing: BTreeSet<GroupId>,
}

impl Autoscaler {
    /// Returns true if the load has changed.
    pub(crate) fn handle_reading(
        &mut self,
        cx: &mut Context,
        group: GroupId,
        reading: LoadReading,
    ) -> bool {
        let has_changed = cx.controller.fold_load(&group, &reading, cx.now());
        self.fresh.insert(group, reading);
        has_changed
    }

    /// Acts on new readings. Returns true if that journaled anything.
    pub(crate) fn poll(&mut self, cx: &mut Context) -> bool {
        if self.fresh.is_empty() || cx.journal.has_barrier() {
            return false;
        }
        let mut has_written = false;
        for (group, reading) in std::mem::take(&mut self.fresh) {
            let is_news = if reading.gap.is_some() {
                self.failing.insert(group.clone())
            } else {
                self.failing.remove(&group)
            };
            if is_news {
                let commit = cx.controller.record_reading(group, &reading, cx.now());
                cx.submit(commit);
                has_written = true;
            }
        }
        // A group needs a new reading after each decision, so this ends.
        while let Some(commit) = cx.controller.autoscale(cx.now()) {
            cx.submit(commit);
            cx.facts.set_trigger("autoscale");
            has_written = true;
        }
        has_written
    }
}

/// Takes the readings, outside the event loop.
#[derive(Clone)]
pub(crate) struct Sampler {
    services: Services,
    secrets: Secrets,
    /// The directory of the config file.
    dir: PathBuf,
    mailbox: UnboundedSender<Message>,
}

impl Sampler {
    pub(crate) fn new(cx: &Context, dir: PathBuf) -> Option<Self> {
        let services = cx.dispatcher.services()?.clone();
        Some(Self { services, secrets: cx.secrets.clone(), dir, mailbox: cx.mailbox.clone() })
    }

    /// Keeps one task for each group whose count follows its load.
    pub(crate) async fn run(self) {
        let mut views = self.services.views();
        let mut tasks: BTreeMap<GroupId, (Autoscale, JoinSet<()>)> = BTreeMap::new();
        loop {
            let shape = views.borrow_and_update().as_ref().map(|view| view.desired.clone());
            if let Some(shape) = shape {
                tasks.retain(|group, (settings, _)| {
                    shape.autoscale_in_force(group) == Some(settings)
                });
                for (group, settings) in shape.autoscaled() {
                    tasks.entry(group.clone()).or_insert_with(|| {
                        let mut task = JoinSet::new();
                        task.spawn_boxed(self.clone().follow(group.clone(), settings.clone()));
                        (settings.clone(), task)
                    });
                }
            }
            if views.changed().await.is_err() {
                return;
            }
        }
    }

    async fn follow(self, group: GroupId, settings: Autoscale) {
        let down_after = Duration::from_millis(settings.down_after.get());
        loop {
            let (reading, pause) = match settings.command.clone() {
                Some(argv) => {
                    (self.clone().ask(argv).await, down_after.clamp(TRAFFIC_PAUSE, COMMAND_PAUSE))
                }
                None => (self.services.load(&group).await, TRAFFIC_PAUSE),
            };
            drop(self.mailbox.send(Message::Load(group.clone(), reading)));
            tokio::time::sleep(pause).await;
        }
    }

    async fn ask(self, argv: Vec<String>) -> LoadReading {
        let run = spawn_blocking(move || {
            let command = UserCommand {
                argv: &argv,
                dir: &self.dir,
                env: &[],
                input: &[],
                keeps_output: true,
                timeout: COMMAND_TIMEOUT,
            };
            let output =
                command.run().map_err(|error| error.describe(|text| self.secrets.cleaned(text)))?;
            number(&output)
                .ok_or_else(|| "the command must print only a number of 0 or more".to_owned())
        });
        let load = run.await.unwrap_or_else(|crash| Err(crash.to_string()));
        load.map_or_else(|why| LoadReading::missing(&why), LoadReading::of)
    }
}

/// The number in a command's output, rounded up.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
fn number(output: &[u8]) -> Option<u64> {
    let number: f64 = str::from_utf8(output).ok()?.trim().parse().ok()?;
    (number.is_finite() && number >= 0.0).then(|| number.ceil() as u64)
}

#[cfg(test)]
mod tests {
    use super::number;

    #[test]
    fn only_a_number_of_zero_or_more_is_a_reading() {
        for (output, load) in [("0\n", 0), (" 12 ", 12), ("0.2", 1), ("1e3", 1_000)] {
            assert_eq!(number(output.as_bytes()), Some(load));
        }
        for output in ["", "-1", "NaN", "inf", "1\n2", "(nil)"] {
            assert_eq!(number(output.as_bytes()), None, "{output}");
        }
    }
}
