//! Generates scripts for situations that independent random inputs almost never reach.
//!
//! A plot fixes the order of its main events, such as a deploy, a failed migration and a rollback.
//! The seed chooses their times, the size of the fleet, and the faults of the driver in between.

use std::ops::Range;

use reconciler_core::desired::{GateCondition, GroupKind};

use super::{
    generate::{driver_fault, small},
    model::{CrashPoint, Group, Input, Scenario, Timed},
    rng::Rng,
    script::{Action, Command, DataCommand, MachineCall, Schedule, Script, Setup, Visitors},
};
use crate::world::{
    config::{CRON, RENTED},
    hosts::{HOSTS, OWN},
    training::TRAIN,
    volume_moves::FIRST_HOST,
    work::BAD_SETUP,
};

const PLOTS: &[fn(&mut Plot)] = &[
    lost_server,
    troubled_hosts,
    busy_site,
    failed_migration,
    backups_and_moves,
    trials,
    ranks,
    atomic_release,
];

pub(super) const DB: &str = "db";
pub(super) const WEB: &str = "web";
const UNFIT: &str = HOSTS[2].0;

/// Every fourth seed has a plot, and those seeds take the plots in turn.
pub(super) fn generate(seed: u64) -> Script {
    with_plot(seed, PLOTS[small(seed / 4 % PLOTS.len() as u64) as usize])
}

/// A release makes a database outside a volume. Another group is still deployed, but the next code of
/// its own is refused. A restart and a rollback are not.
pub(super) fn stray_database(seed: u64) -> Script {
    with_plot(seed, |plot| {
        for name in [DB, WEB] {
            let group = plot.service(name, "strict");
            plot.add_group(group);
        }
        plot.setup.shipped = Some(WEB.to_owned());
        plot.setup.database = Some(1);

        plot.wait(20..25).deploy(&[WEB], 1);
        plot.wait(50..60).deploy(&[DB], 1);
        plot.wait(30..40).act(Action::Edit(WEB.to_owned(), Some(3)));
        plot.wait(1..5).command(Command::Up);
        plot.wait(10..20).command(Command::RollingRestart(WEB.to_owned()));
        plot.wait(30..40).command(Command::Restore(None));
    })
}

pub(super) fn with_plot(seed: u64, write: fn(&mut Plot)) -> Script {
    let scenario = Scenario { seed, bug: None, groups: Vec::new(), inputs: Vec::new() };
    let mut plot = Plot {
        script: scenario.into(),
        setup: Setup::default(),
        rng: Rng::new(seed, "plot"),
        now: 0,
    };
    write(&mut plot);

    let Plot { mut script, setup, mut rng, now } = plot;
    let Scenario { groups, inputs, .. } = &mut script.scenario;
    for _ in 0..rng.between(1, 3) {
        // A fault just after an event finds its work half done.
        let after = if rng.one_in(2) { rng.pick(inputs).at } else { rng.below(now) };
        inputs.push(Timed { at: after + rng.below(3_000), input: driver_fault(groups, &mut rng) });
    }
    inputs.sort_by_key(|timed| timed.at);
    script.actions.sort_by_key(|(at, _)| *at);
    Script { setup: Some(setup), ..script }
}

pub(super) struct Plot {
    script: Script,
    pub(super) setup: Setup,
    pub(super) rng: Rng,
    /// The time of the next event, in milliseconds.
    now: u64,
}

impl Plot {
    pub(super) fn add_group(&mut self, group: Group) {
        self.script.scenario.groups.push(group);
    }

    /// A service of one or two nodes.
    pub(super) fn service(&mut self, name: &str, provider: &str) -> Group {
        Group {
            name: name.to_owned(),
            count: small(self.rng.between(1, 2)),
            provider: provider.to_owned(),
            kind: GroupKind::Service,
            surge: small(self.rng.below(2)),
            after: None,
            probed: false,
        }
    }

    pub(super) fn wait(&mut self, seconds: Range<u64>) -> &mut Self {
        self.now += self.rng.between(seconds.start * 1_000, seconds.end * 1_000);
        self
    }

    pub(super) fn input(&mut self, input: Input) {
        self.script.scenario.inputs.push(Timed { at: self.now, input });
    }

    pub(super) fn act(&mut self, action: Action) {
        self.script.actions.push((self.now, action));
    }

    pub(super) fn command(&mut self, command: Command) {
        self.act(Action::Command(command));
    }

    pub(super) fn deploy(&mut self, groups: &[&str], revision: u32) {
        for group in groups {
            self.input(Input::Revise((*group).to_owned(), revision));
        }
    }

    pub(super) fn exit(&mut self, slot: &str, code: i32) {
        self.input(Input::Exit(slot.to_owned(), code));
    }

    /// Makes `slot` fail whenever it runs, for about this long.
    fn keep_failing(&mut self, slot: &str, seconds: u64) {
        for _ in 0..seconds / 2 {
            self.wait(1..3).exit(slot, 1);
        }
    }

    fn remove_driver_for(&mut self, seconds: u64) {
        self.input(Input::Crash(CrashPoint::Now, seconds * 1_000));
    }
}

/// The journal is copied at some time among a few changes, or never, and then the server is lost.
fn lost_server(plot: &mut Plot) {
    let web = plot.service(WEB, OWN);
    plot.add_group(web);
    plot.setup.host_nodes = Some(3);
    for revision in 1..=3 {
        let input = match plot.rng.below(5) {
            0 => Input::File(WEB.to_owned(), revision),
            1 => Input::Exit("web-0".to_owned(), 1),
            2 => Input::Restart(WEB.to_owned()),
            _ => Input::Revise(WEB.to_owned(), revision),
        };
        plot.wait(10..30).input(input);
    }
    plot.wait(1..30).act(Action::LoseServer);
    if !plot.rng.one_in(5) {
        plot.script.actions.push((plot.rng.below(plot.now), Action::CopyJournal));
    }
    let moment =
        *plot.rng.pick(&[CrashPoint::Now, CrashPoint::BeforeCommit, CrashPoint::AfterCommit]);
    plot.wait(0..2).input(Input::Crash(moment, 1));
    plot.wait(10..20).input(Input::BlindLook);
}

/// One host is lost, another is drained while the code is missing, and a node crashes without a driver.
fn troubled_hosts(plot: &mut Plot) {
    if plot.script.scenario.seed / 4 / PLOTS.len() as u64 % 2 == 1 {
        return returning_server(plot);
    }
    let web = plot.service(WEB, OWN);
    plot.add_group(Group { count: 2, ..web });
    plot.setup.host_nodes = Some(3);
    plot.setup.replace_after = Some(20);
    plot.setup.standing_orders = true;
    // One run follows the other, so that one is under way when the driver goes.
    let time_limit = Some(25);
    plot.setup.schedule =
        Some(Schedule { every: 10, on_hosts: true, time_limit, ..Schedule::default() });
    plot.wait(10..20).act(Action::HostDown("b".to_owned()));
    plot.wait(45..70).act(Action::HostUp("b".to_owned()));
    plot.wait(20..30).act(Action::CodeMissing(true));
    plot.wait(1..5).command(Command::Drain("a".to_owned()));
    plot.wait(10..30).act(Action::CodeMissing(false));
    plot.wait(20..30).remove_driver_for(60);
    plot.wait(1..20).exit("web-0", 1);
    plot.exit("cron-0", 0);
}

/// The host of a database is lost while a schedule fires. It returns at any step of its replacement.
fn returning_server(plot: &mut Plot) {
    let db = plot.service(DB, OWN);
    plot.add_group(Group { count: 1, surge: 0, ..db });
    let web = plot.service(WEB, OWN);
    plot.add_group(Group { count: 2, ..web });
    plot.setup.host_nodes = Some(4);
    plot.setup.writer = Some(DB.to_owned());
    plot.setup.schedule = Some(Schedule { every: 30, on_hosts: true, ..Schedule::default() });
    let lost = FIRST_HOST.to_owned();
    plot.wait(10..60).act(Action::HostDown(lost.clone()));
    plot.script
        .actions
        .push((plot.now + plot.rng.between(15_000, 100_000), Action::HostUp(lost.clone())));
    plot.wait(15..25).command(Command::Forget(lost.clone()));
    plot.wait(5..25).command(Command::RestoreOn(UNFIT.to_owned()));
    plot.wait(5..25).exit("cron-0", 0);
    plot.wait(80..90).command(Command::Uncordon(lost));
    plot.wait(5..10).deploy(&[WEB], 1);
}

/// A site gets a good release during an outage, a broken one, and one while a gateway is cut off.
fn busy_site(plot: &mut Plot) {
    match plot.script.scenario.seed / 4 / PLOTS.len() as u64 % 8 {
        1 | 3 | 7 => return quiet_site(plot),
        4 => return site_with_assets(plot),
        5 => return moved_site(plot),
        _ => {}
    }
    let web = plot.service(WEB, OWN);
    // Only old nodes that serve beside the new ones can tell an outage from a broken release.
    plot.add_group(Group { surge: 1, ..web });
    plot.setup.host_nodes = Some(3);
    plot.setup.site = Some(WEB.to_owned());
    plot.setup.visitors = Some(Visitors {
        per_second: 80,
        broken: Some(2),
        late: false,
        seed: plot.rng.below(1_000_000),
    });
    if plot.rng.one_in(2) {
        plot.act(Action::AuthorityDefers(30_000));
    }
    plot.wait(15..20).deploy(&[WEB], 1);
    plot.wait(3..9).act(Action::Outage(20_000));
    plot.wait(30..40).deploy(&[WEB], 2);
    plot.wait(15..20).act(Action::AuthorityRevokes);
    plot.wait(1..5).remove_driver_for(1);
    plot.wait(5..10).act(Action::GatewayCutOff("b".to_owned(), 60_000));
    plot.wait(15..25).deploy(&[WEB], 3);
    plot.wait(20..30).act(Action::GatewayLost("a".to_owned()));
}

/// Visitors meet each release only after its update. The database stops after a good one, and the next is broken.
/// That one may come while the site has no node.
fn quiet_site(plot: &mut Plot) {
    let db = plot.service(DB, "strict");
    plot.add_group(db);
    let web = plot.service(WEB, OWN);
    plot.add_group(Group { after: Some((DB.to_owned(), GateCondition::Started)), ..web });
    plot.setup.host_nodes = Some(3);
    plot.setup.site = Some(WEB.to_owned());
    plot.setup.atomic_off = plot.rng.one_in(4);
    plot.setup.edits = Some(plot.rng.below(1_000_000));
    plot.setup.visitors = Some(Visitors {
        per_second: 9,
        broken: Some(2),
        late: true,
        seed: plot.rng.below(1_000_000),
    });
    plot.wait(20..25).deploy(&[WEB], 1);
    plot.wait(40..50).input(Input::Stop(DB.to_owned()));
    plot.wait(10..20).input(Input::Start(DB.to_owned()));
    plot.wait(30..40);
    if plot.rng.one_in(2) {
        // With edits, a rollback must restore the whole shape, but it leaves a count alone.
        plot.setup.edits = None;
        plot.input(Input::Scale(WEB.to_owned(), 0));
        plot.wait(20..30).deploy(&[WEB], 2);
        plot.wait(5..10).input(Input::Scale(WEB.to_owned(), 1));
    } else {
        plot.deploy(&[WEB], 2);
    }
    plot.wait(80..90).input(Input::BlindLook);
}

/// Two groups of one domain are deployed together, and the one with the assets is much quicker.
fn site_with_assets(plot: &mut Plot) {
    let first = *plot.rng.pick(&[None, Some(WEB), Some("www")]);
    for (name, count) in [(WEB, 3), ("www", 1)] {
        let group = plot.service(name, OWN);
        let after = first
            .filter(|first| *first != name)
            .map(|first| (first.to_owned(), GateCondition::Ready));
        plot.add_group(Group { count, surge: 1, after, ..group });
    }
    plot.setup.host_nodes = Some(3);
    plot.setup.site = Some(WEB.to_owned());
    plot.setup.assets = Some("www".to_owned());
    plot.setup.visitors = Some(Visitors::default());
    plot.wait(20..25).deploy(&[WEB, "www"], 1);
    plot.wait(10..60).deploy(&[WEB, "www"], 2);
}

/// A migration fails, is retried and fails again. Its release is rolled back, and two fixes overlap.
fn failed_migration(plot: &mut Plot) {
    let db = plot.service(DB, "strict");
    plot.add_group(Group { kind: GroupKind::Job, count: 1, surge: 0, ..db });
    let web = plot.service(WEB, "strict");
    plot.add_group(Group { after: Some((DB.to_owned(), GateCondition::Completed)), ..web });
    plot.setup.schedule =
        Some(Schedule { every: 30, waits: plot.rng.one_in(3), ..Schedule::default() });
    plot.wait(4..8).exit("db-0", 0);
    plot.wait(5..10).deploy(&[DB, WEB, CRON], 1);
    plot.keep_failing("db-0", 40);
    plot.exit("cron-0", 0);
    plot.wait(1..5).command(Command::Up);
    plot.keep_failing("db-0", 34);
    plot.wait(1..5).command(Command::Restore(Some(1)));
    plot.wait(10..20).deploy(&[DB, WEB], 2);
    plot.wait(6..10).deploy(&[DB], 3);
    plot.wait(6..12).exit("db-0", 0);
}

/// A volume moves, and its writer is updated, between backups that stop the writer.
fn backups_and_moves(plot: &mut Plot) {
    let db = plot.service(DB, OWN);
    plot.add_group(Group { count: 1, surge: 0, ..db });
    plot.setup.host_nodes = Some(2);
    plot.setup.writer = Some(DB.to_owned());
    plot.setup.backups = true;
    plot.setup.backups_stop = true;
    for revision in 1..=3 {
        let (host, _) = *plot.rng.pick(&HOSTS[..2]);
        plot.wait(20..60).command(Command::MoveVolume(host.to_owned()));
        plot.wait(20..60).deploy(&[DB], revision);
    }
    data_requests(plot);
}

/// After the last scheduled backup, a person's requests meet crashes, and a move goes to an unfit host.
fn data_requests(plot: &mut Plot) {
    let web = plot.service(WEB, "strict");
    plot.add_group(web);
    plot.now = plot.now.max(330_000);
    plot.wait(1..10).command(Command::Data(DataCommand::Restore));
    if plot.rng.one_in(2) {
        plot.wait(2..3).input(Input::Restart(DB.to_owned()));
    }
    plot.wait(4..7).remove_driver_for(1);
    for _ in 0..3 {
        let all = [
            DataCommand::BackUpNow,
            DataCommand::Snapshot,
            DataCommand::Restore,
            DataCommand::Cancel,
        ];
        let command = plot.rng.pick(&all).clone();
        plot.wait(3..15).command(Command::Data(command));
    }
    plot.input(Input::Scale(WEB.to_owned(), 0));
    plot.wait(0..1).command(Command::Data(DataCommand::DeleteSlotData("web-0".to_owned())));
    plot.setup.unfit_host = Some(UNFIT.to_owned());
    plot.wait(100..110).command(Command::MoveVolume(UNFIT.to_owned()));
    plot.wait(5..25).remove_driver_for(1);
    plot.wait(60..61).input(Input::BlindLook);
}

/// Adds the job `train`, with three nodes on rented machines.
fn train(plot: &mut Plot) {
    let web = plot.service(WEB, "strict");
    plot.add_group(Group { count: 1, ..web });
    plot.setup.training = Some((RENTED.to_owned(), 3));
    plot.setup.stop_after = Some(60);
}

/// Trials pass a machine on, one of them cannot be fetched from, and one is stopped. Then two lose their
/// slots for a while, and their code changes to one that crashes.
fn trials(plot: &mut Plot) {
    train(plot);
    plot.setup.at_once = Some(1);
    plot.wait(20..40).exit("train-0", 0);
    plot.wait(30..40).act(Action::MachinesFail(MachineCall::Transfer, 20_000));
    plot.wait(0..5).exit("train-1", 0);
    plot.wait(30..40).input(Input::Stop("train-2".to_owned()));
    plot.wait(50..90).input(Input::Start("train-2".to_owned()));
    plot.setup.matrix = plot.script.scenario.seed / 4 / PLOTS.len() as u64 % 2 == 1;
    let resize = if plot.setup.matrix { Input::File } else { Input::Scale };
    plot.wait(10..20).input(resize(TRAIN.to_owned(), 1));
    plot.wait(20..30).input(resize(TRAIN.to_owned(), 3));
    plot.wait(40..60).deploy(&[TRAIN], 1);
    for _ in 0..40 {
        plot.wait(5..10).exit("train-0", 1);
        plot.exit("train-1", 1);
        plot.exit("train-2", 1);
    }
}

/// The GPUs of ranks that start together fall idle, and later their `ttl` ends without a driver.
fn ranks(plot: &mut Plot) {
    train(plot);
    plot.setup.idle_limit = Some(10);
    plot.setup.ttl = Some((TRAIN.to_owned(), 150));
    plot.wait(20..30).act(Action::GpusIdle(Some(true)));
    let is_idle = *plot.rng.pick(&[Some(false), None]);
    plot.wait(8..25).act(Action::GpusIdle(is_idle));
    plot.wait(40..60).remove_driver_for(150);
}

/// Two services restart during a takeover. Then a release fails in its setup, and one in a node.
fn atomic_release(plot: &mut Plot) {
    let turn = plot.script.scenario.seed / 4 / PLOTS.len() as u64;
    if turn % 2 == 1 {
        return edited_site(plot);
    }
    let db = plot.service(DB, "strict");
    plot.add_group(db);
    let web = plot.service(WEB, "strict");
    plot.add_group(Group { after: Some((DB.to_owned(), GateCondition::Started)), ..web });
    plot.setup.secrets = true;
    plot.setup.shipped = Some(WEB.to_owned());
    plot.wait(20..25).input(Input::Takeover(20_000));
    plot.input(Input::Restart(DB.to_owned()));
    plot.wait(0..1).input(Input::Restart(WEB.to_owned()));
    plot.wait(5..15).deploy(&[WEB], BAD_SETUP);
    plot.wait(15..20).deploy(&[DB, WEB], 1);
    plot.wait(12..16).keep_failing("web-0", 24);
}

/// Each release of a site edits its groups, routes and schedules. Two of three fail.
fn edited_site(plot: &mut Plot) {
    let web = plot.service(WEB, OWN);
    plot.add_group(Group { surge: 1, ..web });
    plot.setup.host_nodes = Some(3);
    plot.setup.site = Some(WEB.to_owned());
    plot.setup.edits = Some(plot.rng.below(1_000_000));
    plot.setup.visitors = Some(Visitors {
        per_second: 80,
        broken: Some(1),
        late: false,
        seed: plot.rng.below(1_000_000),
    });
    plot.wait(20..25).deploy(&[WEB], 1);
    plot.wait(40..50).deploy(&[WEB], 2);
    plot.wait(50..70).deploy(&[WEB], 1);
}

/// A site moves from its hosts to a cluster, and is deployed there. The cluster evicts one of its nodes.
fn moved_site(plot: &mut Plot) {
    let web = plot.service(WEB, OWN);
    plot.add_group(Group { surge: 1, probed: true, ..web });
    plot.setup.host_nodes = Some(3);
    plot.setup.site = Some(WEB.to_owned());
    plot.setup.cluster = Some("strict".to_owned());
    plot.setup.atomic_off = plot.rng.one_in(4);
    let db = plot.service(DB, "strict");
    plot.add_group(Group { count: 1, surge: 0, ..db });
    plot.setup.writer = Some(DB.to_owned());
    plot.setup.caller = Some(DB.to_owned());
    plot.wait(20..30).command(Command::Migrate(WEB.to_owned(), "strict".to_owned()));
    plot.wait(1..30).remove_driver_for(5);
    plot.wait(40..60).deploy(&[WEB], 1);
    plot.wait(40..60).act(Action::Evict("web-0".to_owned()));
    plot.wait(70..110).deploy(&[WEB], crate::world::config::RETIRING);
    plot.wait(20..30).act(Action::DeleteClaim);
    plot.wait(1..10).command(Command::Data(DataCommand::Snapshot));
}
