//! `levelhead cp`: pipes a tar archive through `levelhead exec`, and so works wherever that does.

use std::{
    ffi::OsString,
    fs, io,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use reconciler_core::id::GroupId;
use tui_session::{
    args::flags::FileFlag,
    output::exit::{Exit, Failure},
};

/// Sets `p` to the path `$1` of the node.
const FIND: &str = r#"case $1 in "{data}"*) p=${LEVELHEAD_DATA:?is not set in this node}${1#??????};;
/*) p=$1;; "~" | "~/"*) p=$HOME${1#?};; *) p=./$1;; esac"#;
/// Packs a folder as `.`, and a file under its name.
const PACK: &str = r#"[ -e "$p" ] || { echo "error: the node has no $1 (from $PWD)" >&2; exit 65; }
if [ -d "$p" ]; then cd "$p" && exec tar cf - .; else cd "${p%/*}/" && exec tar chf - "./${p##*/}"; fi"#;
/// Unpacks `it`, whose name is `$2`, once the entry `end` shows that all has arrived.
const UNPACK: &str = r#"case $p in */) mkdir -p "$p";; esac; [ ! -d "$p" ] || p=$p/$2
t=${p%/*}/.levelhead-cp.$$; mkdir -p "$t" || exit 65; trap 'rm -rf "$t"' EXIT
tar xof - -C "$t" && [ -e "$t/end" ] || exit 69
if [ -d "$p" ]; then cp -PRf "$t/it/." "$p"; else mv -f "$t/it" "$p"; fi"#;

#[derive(Debug, clap::Args)]
pub struct Cp {
    /// A file or a folder: `NODE:PATH`, or a path on this machine.
    #[arg(value_name = "FROM")]
    from: String,
    /// Its new path, or an existing folder to put it in.
    #[arg(value_name = "TO")]
    to: String,
    #[command(flatten)]
    file: FileFlag,
}

/// The node and the path of `NODE:PATH`.
fn on_node(word: &str) -> Option<(&str, &str)> {
    word.split_once(':').filter(|(node, _)| node.parse::<GroupId>().is_ok())
}

/// Returns the exit code. `options` select the run.
pub fn run(args: &Cp, options: &[OsString]) -> Result<u8, Failure> {
    let copied = match (on_node(&args.from), on_node(&args.to)) {
        (Some(from), None) => args.download(options, from),
        (None, Some(to)) => args.upload(options, to),
        (Some(_), Some(_)) | (None, None) => {
            let failure =
                Failure::new(Exit::Usage, "exactly one of the two paths must be NODE:PATH");
            return Err(
                failure.hint("write `web-0:app.log` for a node, and `./a:b` for a file here")
            );
        }
    };
    copied.map_err(|error| {
        Failure::new(Exit::Invalid, format!("cannot copy {} to {}: {error}", args.from, args.to))
    })
}

/// `levelhead exec` with `options`, which runs `script` on a path of a node.
fn exec(options: &[OsString], (node, path): (&str, &str), script: &str) -> Command {
    let mut command = Command::new(executor_os::executable::running());
    command.arg("exec").args(options).args(["-T", node, "--", "sh", "-c"]);
    command.arg(format!("{FIND}\n{script}")).args(["cp", path]);
    command
}

impl Cp {
    fn download(&self, options: &[OsString], from: (&str, &str)) -> io::Result<u8> {
        let mut target = std::path::absolute(&self.to)?;
        if target.is_dir() || self.to.ends_with('/') {
            target.extend(Path::new(&from.1.replace("{data}", "data")).file_name());
        }
        let folder = if target.is_dir() { &target } else { target.parent().unwrap_or(&target) };
        fs::create_dir_all(folder)?;
        // Nothing is replaced until all has arrived.
        let scratch = tempfile::Builder::new().prefix(".levelhead-cp.").tempdir_in(folder)?;
        let mut child =
            exec(options, from, PACK).stdin(Stdio::null()).stdout(Stdio::piped()).spawn()?;
        let unpacked = unpack(
            child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?,
            &scratch.path().join("it"),
        );
        match (finish(child)?, unpacked) {
            (0, Ok(Some(arrived))) => merge(&arrived, &target).map(|()| 0),
            (0, Ok(None)) => Err(io::Error::other("the node sent nothing")),
            (_, Err(error)) => Err(error),
            (code, Ok(_)) => Ok(code),
        }
    }

    fn upload(&self, options: &[OsString], to: (&str, &str)) -> io::Result<u8> {
        let (source, name) = (fs::canonicalize(&self.from)?, Path::new(&self.from).file_name());
        let mut child = exec(options, to, UNPACK)
            .arg(name.unwrap_or(".".as_ref()))
            .stdin(Stdio::piped())
            .spawn()?;
        let mut archive = tar::Builder::new(io::BufWriter::new(
            child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?,
        ));
        archive.follow_symlinks(false);
        archive.sparse(false);
        let packed = if source.is_dir() {
            archive.append_dir_all("it", &source)
        } else {
            archive.append_path_with_name(&source, "it")
        };
        let packed = packed.and_then(|()| archive.append_dir("end", "/"));
        drop(archive);
        match (finish(child), packed) {
            (_, Err(error)) if error.kind() != io::ErrorKind::BrokenPipe => Err(error),
            (code, _) => code,
        }
    }
}

fn finish(mut child: Child) -> io::Result<u8> {
    Ok(child
        .wait()?
        .code()
        .and_then(|code| code.try_into().ok())
        .unwrap_or(Exit::Unavailable as u8))
}

/// Unpacks into `dir`, which no entry can leave. Returns the path of the folder or the one file.
fn unpack(mut from: impl io::Read, dir: &Path) -> io::Result<Option<PathBuf>> {
    fs::create_dir(dir)?;
    let mut is_folder = false;
    for entry in tar::Archive::new(io::BufReader::new(&mut from)).entries()? {
        let mut entry = entry?;
        is_folder |= entry.header().entry_type().is_dir();
        entry.unpack_in(dir)?;
    }
    io::copy(&mut from, &mut io::sink())?;
    Ok(if is_folder {
        Some(dir.to_owned())
    } else {
        dir.read_dir()?.next().transpose()?.map(|it| it.path())
    })
}

/// Moves `from` to `to`, and keeps the other files of folders that exist. It follows no link.
fn merge(from: &Path, to: &Path) -> io::Result<()> {
    let is_folder = |path: &Path| path.symlink_metadata().is_ok_and(|it| it.is_dir());
    if !(is_folder(from) && is_folder(to)) {
        return fs::rename(from, to);
    }
    from.read_dir()?
        .try_for_each(|entry| entry.and_then(|it| merge(&it.path(), &to.join(it.file_name()))))
}
