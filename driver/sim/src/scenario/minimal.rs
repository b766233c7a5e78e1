//! Generates scripts whose file has no key for safety, so that the defaults decide.

use reconciler_core::{
    desired::GroupKind,
    hazard::{Allowed, Hazard},
};

use super::{
    generate::small,
    model::{Group, Input},
    plots::{DB, Plot, WEB, with_plot},
    rng::Rng,
    script::{Action, Command, Script, Setup},
};
use crate::world::hosts::OWN;

const PLOTS: [fn(&mut Plot); 4] = [rotated_secret, guarded_site, careless_edits, shared_gpu];

/// Removes those keys from some random scripts, and puts one of their services behind a proxy.
pub(super) fn strip(setup: &mut Setup, groups: &[Group], rng: &mut Rng) {
    if !rng.one_in(4) {
        return;
    }

    setup.minimal = true;
    setup.atomic_off = false;
    setup.observation = None;
    setup.keeps_files = None;

    if setup.site.is_none() {
        let service = groups.iter().find(|group| group.kind == GroupKind::Service);
        setup.served = service.map(|group| group.name.clone());
    }
}

/// The seeds that have such a plot take the plots in turn.
pub(super) fn generate(seed: u64) -> Script {
    let mut script = with_plot(seed, PLOTS[small(seed / 32 % PLOTS.len() as u64) as usize]);
    if let Some(setup) = &mut script.setup {
        setup.minimal = true;
    }
    script
}

/// A database behind a service is updated and restarted. Its secret is replaced at some time, and again later.
fn rotated_secret(plot: &mut Plot) {
    let db = plot.service(DB, "strict");
    plot.add_group(db);
    plot.setup.served = Some(DB.to_owned());
    plot.setup.has_secret = true;

    plot.wait(15..25).deploy(&[DB], 1);
    plot.wait(1..20).act(Action::RotateSecret);
    plot.wait(0..5).command(Command::Up);
    plot.wait(15..25).command(Command::RollingRestart(DB.to_owned()));
    plot.wait(1..30).act(Action::RotateSecret);
    plot.wait(0..5).command(Command::Up);
}

/// A site with a login is updated during slow requests. Its next release listens on every interface.
fn guarded_site(plot: &mut Plot) {
    let web = plot.service(WEB, OWN);
    plot.add_group(web);
    plot.setup.host_nodes = Some(3);
    plot.setup.site = Some(WEB.to_owned());
    plot.setup.exposed = Some(2);
    let seconds = plot.rng.between(15, 100);
    plot.setup.slow_request = Some(seconds);

    plot.wait(20..25).deploy(&[WEB], 1);
    plot.wait(seconds..2 * seconds + 60).deploy(&[WEB], 2);
}

/// A file renames a volume and misspells a placeholder, and is refused until both are allowed. Its run is
/// then repaired, restarted and rolled back and forth, and expires.
fn careless_edits(plot: &mut Plot) {
    let db = plot.service(DB, "strict");
    plot.add_group(Group { count: 1, ..db });
    plot.setup.writer = Some(DB.to_owned());
    plot.setup.ttl = Some((DB.to_owned(), 200));

    let both = [Hazard::EmptyData, Hazard::UnknownPlaceholder];
    let up = |plot: &mut Plot, allowed: &[Hazard]| {
        plot.wait(3..6).act(Action::Allow(allowed.iter().copied().collect()));
        plot.command(Command::Up);
    };
    plot.wait(40..50).act(Action::Flaws(vec![Hazard::EmptyData]));
    plot.deploy(&[DB], 1);
    up(plot, &[]);
    up(plot, &[Hazard::UnknownPlaceholder]);
    plot.wait(3..6).act(Action::Flaws(both.into()));
    up(plot, &[Hazard::EmptyData]);
    up(plot, &both);

    plot.wait(20..30).act(Action::Allow(Allowed::NONE));
    plot.exit("db-0", 1);
    plot.wait(10..15).command(Command::RollingRestart(DB.to_owned()));
    plot.wait(15..20).command(Command::Restore(Some(1)));
    plot.wait(15..20).command(Command::Restore(Some(2)));

    // The operator's `up` after the expiry creates nodes from this file.
    plot.wait(5..10).act(Action::Allow(both.into_iter().collect()));
}

/// Another program has the GPU when a job is first deployed, and again when it gets new code.
fn shared_gpu(plot: &mut Plot) {
    const JOB: &str = "trial";

    let job = plot.service(JOB, "strict");
    plot.add_group(Group { kind: GroupKind::Job, count: 1, ..job });
    plot.setup.gpu_job = Some(JOB.to_owned());

    plot.act(Action::GpuTaken(true));
    plot.wait(20..40).act(Action::GpuTaken(false));
    plot.wait(30..40).exit("trial-0", 0);
    plot.wait(1..5).act(Action::GpuTaken(true));
    plot.wait(65..75).deploy(&[JOB], 1);
    plot.wait(20..30).input(Input::BlindLook);
}
