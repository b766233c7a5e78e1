//! Puts the Levelhead binary on a host, at `ROOT/bin/DIGEST/levelhead`.
//!
//! A file gets that name only after it is complete and has run once, so its presence is enough.

use std::{
    path::PathBuf,
    process::{Output, Stdio},
};

use super::{
    binary::Binary,
    connection::Link,
    error::{LinkError, reason},
    options::resolve,
};

/// Levelhead's directory on a host, relative to the home directory.
const ROOT_DEFAULT: &str = ".levelhead";
/// The number of hex digits of a digest in a path.
const DIGITS: usize = 16;

/// Creates the directory `$1`. Prints the platform, the directory and the installed binaries, each
/// with a mark because the login shell may print too. A script is one line, for the sake of csh.
const SURVEY: &str = "umask 077; cd; mkdir -p -- \"$1\" && cd -- \"$1\" || exit 1; echo; \
    echo \"levelhead-platform $(uname -sm)\"; printf 'levelhead-root %s\\n' \"$PWD\"; \
    for f in bin/*/levelhead; do test -x \"$f\" && echo \"levelhead-has $f\"; done; exit 0";

/// Installs its input in the directory `$1`, if it has the size `$2` and the digest `$3`.
const UPLOAD: &str = "umask 022; mkdir -p \"$1\" && cd \"$1\" || exit 1; \
    find . -name 'part.*' -mmin +60 -exec rm -f {} + 2>/dev/null; \
    t=./part.$$; trap 'rm -f $t' EXIT; cat >$t && chmod 755 $t || exit 1; \
    test $(wc -c <$t) -eq $2 || exit 3; \
    if command -v sha256sum >/dev/null; then sha256sum <$t | grep -q $3 || exit 3; fi; \
    $t --version | grep -q '^levelhead ' || exit 4; sync $t 2>/dev/null; mv -f $t levelhead";

struct Survey {
    platform: String,
    root: String,
    binaries: Vec<String>,
}

impl Link {
    /// The absolute path of Levelhead's directory on the host.
    pub(crate) async fn root(&self) -> Result<String, LinkError> {
        match self.0.root.get() {
            Some(root) => Ok(root.clone()),
            None => Ok(self.survey().await?.root),
        }
    }

    /// Uploads the binary unless the host has it, and returns its absolute path there.
    ///
    /// The upload continues if the future is dropped, so a slow link gets there after some retries.
    pub(crate) async fn ensure_binary(&self) -> Result<String, LinkError> {
        let link = self.clone();
        let installed = tokio::spawn(async move { link.install().await }).await;
        installed.unwrap_or_else(|error| Err(LinkError::unreachable(error.to_string())))
    }

    async fn install(&self) -> Result<String, LinkError> {
        // Before the lock, so that callers share the failure of one login.
        self.connect(&self.0.commands).await?;
        let _installing = self.0.installing.lock().await;
        let Survey { platform, root, binaries } = self.survey().await?;
        let link = self.clone();
        let chosen = tokio::task::spawn_blocking(move || link.binary_for(&platform)).await;
        let binary = chosen.map_err(|error| LinkError::unreachable(error.to_string()))??;
        let dir = format!("bin/{}", binary.sha256.get(..DIGITS).unwrap_or_default());
        if !binaries.contains(&format!("{dir}/levelhead")) {
            self.upload(binary, &format!("{root}/{dir}")).await?;
        }
        Ok(format!("{root}/{dir}/levelhead"))
    }

    async fn survey(&self) -> Result<Survey, LinkError> {
        let dir = self.0.options.remote_dir.as_deref().unwrap_or(ROOT_DEFAULT);
        let dir = dir.strip_prefix("~/").unwrap_or(dir);
        let output = self.run(&["sh", "-c", SURVEY, "sh", dir], Stdio::null()).await?;
        let text = String::from_utf8_lossy(&output.stdout);
        let marked = |mark: &'static str| {
            text.lines().filter_map(move |line| line.strip_prefix(mark)).map(str::to_owned)
        };
        let found = marked("levelhead-platform ").zip(marked("levelhead-root ")).next();
        let Some((platform, root)) = found else {
            return Err(LinkError::unusable(format!(
                "cannot use the directory {dir} on {} ({}); the user needs a shell, and \
                 `remote_dir` must be writable",
                self.target(),
                complaint(&output)
            )));
        };
        self.0.root.get_or_init(|| root.clone());
        Ok(Survey { platform, root, binaries: marked("levelhead-has ").collect() })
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

    async fn upload(&self, binary: Binary, dir: &str) -> Result<(), LinkError> {
        // tidy: reads the output of the host's shell
        let (target, size) = (self.target(), binary.size.to_string());
        tracing::info!(host = %target, bytes = binary.size, "uploading the Levelhead binary");
        let argv = ["sh", "-c", UPLOAD, "sh", dir, &size, &binary.sha256];
        let output = self.run(&argv, binary.file.into()).await?;
        let why = complaint(&output);
        Err(match output.status.code() {
            Some(0) => return Ok(()),
            Some(3) => LinkError::unreachable(format!("the upload to {target} arrived damaged")),
            Some(4) if why.contains("Permission denied") => LinkError::unusable(format!(
                "{target} does not allow programs in {dir}; set `remote_dir` to a directory that \
                 is not mounted noexec"
            )),
            Some(4) => LinkError::unusable(format!(
                "the uploaded binary does not run as Levelhead on {target} ({why}); set the \
                 provider's `binary` to a static build"
            )),
            Some(_) | None => LinkError::unusable(format!(
                "cannot write {dir} on {target} ({why}); free some space, or set `remote_dir`"
            )),
        })
    }
}

/// The last line of a command's error output.
pub(crate) fn complaint(output: &Output) -> String {
    let stderr = String::from_utf8_lossy(&output.stderr);
    if stderr.trim().is_empty() { "no message" } else { reason(&stderr) }.to_owned()
}
