//! Simulates seeds or a saved script. `cargo xtask sim` and `cargo xtask replay` run this.

use std::{
    error::Error,
    fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
    process::ExitCode,
    time::{SystemTime, UNIX_EPOCH},
};

use driver_sim::{Script, play};

const USAGE: &str = "usage: sim --seeds N | --fixed N | --seed S | --replay FILE";

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let done = match args.as_slice() {
        ["--seeds", n] => n.parse().map_err(Into::into).and_then(fresh),
        ["--fixed", n] => n.parse().map_err(Into::into).and_then(|n| seeds(0..n)),
        ["--seed", seed] => seed.parse().map_err(Into::into).and_then(|seed| seeds([seed])),
        ["--replay", file] => replay(Path::new(file)),
        _ => say(USAGE).map(|()| ExitCode::from(64)),
    };
    done.unwrap_or_else(|error| {
        // If the error cannot be printed, the exit code still reports it.
        drop(say(&format!("error: {error}")));
        ExitCode::FAILURE
    })
}

type Done = Result<ExitCode, Box<dyn Error>>;

fn say(line: &str) -> Result<(), Box<dyn Error>> {
    Ok(writeln!(io::stdout(), "{line}")?)
}

/// Runs `n` consecutive new seeds, and prints their range.
fn fresh(n: u64) -> Done {
    let since = SystemTime::now().duration_since(UNIX_EPOCH)?;
    let first = u64::try_from(since.as_millis())? * 1_000;
    say(&format!("seeds {first} to {}", first + n))?;
    seeds(first..first + n)
}

/// Runs seeds until one violates an invariant.
fn seeds(seeds: impl IntoIterator<Item = u64>) -> Done {
    let mut n = 0_u64;
    for seed in seeds {
        let script = Script::generate(seed);
        n += 1;
        if play(&script).broken.is_some() {
            say(&format!("seed {seed} violates an invariant; shrinking its script"))?;
            return show(&script.shrunk(), true);
        }
    }
    say(&format!("{n} seeds, no invariant violated"))?;
    Ok(ExitCode::SUCCESS)
}

fn replay(file: &Path) -> Done {
    let script = Script::read(&fs::read_to_string(file)?)?;
    show(&script, false)
}

/// Prints the trace of a script and its violation. With `keep`, saves the script instead of the trace.
fn show(script: &Script, keep: bool) -> Done {
    let outcome = play(script);
    if keep {
        let place = PathBuf::from("target/sim");
        fs::create_dir_all(&place)?;
        let file = place.join(format!("{}.story", script.scenario.seed));
        fs::write(&file, script.write())?;
        say(&script.write())?;
        say(&format!("cargo xtask replay {}", file.display()))?;
    } else {
        say(&outcome.trace)?;
    }
    if let Some(broken) = outcome.broken {
        say(&format!("{} violated at {} ms: {}", broken.law, broken.at, broken.why))?;
        return Ok(ExitCode::FAILURE);
    }
    say("no invariant violated")?;
    Ok(ExitCode::SUCCESS)
}
