//! Measures the ingress over HTTPS, beside Caddy and `HAProxy` in HTTP mode. All three have the same
//! certificate and the same two nginx nodes, and add `X-Forwarded-For`.

use std::{fs, net::SocketAddr, path::Path};

use anyhow::{Context, Result, ensure};

use super::service::{self, ROUNDS, Setup, free_addresses};
use crate::shell::{Cmd, Shell};

/// The arguments of one run of h2load. It has as many requests in flight as wrk.
const H2LOAD: &str = "h2load --threads 1 --clients 16 --max-concurrent-streams 4 --duration 5";

const CERTIFICATE: &str = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc \
    -days 30 -subj /CN=localhost -addext subjectAltName=DNS:localhost \
    -addext basicConstraints=CA:FALSE -keyout site.key -out site.crt";

/// Loads a URL, and returns the requests per second.
type Client = fn(&Shell, &str) -> Result<f64>;

/// Runs the benchmark on `binary`, or on a new release build.
pub(super) fn run(shell: &Shell, binary: Option<&Path>) -> Result<()> {
    for tool in ["wrk", "haproxy", "caddy", "nginx", "openssl"] {
        shell.require(tool)?;
    }
    let has_h2load = shell.succeeds(&Cmd::new("h2load --version"));
    ensure!(has_h2load, "h2load is not on PATH; install the Debian package `nghttp2-client`");
    let binary = shell.levelhead(binary, "release")?;
    let dir = tempfile::tempdir()?;
    Shell::at(dir.path()).read(&Cmd::new(CERTIFICATE))?;
    // HAProxy looks for the key of a certificate under this name.
    fs::copy(dir.path().join("site.key"), dir.path().join("site.crt.key"))?;
    let [http, https] = free_addresses()?;
    let keys = format!(
        "domains = ['localhost']\ntls = {{ cert = 'site.crt', key = 'site.key' }}\n\
         [ingress]\nhttp = '{http}'\nhttps = '{https}'\n"
    );
    let mut setup = Setup::up(&binary, dir.path(), &keys)?;
    let [caddy, haproxy] = free_addresses()?;
    start_caddy(&mut setup, caddy)?;
    let listen = format!(
        "mode http\n bind {haproxy} ssl crt site.crt alpn h2,http/1.1\n option forwardfor\n http-reuse always"
    );
    setup.start_haproxy(&listen, haproxy)?;
    let urls = [https, caddy, haproxy].map(|at| format!("https://localhost:{}/", at.port()));
    Shell::print("| Protocol | Levelhead, requests/s | Caddy | Ratio | HAProxy | Ratio |")?;
    Shell::print("|---|---|---|---|---|---|")?;
    for (protocol, client) in [("HTTP/1.1", wrk as Client), ("HTTP/2", h2load)] {
        let mut rates = [(); 3].map(|()| Vec::new());
        for _ in 0..ROUNDS {
            for (url, rates) in urls.iter().zip(&mut rates) {
                rates.push(client(shell, url)?);
            }
        }
        let [ours, caddy, haproxy] = rates.map(|mut rates| {
            rates.sort_by(f64::total_cmp);
            rates[ROUNDS / 2]
        });
        let (to_caddy, to_haproxy) = (ours / caddy, ours / haproxy);
        Shell::print(&format!(
            "| {protocol} | {ours:.0} | {caddy:.0} | {to_caddy:.2} | {haproxy:.0} | {to_haproxy:.2} |"
        ))?;
    }
    Ok(())
}

/// Caddy keeps 32 idle connections to a node by default, and would open more for each request.
fn start_caddy(setup: &mut Setup, address: SocketAddr) -> Result<()> {
    let ([a, b], port) = (setup.nodes()?, address.port());
    let config = format!(
        "{{
            admin off
            auto_https off
            log {{
                level FATAL
            }}
            servers {{
                protocols h1 h2
            }}
        }}
        https://localhost:{port} {{
            bind 127.0.0.1
            tls site.crt site.key
            reverse_proxy {a} {b} {{
                lb_policy round_robin
                transport http {{
                    keepalive_idle_conns_per_host 128
                }}
            }}
        }}"
    );
    fs::write(setup.shell.root().join("Caddyfile"), config)?;
    setup.start("caddy", &["run", "--config", "Caddyfile"], address)
}

fn wrk(shell: &Shell, url: &str) -> Result<f64> {
    Ok(service::measure(shell, url, "keep-alive")?.0)
}

fn h2load(shell: &Shell, url: &str) -> Result<f64> {
    let report = shell.read(&Cmd::new(H2LOAD).args([url]))?;
    parse(&report).with_context(|| format!("requests to {url} failed:\n{report}"))
}

/// The requests per second, if all of them succeeded over HTTP/2.
fn parse(report: &str) -> Option<f64> {
    // tidy: reads the output of h2load
    let signs =
        ["Application protocol: h2\n", " 0 failed, 0 errored, 0 timeout", " 0 3xx, 0 4xx, 0 5xx"];
    let summary = report.lines().find_map(|line| line.strip_prefix("finished in "))?;
    let rate = summary.split(", ").find_map(|part| part.strip_suffix(" req/s"))?.parse().ok()?;
    (rate > 0.0 && signs.iter().all(|sign| report.contains(sign))).then_some(rate)
}
