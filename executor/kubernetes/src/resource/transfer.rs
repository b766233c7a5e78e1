//! Copies the content of a claim, with `tar` in a Pod that mounts it.

use std::{
    io::{self, BufWriter, Cursor, Read, Write},
    path::Path,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use executor_plugin::{ExecInput, ExecIo, ExecOutput};
use executor_volume::{
    FileProperty,
    archive::{
        item::{Attributes, Item, Sink, Source},
        tar_stream::read_tar,
    },
    losses::Losses,
};
use reconciler_model::{effect::ExitStatus, id::ResourceName};
use serde::Deserialize as _;
use serde_json::Value;
use tokio::{runtime::Handle, sync::mpsc};

use super::{
    copy_pod::{self, ROLE, ROOT},
    volume::wait,
};
use crate::{
    access::exec::{self, Command},
    api::{
        client::{CLAIMS, PODS},
        error::ApiError,
        objects::{Meta, Object, Pod},
    },
    context::Cluster,
    names,
    pod::state::Run,
};

const POLL: Duration = Duration::from_millis(250);
const PIECE: usize = 64 * 1024;
/// The options with which GNU tar keeps extended attributes, and so ACLs and capabilities.
const GNU_OPTIONS: &str = "--numeric-owner --xattrs --xattrs-include='*'";

/// A Pod that mounts a claim.
pub(super) struct User {
    pub(super) metadata: Meta,
    pub(super) writes: bool,
    pub(super) may_run: bool,
    node: String,
}

/// All Pods of the namespace that mount `claim`, except for a transfer.
pub(super) fn users(cluster: &Cluster, claim: &str) -> io::Result<Vec<User>> {
    let selector = format!("{}!={ROLE}", names::ROLE);
    let (pods, _) = wait(cluster.api.list::<Value>(PODS, &selector))?;
    let user = |pod: &Value| {
        let all = |list: &Value| list.as_array().cloned().unwrap_or_default();
        let mut volumes = all(&pod["spec"]["volumes"]).into_iter();
        let volume = volumes.find(|it| it["persistentVolumeClaim"]["claimName"] == claim)?;
        let mut mounts =
            all(&pod["spec"]["containers"]).into_iter().flat_map(|it| all(&it["volumeMounts"]));
        let writes = mounts.any(|it| it["name"] == volume["name"] && it["readOnly"] != true);
        let Pod { metadata, spec, status, .. } = Pod::deserialize(pod).ok()?;
        let may_run = !matches!(status.phase.as_str(), "Succeeded" | "Failed");
        Some(User { metadata, writes, may_run, node: spec.node_name })
    };
    Ok(pods.iter().filter_map(user).collect())
}

/// Removes the Pod, also that of a command that was killed.
pub(super) fn clean_up(cluster: &Cluster, claim: &str) -> io::Result<()> {
    let begun = Instant::now();
    while let Some(pod) = wait(cluster.api.get::<Pod>(PODS, &copy_pod::name(claim)))? {
        if pod.metadata.labels.role != ROLE || begun.elapsed() > cluster.options.schedule_timeout {
            return Err(io::Error::other(format!(
                "pod {} is in the way; delete it",
                pod.metadata.name
            )));
        }
        wait(cluster.api.delete(PODS, &pod.metadata, Some(1)))?;
        #[expect(clippy::disallowed_methods, reason = "a transfer has its own thread")]
        thread::sleep(POLL);
    }
    Ok(())
}

/// A Pod with one claim. It is removed when this is dropped.
pub(super) struct Transfer<'a> {
    cluster: &'a Arc<Cluster>,
    claim: String,
    is_root: bool,
    /// See [`copy_pod::owner`].
    owner: Option<(u32, u32)>,
}

impl<'a> Transfer<'a> {
    pub(super) fn open(
        cluster: &'a Arc<Cluster>,
        volume: &ResourceName,
        claim: String,
    ) -> io::Result<Self> {
        clean_up(cluster, &claim)?;
        let object: Object =
            wait(cluster.api.read(&cluster.api.path(&format!("{CLAIMS}/{claim}"))))?;
        // Most claims can be mounted on one node only.
        let node = users(cluster, &claim)?.into_iter().find(|it| it.may_run).map(|it| it.node);
        let forms = copy_pod::forms(cluster, volume, &object.metadata, node.as_deref());
        let (name, options) = (copy_pod::name(&claim), &cluster.options);
        let owner = copy_pod::owner(cluster, volume);
        let mut transfer = Self { cluster, claim, is_root: true, owner };
        let begun = Instant::now();
        let mut pod = transfer.create(&forms)?;
        while pod.run(names::NODE) != Run::Running {
            let blocked = pod.blocked(names::NODE).is_some_and(|(_, is_hopeless)| is_hopeless);
            if blocked || begun.elapsed() > options.schedule_timeout {
                let why = pod.trouble().unwrap_or_else(|| "it timed out".to_owned());
                let hint = "the option `copy_image` must name an image with `sh`, `find` and `tar`";
                return Err(io::Error::other(format!("pod {name} did not start: {why}; {hint}")));
            }
            #[expect(clippy::disallowed_methods, reason = "a transfer has its own thread")]
            thread::sleep(POLL);
            pod = wait(cluster.pod(&pod.metadata))?
                .ok_or_else(|| io::Error::other("the pod was deleted"))?;
        }
        Handle::current().block_on(Box::pin(super::claims::mark_used(
            cluster,
            &transfer.claim,
            None,
        )));
        Ok(transfer)
    }

    /// Creates the first of `forms` that the namespace admits.
    fn create(&mut self, forms: &[Value]) -> io::Result<Pod> {
        let mut refusal = String::new();
        for form in forms {
            self.is_root = copy_pod::is_root(form);
            match Handle::current()
                .block_on(Box::pin(super::claims::create_pod(self.cluster, form)))
            {
                Err(ApiError::Refused { code: 400 | 403 | 422, message }) => refusal = message,
                created => return created.map_err(io::Error::other),
            }
        }
        if self.is_root {
            refusal.push_str(
                "; if it may not run as root, set `boot.user` in a group that mounts the volume",
            );
        }
        Err(io::Error::other(refusal))
    }

    /// Only GNU tar keeps holes and extended attributes.
    fn has_gnu_tar(&self) -> io::Result<bool> {
        // tidy: reads the output of tar
        let mut version = Vec::new();
        self.run("tar --version 2>&1; true", |_, output| {
            output.read_to_end(&mut version).map(drop)
        })?;
        Ok(version.starts_with(b"tar (GNU tar)"))
    }

    pub(super) fn download(&self, sink: Sink<'_>, losses: &mut Losses) -> io::Result<()> {
        let script = if self.has_gnu_tar()? {
            // It exits with 1 if a file changed while it was read.
            format!("tar -c -f - --format=posix --sparse {GNU_OPTIONS} -C / {ROOT} || [ $? = 1 ]")
        } else {
            use FileProperty::{Acls, Capabilities, ExtendedAttributes, Holes};
            losses.hide(&[Holes, ExtendedAttributes, Acls, Capabilities]);
            format!("tar -c -f - -C / {ROOT}")
        };
        self.run(&script, |_, output| {
            read_tar(
                output,
                &mut |item, data| sink(&item.below(Path::new(ROOT))?, data),
                |device| {
                    losses.add(
                        FileProperty::SpecialFiles,
                        device.strip_prefix(ROOT).unwrap_or(device),
                    );
                    Ok(())
                },
            )
        })
    }

    pub(super) fn replace(&self, content: Source<'_>) -> io::Result<()> {
        let is_gnu = self.has_gnu_tar()?;
        let options = if is_gnu { GNU_OPTIONS } else { "" };
        // Any other user than root cannot empty a read-only folder, and applies its umask.
        let (unlock, exact) = if self.is_root {
            (String::new(), "")
        } else {
            (format!("chmod -R u+w /{ROOT} 2>/dev/null;"), "-p")
        };
        // Its messages are held back, because nothing reads them while it is being fed.
        let script = format!(
            "{unlock} errors=$(find /{ROOT} -mindepth 1 -maxdepth 1 -exec rm -rf {{}} + 2>&1 && tar -x {exact} -f - {options} -C / 2>&1) || {{ echo \"$errors\" >&2; exit 1; }}"
        );
        self.run(&script, |input, _| {
            let mut tar = tar::Builder::new(BufWriter::with_capacity(PIECE, input));
            content(&mut |item, data| {
                // The volume's own folder belongs to root.
                if !self.is_root && item.path.as_os_str().is_empty() {
                    return Ok(());
                }
                if is_gnu {
                    return item.append(&mut tar, Path::new(ROOT), data);
                }
                let plain = Item { attributes: Attributes::new(), ..item.clone() };
                plain.append_filled(&mut tar, Path::new(ROOT), data)
            })?;
            tar.into_inner()?.flush()
        })?;
        self.keep_modes()
    }

    /// The kubelet opens every file to `fsGroup`, unless the volume's own folder is open to it.
    /// Files that the nodes' user owns need none of that, and a database may refuse it.
    fn keep_modes(&self) -> io::Result<()> {
        let Some((user, group)) = self.owner.filter(|_| self.is_root) else { return Ok(()) };
        let script = format!(
            "[ -z \"$(find /{ROOT} -maxdepth 0 -user {user})\" ] || \
             {{ chgrp {group} /{ROOT} && chmod ug+rwx,g+s /{ROOT}; }}"
        );
        self.run(&script, |_, _| Ok(()))
    }

    /// Runs `script`, and gives its input and output to `work`.
    fn run(
        &self,
        script: &str,
        work: impl FnOnce(Input, &mut Output) -> io::Result<()>,
    ) -> io::Result<()> {
        let (io, input, pieces) = ExecIo::channels();
        let (cluster, pod) = (Arc::clone(self.cluster), copy_pod::name(&self.claim));
        let argv = ["sh", "-c", script].map(str::to_owned);
        let task = Handle::current().spawn(async move {
            let grace = Duration::ZERO;
            let command = Command { pod: &pod, argv: &argv, env: &[], terminal: None, grace };
            exec::run(&cluster, &command, io).await
        });
        let mut output = Output { pieces, piece: Cursor::default(), errors: Vec::new() };
        let worked = work(Input(input), &mut output);
        if worked.as_ref().is_err_and(|it| it.kind() != io::ErrorKind::BrokenPipe) {
            output.pieces.close();
        }
        io::copy(&mut output, &mut io::sink())?;
        match Handle::current().block_on(task)?.map_err(io::Error::other)? {
            ExitStatus::Code(0) | ExitStatus::Unknown => worked,
            ExitStatus::Code(_) | ExitStatus::Signal(_) => {
                let why = String::from_utf8_lossy(&output.errors);
                let why = if why.trim().is_empty() {
                    "it was killed, as by an eviction"
                } else {
                    why.trim()
                };
                Err(io::Error::other(format!("`tar` failed in the pod: {why:.500}")))
            }
        }
    }
}

impl Drop for Transfer<'_> {
    fn drop(&mut self) {
        if let Err(error) = clean_up(self.cluster, &self.claim) {
            tracing::warn!(pod = copy_pod::name(&self.claim), %error, "cannot remove a pod");
        }
    }
}

struct Input(mpsc::Sender<ExecInput>);

impl Write for Input {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(ExecInput::Stdin(bytes.to_vec()));
        sent.map(|()| bytes.len()).map_err(|_closed| io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct Output {
    pieces: mpsc::Receiver<ExecOutput>,
    piece: Cursor<Vec<u8>>,
    errors: Vec<u8>,
}

impl Read for Output {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.piece.read(buffer)?;
            if count > 0 || buffer.is_empty() {
                return Ok(count);
            }
            match self.pieces.blocking_recv() {
                Some(ExecOutput::Stdout(bytes)) => self.piece = Cursor::new(bytes),
                Some(ExecOutput::Stderr(bytes)) if self.errors.len() < PIECE => {
                    self.errors.extend(bytes);
                }
                Some(ExecOutput::Stderr(_)) => {}
                None => return Ok(0),
            }
        }
    }
}
