//! Development tasks, run as `cargo xtask VERB`.
//!
//! This crate depends on no product crate, so its checks run even when the product does not
//! compile.
//!
//! May depend on: no other crate of the workspace.

mod arm;
mod bench;
mod ci;
mod cli;
mod cross;
mod deps;
mod dist;
mod finding;
mod mac;
mod released;
mod rig;
mod screenshot;
mod shell;
mod test;
mod tidy;
mod walk;

use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;
use cli::{Cli, Verb};
use shell::{Cmd, Shell};
use test::{Linking, long};

fn main() -> ExitCode {
    let Cli { verb } = Cli::parse();
    let result = dispatch(verb).or_else(|error| {
        Shell::log(&format!("error: {error:#}"))?;
        Err(error)
    });
    if result.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn dispatch(verb: Verb) -> Result<()> {
    let shell = Shell::at_root()?;
    match verb {
        Verb::Ci { full, part } => ci::run(&shell, full, part),
        Verb::Test { link_static, quick, args } => {
            let linking = if link_static { Linking::Static } else { Linking::Dynamic };
            if quick {
                test::quick::run(&shell, linking)
            } else {
                test::run(&shell, linking, &args)
            }
        }
        Verb::Walk(args) => walk::run(&shell, &args),
        Verb::Tidy => tidy::run(&shell),
        Verb::Deps => deps::run(&shell),
        Verb::Dist(args) => dist::run(&shell, &args),
        Verb::Bench { name, counts: true, .. } => bench::count(&shell, name.as_deref()),
        Verb::Bench { name, binary, .. } => bench::run(&shell, name.as_deref(), binary.as_deref()),
        Verb::Mutants { files } => long::mutants(&shell, &files),
        Verb::Fuzz { cases, names } => long::fuzz(&shell, cases, &names),
        Verb::Posix => test::posix::run(&shell),
        Verb::Mac { link: false } => mac::lint(&shell),
        Verb::Mac { link: true } => mac::link(&shell),
        Verb::Semver => released::semver(&shell),
        Verb::Kubernetes => long::kubernetes(&shell),
        Verb::PowerCuts { cuts, seed, binary } => {
            long::power_cuts(&shell, cuts, seed, binary.as_deref())
        }
        Verb::Systemd { vm, binary } => long::systemd(&shell, vm, binary),
        Verb::Upgrade(args) => released::upgrade(&shell, &args),
        Verb::Demo => shell.run(&Cmd::new("sh examples/demo.sh")),
        Verb::Screenshot(args) => screenshot::run(&shell, &args),
        Verb::Sim { seed: Some(seed), .. } => long::sim(&shell, "--seed", &seed.to_string()),
        Verb::Sim { seeds, fixed: true, .. } => long::sim(&shell, "--fixed", &seeds.to_string()),
        Verb::Sim { seeds, .. } => long::sim(&shell, "--seeds", &seeds.to_string()),
        Verb::Replay { file } => long::sim(&shell, "--replay", &file),
        Verb::Sweep { points } => long::repeat(&shell, "sweep", "LEVELHEAD_SWEEP_POINTS", points),
        Verb::Failovers { faults, seed } => long::failovers(&shell, faults, seed),
        Verb::Arm(args) => arm::run(&shell, &args),
        Verb::Drill => long::drill(&shell),
        Verb::VastCli => long::vast_cli(&shell),
        Verb::Torch => long::torch(&shell),
        Verb::Kills { kills } => {
            long::repeat(&shell, "driver_kills", "LEVELHEAD_DRIVER_KILLS", kills)
        }
        Verb::Race { rounds } => long::repeat(&shell, "race", "LEVELHEAD_RACE_ROUNDS", rounds),
    }
}
