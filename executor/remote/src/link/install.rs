//! Puts the Levelhead binary on a host, at `ROOT/bin/DIGEST/levelhead`.
//!
//! A file gets that name only after it is complete, has run once and is synced, so its presence is
//! enough. On a host without `sync`, a power loss may leave it empty, and it is uploaded again.
//!
//! A driver's server also gets the binaries for the other architectures, beside its own.

use std::{
    fs::{self, File, TryLockError},
    io::{self, Seek as _},
    path::{Path, PathBuf},
    process::{Output, Stdio},
    time::{Duration, Instant},
};

use executor_kit::host_binaries::{Installation, PACKAGED, runs_on};
use executor_util::{
    atomic_file,
    mutex::locked,
    task::{self, spawn_blocking},
    upload::{self, Progress},
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    process::Child,
};

use super::{
    binary::Binary,
    choice::NoBinary,
    connection::Link,
    error::{LinkError, LinkErrorKind, reason},
    files::short_name,
};

/// Levelhead's directory on a host, relative to the home directory.
const ROOT_DEFAULT: &str = ".levelhead";
/// The number of hex digits of a digest in a path.
const DIGITS: usize = 16;
/// The time between two reports of an upload's progress.
const REPORT_PERIOD: Duration = Duration::from_secs(2);
/// The delay between tries for the lock of an upload.
const LOCK_RETRY: Duration = Duration::from_millis(100);
/// How long a binary that a host could not store or run is not sent there again.
const REJECTION_LASTS: Duration = Duration::from_mins(5);

/// Creates the directory `$1`. Prints the platform, the directory and the installed binaries, each
/// with a mark because the login shell may print too. A script is one line, for the sake of csh.
const SURVEY: &str = "umask 077; cd; mkdir -p -- \"$1\" && cd -- \"$1\" || exit 1; echo; \
    echo \"levelhead-platform $(uname -sm)\"; printf 'levelhead-root %s\\n' \"$PWD\"; \
    command -v gzip >/dev/null && echo levelhead-gzip; \
    for f in bin/*/levelhead bin/*/hosts/*/linux-*; do test -x \"$f\" && test -s \"$f\" && \
    echo \"levelhead-has $f\"; done; exit 0";

/// Follows a survey whose shell waits for the path of a program to run.
const PROMPT: &str = "levelhead-waits";

/// The most output that is read before [`PROMPT`].
const SURVEY_MAX: u64 = 1 << 20;

/// Passes its input through the command `$4`. Installs the result as `$5` in the directory `$1`, if it
/// has the size `$2` and the digest `$3`. Only the host's own binary can be tried.
const UPLOAD: &str = "umask 022; mkdir -p \"$1\" && cd \"$1\" || exit 1; \
    find . -name 'part.*' -mmin +60 -exec rm -f {} + 2>/dev/null; \
    t=./part.$$; trap 'rm -f $t' EXIT; $4 >$t && chmod 755 $t || exit 1; \
    test $(wc -c <$t) -eq $2 || exit 3; \
    if command -v sha256sum >/dev/null; then sha256sum <$t | grep -q $3 || exit 3; fi; \
    test $5 != levelhead || $t --version | grep -q '^levelhead ' || exit 4; \
    sync $t 2>/dev/null || sync 2>/dev/null; mv -f $t $5";

#[derive(Clone, Debug)]
pub(super) struct Survey {
    platform: String,
    root: String,
    binaries: Vec<String>,
    has_gzip: bool,
}

impl Survey {
    /// The architecture, if the host runs Linux.
    fn machine(&self) -> Option<&str> {
        // tidy: reads the output of the host's shell
        self.platform.strip_prefix("Linux ")
    }
}

/// The binary for a host.
struct Chosen {
    /// Its path below the root.
    program: String,
    /// `None` if the host has it.
    to_upload: Option<Binary>,
}

/// An upload that failed for a reason which another try does not change.
#[derive(Debug)]
pub(super) struct Rejected {
    sha256: String,
    at: Instant,
    error: LinkError,
}

impl Link {
    /// The absolute path of Levelhead's directory on the host.
    pub(crate) async fn root(&self) -> Result<String, LinkError> {
        match self.0.root.get() {
            Some(root) => Ok(root.clone()),
            None => Ok(self.survey().await?.root),
        }
    }

    /// True once the host has answered a survey, although an upload may still be in progress.
    pub(crate) fn has_answered(&self) -> bool {
        self.0.root.get().is_some()
    }

    /// Uploads the binary unless the host has it, and returns its absolute path there.
    ///
    /// The upload continues if the future is dropped, so a slow link gets there after some retries.
    pub(crate) async fn ensure_binary(&self) -> Result<String, LinkError> {
        let link = self.clone();
        let installed = task::spawn(async move { link.install().await }).await;
        installed.unwrap_or_else(|error| Err(LinkError::unreachable(error.to_string())))
    }

    /// Starts the binary with `verb`. If the host has it, the survey and the program share one
    /// session, which saves an `ssh` process and a login shell.
    pub(crate) async fn start_binary(&self, verb: &str) -> Result<Child, LinkError> {
        let prelude = self.0.options.prelude;
        let script =
            format!("{prelude}({SURVEY}) && echo {PROMPT} && read -r p && exec \"$p\" \"$2\"");
        let mut child = self.spawn(&["sh", "-c", &script, "sh", self.remote_dir(), verb]).await?;
        if let Some(survey) = read_to_prompt(&mut child).await.and_then(|it| self.read_survey(&it))
        {
            let Chosen { program, to_upload } = self.choose_binary(&survey).await?;
            if to_upload.is_none()
                && let Some(stdin) = &mut child.stdin
                && stdin.write_all(format!("{}/{program}\n", survey.root).as_bytes()).await.is_ok()
            {
                return Ok(child);
            }
        }
        drop(child.stdin.take());
        self.outcome(child.wait_with_output().await)?;

        let script = format!("{prelude}exec \"$@\"");
        self.spawn(&["sh", "-c", &script, "sh", &self.ensure_binary().await?, verb]).await
    }

    /// The architecture that the host has reported to this link.
    pub fn machine(&self) -> Option<String> {
        locked(&self.0.last_survey).as_ref()?.machine().map(str::to_owned)
    }

    /// The architecture that the host has last reported, perhaps to an earlier command.
    pub fn known_machine(&self) -> Option<String> {
        let known = self.machine().or_else(|| fs::read_to_string(self.machine_file()).ok())?;
        // The cache is not synced, so a power loss may have torn it.
        known.starts_with(char::is_alphabetic).then_some(known)
    }

    /// Updates [`Self::machine`]. The next use of the host reports a failure.
    pub async fn ask_machine(&self) {
        if let Err(error) = self.survey().await {
            tracing::debug!(%error, "cannot ask a host for its architecture");
        }
    }

    fn machine_file(&self) -> PathBuf {
        self.0.dir.join(format!("{}.machine", short_name(&self.target().to_string())))
    }

    /// The local binary for `machine`. This blocks.
    pub fn binary_for(&self, machine: &str) -> Result<PathBuf, NoBinary> {
        self.0.options.binary_for(machine, &self.0.base_dir)
    }

    /// Uploads this build's binaries for the other architectures, unless the installed `program` has
    /// them. A driver there passes them on to its hosts. This blocks while it reads them.
    pub async fn install_other_binaries(&self, program: &str) -> io::Result<()> {
        let Some(own) = Installation::own() else { return Ok(()) };
        let Some(survey) = locked(&self.0.last_survey).clone() else { return Ok(()) };
        for machine in PACKAGED.into_iter().filter(|machine| survey.machine() != Some(machine)) {
            let destination = Path::new(program).with_file_name(own.copy_path(machine));
            let is_in =
                |survey: &Survey| survey.binaries.iter().any(|path| destination.ends_with(path));
            if is_in(&survey) {
                continue;
            }
            // A plan that needs a missing one is refused. Those of `binary` travel with the file.
            let Ok(path) = super::SshOptions::default().binary_for(machine, &self.0.base_dir)
            else {
                continue;
            };
            let _turn = self.wait_for_other_uploads().await;
            if !is_in(&self.survey().await?) {
                let binary = Binary::open(&path, &self.0.dir)?;
                self.upload(binary, &destination.to_string_lossy(), survey.has_gzip).await?;
            }
        }
        Ok(())
    }

    async fn choose_binary(&self, survey: &Survey) -> Result<Chosen, LinkError> {
        let link = self.clone();
        let survey = survey.clone();
        let chosen = spawn_blocking(move || link.choose(&survey)).await;
        chosen.map_err(|error| LinkError::unreachable(error.to_string()))?
    }

    async fn install(&self) -> Result<String, LinkError> {
        // Before the lock, so that callers share the failure of one login.
        self.connect(&self.0.commands).await?;
        let mut rejected = self.0.installing.lock().await;
        let survey = self.survey().await?;
        let Chosen { program, to_upload } = self.choose_binary(&survey).await?;
        let path = format!("{}/{program}", survey.root);
        let Some(binary) = to_upload else { return Ok(path) };
        let sha256 = binary.sha256.clone();
        let applies = |it: &&Rejected| it.sha256 == sha256 && it.at.elapsed() < REJECTION_LASTS;
        if let Some(Rejected { error, .. }) = rejected.as_ref().filter(applies) {
            return Err(error.clone());
        }
        let _turn = self.wait_for_other_uploads().await;
        if self.survey().await?.binaries.contains(&program) {
            return Ok(path);
        }
        let uploaded = self.upload(binary, &path, survey.has_gzip).await;
        let lasting = uploaded.clone().err().filter(|it| it.kind == LinkErrorKind::Unusable);
        *rejected = lasting.map(|error| Rejected { sha256, at: Instant::now(), error });
        uploaded.map(|()| path)
    }

    /// Locks a file, so that a command and the driver do not both send the binary to this host.
    /// Without the lock an upload is still safe.
    async fn wait_for_other_uploads(&self) -> Option<File> {
        let name = format!("{}.upload", short_name(&self.target().to_string()));
        let file = executor_util::lock_file::open(&self.0.dir.join(name)).ok()?;
        while matches!(file.try_lock(), Err(TryLockError::WouldBlock)) {
            tokio::time::sleep(LOCK_RETRY).await;
        }
        Some(file)
    }

    fn remote_dir(&self) -> &str {
        let dir = self.0.options.remote_dir.as_deref().unwrap_or(ROOT_DEFAULT);
        dir.strip_prefix("~/").unwrap_or(dir)
    }

    async fn survey(&self) -> Result<Survey, LinkError> {
        let dir = self.remote_dir();
        let output = self.run(&["sh", "-c", SURVEY, "sh", dir], Stdio::null()).await?;
        self.read_survey(&output.stdout).ok_or_else(|| {
            LinkError::unusable(format!(
                "cannot use the directory {dir} on {} ({}); the user needs a shell, and \
                 `remote_dir` must be writable",
                self.target(),
                complaint(&output)
            ))
        })
    }

    fn read_survey(&self, printed: &[u8]) -> Option<Survey> {
        let text = String::from_utf8_lossy(printed);
        let marked = |mark: &'static str| {
            text.lines().filter_map(move |line| line.strip_prefix(mark)).map(str::to_owned)
        };
        let (platform, root) =
            marked("levelhead-platform ").zip(marked("levelhead-root ")).next()?;
        self.0.root.get_or_init(|| root.clone());
        let has_gzip = marked("levelhead-gzip").next().is_some();
        let survey =
            Survey { platform, root, binaries: marked("levelhead-has ").collect(), has_gzip };
        if let Some(machine) = survey.machine()
            && !self.is_rented()
        {
            remember(&self.machine_file(), machine);
        }
        *locked(&self.0.last_survey) = Some(survey.clone());
        Some(survey)
    }

    fn choose(&self, survey: &Survey) -> Result<Chosen, LinkError> {
        let Some(machine) = survey.machine() else {
            let text = format!("{} runs {}, and not Linux", self.target(), survey.platform);
            return Err(LinkError::unusable(text));
        };
        let opened = self.binary_for(machine).and_then(|path| {
            Binary::open(&path, &self.0.dir).map_err(|source| NoBinary::Unreadable { path, source })
        });
        // A new package replaces the binaries of a driver that still runs. Its hosts have them, so
        // the driver only needs to know their paths there.
        let source = Installation::own().map(Installation::source).unwrap_or_default();
        let record = self.0.dir.join(format!("{source}-{}.program", short_name(machine)));
        if matches!(opened, Err(NoBinary::Packaged { .. }))
            && let Ok(program) = fs::read_to_string(&record)
            && survey.binaries.contains(&program)
        {
            return Ok(Chosen { program, to_upload: None });
        }
        let binary = opened.map_err(|error| self.no_binary(machine, &error))?;
        let program = format!("bin/{:.DIGITS$}/levelhead", binary.sha256);
        if !runs_on(machine) && self.0.options.binaries.is_empty() {
            remember(&record, &program);
        }
        let to_upload = (!survey.binaries.contains(&program)).then_some(binary);
        Ok(Chosen { program, to_upload })
    }

    fn no_binary(&self, machine: &str, error: &NoBinary) -> LinkError {
        let mismatch = format!("{} is {machine}, but {}", self.target(), NoBinary::NotPackaged);
        LinkError::unusable(match error {
            NoBinary::Unreadable { .. } => format!("{error}; check `binary`"),
            NoBinary::NotPackaged => {
                format!("{mismatch}; set the provider's `binary` to a static build for {machine}")
            }
            // This program may be a copy, whose prefix is not that of the user's installation.
            NoBinary::Packaged { .. } => format!(
                "{mismatch}; install a package or run `cargo xtask dist --hosts PREFIX`, upgrade \
                 the driver if it is another build, and run `levelhead up`"
            ),
        })
    }

    /// Runs `argv` with `input`, and reports how much of that `ssh` has read.
    async fn send(&self, argv: &[&str], mut input: File) -> Result<Output, LinkError> {
        let unreadable = |error| LinkError::unreachable(format!("cannot read the binary: {error}"));
        let (host, total) =
            (self.target().to_string(), input.metadata().map_err(unreadable)?.len());
        tracing::info!(host, bytes = total, "uploading the Levelhead binary");
        // Both descriptors share one position.
        let mut sending =
            std::pin::pin!(self.run(argv, input.try_clone().map_err(unreadable)?.into()));
        let mut reported = None;
        let mut report = || {
            let sent = input.stream_position().unwrap_or_default();
            if reported.replace(sent) != Some(sent) {
                upload::report(Progress { host: &host, sent, total });
            }
        };
        loop {
            report();
            if let Ok(output) = tokio::time::timeout(REPORT_PERIOD, &mut sending).await {
                report();
                return output;
            }
        }
    }

    async fn upload(
        &self,
        binary: Binary,
        destination: &str,
        has_gzip: bool,
    ) -> Result<(), LinkError> {
        // tidy: reads the output of the host's shell
        let (target, size, sha256) =
            (self.target(), binary.size.to_string(), binary.sha256.clone());
        let (dir, name) = destination.rsplit_once('/').unwrap_or((".", destination));
        let archive = self.0.dir.join(format!("{sha256}.gz"));
        let path = archive.clone();
        // If this machine has no room for the archive, the binary goes as it is.
        let chosen = spawn_blocking(move || {
            let compressed = has_gzip.then(|| binary.compressed(&path).ok()).flatten();
            compressed.map_or((binary.file, "cat"), |archive| (archive, "gzip -d"))
        });
        let (input, filter) = chosen.await.map_err(|it| LinkError::unreachable(it.to_string()))?;
        let output =
            self.send(&["sh", "-c", UPLOAD, "sh", dir, &size, &sha256, filter, name], input).await;
        // The other uploads that are in progress have it open.
        drop(fs::remove_file(archive));
        let output = output?;
        let why = complaint(&output);
        Err(match output.status.code() {
            Some(0) => return Ok(()),
            Some(3) => LinkError::unreachable(format!("the upload to {target} arrived damaged")),
            Some(4) if why.contains("Permission denied") => LinkError::unusable(format!(
                "{target} does not allow programs in {dir}; set `remote_dir` to a directory that \
                 is not mounted noexec"
            )),
            Some(4) => LinkError::unusable(format!(
                "the uploaded binary does not run as Levelhead on {target} ({why}); install a \
                 static build as the README shows, or set the provider's `binary` to one"
            )),
            Some(_) | None => LinkError::unusable(format!(
                "cannot write {dir} on {target} ({why}); free some space, or set `remote_dir`"
            )),
        })
    }
}

/// Writes a file of the cache, unless it has `text` already.
fn remember(path: &Path, text: &str) {
    if !fs::read_to_string(path).is_ok_and(|known| known == text)
        && let Err(error) = atomic_file::replace_unsynced(path, text.as_bytes())
    {
        tracing::debug!(%error, path = %path.display(), "cannot write to the cache");
    }
}

/// Nothing follows the prompt until it is answered, so the buffer swallows no later output.
async fn read_to_prompt(child: &mut Child) -> Option<Vec<u8>> {
    let mut from = BufReader::new(child.stdout.as_mut()?.take(SURVEY_MAX));
    let (mut printed, end) = (Vec::new(), format!("\n{PROMPT}\n"));
    while !printed.ends_with(end.as_bytes()) {
        from.read_until(b'\n', &mut printed).await.ok().filter(|read| *read > 0)?;
    }
    Some(printed)
}

/// The last line of a command's error output.
pub(crate) fn complaint(output: &Output) -> String {
    let stderr = String::from_utf8_lossy(&output.stderr);
    if stderr.trim().is_empty() { "no message" } else { reason(&stderr) }.to_owned()
}
