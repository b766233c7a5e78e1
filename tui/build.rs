//! Sets `LEVELHEAD_COMMIT` to the id and the time of the commit that is built, or to nothing.
//! Sets `LEVELHEAD_STAMP` to a digest of the source, which is the same for every target.
//! Adds the options that shrink a release binary, if the linker has them.
//!
//! Only this crate has the script, so that a commit or an edit rebuilds no other.

use std::{
    env, fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
    process::Command,
};

/// `git archive` replaces the placeholder in this file.
const ARCHIVED: &str = "commit.txt";
/// The folders of the workspace that the binary is made from.
const CRATES: [&str; 5] = ["checkpoint", "driver", "executor", "reconciler-core", "tui"];
/// Crates and modules that only tests use.
const FOR_TESTS: [&str; 4] = ["fixture", "sim", "testing", "tests"];
/// Other files, such as an editor's backups, do not count.
const EXTENSIONS: [&str; 5] = ["rs", "sh", "sql", "toml", "txt"];

fn main() -> io::Result<()> {
    let mut cargo = io::stdout();
    writeln!(cargo, "cargo::rerun-if-changed={ARCHIVED}")?;
    for name in ["HEAD", "refs/heads", "reftable"] {
        // Cargo would take a missing path for changed at every build.
        if let Some(path) = git(&["rev-parse", "--git-path", name])
            && Path::new(&path).exists()
        {
            writeln!(cargo, "cargo::rerun-if-changed={path}")?;
        }
    }
    for option in linker_options() {
        writeln!(cargo, "cargo::rustc-link-arg-bins={option}")?;
    }
    let mut files = vec![PathBuf::from("../Cargo.lock")];
    for name in CRATES {
        add_sources(&Path::new("..").join(name), false, &mut files)?;
    }
    files.retain(|path| path.is_file());
    files.sort();
    // A new file matters only once one of these names it.
    for path in &files {
        writeln!(cargo, "cargo::rerun-if-changed={}", path.display())?;
    }
    // `executor_kit::host_binaries` searches binaries for this text.
    writeln!(cargo, "cargo::rustc-env=LEVELHEAD_STAMP=levelhead-source:{:016x};", digest(&files)?)?;
    let commit = git(&["log", "-1", "--no-show-signature", "--format=%H %ct"])
        .or_else(|| fs::read_to_string(ARCHIVED).ok().filter(|text| !text.starts_with('$')));
    writeln!(cargo, "cargo::rustc-env=LEVELHEAD_COMMIT={}", commit.unwrap_or_default().trim())
}

fn variable(name: &str) -> String {
    env::var(name).unwrap_or_default()
}

fn linker_options() -> Vec<&'static str> {
    if variable("PROFILE") != "release" || variable("TARGET") != variable("HOST") {
        return Vec::new();
    }
    // Many crates compile the same generic functions. This keeps one of each.
    let mut options = vec!["-Wl,--icf=all"];
    // Packed relocations need glibc 2.36, which a dynamic binary would then demand of every host.
    if variable("CARGO_CFG_TARGET_FEATURE").split(',').any(|feature| feature == "crt-static") {
        options.push("-Wl,-z,pack-relative-relocs");
    }
    options.retain(|option| links_and_runs(option).unwrap_or(false));
    options
}

/// Tries a linker option on a small program.
fn links_and_runs(option: &str) -> io::Result<bool> {
    let program = Path::new(&variable("OUT_DIR")).join("probe");
    let source = program.with_extension("rs");
    fs::write(&source, r#"fn main() { println!("{:?}", std::env::args()); }"#)?;
    let mut rustc = Command::new(variable("RUSTC"));
    rustc.args(variable("CARGO_ENCODED_RUSTFLAGS").split('\x1f').filter(|flag| !flag.is_empty()));
    if let Ok(linker) = env::var("RUSTC_LINKER") {
        rustc.arg(format!("-Clinker={linker}"));
    }
    rustc.arg(format!("-Clink-arg={option}")).arg(source).arg("-o").arg(&program);
    Ok(rustc.output()?.status.success() && Command::new(program).output()?.status.success())
}

/// Adds the manifest and `src` of the crate in `dir`, and of those nested in it.
fn add_sources(dir: &Path, is_in_src: bool, files: &mut Vec<PathBuf>) -> io::Result<()> {
    if !is_in_src && !dir.join("Cargo.toml").exists() {
        return Ok(());
    }
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        if stem.starts_with('.') || FOR_TESTS.contains(&&*stem) {
            continue;
        }
        let extension = path.extension().unwrap_or_default().to_string_lossy();
        if path.is_dir() {
            add_sources(&path, is_in_src || stem == "src", files)?;
        } else if path.ends_with("Cargo.toml") || (is_in_src && EXTENSIONS.contains(&&*extension)) {
            files.push(path);
        }
    }
    Ok(())
}

/// FNV-1a, which needs no library and is the same with every compiler. It only has to notice mistakes.
fn digest(files: &[PathBuf]) -> io::Result<u64> {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    for path in files {
        for part in [path.as_os_str().as_encoded_bytes(), &fs::read(path)?] {
            for byte in part {
                hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
            }
        }
    }
    Ok(hash)
}

/// The output of git, if the workspace is a repository. One that only contains it does not count.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("--git-dir=../.git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
