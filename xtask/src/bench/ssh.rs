//! Measures `up` of 200 nodes on 20 sshd hosts, beside parallel `ssh` over shared connections.
//!
//! It needs root. Everything runs in new network and process namespaces, so it reaches nothing
//! else and leaves no process behind.

use std::{
    env,
    fmt::Write as _,
    fs,
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

use crate::shell::Shell;

/// Overrides the number of hosts.
const HOSTS: &str = "LEVELHEAD_BENCH_HOSTS";
/// Set inside the namespaces.
const ISOLATED: &str = "LEVELHEAD_BENCH_ISOLATED";
const NODES_PER_HOST: usize = 10;
/// Each figure is the median of this many runs. The programs take turns.
const ROUNDS: usize = 5;

/// Starts one sshd for each of `$HOSTS`, with a home directory of its own.
const START_HOSTS: &str = r#"
    ip link set lo up; mkdir -p /run/sshd
    for key in id key; do ssh-keygen -q -t ed25519 -N '' -f $key; done
    echo "* $(cat key.pub)" >known_hosts
    printf '%s\n' "IdentityFile $PWD/id" 'IdentitiesOnly yes' 'IdentityAgent none' \
        "UserKnownHostsFile $PWD/known_hosts" 'BatchMode yes' >ssh_config
    for host in $HOSTS; do
        mkdir "home-$host"
        /usr/sbin/sshd -f /dev/null -h "$PWD/key" -o ListenAddress="$host" -o PidFile=none \
            -o AuthorizedKeysFile="$PWD/id.pub" -o StrictModes=no -o UsePAM=no \
            -o PasswordAuthentication=no -o SetEnv=HOME="$PWD/home-$host"
        until ssh -n -F ssh_config "$host" true; do [ $((tries += 1)) -lt 50 ]; sleep 0.1; done
    done
"#;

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

/// Runs the benchmark on `binary`, or on a new release build.
pub(super) fn run(shell: &Shell, binary: Option<&Path>) -> Result<()> {
    let binary = shell.levelhead(binary, "release")?;
    if env::var_os(ISOLATED).is_some() {
        return compare(&binary);
    }
    let mut unshare = Command::new("unshare");
    unshare.args(["--net", "--pid", "--kill-child", "--mount-proc"]).env(ISOLATED, "1");
    // The shell stays as process 1, and reaps the orphans.
    unshare.args(["sh", "-c", "\"$@\"; exit", "sh"]).arg(env::current_exe()?);
    let status = unshare.args(["bench", "ssh", "--binary"]).arg(binary).status()?;
    ensure!(status.success(), "the benchmark failed; it needs root, `ip` and /usr/sbin/sshd");
    Ok(())
}

fn compare(binary: &Path) -> Result<()> {
    let count: u8 = env::var(HOSTS).map_or(Ok(20), |count| count.parse()).context(HOSTS)?;
    let hosts: Vec<_> = (1..=count).map(|host| format!("127.0.1.{host}")).collect();
    let (dir, nodes) = (tempfile::tempdir()?, hosts.len() * NODES_PER_HOST);
    let sh = |script: &str| -> Result<Duration> {
        let mut sh = Command::new("sh");
        sh.args(["-ec", script]).current_dir(dir.path()).env("HOSTS", hosts.join(" "));
        sh.env("NODES", NODES_PER_HOST.to_string()).env("LEVELHEAD", binary);
        let log = dir.path().join("log");
        sh.stdin(Stdio::null()).stdout(Stdio::null()).stderr(fs::File::create(&log)?);
        let began = Instant::now();
        ensure!(sh.status()?.success(), "{script}: {}", fs::read_to_string(log)?);
        Ok(began.elapsed())
    };
    sh(START_HOSTS)?;
    let mut cluster =
        format!("run = \"bench\"\n[provider.own]\nkind = \"ssh\"\nhosts = {hosts:?}\n");
    write!(
        cluster,
        "ssh_config = \"{}/ssh_config\"\n[group.web]\ncount = {nodes}\nprovider = \"own\"\n\
         boot.command = [\"sleep\", \"3600\"]\nboot.settle = \"0ms\"\n",
        dir.path().display()
    )?;
    fs::write(dir.path().join("cluster.toml"), cluster)?;
    let levelhead = |verb: &str| sh(&format!("\"$LEVELHEAD\" --state-dir state {verb} --yes"));
    let first = levelhead("up")?;
    let (mut ours, mut theirs) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        levelhead("down")?;
        sh(LOG_OUT)?;
        theirs.push(sh(PEER_UP)?);
        sh(PEER_DOWN)?;
        ours.push(levelhead("up")?);
    }
    levelhead("down")?;
    let [ours, theirs] = [ours, theirs].map(|mut times| {
        times.sort_unstable();
        times[ROUNDS / 2].as_secs_f64()
    });
    Shell::print("| Case | Levelhead, s | Parallel `ssh` | Ratio |\n|---|---|---|---|")?;
    Shell::print(&format!(
        "| {nodes} nodes on {count} hosts up | {ours:.2} | {theirs:.2} | {:.2} |\n\
         | The first time, with the uploads | {:.2} | | |",
        ours / theirs,
        first.as_secs_f64()
    ))
}
