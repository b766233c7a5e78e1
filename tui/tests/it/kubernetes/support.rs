//! Gives a test a namespace in the cluster of `xtask/kubernetes/cluster.sh`.
//!
//! Tests that run at the same time share one cluster, which stops shortly after the last of them.

use std::{
    env,
    fs::{self, File},
    io::Write as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
};

use serde_json::{Value, json};

use crate::support::world::{NAMESPACE, World, until};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../xtask/kubernetes/cluster.sh");

/// The keys of a group of pods. The image has busybox.
pub(crate) const POD: &str =
    "provider = \"k8s\"\nshape.image = \"localhost/bb:1\"\nboot.init = true";

/// One namespace. `KUBECONFIG` points to it, with the shipped role.
pub(crate) struct Cluster {
    pub(crate) namespace: String,
}

fn dir() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join("kubernetes")
}

fn script(verb: &str) -> Command {
    let mut command = Command::new(SCRIPT);
    command.arg(verb).arg(dir());
    command
}

fn output(command: &mut Command, input: &str) -> String {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let done = child.wait_with_output().unwrap();
    assert!(done.status.success(), "{command:?}: {}", String::from_utf8_lossy(&done.stderr));
    String::from_utf8(done.stdout).unwrap()
}

/// Runs the calling test again on the cluster's network, which reaches nothing else.
pub(crate) fn in_cluster(test: impl FnOnce(&Cluster)) {
    enter(File::lock_shared, test);
}

/// The same for a test that disturbs the whole cluster.
pub(crate) fn alone_in_cluster(test: impl FnOnce(&Cluster)) {
    enter(File::lock, test);
}

fn enter(take_turn: fn(&File) -> std::io::Result<()>, test: impl FnOnce(&Cluster)) {
    if let Ok(namespace) = env::var(NAMESPACE) {
        return test(&Cluster { namespace });
    }
    if !rustix::process::geteuid().is_root() {
        return crate::skip::because("a Kubernetes cluster needs root");
    }
    if !Command::new(SCRIPT).arg("installed").status().unwrap().success() {
        return crate::skip::missing("Kubernetes: run `xtask/kubernetes/cluster.sh install`");
    }
    fs::create_dir_all(dir()).unwrap();
    let [users, turn] = ["users", "turn"].map(|name| File::create(dir().join(name)).unwrap());
    users.lock_shared().unwrap();
    take_turn(&turn).unwrap();
    output(&mut script("up"), "");
    let namespace = format!("t{:.8}", uuid::Uuid::new_v4().simple().to_string());
    output(script("account").arg(&namespace), "");
    let kubeconfig = dir().join(format!("run/{namespace}.kubeconfig"));
    let mut again = script("run");
    again
        .arg("env")
        .arg(format!("KUBECONFIG={}", kubeconfig.display()))
        .arg(env::current_exe().unwrap());
    again.args(["--exact", thread::current().name().unwrap(), "--nocapture"]);
    again.env(NAMESPACE, &namespace).env("IMAGE", "localhost/bb:1");
    // A file, because a driver that the test leaves behind would keep a pipe open.
    let errors = tempfile::NamedTempFile::new().unwrap();
    let status = again.stderr(errors.reopen().unwrap()).status().unwrap();
    Cluster { namespace: namespace.clone() }
        .kubectl(&format!("delete --wait=false namespace {namespace}"));

    // A summary of the tests shows only the last panic, so that repeats the first one.
    let errors = String::from_utf8_lossy(&fs::read(errors.path()).unwrap()).into_owned();
    eprint!("{errors}");
    let cause = errors.split_once("panicked at ").map_or("", |(_, cause)| cause);
    assert!(status.success(), "the test failed inside the cluster: {cause:.2000}");
}

/// Writes a file with the provider `k8s`. `rest` starts with its options.
pub(crate) fn write(world: &World, rest: &str) {
    let uuid = world.uuid();
    world.write_raw(&format!(
        "run = \"it\"\nuuid = \"{uuid}\"\n[provider.k8s]\nkind = \"kubernetes\"\n{rest}"
    ));
}

pub(crate) fn world(rest: &str) -> World {
    let world = World::new("");
    write(&world, rest);
    world
}

/// Waits until the output of a command has `text`.
pub(crate) fn until_shown(world: &World, words: &[&str], text: &str) {
    let mut last = String::new();
    let waited = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        until(text, || {
            let done = world.run(words);
            last = done.out + &done.err;
            last.contains(text).then_some(())
        });
    }));
    assert!(waited.is_ok(), "{words:?} printed: {last}");
}

impl Cluster {
    fn admin(&self, words: &str) -> Command {
        let mut command = script("run");
        command.args(["kubectl", "-n", &self.namespace]).args(words.split(' '));
        command
    }

    /// Runs `kubectl` as the administrator.
    pub(crate) fn kubectl(&self, words: &str) -> String {
        self.feed(words, "")
    }

    pub(crate) fn succeeds(&self, words: &str) -> bool {
        self.admin(words).stdin(Stdio::null()).output().unwrap().status.success()
    }

    pub(crate) fn feed(&self, words: &str, input: &str) -> String {
        output(&mut self.admin(words), input)
    }

    /// The objects of `kinds` that Levelhead has created.
    pub(crate) fn objects(&self, kinds: &str) -> Vec<Value> {
        let list = self.kubectl(&format!("get {kinds} -l levelhead/run -o json"));
        serde_json::from_str::<Value>(&list).unwrap()["items"].as_array().unwrap().clone()
    }

    /// The pod of `slot`, or null.
    pub(crate) fn pod(&self, slot: &str) -> Value {
        let mut pods = self.objects("pods").into_iter();
        pods.find(|pod| pod["metadata"]["labels"]["levelhead/slot"] == slot).unwrap_or_default()
    }

    /// Provides the storage for one claim.
    pub(crate) fn add_disk(&self, claim: &str) {
        let name = format!("{}-{claim}", self.namespace);
        let path = format!("/var/lib/disks/{}", uuid::Uuid::new_v4());
        // Like a new disk in a cloud, it belongs to root.
        let pid = fs::read_to_string(dir().join("pid")).unwrap();
        let mut make = Command::new("nsenter");
        output(make.args(["-t", pid.trim(), "-m", "mkdir", "-p", "-m", "755", &path]), "");
        let disk = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": {
            "capacity": {"storage": "5Gi"},
            "accessModes": ["ReadWriteOnce"],
            "claimRef": {"namespace": self.namespace, "name": claim},
            "local": {"path": path},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [
                {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
            ]}},
        }});
        self.feed("create -f -", &disk.to_string());
    }

    pub(crate) fn until_empty(&self) {
        until("the namespace has nothing of the run", || {
            self.objects("pods,statefulsets,configmaps,secrets,services,ingresses,pvc")
                .is_empty()
                .then_some(())
        });
    }
}

/// Sends a signal to one of the cluster's programs. One that exits is started again.
pub(crate) fn signal(program: &str, signal: &str) {
    output(script("signal").args([program, signal]), "");
}

/// The response of a web server, or `None`.
pub(crate) fn fetch(address: &str) -> Option<String> {
    let done = Command::new("curl")
        .args(["-fsS", "-m", "20", &format!("http://{address}/")])
        .output()
        .unwrap();
    done.status.success().then(|| String::from_utf8_lossy(&done.stdout).trim().to_owned())
}
