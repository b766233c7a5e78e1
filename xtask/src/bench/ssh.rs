//! Measures `up` of 200 nodes on 20 sshd hosts, beside parallel `ssh` over shared connections, and
//! the deploy of a one-line change to 3 hosts, beside `rsync` and `ssh`. Its hosts also serve `peers`.
//!
//! It needs root. Everything runs in new network and process namespaces, so it reaches nothing
//! else and leaves no process behind.

use std::{
    env, fs,
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;

use super::peers;
use crate::{
    rig::{self, KEYS, START_HOSTS},
    shell::Shell,
};

/// Overrides the number of hosts.
const HOSTS: &str = "LEVELHEAD_BENCH_HOSTS";
const NODES_PER_HOST: usize = 10;
/// Each figure is the median of this many runs. The programs take turns.
pub(super) const ROUNDS: usize = 5;

/// Ends the connections that Levelhead keeps for a while, so that both programs have to log in.
const LOG_OUT: &str = r#"
    for socket in $(find state -type s -name '*.commands'); do
        ssh -F ssh_config -S "$socket" -O exit any || true
    done
"#;

/// Logs in to all hosts at once, and then starts all nodes of each host at once.
const PEER_UP: &str = r#"
    for host in $HOSTS; do (
        ssh -F ssh_config -S "$host" -MNf "$host"
        for _ in $(seq "$NODES"); do
            ssh -n -F ssh_config -S "$host" "$host" 'setsid sleep 3600 </dev/null >/dev/null 2>&1 & echo $!' >>pids &
        done; wait
    ) & done; wait
"#;

const PEER_DOWN: &str = r#"
    [ "$(wc -l <pids)" -eq $(($(echo "$HOSTS" | wc -w) * NODES)) ]
    xargs kill <pids; rm pids
    for host in $HOSTS; do ssh -F ssh_config -S "$host" -O exit "$host"; done
"#;

/// Writes an application of 1,000 files and 5 MB, which installs Django and enough else to make 100 MB.
/// Its nodes note the time at which they start.
const WRITE_APP: &str = r#"
    TOOLS=${LEVELHEAD_TOOLS:-/var/tmp/levelhead-tools}
    for folder in $(seq 40); do
        mkdir -p "app/$folder"
        head -c 96000 /dev/urandom | base64 | split -b 5200 - "app/$folder/"
    done
    echo django >app/requirements.txt
    cat >app/install.sh <<END
"$TOOLS/bin/uv" venv -q --no-cache --python /usr/bin/python3
"$TOOLS/bin/uv" pip install -q --no-cache --no-index --find-links "$TOOLS/wheels" -r requirements.txt
head -c \$((100000000 - \$(du -sb .venv | cut -f 1))) /dev/urandom | split -b 100000 -a 3 - .venv/library-
END
    echo "date +%s%N >>$PWD/started; exec sleep 3600" >app/start.sh
    for host in $HOSTS; do ssh -F ssh_config -S "$host" -MNf "$host"; done
"#;

/// The keys of the group that runs that application.
const APP_GROUP: &str = "boot.source = 'app'\nboot.command = ['sh', 'start.sh']\n\
    boot.install = { command = 'sh install.sh', inputs = ['install.sh', 'requirements.txt'], creates = '.venv' }\n\
    policy.update.observation = '0s'\n";

/// Fills the install up to 20,000 files, and gives the application a Django project with assets.
const ADD_SETUP: &str = r#"
    sed -i '$d' app/install.sh
    cat >>app/install.sh <<'END'
until [ "$(find .venv -type f | wc -l)" -ge 20000 ]; do
    mkdir .venv/library-$((n += 1))
    head -c 2500000 /dev/urandom | split -b 10000 - .venv/library-$n/
done
END
    echo 'INSTALLED_APPS = ["django.contrib." + name for name in "admin auth contenttypes staticfiles".split()]
STATIC_URL, STATIC_ROOT = "/static/", "static"' >app/settings.py
    echo '.venv/bin/python -m django collectstatic --settings settings --noinput' >app/setup.sh
    for host in $HOSTS; do cp -r app "home-$host/app"; (cd "home-$host/app"; sh install.sh); done
"#;

/// Like [`PEER_DEPLOY`] for one host, with the setup before the restart.
const PEER_SETUP: &str = r#"
    rsync -az --delete --exclude /.venv --exclude /static -e "ssh -F ssh_config -S $HOSTS" \
        app/ "$HOSTS:$PWD/home-$HOSTS/app/"
    ssh -n -F ssh_config -S "$HOSTS" "$HOSTS" \
        'cd ~/app && sh setup.sh && { kill $(cat ../pid); setsid sh start.sh </dev/null >/dev/null 2>&1 & echo $! >../pid; }'
"#;

const CHANGE_APP: &str = ": >started; date +%s%N | tee began >>app/1/aa";

/// Copies the changes to all hosts at once, and restarts the process of each.
const PEER_DEPLOY: &str = r#"
    for host in $HOSTS; do (
        rsync -az --delete -e "ssh -F ssh_config -S $host" app/ "$host:$PWD/home-$host/app/"
        ssh -n -F ssh_config -S "$host" "$host" \
            'cd ~/app; kill $(cat ../pid); setsid sh start.sh </dev/null >/dev/null 2>&1 & echo $! >../pid'
    ) & done; wait
"#;

/// Waits for the new nodes, and notes the nanoseconds until the first of them started.
const TIME_DEPLOY: &str = r#"
    until [ "$(wc -l <started)" -ge "$(echo "$HOSTS" | wc -w)" ]; do [ $((tries += 1)) -lt 100 ]; sleep 0.1; done
    echo $(($(sort -n started | head -n 1) - $(cat began))) >took
"#;

/// Runs the benchmark `name` on `binary`, or on a new release build.
pub(super) fn run(shell: &Shell, name: &str, binary: Option<&Path>) -> Result<()> {
    let binary = shell.levelhead(binary, "release")?;
    if rig::is_isolated() {
        return match name {
            "deploy" => compare_deploys(&binary),
            "setup" => compare_setups(&binary),
            "outputs" => super::outputs::fetch(&binary),
            "inputs" => super::outputs::send(&binary),
            "restore" => super::volume_restore::compare(&binary),
            "move" => super::volume_move::compare(&binary),
            "peers" => peers::compare(shell, &binary),
            _ => compare_starts(&binary),
        };
    }
    let status = rig::isolated()?.args(["bench", name, "--binary"]).arg(binary).status()?;
    ensure!(status.success(), "the benchmark failed; it needs root, `ip` and /usr/sbin/sshd");
    Ok(())
}

/// The hosts, and a folder with their files and the cluster file.
pub(super) struct Rig<'a> {
    pub(super) dir: TempDir,
    hosts: Vec<String>,
    binary: &'a Path,
}

impl<'a> Rig<'a> {
    /// Starts `count` hosts, and declares a group with the keys `group` on them.
    fn start(binary: &'a Path, count: u8, group: &str) -> Result<Self> {
        let hosts = (1..=count).map(|host| format!("127.0.1.{host}")).collect();
        Self::start_at(binary, hosts, "", group)
    }

    /// The same at the addresses `hosts`, which the script `network` provides.
    pub(super) fn start_at(
        binary: &'a Path,
        hosts: Vec<String>,
        network: &str,
        group: &str,
    ) -> Result<Self> {
        let dir = tempfile::tempdir()?;
        let cluster = format!(
            "run = \"bench\"\n[provider.own]\nkind = \"ssh\"\nhosts = {hosts:?}\n\
             ssh_config = \"{}/ssh_config\"\n[group.web]\nprovider = \"own\"\n\
             boot.settle = \"0ms\"\n{group}",
            dir.path().display()
        );
        fs::write(dir.path().join("cluster.toml"), cluster)?;
        let rig = Self { dir, hosts, binary };
        rig.sh(&format!("{network}\n{KEYS}{START_HOSTS}"))?;
        Ok(rig)
    }

    pub(super) fn sh(&self, script: &str) -> Result<Duration> {
        let mut sh = Command::new("sh");
        sh.args(["-ec", script]).current_dir(self.dir.path()).env("HOSTS", self.hosts.join(" "));
        sh.env("NODES", NODES_PER_HOST.to_string()).env("LEVELHEAD", self.binary);
        let log = self.dir.path().join("log");
        sh.stdin(Stdio::null()).stdout(Stdio::null()).stderr(fs::File::create(&log)?);
        let began = Instant::now();
        ensure!(sh.status()?.success(), "{script}: {}", fs::read_to_string(log)?);
        Ok(began.elapsed())
    }

    /// The disk that the run uses on the first host, without the binary.
    fn megabytes_on_host(&self) -> Result<f64> {
        self.sh(&format!(
            "sleep 1; du -sB 1 home-{}/.levelhead/runs | cut -f 1 >used",
            self.hosts[0]
        ))?;
        Ok(fs::read_to_string(self.dir.path().join("used"))?.trim().parse::<f64>()? / 1e6)
    }

    fn time_deploy(&self, deploy: &str) -> Result<Duration> {
        self.sh(&format!("{CHANGE_APP}\n{deploy}\n{TIME_DEPLOY}"))?;
        Ok(Duration::from_nanos(fs::read_to_string(self.dir.path().join("took"))?.trim().parse()?))
    }
}

pub(super) fn levelhead(verb: &str) -> String {
    format!("\"$LEVELHEAD\" --state-dir state {verb} --yes")
}

/// The median of `ROUNDS` times, in seconds.
pub(super) fn median(mut times: Vec<Duration>) -> f64 {
    times.sort_unstable();
    times[ROUNDS / 2].as_secs_f64()
}

fn compare_starts(binary: &Path) -> Result<()> {
    let count: u8 = env::var(HOSTS).map_or(Ok(20), |count| count.parse()).context(HOSTS)?;
    let nodes = usize::from(count) * NODES_PER_HOST;
    let group = format!("count = {nodes}\nboot.command = ['sleep', '3600']\n");
    let rig = Rig::start(binary, count, &group)?;
    let first = rig.sh(&levelhead("up --once"))?;
    let (mut ours, mut theirs) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        rig.sh(&levelhead("down"))?;
        rig.sh(LOG_OUT)?;
        theirs.push(rig.sh(PEER_UP)?);
        rig.sh(PEER_DOWN)?;
        ours.push(rig.sh(&levelhead("up --once"))?);
    }
    rig.sh(&levelhead("down"))?;
    let [ours, theirs] = [ours, theirs].map(median);
    Shell::print("| Case | Levelhead, s | Parallel `ssh` | Ratio |\n|---|---|---|---|")?;
    Shell::print(&format!(
        "| {nodes} nodes on {count} hosts up | {ours:.2} | {theirs:.2} | {:.2} |\n\
         | The first time, with the uploads | {:.2} | | |",
        ours / theirs,
        first.as_secs_f64()
    ))
}

/// Both programs use connections that are open already.
fn compare_deploys(binary: &Path) -> Result<()> {
    let group = format!("{APP_GROUP}count = 3\n");
    let (rig, up) = (Rig::start(binary, 3, &group)?, levelhead("up -d"));
    rig.sh(WRITE_APP)?;
    rig.time_deploy(&up).context("the install needs `xtask/tools.sh install`")?;
    let first = rig.megabytes_on_host()?;
    rig.time_deploy(PEER_DEPLOY).context("the peer needs `rsync`")?;
    let early = deploy_row(&rig, "The first deploys", &up, PEER_DEPLOY)?;
    Shell::print("| Deploys | MB on a host | Ratio to the first |\n|---|---|---|")?;
    for deploy in ROUNDS + 2..=100 {
        rig.time_deploy(&up)?;
        if deploy % 25 == 0 {
            let used = rig.megabytes_on_host()?;
            Shell::print(&format!("| {deploy} | {used:.1} | {:.2} |", used / first))?;
        }
    }
    let late = deploy_row(&rig, "After 100 deploys", &up, PEER_DEPLOY)?;
    rig.sh(&levelhead("down"))?;
    Shell::print("| Case | Levelhead, s | `rsync` and `ssh` | Ratio |\n|---|---|---|---|")?;
    Shell::print(&format!("{early}\n{late}"))
}

/// One host, because the setups of several would compete for the cores.
fn compare_setups(binary: &Path) -> Result<()> {
    let group = format!("{APP_GROUP}boot.setup = 'sh setup.sh'\n");
    let rig = Rig::start(binary, 1, &group)?;
    let up = levelhead("up -d");
    rig.sh(&format!("{WRITE_APP}{ADD_SETUP}"))
        .context("the install needs `xtask/tools.sh install`")?;
    rig.time_deploy(&up)?;
    rig.time_deploy(PEER_SETUP).context("the peer needs `rsync`")?;

    let row = deploy_row(&rig, "A deploy with a setup", &up, PEER_SETUP)?;
    rig.sh(&levelhead("down"))?;
    Shell::print("| Case | Levelhead, s | `rsync` and `ssh` | Ratio |\n|---|---|---|---|")?;
    Shell::print(&row)
}

fn deploy_row(rig: &Rig<'_>, case: &str, up: &str, peer: &str) -> Result<String> {
    let mut ours = Vec::new();
    let mut theirs = Vec::new();
    for _ in 0..ROUNDS {
        theirs.push(rig.time_deploy(peer)?);
        ours.push(rig.time_deploy(up)?);
    }
    let [ours, theirs] = [ours, theirs].map(median);
    Ok(format!("| {case} | {ours:.3} | {theirs:.3} | {:.2} |", ours / theirs))
}
