//! Measures a service beside `HAProxy` in TCP mode, with wrk as the client and two nginx nodes.

use std::{
    fs,
    net::{TcpListener, TcpStream},
    path::Path,
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

use crate::shell::{Cmd, Shell};

/// Each figure is the median of this many runs. The targets take turns.
const ROUNDS: usize = 3;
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

/// The processes of the benchmark. Dropping it stops them.
struct Setup {
    levelhead: Cmd,
    shell: Shell,
    haproxy: Option<Child>,
}

impl Drop for Setup {
    fn drop(&mut self) {
        if let Some(haproxy) = &mut self.haproxy {
            drop(haproxy.kill().and_then(|()| haproxy.wait()));
        }
        drop(self.shell.read(&self.levelhead.clone().args(["down", "--yes"])));
    }
}

/// Runs the benchmark on `binary`, or on a new release build.
pub(super) fn run(shell: &Shell, binary: Option<&Path>) -> Result<()> {
    for tool in ["wrk", "haproxy", "nginx"] {
        shell.require(tool)?;
    }
    let binary = shell.levelhead(binary, "release")?;
    let dir = tempfile::tempdir()?;
    fs::write(dir.path().join("cluster.toml"), CLUSTER)?;
    fs::write(dir.path().join("nginx.in"), NGINX)?;
    let levelhead = Cmd::new("").args([binary.display()]).args(["--state-dir", "state"]);
    let mut setup = Setup { levelhead, shell: Shell::at(dir.path()), haproxy: None };
    setup.shell.read(&setup.levelhead.clone().args(["up", "--yes"]))?;
    let service = setup.shell.read(&setup.levelhead.clone().args(["port", "web"]))?;
    let haproxy = start_haproxy(&mut setup)?;
    Shell::print(
        "| Connections | Levelhead, requests/s | HAProxy | Ratio | Levelhead, p99 | HAProxy |",
    )?;
    Shell::print("|---|---|---|---|---|---|")?;
    for (case, header) in [("Kept alive", "keep-alive"), ("One per request", "close")] {
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            ours.push(measure(shell, service.trim(), header)?);
            theirs.push(measure(shell, &haproxy, header)?);
        }
        let ((rate, p99), (peer_rate, peer_p99)) = (medians(&ours), medians(&theirs));
        let ratio = rate / peer_rate;
        Shell::print(&format!(
            "| {case} | {rate:.0} | {peer_rate:.0} | {ratio:.2} | {p99:.2} ms | {peer_p99:.2} ms |"
        ))?;
    }
    Ok(())
}

/// Starts `HAProxy` in front of the same nodes, and returns its address.
fn start_haproxy(setup: &mut Setup) -> Result<String> {
    let dir = setup.shell.root();
    let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
    let port = |slot: &str| fs::read_to_string(dir.join(format!("{slot}.port")));
    let config = format!(
        "global\n maxconn 400\nlisten web\n mode tcp\n bind {address}\n balance roundrobin\n \
         timeout connect 2s\n timeout client 1m\n timeout server 1m\n \
         server a 127.0.0.1:{} server b 127.0.0.1:{}",
        port("web-0")?,
        port("web-1")?
    );
    fs::write(dir.join("haproxy.cfg"), config)?;
    let mut command = Command::new("haproxy");
    command.args(["-db", "-f", "haproxy.cfg"]).current_dir(dir).stdin(Stdio::null());
    setup.haproxy = Some(command.spawn().context("could not start haproxy")?);
    let deadline = Instant::now() + Duration::from_secs(10);
    while TcpStream::connect(address).is_err() {
        ensure!(Instant::now() < deadline, "haproxy does not listen on {address}");
        thread::sleep(Duration::from_millis(20));
    }
    Ok(address.to_string())
}

/// Returns the requests per second, and the 99th percentile of the latency in milliseconds.
fn measure(shell: &Shell, address: &str, connection: &str) -> Result<(f64, f64)> {
    let target =
        ["--header".to_owned(), format!("Connection: {connection}"), format!("http://{address}/")];
    let report = shell.read(&Cmd::new(WRK).args(target))?;
    let has_errors = report.contains("Socket errors") || report.contains("Non-2xx");
    ensure!(!has_errors, "requests to {address} failed:\n{report}");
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
