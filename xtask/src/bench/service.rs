//! Measures a service beside `HAProxy` in TCP mode, with wrk as the client and two nginx nodes.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    path::Path,
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

use crate::shell::{Cmd, Shell};

/// Each figure is the median of this many runs. The targets take turns.
pub(super) const ROUNDS: usize = 3;
/// The arguments of one run of wrk.
const WRK: &str = "wrk --threads 1 --connections 64 --duration 5s --latency";

/// Each node writes its own config for nginx, and its port for `HAProxy`'s.
const CLUSTER: &str = r#"run = "bench"
[group.web]
count = 2
boot.command = ["sh", "-c", "echo {port} > {slot}.port; sed s/PORT/{port}/ nginx.in > {slot}.conf; exec nginx -p . -e stderr -c {slot}.conf"]
policy.probes.readiness = { http = "/", interval = "1s" }
[service.web]
"#;

const NGINX: &str = "daemon off; master_process off; pid PORT.pid; events {}
http {
  access_log off; keepalive_requests 100000000;
  client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp;
  uwsgi_temp_path tmp; scgi_temp_path tmp;
  server { listen 127.0.0.1:PORT backlog=4096; return 200 'hello'; }
}
";

/// The nodes, and the peers in front of them. Dropping it stops them all.
pub(super) struct Setup {
    levelhead: Cmd,
    pub(super) shell: Shell,
    peers: Vec<Child>,
}

impl Setup {
    /// Starts the run in `dir`, which is also its home directory. `more` continues `[service.web]`.
    pub(super) fn up(binary: &Path, dir: &Path, more: &str) -> Result<Self> {
        fs::write(dir.join("cluster.toml"), format!("{CLUSTER}{more}"))?;
        fs::write(dir.join("nginx.in"), NGINX)?;
        let levelhead = Cmd::new("").args([binary.display()]).args(["--state-dir", "state"]);
        let levelhead = levelhead.env("HOME", dir.display());
        let setup = Self { levelhead, shell: Shell::at(dir), peers: Vec::new() };
        setup.shell.read(&setup.levelhead.clone().args(["up", "--once", "--yes"]))?;
        Ok(setup)
    }

    /// The addresses of the two nodes.
    pub(super) fn nodes(&self) -> Result<[String; 2]> {
        let address = |slot: &str| {
            let port = fs::read_to_string(self.shell.root().join(format!("{slot}.port")));
            port.map(|port| format!("127.0.0.1:{}", port.trim()))
        };
        Ok([address("web-0")?, address("web-1")?])
    }

    /// Starts `program`, and waits until it listens on `address`.
    pub(super) fn start(
        &mut self,
        program: &str,
        args: &[&str],
        address: SocketAddr,
    ) -> Result<()> {
        let (mut command, dir) = (Command::new(program), self.shell.root());
        command.args(args).current_dir(dir).stdin(Stdio::null());
        command.envs(["HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME"].map(|name| (name, dir)));
        self.peers.push(command.spawn().with_context(|| format!("could not start {program}"))?);
        let deadline = Instant::now() + Duration::from_secs(10);
        while TcpStream::connect(address).is_err() {
            ensure!(Instant::now() < deadline, "{program} does not listen on {address}");
            thread::sleep(Duration::from_millis(20));
        }
        Ok(())
    }

    /// Starts `HAProxy` in front of the nodes. `listen` has the lines that differ between modes.
    pub(super) fn start_haproxy(&mut self, listen: &str, address: SocketAddr) -> Result<()> {
        let [a, b] = self.nodes()?;
        let config = format!(
            "global\n maxconn 400\nlisten web\n {listen}\n balance roundrobin\n \
             timeout connect 2s\n timeout client 1m\n timeout server 1m\n \
             server a {a}\n server b {b}\n"
        );
        fs::write(self.shell.root().join("haproxy.cfg"), config)?;
        self.start("haproxy", &["-db", "-f", "haproxy.cfg"], address)
    }
}

impl Drop for Setup {
    fn drop(&mut self) {
        for peer in &mut self.peers {
            drop(peer.kill().and_then(|()| peer.wait()));
        }
        drop(self.shell.read(&self.levelhead.clone().args(["down", "--yes"])));
    }
}

/// Distinct loopback addresses that nothing listens on.
pub(super) fn free_addresses<const N: usize>() -> Result<[SocketAddr; N]> {
    let (mut addresses, mut held) = ([SocketAddr::from((Ipv4Addr::LOCALHOST, 0)); N], Vec::new());
    for address in &mut addresses {
        let listener = TcpListener::bind(*address)?;
        *address = listener.local_addr()?;
        held.push(listener);
    }
    Ok(addresses)
}

/// Runs the benchmark on `binary`, or on a new release build.
pub(super) fn run(shell: &Shell, binary: Option<&Path>) -> Result<()> {
    for tool in ["wrk", "haproxy", "nginx"] {
        shell.require(tool)?;
    }
    let binary = shell.levelhead(binary, "release")?;
    let dir = tempfile::tempdir()?;
    let mut setup = Setup::up(&binary, dir.path(), "")?;
    let service = setup.shell.read(&setup.levelhead.clone().args(["port", "web"]))?;
    let [haproxy] = free_addresses()?;
    setup.start_haproxy(&format!("mode tcp\n bind {haproxy}"), haproxy)?;
    Shell::print(
        "| Connections | Levelhead, requests/s | HAProxy | Ratio | Levelhead, p99 | HAProxy |",
    )?;
    Shell::print("|---|---|---|---|---|---|")?;
    for (case, header) in [("Kept alive", "keep-alive"), ("One per request", "close")] {
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            ours.push(measure(shell, &format!("http://{}/", service.trim()), header)?);
            theirs.push(measure(shell, &format!("http://{haproxy}/"), header)?);
        }
        let ((rate, p99), (peer_rate, peer_p99)) = (medians(&ours), medians(&theirs));
        let ratio = rate / peer_rate;
        Shell::print(&format!(
            "| {case} | {rate:.0} | {peer_rate:.0} | {ratio:.2} | {p99:.2} ms | {peer_p99:.2} ms |"
        ))?;
    }
    Ok(())
}

/// Returns the requests per second, and the 99th percentile of the latency in milliseconds.
pub(super) fn measure(shell: &Shell, url: &str, connection: &str) -> Result<(f64, f64)> {
    let target = ["--header".to_owned(), format!("Connection: {connection}"), url.to_owned()];
    let report = shell.read(&Cmd::new(WRK).args(target))?;
    let has_errors = report.contains("Socket errors") || report.contains("Non-2xx");
    ensure!(!has_errors, "requests to {url} failed:\n{report}");
    parse(&report).with_context(|| format!("could not read the report of wrk:\n{report}"))
}

fn parse(report: &str) -> Option<(f64, f64)> {
    let value = |name| report.lines().find_map(|line| Some(line.trim().strip_prefix(name)?.trim()));
    let p99 = value("99%")?;
    let units = [("us", 0.001), ("ms", 1.0), ("s", 1_000.0)];
    let in_unit = |(unit, ms): (&str, f64)| Some(p99.strip_suffix(unit)?.parse::<f64>().ok()? * ms);
    Some((value("Requests/sec:")?.parse().ok()?, units.into_iter().find_map(in_unit)?))
}

fn medians(runs: &[(f64, f64)]) -> (f64, f64) {
    let median = |mut values: Vec<f64>| {
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    };
    let (rates, latencies) = runs.iter().copied().unzip();
    (median(rates), median(latencies))
}
