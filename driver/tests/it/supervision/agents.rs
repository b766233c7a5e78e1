//! Agent admission: the first agent to present a token is journaled before it is welcomed.

use std::{
    collections::BTreeMap,
    io::{BufRead as _, BufReader, ErrorKind, Write as _},
    net::TcpStream,
    sync::Arc,
    time::Duration,
};

use driver::StartMode;
use executor::agent::{
    Grants,
    protocol::{
        ATTEMPT_VAR, CERT_VAR, DRIVER_NAME, DRIVER_VAR, Hello, TOKEN_VAR, ToAgent, VERSION,
    },
};
use reconciler_core::{
    desired::BootSpec,
    id::{Fence, SessionId, Uuid},
};
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, StreamOwned, pki_types::CertificateDer,
};
use tokio_rustls::rustls;

use crate::support::{
    slow_journal::WriteGate,
    test_env::{Run, TestEnv, eventually, uuid},
    world::TIMEOUT,
};

/// How long to wait for a message that must not arrive.
const QUIET: Duration = Duration::from_millis(150);

/// A minimal agent client.
struct Agent(BufReader<StreamOwned<ClientConnection, TcpStream>>);

impl Agent {
    /// Connects as `instance`, with the token of the running attempt.
    fn connect(env: &TestEnv, instance: &str) -> Self {
        let attempt = env.world.with(|state| state.leases.values().next().unwrap().attempt.uuid);
        let agent_env = agent_env(env, attempt);
        let der = |text: &str| -> Vec<u8> {
            let digits = text.as_bytes().chunks(2).map(|pair| std::str::from_utf8(pair).unwrap());
            digits.map(|pair| u8::from_str_radix(pair, 16).unwrap()).collect()
        };
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from(der(&agent_env[CERT_VAR]))).unwrap();
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let name = DRIVER_NAME.try_into().unwrap();
        let connection = ClientConnection::new(Arc::new(config), name).unwrap();
        let stream = TcpStream::connect(&agent_env[DRIVER_VAR]).unwrap();
        let mut stream = StreamOwned::new(connection, stream);
        let hello = Hello {
            version: VERSION,
            run: uuid(),
            slot: "web-0".parse().unwrap(),
            attempt: agent_env[ATTEMPT_VAR].parse().unwrap(),
            token: agent_env[TOKEN_VAR].clone(),
            instance: instance.to_owned(),
            session: None,
        };
        let frame = serde_json::to_string(&hello).unwrap() + "\n";
        stream.write_all(frame.as_bytes()).unwrap();
        Self(BufReader::new(stream))
    }

    /// The next message, if one arrives within `time`.
    fn receive(&mut self, time: Duration) -> Option<ToAgent> {
        self.0.get_ref().sock.set_read_timeout(Some(time)).unwrap();
        let mut line = String::new();
        match self.0.read_line(&mut line) {
            Ok(0) => None,
            Ok(_) => Some(serde_json::from_str(&line).unwrap()),
            Err(error) => {
                let none = [ErrorKind::WouldBlock, ErrorKind::UnexpectedEof];
                let none = none.contains(&error.kind()) || error.raw_os_error().is_some();
                assert!(none, "{error}");
                None
            }
        }
    }

    /// Returns true if the driver welcomes this agent, and false if it refuses it permanently.
    fn is_welcome(&mut self) -> bool {
        match self.receive(TIMEOUT) {
            Some(ToAgent::Welcome(welcome)) => welcome.session == SessionId::new(1),
            Some(ToAgent::Refused { again: false, .. }) => false,
            other => panic!("{other:?}"),
        }
    }
}

/// The environment variables that a node gets for its agent.
fn agent_env(env: &TestEnv, attempt: Uuid) -> BTreeMap<&'static str, String> {
    let secrets = env.agents.as_ref().unwrap();
    eventually("the agent listener is open", || secrets.grants().is_some());
    let grants: Arc<Grants> = secrets.grants().unwrap();
    let slot = "web-0".parse().unwrap();
    grants.env(&slot, attempt, Fence::new(1), (&BootSpec::default(), &BTreeMap::new()))
}

/// Declares one node and waits until it is waiting for its agent.
fn waiting(env: &TestEnv, run: &Run) {
    run.edit(&env.declare(&[("web", 1)]));
    run.until("it waits for its agent", |view| {
        view.nodes.first().is_some_and(|node| node.reason.contains("agent"))
    });
}

/// A run with a blocked journal, and a first agent whose join is in memory but not on disk.
fn join_pending() -> (TestEnv, WriteGate, Run, Agent) {
    let mut env = TestEnv::new(1);
    env.join_by_agents();
    let gate = WriteGate::default();
    let run = env.drive_custom(|options| gate.driver(options));
    waiting(&env, &run);
    gate.close();
    let first = Agent::connect(&env, "first");
    has_joined(&run);
    (env, gate, run, first)
}

fn has_joined(run: &Run) {
    run.until("the agent has joined", |view| {
        view.events.iter().any(|event| event.text == "the agent joined")
    });
}

/// If the driver dies before the join is on disk, the token is still unused for the next driver.
#[test]
fn welcome_waits_for_the_journal() {
    let (mut env, _valve, run, mut first) = join_pending();
    // A second agent with the same token waits too.
    let mut second = Agent::connect(&env, "second");
    assert_eq!(first.receive(QUIET), None, "welcomed before the join was journaled");
    assert_eq!(second.receive(QUIET), None);
    run.kill();
    // The dying driver either closes the connection or first refuses the agent temporarily.
    let message = first.receive(TIMEOUT);
    let is_disconnected = matches!(message, None | Some(ToAgent::Refused { again: true, .. }));
    assert!(is_disconnected, "the driver is dead: {message:?}");

    env.join_by_agents();
    let gate = WriteGate::default();
    let run = env.drive_custom(|options| gate.driver(options));
    let mut second = Agent::connect(&env, "second");
    assert!(second.is_welcome(), "the token was still unused");
    assert!(!Agent::connect(&env, "first").is_welcome(), "the token was used");
    // A known agent that reconnects does not wait for the journal.
    gate.close();
    assert!(Agent::connect(&env, "second").is_welcome());
    gate.open();
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn second_agent_with_the_same_token_waits_and_is_refused() {
    let (env, gate, run, mut first) = join_pending();
    let mut others = ["second", "first"].map(|instance| Agent::connect(&env, instance));
    for other in &mut others {
        assert_eq!(other.receive(QUIET), None);
    }
    gate.open();
    assert!(first.is_welcome());
    assert_eq!(others.map(|mut other| other.is_welcome()), [false, true]);
    run.stop();
    env.world.assert_invariants();
}

/// No node is started while its agent would have nothing to connect to.
#[test]
fn listener_that_fails_to_open_is_retried() {
    let mut env = TestEnv::new(1);
    env.join_by_agents();
    let identity = env.paths().agents();
    std::fs::create_dir_all(&identity).unwrap();
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 1)]));
    run.until("its start is tried", |view| !view.nodes.is_empty());
    assert!(env.agents.as_ref().unwrap().grants().is_none());
    std::fs::remove_dir(&identity).unwrap();
    run.until("it waits for its agent", |view| {
        view.nodes.first().is_some_and(|node| node.reason.contains("agent"))
    });
    assert!(Agent::connect(&env, "first").is_welcome());
    run.stop();
}
