//! Chooses the sequences, runs each in namespaces of its own, and reports the results.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

use super::{machines::Place, promise::Broken, site::Site, step::Sequence};
use crate::{rig, shell::Shell};

/// The walks of CI. Their results do not depend on timing.
const FIXED: [(&str, Place, &str); 7] = [
    ("rollback", Place::Local, "bad:web kill:web deploy rollback kill-driver reboot"),
    (
        "migration",
        Place::Local,
        "toggle-atomic bad:migrate run:tick rename:web down deploy rollback",
    ),
    ("atomic", Place::Local, "bad:migrate again race:slow-migrate:1500"),
    ("routes", Place::Local, "minimal edit:login:same:none edit:open:rename-worker:web"),
    ("numbers", Place::Local, "tune:web tune:worker rollback sweep:2 stop:web deploy"),
    ("secrets", Place::Hosts, "bad:web kill:web reboot bad:setup from:ci env-edit from:stale"),
    // The scheduled job is created on a host that is cut off, and must leave no tunnel there.
    ("partition", Place::Hosts, "partition reboot"),
];
/// Seconds. Only a failure waits this long, so it can suit a very busy machine.
const FIXED_PATIENCE: u64 = 180;

#[derive(Debug, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a separate flag")]
pub(crate) struct Args {
    /// The first seed [default: a new one]
    #[arg(long)]
    seed: Option<u32>,
    /// Number of seeds to try
    #[arg(long, default_value_t = 1)]
    seeds: u32,
    /// Number of steps for each seed
    #[arg(long, default_value_t = 10)]
    length: usize,
    /// Run these steps instead, such as 'bad:web rollback'; `--steps help` lists them
    #[arg(long, conflicts_with_all = ["seed", "seeds", "length"])]
    steps: Option<Sequence>,
    /// Run the walks of CI instead
    #[arg(long, conflicts_with_all = ["seed", "seeds", "length", "steps", "hosts", "shrink", "list", "patience"])]
    fixed: bool,
    /// Use three SSH hosts, with the driver on the first; needs root
    #[arg(long)]
    hosts: bool,
    /// After a failure, drop steps while the same promise breaks
    #[arg(long)]
    shrink: bool,
    /// Only print the steps of each seed
    #[arg(long)]
    list: bool,
    /// The timeout of each command and of each wait; raise it on a busy machine
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    patience: u64,
    /// The levelhead binary [default: a new debug build]
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
}

struct Seed {
    number: u64,
    length: usize,
    place: Place,
}

impl Seed {
    fn walk(&self) -> Result<Walk> {
        let sequence = Sequence::of_seed(self.number, self.length, self.place)?;
        Ok(Walk::new(&self.number.to_string(), self.place, sequence))
    }
}

struct Walk {
    /// Also names its transcript.
    name: String,
    place: Place,
    sequence: Sequence,
}

impl Walk {
    fn new(label: &str, place: Place, sequence: Sequence) -> Self {
        let prefix = if place == Place::Hosts { "hosts" } else { "local" };
        Self { name: format!("{prefix}-{label}"), place, sequence }
    }
}

impl Args {
    const fn place(&self) -> Place {
        if self.hosts { Place::Hosts } else { Place::Local }
    }

    fn walks(&self) -> Result<Vec<Walk>> {
        let place = self.place();
        if let Some(sequence) = &self.steps {
            let label = format!("steps-{}", std::process::id());
            return Ok(vec![Walk::new(&label, place, sequence.clone())]);
        }
        let first = u64::from(self.seed.unwrap_or_else(|| fastrand::u32(..)));
        let numbers = first..first + u64::from(self.seeds);
        numbers.map(|number| Seed { number, length: self.length, place }.walk()).collect()
    }
}

pub(crate) fn run(shell: &Shell, args: &Args) -> Result<()> {
    if args.list {
        let print = |walk: &Walk| Shell::print(&format!("{} '{}'", walk.name, walk.sequence));
        return args.walks()?.iter().try_for_each(print);
    }
    let binary = shell.levelhead(args.binary.as_deref(), "dev")?;
    if rig::is_isolated() {
        return run_inside(&binary, args);
    }
    if args.fixed {
        return run_fixed(shell, &binary);
    }
    ensure!(!args.hosts || rig::is_root(), "--hosts needs root");
    let runner = Runner::new(shell, &binary, args.patience)?;
    let walks = args.walks()?;
    let mut failed = 0;
    for walk in &walks {
        let Some(broken) = runner.report(walk)? else { continue };
        failed += 1;
        if args.shrink {
            runner.shrink(walk, &broken)?;
        }
    }
    ensure!(failed == 0, "{failed} of {} walks broke a promise", walks.len());
    Ok(())
}

/// Runs the walks of CI. They mostly wait, so they run side by side.
pub(crate) fn run_fixed(shell: &Shell, binary: &Path) -> Result<()> {
    if !rig::is_root() {
        return Shell::log("Skipped the fixed walks, which need root.");
    }
    let runner = &Runner::new(shell, binary, FIXED_PATIENCE)?;
    let mut walks = Vec::new();
    for (name, place, steps) in FIXED {
        walks.push(Walk::new(name, place, steps.parse()?));
    }
    thread::scope(|scope| {
        let threads: Vec<_> =
            walks.iter().map(|walk| scope.spawn(move || runner.report(walk))).collect();
        for walking in threads {
            let broken = walking.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
            ensure!(broken.is_none(), "a walk broke a promise");
        }
        Ok(())
    })
}

/// The other end of [`Runner::judge`]. The transcript goes to stderr, and the result to stdout.
fn run_inside(binary: &Path, args: &Args) -> Result<()> {
    let sequence = args.steps.as_ref().context("no steps were passed into the namespaces")?;
    let site = Site::new(binary, args.place(), Duration::from_secs(args.patience))?;
    Shell::print(&serde_json::to_string(&site.judge(sequence)?)?)
}

struct Runner<'a> {
    binary: &'a Path,
    patience: u64,
    transcripts: PathBuf,
}

impl<'a> Runner<'a> {
    fn new(shell: &Shell, binary: &'a Path, patience: u64) -> Result<Self> {
        shell.require("busybox")?;
        shell.require("curl")?;
        let transcripts = shell.root().join("target/walk");
        fs::create_dir_all(&transcripts)?;
        Ok(Self { binary, patience, transcripts })
    }

    fn transcript(&self, walk: &Walk) -> PathBuf {
        self.transcripts.join(format!("{}.log", walk.name))
    }

    fn judge(&self, walk: &Walk) -> Result<Option<Broken>> {
        let mut inside = rig::isolated()?;
        inside.args(["walk", "--steps", &walk.sequence.to_string()]);
        inside.args(["--patience", &self.patience.to_string(), "--binary"]).arg(self.binary);
        if walk.place == Place::Hosts {
            inside.arg("--hosts");
        }
        let transcript = self.transcript(walk);
        inside.stderr(File::create(&transcript)?);
        let output = inside.output().context("could not start unshare")?;
        ensure!(
            output.status.success(),
            "could not run {}; a walk needs namespaces and `ip`, and on hosts /usr/sbin/sshd:\n{}",
            walk.name,
            fs::read_to_string(transcript)?
        );
        Ok(serde_json::from_slice(&output.stdout)?)
    }

    /// Runs `walk` and prints its result.
    fn report(&self, walk: &Walk) -> Result<Option<Broken>> {
        let began = Instant::now();
        let broken = self.judge(walk)?;
        let title = format!("{} '{}' ({} s)", walk.name, walk.sequence, began.elapsed().as_secs());
        let Some(broken) = broken else {
            Shell::print(&format!("ok      {title}"))?;
            return Ok(None);
        };
        let transcript = self.transcript(walk);
        // The files of a CI job may be gone when somebody reads its log.
        if std::env::var_os("CI").is_some() {
            Shell::log(&fs::read_to_string(&transcript)?)?;
        }
        Shell::print(&format!("FAILED  {title}\n  {broken}\n  see {}", transcript.display()))?;
        Ok(Some(broken))
    }

    fn shrink(&self, walk: &Walk, broken: &Broken) -> Result<()> {
        let shrunk = walk.sequence.clone().shrunk(|shorter| {
            let name = format!("{}-trial", walk.name);
            let found = self.judge(&Walk { name, place: walk.place, sequence: shorter.clone() })?;
            Ok(found.is_some_and(|found| found.promise == broken.promise))
        })?;
        let hosts = if walk.place == Place::Hosts { " --hosts" } else { "" };
        Shell::print(&format!("  shrunk to: cargo xtask walk{hosts} --steps '{shrunk}'"))
    }
}
