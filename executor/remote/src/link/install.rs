//! Puts the Levelhead binary on a host, at `ROOT/bin/DIGEST/levelhead`.
//!
//! A file gets that name only after it is complete, has run once and is synced, so its presence is
//! enough. On a host without `sync`, a power loss may leave it empty, and it is uploaded again.

use std::{
    fs::{self, File, TryLockError},
    io::Seek as _,
    path::PathBuf,
    process::{Output, Stdio},
    time::{Duration, Instant},
};

use executor_plugin::upload::{self, Progress};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    process::Child,
};

use super::{
    binary::Binary,
    connection::Link,
    error::{LinkError, LinkErrorKind, reason},
    files::short_name,
    options::resolve,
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
    for f in bin/*/levelhead; do test -x \"$f\" && test -s \"$f\" && \
    echo \"levelhead-has $f\"; done; exit 0";

/// Follows a survey whose shell waits for the path of a program to run.
const PROMPT: &str = "levelhead-waits";

/// The most output that is read before [`PROMPT`].
const SURVEY_MAX: u64 = 1 << 20;

/// Passes its input through the command `$4`. Installs the result in the directory `$1`, if it has
/// the size `$2` and the digest `$3`.
const UPLOAD: &str = "umask 022; mkdir -p \"$1\" && cd \"$1\" || exit 1; \
    find . -name 'part.*' -mmin +60 -exec rm -f {} + 2>/dev/null; \
    t=./part.$$; trap 'rm -f $t' EXIT; $4 >$t && chmod 755 $t || exit 1; \
    test $(wc -c <$t) -eq $2 || exit 3; \
    if command -v sha256sum >/dev/null; then sha256sum <$t | grep -q $3 || exit 3; fi; \
    $t --version | grep -q '^levelhead ' || exit 4; \
    sync $t 2>/dev/null || sync 2>/dev/null; mv -f $t levelhead";

struct Survey {
    platform: String,
    root: String,
    binaries: Vec<String>,
    has_gzip: bool,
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
        let installed = tokio::spawn(async move { link.install().await }).await;
        installed.unwrap_or_else(|error| Err(LinkError::unreachable(error.to_string())))
    }

    /// Starts the binary with `verb`. If the host has it, the survey and the program share one
    /// session, which saves an `ssh` process and a login shell.
    pub(crate) async fn start_binary(&self, verb: &str) -> Result<Child, LinkError> {
        let script = format!("({SURVEY}) && echo {PROMPT} && read -r p && exec \"$p\" \"$2\"");
        let mut child = self.spawn(&["sh", "-c", &script, "sh", self.remote_dir(), verb]).await?;
        if let Some(survey) = read_to_prompt(&mut child).await.and_then(|it| self.read_survey(&it))
        {
            let (_, dir) = self.choose_binary(survey.platform).await?;
            let program = format!("{dir}/levelhead");
            if survey.binaries.contains(&program)
                && let Some(stdin) = &mut child.stdin
                && stdin.write_all(format!("{}/{program}\n", survey.root).as_bytes()).await.is_ok()
            {
                return Ok(child);
            }
        }
        drop(child.stdin.take());
        self.outcome(child.wait_with_output().await)?;
        self.spawn(&[&self.ensure_binary().await?, verb]).await
    }

    /// The binary for `platform`, and its directory below the root.
    async fn choose_binary(&self, platform: String) -> Result<(Binary, String), LinkError> {
        let link = self.clone();
        let chosen = tokio::task::spawn_blocking(move || link.binary_for(&platform)).await;
        let binary = chosen.map_err(|error| LinkError::unreachable(error.to_string()))??;
        let dir = format!("bin/{}", binary.sha256.get(..DIGITS).unwrap_or_default());
        Ok((binary, dir))
    }

    async fn install(&self) -> Result<String, LinkError> {
        // Before the lock, so that callers share the failure of one login.
        self.connect(&self.0.commands).await?;
        let mut rejected = self.0.installing.lock().await;
        let Survey { platform, root, binaries, has_gzip } = self.survey().await?;
        let (binary, dir) = self.choose_binary(platform).await?;
        let program = format!("{dir}/levelhead");
        let installed = Ok(format!("{root}/{program}"));
        if binaries.contains(&program) {
            return installed;
        }
        let sha256 = binary.sha256.clone();
        let applies = |it: &&Rejected| it.sha256 == sha256 && it.at.elapsed() < REJECTION_LASTS;
        if let Some(Rejected { error, .. }) = rejected.as_ref().filter(applies) {
            return Err(error.clone());
        }
        let _turn = self.wait_for_other_uploads().await;
        if self.survey().await?.binaries.contains(&program) {
            return installed;
        }
        let uploaded = self.upload(binary, &format!("{root}/{dir}"), has_gzip).await;
        let lasting = uploaded.clone().err().filter(|it| it.kind == LinkErrorKind::Unusable);
        *rejected = lasting.map(|error| Rejected { sha256, at: Instant::now(), error });
        uploaded.and(installed)
    }

    /// Locks a file, so that a command and the driver do not both send the binary to this host.
    /// Without the lock an upload is still safe.
    async fn wait_for_other_uploads(&self) -> Option<File> {
        let name = format!("{}.upload", short_name(&self.target().to_string()));
        let file = executor_plugin::lock_file::open(&self.0.dir.join(name)).ok()?;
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
        Some(Survey { platform, root, binaries: marked("levelhead-has ").collect(), has_gzip })
    }

    /// The first of the configured binaries that fits `platform`, or else this program.
    fn binary_for(&self, platform: &str) -> Result<Binary, LinkError> {
        // tidy: reads the output of the host's shell
        let target = self.target();
        let Some(machine) = platform.strip_prefix("Linux ") else {
            return Err(LinkError::unusable(format!("{target} runs {platform}, and not Linux")));
        };
        let named = self.0.options.binaries.iter().map(|path| resolve(path, &self.0.base_dir));
        let mut others = Vec::new();
        for path in named.chain([PathBuf::from("/proc/self/exe")]) {
            let binary = Binary::open(&path, &self.0.dir).map_err(|error| {
                let path = path.display();
                LinkError::unusable(format!("cannot upload {path}: {error}; check `binary`"))
            })?;
            if binary.machine == machine {
                return Ok(binary);
            }
            others.push(binary.machine);
        }
        others.dedup();
        Err(LinkError::unusable(format!(
            "{target} is {machine}, but the Levelhead binary is for {}; set the provider's \
             `binary` to a static build for {machine}",
            others.join(" or ")
        )))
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

    async fn upload(&self, binary: Binary, dir: &str, has_gzip: bool) -> Result<(), LinkError> {
        // tidy: reads the output of the host's shell
        let (target, size, sha256) =
            (self.target(), binary.size.to_string(), binary.sha256.clone());
        let archive = self.0.dir.join(format!("{sha256}.gz"));
        let path = archive.clone();
        // If this machine has no room for the archive, the binary goes as it is.
        let chosen = tokio::task::spawn_blocking(move || {
            let compressed = has_gzip.then(|| binary.compressed(&path).ok()).flatten();
            compressed.map_or((binary.file, "cat"), |archive| (archive, "gzip -d"))
        });
        let (input, filter) = chosen.await.map_err(|it| LinkError::unreachable(it.to_string()))?;
        let output =
            self.send(&["sh", "-c", UPLOAD, "sh", dir, &size, &sha256, filter], input).await;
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
