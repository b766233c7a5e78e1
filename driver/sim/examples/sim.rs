//! Simulates seeds or a saved script. `cargo xtask sim` and `cargo xtask replay` run this.

use std::{
    collections::BTreeMap,
    error::Error,
    fs,
    io::{self, Write as _},
    ops::Range,
    path::{Path, PathBuf},
    process::ExitCode,
    time::{SystemTime, UNIX_EPOCH},
};

use driver_sim::{Script, all_invariants, play, play_counted};

const USAGE: &str =
    "usage: sim --seeds N | --fixed N | --range FIRST N | --seed S | --print S | --replay FILE";

/// The seeds that reach an invariant are listed if there are at most this many.
const RARE: usize = 12;

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let done = match args.as_slice() {
        ["--seeds", n] => n.parse().map_err(Into::into).and_then(fresh),
        ["--fixed", n] => n.parse().map_err(Into::into).and_then(|n| seeds(0..n)),
        ["--range", first, n] => range(first, n),
        ["--seed", seed] => seed.parse().map_err(Into::into).and_then(shrink),
        ["--print", seed] => seed.parse().map_err(Into::into).and_then(print),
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

fn range(first: &str, n: &str) -> Done {
    let first: u64 = first.parse()?;
    seeds(first..first.saturating_add(n.parse()?))
}

/// Runs all of `seeds`, and lists those that violate an invariant.
fn seeds(seeds: Range<u64>) -> Done {
    let n = seeds.end - seeds.start;
    let mut failed = 0_u64;
    let mut reached: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for seed in seeds {
        let (outcome, counts) = play_counted(&Script::generate(seed));
        for name in counts.into_keys() {
            reached.entry(name).or_default().push(seed);
        }
        if let Some(broken) = outcome.broken {
            failed += 1;
            say(&format!(
                "seed {seed} violates {} at {} ms: {}",
                broken.law, broken.at, broken.why
            ))?;
        }
    }
    for invariant in all_invariants() {
        let seeds = reached.remove(invariant.name).unwrap_or_default();
        if seeds.len() <= RARE {
            say(&format!("the precondition of {} held only in {seeds:?}", invariant.name))?;
        }
    }
    if failed > 0 {
        say(&format!("{failed} of {n} seeds failed; `cargo xtask sim --seed S` shrinks one"))?;
        return Ok(ExitCode::FAILURE);
    }
    say(&format!("{n} seeds, no invariant violated"))?;
    Ok(ExitCode::SUCCESS)
}

/// Runs one seed, and saves its shrunk script if it violates an invariant.
fn shrink(seed: u64) -> Done {
    let script = Script::generate(seed);
    if play(&script).broken.is_none() {
        say("no invariant violated")?;
        return Ok(ExitCode::SUCCESS);
    }
    say(&format!("seed {seed} violates an invariant; shrinking its script"))?;
    show(&script.shrunk(), true)
}

fn print(seed: u64) -> Done {
    say(Script::generate(seed).write().trim_end())?;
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
    if let Some(text) = script.first_missing(&outcome.trace) {
        say(&format!("the trace lacks the expected text {text:?}"))?;
        return Ok(ExitCode::FAILURE);
    }
    say("no invariant violated")?;
    Ok(ExitCode::SUCCESS)
}
