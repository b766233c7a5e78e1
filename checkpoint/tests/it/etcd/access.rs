//! TLS, client certificates, and a user whose role covers only the run's prefix.

use std::{
    fs,
    path::PathBuf,
    process::Command,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, Ordering},
    },
    thread,
    time::Duration,
};

use checkpoint::etcd::{Cluster, EtcdError, Login, Settings};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, IsCa, KeyPair,
};
use tempfile::TempDir;

use super::machine::Machine;
use crate::support::{
    builders::{RUN, first_commit, home, persist, step_commit},
    etcd::{Etcd, eventually, host, tool},
};

/// A certificate authority, with the files that it has issued.
struct Authority {
    dir: TempDir,
    issuer: CertifiedIssuer<'static, KeyPair>,
}

impl Authority {
    fn new() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let authority = Self { dir: home(), issuer };
        fs::write(authority.file(), authority.issuer.pem()).unwrap();
        authority
    }

    fn file(&self) -> PathBuf {
        self.dir.path().join("ca.pem")
    }

    /// A certificate and its key, with `name` in one `field` of the subject.
    fn issue(&self, field: DnType, name: &str) -> (PathBuf, PathBuf) {
        let (key, mut params) =
            (KeyPair::generate().unwrap(), CertificateParams::new([host()]).unwrap());
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(field, name);
        let file = |extension| self.dir.path().join(name).with_extension(extension);
        fs::write(file("pem"), params.signed_by(&key, &self.issuer).unwrap().pem()).unwrap();
        fs::write(file("key"), key.serialize_pem()).unwrap();
        (file("pem"), file("key"))
    }

    /// Starts a member that requires client certificates. Also returns the flags for `etcdctl`.
    fn serve(&self) -> (Etcd, Vec<String>) {
        let flags = |names: [&str; 3], (certificate, key): (PathBuf, PathBuf)| -> Vec<_> {
            let files = names.into_iter().zip([self.file(), certificate, key]);
            files.map(|(name, file)| format!("--{name}={}", file.display())).collect()
        };
        let names = ["trusted-ca-file", "cert-file", "key-file"];
        let server = flags(names, self.issue(DnType::CommonName, "server"));
        let etcd = Etcd::start(1, &with(&server, "--client-cert-auth --bcrypt-cost=4"));
        let root = flags(["cacert", "cert", "key"], self.issue(DnType::CommonName, "root"));
        etcd.ctl(&with(&root, "get probe"));
        (etcd, root)
    }

    fn settings(&self, etcd: &Etcd, field: DnType, name: &str) -> Settings {
        let mut settings = Settings::new(etcd.endpoints(), "/test");
        (settings.ca, settings.client_certificate) =
            (Some(self.file()), Some(self.issue(field, name)));
        settings
    }
}

fn with<'a>(flags: &'a [String], words: &'a str) -> Vec<&'a str> {
    flags.iter().map(String::as_str).chain(words.split(' ')).collect()
}

fn enable_authentication(etcd: &Etcd, flags: &[String]) {
    for command in [
        "user add root:top",
        "user grant-role root root",
        "role add run",
        "role grant-permission run --prefix readwrite /test/",
        "user add driver:sesame",
        "user grant-role driver run",
        "auth enable",
    ] {
        etcd.ctl(&with(flags, command));
    }
}

fn login(password: &'static str) -> Login {
    Login::new("driver".to_owned(), move || Ok(password.to_owned()))
}

/// Leads on one machine, and takes over on another.
fn hand_over(settings: &Settings) {
    let [first, second] = [(); 2].map(|()| Machine::with(settings.clone()));
    let (mut journal, recovered) = first.lead();
    persist(&mut journal, first_commit()).unwrap();
    persist(&mut journal, step_commit(1, 1, 0, recovered.fence)).unwrap();
    assert_eq!(second.current_rows(), first.rows());
    assert!(eventually("the drivers", || second.cluster.drivers().ok()).leader.is_some());
    assert!(eventually("the space", || second.cluster.space().ok()).used > 0);
    drop(journal);
    assert_eq!(second.lead().1.records.len(), 1);
}

/// The error of a read with `settings`. It must not be a timeout.
fn failure(settings: Settings) -> EtcdError {
    let machine = Machine::with(settings);
    let read = || machine.cluster.catch_up().unwrap_err();
    eventually("a refusal", || Some(read()).filter(|error| !error.to_string().contains("timeout")))
}

#[track_caller]
fn assert_denied(settings: Settings, reason: &str) {
    let error = failure(settings);
    assert!(matches!(&error, EtcdError::Denied(why) if why.contains(reason)), "{error}");
    assert!(!error.is_transient());
}

#[test]
fn tls_needs_the_right_authority_on_both_sides() {
    let (authority, stranger) = (Authority::new(), Authority::new());
    let (etcd, _) = authority.serve();
    let good = authority.settings(&etcd, DnType::CommonName, "driver");
    hand_over(&good);

    let mut wrong = good.clone();
    for ca in [Some(stranger.file()), None] {
        wrong.ca = ca;
        let error = failure(wrong.clone()).to_string();
        assert!(error.contains("certificate") && error.contains(&etcd.endpoints()[0]), "{error}");
    }
    wrong.ca = good.ca;
    for certificate in [Some(stranger.issue(DnType::CommonName, "driver")), None] {
        wrong.client_certificate = certificate;
        let error = failure(wrong.clone());
        assert!(matches!(error, EtcdError::Unreachable(_)), "{error}");
    }
}

#[test]
fn with_authentication_a_client_certificate_has_no_common_name_and_needs_a_password() {
    let authority = Authority::new();
    let (etcd, root) = authority.serve();
    enable_authentication(&etcd, &root);
    let mut named = authority.settings(&etcd, DnType::CommonName, "driver");
    assert_denied(named.clone(), "no common name");
    named.login = Some(login("sesame"));
    assert_denied(named, "no common name");

    let mut plain = authority.settings(&etcd, DnType::OrganizationName, "fleet");
    assert_denied(plain.clone(), "user name is empty");
    plain.login = Some(login("sesame"));
    hand_over(&plain);
}

#[test]
fn password_reaches_only_its_prefix_and_is_read_again_when_the_token_ends() {
    let etcd = Etcd::start(1, &["--bcrypt-cost=4", "--auth-token-ttl=2"]);
    enable_authentication(&etcd, &[]);
    let settings = |prefix, login| {
        let mut settings = Settings::new(etcd.endpoints(), prefix);
        settings.login = Some(login);
        settings
    };
    assert_denied(settings("/test", login("guess")), "invalid user ID or password");
    assert_denied(settings("/other", login("sesame")), "permission denied");
    let unreadable = Login::new("driver".to_owned(), || Err("no such secret".to_owned()));
    assert_eq!(failure(settings("/test", unreadable)).to_string(), "no such secret");
    hand_over(&settings("/test", login("sesame")));

    let secret = Arc::new((Mutex::new("sesame"), AtomicU32::new(0)));
    let source = Arc::clone(&secret);
    let counted = Login::new("driver".to_owned(), move || {
        source.1.fetch_add(1, Ordering::SeqCst);
        Ok((*source.0.lock().unwrap()).to_owned())
    });
    let machine = Machine::with(settings("/test", counted));
    let read = || match machine.cluster.catch_up() {
        Err(error) if error.is_transient() => None,
        result => Some(result.unwrap()),
    };
    assert!(eventually("the copy", read));
    let logins = secret.1.load(Ordering::SeqCst);
    eventually("a second login", || {
        // Each use extends the token, so it must stay unused.
        thread::sleep(Duration::from_secs(4));
        read().filter(|_| secret.1.load(Ordering::SeqCst) > logins)
    });

    let mut passwd = Command::new("sh");
    passwd.args(["-c", "echo rotated | \"$@\" user passwd driver --interactive=false", "sh"]);
    passwd.arg(tool("etcdctl")).args(["--user=root:top", "--endpoints"]);
    assert!(passwd.args(etcd.endpoints()).output().unwrap().status.success());
    *secret.0.lock().unwrap() = "rotated";
    assert!(!eventually("a read with the new password", read));
}

#[test]
fn unusable_certificate_files_are_named() {
    let authority = Authority::new();
    let (certificate, key) = authority.issue(DnType::CommonName, "driver");
    let missing = authority.dir.path().join("missing.pem");
    for (ca, pair, culprit) in [
        (&missing, (&certificate, &key), &missing),
        (&key, (&certificate, &key), &key),
        (&authority.file(), (&key, &key), &key),
        (&authority.file(), (&certificate, &certificate), &certificate),
    ] {
        let mut settings = Settings::new(Vec::new(), "/test");
        settings.ca = Some(ca.clone());
        settings.client_certificate = Some((pair.0.clone(), pair.1.clone()));
        let error = Cluster::new(settings, RUN, authority.dir.path()).unwrap_err().to_string();
        assert!(
            error.starts_with(&format!("cannot use {} for etcd", culprit.display())),
            "{error}"
        );
    }
}
