//! HTTP clients inside the rig.

use std::{
    io::{BufRead as _, BufReader},
    process::{Child, ChildStdout, Command, Stdio},
};

use super::Rig;

/// Sends requests until its input ends. Then it prints the number of answers and any errors.
const LOAD: &str = r#"
import select, sys, urllib.request
answers, errors = 0, []
while not select.select([sys.stdin], [], [], 0.01)[0]:
    try:
        request = urllib.request.Request(sys.argv[1], headers={"Host": "shop.test"})
        assert urllib.request.urlopen(request, timeout=30).read().startswith(b"web-")
        answers += 1
    except Exception as error:
        errors.append(repr(error))
    if answers + len(errors) == 1:
        print("begun", flush=True)
print(answers, *errors)
"#;

/// A client that keeps sending requests to a group `web`.
pub(crate) struct Load(Child, BufReader<ChildStdout>);

impl Load {
    /// Stops the client. Returns the number of answers, and panics if a request failed.
    pub(crate) fn finish(mut self) -> u32 {
        drop(self.0.stdin.take());
        let mut result = String::new();
        self.1.read_line(&mut result).unwrap();
        self.0.wait().unwrap();
        result.trim().parse().unwrap_or_else(|_| panic!("requests failed: {result}"))
    }
}

impl Rig {
    /// The body that `address` returns to a client in the hub, or on a host. Empty if it fails.
    pub(crate) fn get(&self, host: Option<usize>, address: &str) -> String {
        let script = format!("curl -s --noproxy '*' -m 5 http://{address}/ || true");
        let in_hub = || self.in_hub("sh").args(["-c", &script]).output().unwrap().stdout;
        let body = host.map_or_else(in_hub, |host| self.on_host(host, &script).into_bytes());
        String::from_utf8(body).unwrap().trim().to_owned()
    }

    /// Starts a client of `address` in the hub, and waits for its first request.
    pub(crate) fn load(&self, address: &str) -> Load {
        Self::load_with(self.in_hub("python3"), address)
    }

    /// Like [`Self::load`], wherever `python` runs.
    pub(crate) fn load_with(mut python: Command, address: &str) -> Load {
        python.args(["-c", LOAD, &format!("http://{address}/")]).env("no_proxy", "*");
        let mut child = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut output = BufReader::new(child.stdout.take().unwrap());
        output.read_line(&mut String::new()).unwrap();
        Load(child, output)
    }

    /// The TCP ports that `ssh` listens on in the hub.
    pub(crate) fn tunnel_ports(&self) -> usize {
        let listeners = self.in_hub("ss").arg("-Hltnp").output().unwrap().stdout;
        String::from_utf8_lossy(&listeners).lines().filter(|line| line.contains("\"ssh")).count()
    }
}
