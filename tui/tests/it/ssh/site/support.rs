//! A run with a web application, a certificate authority, and clients, all inside a rig.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    path::{Path, PathBuf},
    process::{Child, ChildStdout, Command, Stdio},
};

use serde_json::{Value, json};

use crate::{
    ssh::support::Rig,
    support::world::{World, until_true},
};

pub(super) const APP: &str = include_str!("app.py");

/// A group that runs the application.
pub(super) fn app(name: &str, count: u32, more: &str) -> String {
    format!(
        "[group.{name}]\ncount = {count}\nboot.files = ['app.py']\nboot.command = 'python3 app.py {{port}}'\n\
         policy.probes.readiness = {{ http = '/ready', interval = '1s', failures = 30 }}\n{more}\n"
    )
}

/// The lines of a group that put it on one host.
pub(super) fn on(host: usize) -> String {
    format!("provider = 'own'\nplacement.require = {{ host = '{}' }}\n", Rig::address(host))
}

/// A run in the hub whose user has the rig's folder as their home.
pub(super) fn world(rig: &Rig, body: &str) -> World {
    let mut world = World::new("");
    let home = format!("HOME={}", rig.dir().display());
    world.run_under(
        rig.prefix(None)
            .into_iter()
            .chain(["env".to_owned(), home, "no_proxy=*".to_owned()])
            .collect(),
    );
    fs::write(world.dir().join("app.py"), APP).unwrap();
    write(&world, body);
    world
}

pub(super) fn write(world: &World, body: &str) {
    world.write_raw(&format!("run = 'shop'\nuuid = '{}'\n{body}", world.uuid()));
}

/// `program` on a host, or else in the hub.
pub(super) fn command(rig: &Rig, place: Option<usize>, program: &str) -> Command {
    let prefix = rig.prefix(place);
    let mut command = Command::new(&prefix[0]);
    command.args(&prefix[1..]).arg(program).env("no_proxy", "*").stdin(Stdio::null());
    command
}

/// The output of a script, with its errors.
pub(super) fn sh(rig: &Rig, place: Option<usize>, script: &str) -> String {
    let output =
        command(rig, place, "sh").args(["-c", script]).current_dir(rig.dir()).output().unwrap();
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).trim().to_owned()
}

/// The state of the first domain of the first service that has one.
pub(super) fn domain(world: &World) -> Value {
    let status = world.status();
    let mut domains =
        status["resources"].as_array().into_iter().flatten().map(|it| &it["domains"][0]);
    domains.find(|it| !it.is_null()).cloned().unwrap_or_default()
}

/// The gateways that run on a host, or else in the hub.
pub(super) fn gateways(rig: &Rig, place: Option<usize>) -> Vec<i32> {
    let script = "for p in $(pgrep -x levelhead-gate); do [ /proc/$p/ns/net -ef /proc/$$/ns/net ] && echo $p; done";
    sh(rig, place, script).lines().map(|pid| pid.parse().unwrap()).collect()
}

/// Pebble, with a DNS server that gives every name the same addresses. The rig ends both.
pub(super) struct Authority {
    place: Option<usize>,
    address: String,
    dir: PathBuf,
}

impl Authority {
    /// `seconds` is the validity of its certificates.
    pub(super) fn start(rig: &Rig, place: Option<usize>, seconds: u32) -> Option<Self> {
        Self::start_from(Path::new("/usr/bin/pebble"), rig, place, seconds)
    }

    /// A newer Pebble, which has renewal information.
    pub(super) fn start_current(rig: &Rig) -> Option<Self> {
        let tools = concat!(env!("CARGO_MANIFEST_DIR"), "/../xtask/tools.sh");
        let found = Command::new(tools).args(["path", "pebble-current"]).output().unwrap();
        let program = PathBuf::from(String::from_utf8(found.stdout).unwrap().trim());
        Self::start_from(&program, rig, None, 90 * 86_400)
    }

    fn start_from(program: &Path, rig: &Rig, place: Option<usize>, seconds: u32) -> Option<Self> {
        if !program.exists() || !Path::new("/usr/bin/pebble-challtestsrv").exists() {
            crate::skip::missing("pebble");
            return None;
        }
        let address = place.map_or_else(|| "10.77.0.1".to_owned(), Rig::address);
        let settings = json!({"pebble": {
            "listenAddress": format!("{address}:14000"), "managementListenAddress": "127.0.0.1:15000",
            "certificate": "api.pem", "privateKey": "api.key", "httpPort": 80, "tlsPort": 443,
            "certificateValidityPeriod": seconds,
            "profiles": {"default": {"description": "", "validityPeriod": seconds}},
        }});
        fs::write(rig.dir().join("pebble.json"), settings.to_string()).unwrap();
        let new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2";
        let program = program.display();
        // An order fails after three refused nonces in a row, which one test in thousands would meet.
        sh(rig, place, &format!(
            "{new} -subj /CN=test -keyout ca.key -out ca.pem
             {new} -subj /CN=api -CA ca.pem -CAkey ca.key -keyout api.key -out api.pem \
                 -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:{address},IP:127.0.0.1
             pebble-challtestsrv -dns01 127.0.0.1:8053 -management 127.0.0.1:8055 -http01 '' -https01 '' \
                 -tlsalpn01 '' -defaultIPv4 10.77.0.1 -defaultIPv6 '' >dns.log 2>&1 &
             PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=0 \
                 {program} -config pebble.json -dnsserver 127.0.0.1:8053 >pebble.log 2>&1 &"
        ));
        let fetch =
            "curl -sf --cacert ca.pem -o root.pem https://127.0.0.1:15000/roots/0 && echo up";
        until_true("Pebble answers", || sh(rig, place, fetch) == "up");
        Some(Self { place, address, dir: rig.dir().to_owned() })
    }

    /// The key of `[ingress]` that uses it.
    pub(super) fn key(&self) -> String {
        let (address, dir) = (&self.address, self.dir.display());
        format!(
            "acme = {{ email = 'ops@shop.test', directory = 'https://{address}:14000/dir', ca = '{dir}/ca.pem' }}\n"
        )
    }

    pub(super) fn point_names_to(&self, rig: &Rig, address: &str) {
        let set = format!(
            r#"curl -sf -d '{{"ip":"{address}"}}' 127.0.0.1:8055/set-default-ipv4 && echo set"#
        );
        until_true("the DNS server answers", || sh(rig, self.place, &set) == "set");
    }

    /// The page of `shop.test` at `address`, for a client that trusts only this authority.
    pub(super) fn get(&self, rig: &Rig, address: &str) -> String {
        sh(
            rig,
            self.place,
            &format!(
                "curl -sS -m 30 --cacert root.pem --resolve shop.test:443:{address} https://shop.test/"
            ),
        )
    }

    /// The serial number of the certificate at `address`.
    pub(super) fn serial(&self, rig: &Rig, address: &str) -> String {
        let show = format!(
            "openssl s_client -connect {address}:443 -servername shop.test 2>/dev/null | openssl x509 -noout -serial"
        );
        let serial = sh(rig, self.place, &show);
        assert!(serial.starts_with("serial="), "{serial}");
        serial
    }

    /// Makes the renewal information say that the certificate at `address` is overdue.
    pub(super) fn demand_renewal(&self, rig: &Rig, address: &str) {
        let show = format!(
            "openssl s_client -connect {address}:443 -servername shop.test 2>/dev/null | openssl x509"
        );
        let window = json!({"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}});
        let body =
            json!({"Certificate": sh(rig, self.place, &show), "ARIResponse": window.to_string()});
        fs::write(self.dir.join("renewal.json"), body.to_string()).unwrap();
        let set =
            "curl -sSf --cacert ca.pem -d @renewal.json https://127.0.0.1:15000/set-renewal-info/";
        assert_eq!(sh(rig, self.place, set), "");
    }

    pub(super) fn load(&self, rig: &Rig, addresses: &[String]) -> Load {
        Load::start(command(rig, self.place, "python3"), &self.dir.join("root.pem"), addresses)
    }
}

/// A client that keeps requesting `https://shop.test/`.
pub(super) struct Load(Child, BufReader<ChildStdout>);

impl Load {
    pub(super) fn start(mut python: Command, root: &Path, addresses: &[String]) -> Self {
        python.args(["-c", include_str!("load.py")]).arg(root).args(addresses);
        let mut child = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut output = BufReader::new(child.stdout.take().unwrap());
        output.read_line(&mut String::new()).unwrap();
        Self(child, output)
    }

    /// Pauses or resumes the requests to one address.
    pub(super) fn set(&mut self, address: &str, is_on: bool) {
        writeln!(self.0.stdin.as_mut().unwrap(), "{}{address}", if is_on { '+' } else { '-' })
            .unwrap();
        self.1.read_line(&mut String::new()).unwrap();
    }

    /// Stops the client, and panics if a request has failed.
    pub(super) fn finish(mut self) {
        let mut result = String::new();
        self.0.stdin.take().unwrap().write_all(b"\n").unwrap();
        self.1.read_line(&mut result).unwrap();
        self.0.wait().unwrap();
        assert!(result.trim().parse::<u32>().is_ok(), "requests failed: {result}");
    }
}
