//! Pulls from a real registry that needs a login.

use std::{
    fs,
    net::TcpStream,
    os::unix::fs::PermissionsExt as _,
    path::Path,
    process::{Child, Command, Stdio},
};

use bollard::{auth::DockerCredentials, query_parameters::PushImageOptions};
use futures_util::TryStreamExt as _;
use serde_json::json;

use super::support::{derive_image, down, sleeper, write};
use crate::{
    docker::support::fleet::Fleet,
    support::world::{free_port, until_true},
};

const PROGRAM: &str = "/usr/bin/docker-registry";
/// The engine gets a login in Base64, and this one differs between its two alphabets.
const PASSWORD: &str = "a?b>c~~~??>>";
/// The users `ann` with [`PASSWORD`], and `pusher` with `push`.
const USERS: &str = "ann:$2b$04$UmP9chenkwGn5rpYzICo1OKqF5mKs6kJgdCnWnvFSrEZZsDL0qUg.\npusher:$2b$04$77coshFFS6iRPod4RxKzQOaZVjPuJ22IEkYUg1oLEv6WYbDlKdWsW\n";
/// `ann:PASSWORD` as `docker login` stores it.
const STORED: &str = "YW5uOmE/Yj5jfn5+Pz8+Pg==";

struct Registry(Child);

impl Drop for Registry {
    fn drop(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

/// Starts a registry in `dir`, and returns its address.
fn serve(dir: &Path) -> (Registry, String) {
    let address = format!("127.0.0.1:{}", free_port());
    let config = json!({
        "version": "0.1",
        "storage": { "inmemory": {} },
        "http": { "addr": address },
        "auth": { "htpasswd": { "realm": "test", "path": dir.join("users") } },
    });
    fs::write(dir.join("users"), USERS).unwrap();
    fs::write(dir.join("registry.yml"), config.to_string()).unwrap();
    let mut command = Command::new(PROGRAM);
    command.arg("serve").arg(dir.join("registry.yml")).stdout(Stdio::null()).stderr(Stdio::null());
    let registry = Registry(command.spawn().unwrap());
    until_true("the registry listens", || TcpStream::connect(&address).is_ok());
    (registry, address)
}

#[test]
fn a_missing_image_is_pulled_with_the_users_login() {
    if !Path::new(PROGRAM).exists() {
        return crate::skip::missing("docker-registry");
    }
    if std::env::var_os("DOCKER_HOST").is_some() {
        return crate::skip::because(
            "DOCKER_HOST is set, so the engine may not reach a local registry",
        );
    }
    let Some(fleet) = Fleet::new("") else { return };
    let (world, dir) = (&fleet.world, fleet.world.dir());
    let (_registry, address) = serve(dir);
    let repo = format!("{address}/private");
    let image = derive_image(&fleet, &repo, "LABEL private=yes");
    let (username, password) = (Some("pusher".to_owned()), Some("push".to_owned()));
    let login = DockerCredentials { username, password, ..Default::default() };
    let options = PushImageOptions { tag: Some("1".to_owned()), ..Default::default() };
    let pushed = fleet.docker.push_image(&repo, Some(options), Some(login));
    fleet.ask(pushed.try_collect::<Vec<_>>()).unwrap();
    write(world, &sleeper("web", "boot.networks = ['none']").replace("IMAGE", &image));

    // The pull begins before the helper answers, so its delay makes the progress visible.
    let answer = json!({ "Username": "ann", "Secret": PASSWORD });
    let helper = dir.join("docker-credential-test");
    fs::write(&helper, format!("#!/bin/sh\ncat >/dev/null; sleep 2; echo '{answer}'\n")).unwrap();
    fs::set_permissions(helper, fs::Permissions::from_mode(0o755)).unwrap();
    let up = |config: serde_json::Value| {
        fs::write(dir.join("config.json"), config.to_string()).unwrap();
        let path = format!("{}:{}", dir.display(), std::env::var("PATH").unwrap());
        let mut command = world.command(&["up", "FILE", "--yes"]);
        let done = command.env("DOCKER_CONFIG", dir).env("PATH", path).output().unwrap();
        let text = String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned();
        assert!(!text.contains(PASSWORD) && !text.contains(STORED), "{text}");
        (done.status.code(), text)
    };
    fleet.untag(&image);
    let (code, text) = up(json!({}));
    assert!(code == Some(71) && text.contains(&format!("docker login {address}")), "{text}");
    let (code, text) = up(json!({ "credsStore": "test" }));
    assert!(code == Some(0) && text.contains(&format!("pulling {image}")), "{text}");
    down(&fleet);
    fleet.untag(&image);
    let (code, text) = up(json!({ "auths": { &address: { "auth": STORED } } }));
    assert_eq!(code, Some(0), "{text}");
    down(&fleet);
    fleet.untag(&image);
}
