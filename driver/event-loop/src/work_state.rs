//! Connects the runner to the controller and the journal.

use std::sync::{Arc, OnceLock};

use driver_controller::{backend::Providers, options::Options};
use driver_mailbox::message::Message;
use driver_work::{Basis, Driver, Mark, Wake};
use executor_plugin::permit::Permit;
use executor_proxy::service::Services;
use reconciler_core::{run_record::Expulsions, time::Timestamp};
use tokio::sync::mpsc;

use crate::{context::Context, preparations::Preparations};

/// The inputs that all kinds of work share, apart from the controller.
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct WorkState {
    pub options: Arc<Options>,
    pub providers: Providers,
    pub services: Services,
    pub wake: Wake,
    /// The driver's start.
    pub since: Timestamp,
    /// True while the driver decides about nodes: it has observed them, and is not paused or stopping.
    pub is_supervising: bool,
    /// Set once a client has asked for work. Even a driver that only observes then does that work.
    pub has_client: bool,
    /// True while work that clients ask for may take steps.
    pub serves_clients: bool,
    /// Set by a result that changes the snapshot without a pass.
    pub has_news: bool,
    /// Set by a result that may be a problem, which a command should report before it ends.
    pub has_new_condition: bool,
    /// The store of a leader on a server of `[driver]`.
    pub etcd: Option<checkpoint::etcd::Cluster>,
    /// The answer of a host that knows this driver to be replaced.
    pub replaced_by: Option<Expulsions>,
    /// Set if the driver ends because its server comes from a snapshot.
    pub early_end: Arc<OnceLock<EarlyEnd>>,
    pub(crate) preparations: Preparations,
    has_forgotten_hosts: bool,
}

/// The next step for the process of a driver whose server comes from a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EarlyEnd {
    /// It restarts, and so reads the journal and the secrets again.
    Restart,
    /// It exits, and shows this reason.
    Refuse(String),
}

impl WorkState {
    pub(crate) fn new(
        options: &Options,
        providers: Providers,
        services: Services,
        mailbox: mpsc::UnboundedSender<Message>,
    ) -> Self {
        Self {
            options: Arc::new(options.clone()),
            providers,
            services,
            wake: Arc::new(move || drop(mailbox.send(Message::Work))),
            since: (options.clock)(),
            is_supervising: false,
            has_client: false,
            serves_clients: false,
            has_news: false,
            has_new_condition: false,
            etcd: None,
            replaced_by: None,
            early_end: Arc::default(),
            preparations: Preparations::default(),
            has_forgotten_hosts: false,
        }
    }
}

/// Once is enough, because a change of a provider's hosts restarts the driver.
pub(crate) fn forget_former_hosts(cx: &mut Context) {
    if cx.work.has_forgotten_hosts || !cx.work.is_supervising || !cx.controller.is_driving() {
        return;
    }
    cx.work.has_forgotten_hosts = true;
    for sites in cx.work.providers.values().filter_map(|provider| provider.sites()) {
        sites.forget_former();
    }
}

impl Driver for Context {
    fn now(&self) -> Timestamp {
        (self.clock)()
    }

    fn mark(&mut self, basis: Basis) -> Option<Mark> {
        if basis == Basis::Records && self.controller.has_unwritten_records() {
            self.facts.request_pass();
            return None;
        }
        Some(self.journal.mark(basis))
    }

    fn permit(&self, mark: Mark) -> Option<Permit> {
        self.journal.permit(mark)
    }

    fn redact(&self, text: &str) -> String {
        self.secrets.cleaned(text)
    }
}
