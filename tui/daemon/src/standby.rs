//! The driver of a run in etcd, in the foreground or background: it stands by, leads, and stands by
//! again.

use std::{net::SocketAddr, time::Duration};

use checkpoint::etcd::{Cluster, Leadership, Member};
use driver_api::Listen;
use driver_controller::StartMode;
use driver_mailbox::message::StopReason;
use driver_runtime::{Candidate, Driver, Duties, HandedOver, Role, Standby};
use tokio::sync::watch;
use tui_change::provider;
use tui_session::{
    config_file::Purpose,
    context::Context,
    output::exit::{Exit, Failure},
    renewal::restart::Handover,
};

/// After this many failed starts in a row, the cause is not a brief outage of etcd.
const STARTS_TRIED: u32 = 5;
/// The interval between checks for room on a full disk.
pub(super) const ROOM_PERIOD: Duration = Duration::from_millis(500);

/// The parts in which a foreground and a background driver differ.
pub(super) trait Process {
    /// Waits for a request to stop while the driver stands by. It must be cancel safe.
    async fn idle(&mut self, role: watch::Receiver<Role>) -> Result<StopReason, Failure>;

    /// Runs `driver` until it stops.
    async fn drive(&mut self, driver: Driver) -> Result<StopReason, Failure>;

    /// A handle to the network listener, if there is one.
    fn listener(&self) -> Result<Option<Listen>, Failure> {
        Ok(None)
    }

    /// Set once the process was asked to stop.
    fn stop_reason(&self) -> Option<StopReason>;
}

struct Roles<'a, P> {
    context: &'a Context,
    pace: Duration,
    role: watch::Receiver<Role>,
    process: &'a mut P,
    cluster: Cluster,
    /// Set while the driver does not lead.
    standby: Option<Standby>,
    /// True if another driver has led since this one began to stand by.
    has_followed: bool,
    failed_starts: u32,
    /// The mode of the next term. Only a driver that was just renewed waits for a plan.
    begin: StartMode,
}

/// Takes part in the election until `process` is stopped. Its API listens on `address`.
pub(super) async fn run(
    context: &Context,
    cluster: Cluster,
    address: Option<SocketAddr>,
    pace: Duration,
    process: &mut impl Process,
) -> Result<StopReason, Failure> {
    // A driver with the wrong key must fail now, and not when it is needed.
    if let Some(failure) = context.config.stale.as_ref().filter(|it| it.exit == Exit::Invalid) {
        return Err(failure.clone());
    }
    let candidate = Candidate::new(cluster.clone(), address.map(advertised))
        .checking(context.options(StartMode::Waiting, pace));
    let role = candidate.role();
    let mut roles = Roles {
        context,
        pace,
        role,
        process,
        cluster,
        standby: None,
        has_followed: false,
        failed_starts: 0,
        begin: Handover::start_mode(),
    };
    let ended = Box::pin(candidate.run(&mut roles)).await;
    if let Some(standby) = roles.standby {
        standby.stop().await;
    }
    ended
}

/// The address under which other machines reach a listener.
fn advertised(address: SocketAddr) -> String {
    if !address.ip().is_unspecified() {
        return format!("https://{address}");
    }
    format!("https://{}:{}", rustix::system::uname().nodename().to_string_lossy(), address.port())
}

/// One line about a driver that has reached etcd or failed to, and does not lead.
pub(super) fn describe(role: &Role) -> Option<String> {
    if let Role::Standby(Member { host, pid, .. }) = role {
        return Some(format!("standing by; the leader is process {pid} on {host}"));
    }
    let Role::Waiting(why) = role else { return None };
    Some(format!("standing by; {why}"))
}

/// One line about a driver that cannot start yet.
pub(super) fn waiting_for_room(context: &Context) -> String {
    format!("waiting for free space on the disk of {}", context.paths.dir().display())
}

impl<P: Process> Roles<'_, P> {
    /// Creates the driver of a term. The file and the inputs of the last `up` may have changed since
    /// the process started. An invalid file must not prevent a takeover.
    async fn start(
        &self,
        leadership: Leadership,
        handed_over: &HandedOver,
    ) -> Result<Driver, Failure> {
        let Context { global, catalogue, file, .. } = self.context;
        self.context.shared(leadership.cluster()).refresh()?;
        let reread = || Context::open_for(global, catalogue, file, Purpose::Manage).ok();
        let reread = (self.begin == StartMode::Driving).then(reread).flatten();
        let is_same_run = |it: &Context| it.loaded.shape.uuid == self.context.loaded.shape.uuid;
        let reread = reread.filter(|it| is_same_run(it) && matches!(it.cluster(), Ok(Some(_))));
        let context = reread.as_ref().unwrap_or(self.context);
        provider::check(context).await?;
        let driver = context.watching(context.lead(leadership, self.begin, self.pace)?);
        Ok(driver.handing_over(context.options(self.begin, self.pace), handed_over))
    }
}

impl<P: Process> Duties for Roles<'_, P> {
    type Error = Failure;

    async fn stand_by(&mut self) -> Result<StopReason, Failure> {
        let _shared = self.context.follow_shared(&self.cluster)?;
        let options = self.context.options(StartMode::Waiting, self.pace);
        self.standby = Some(Standby::start(&options, &self.cluster, self.process.listener()?)?);
        let (mut role, has_followed) = (self.role.clone(), &mut self.has_followed);
        let follow = async {
            *has_followed = role.wait_for(|role| matches!(role, Role::Standby(_))).await.is_ok();
            std::future::pending().await
        };
        tokio::select! {
            stopped = self.process.idle(self.role.clone()) => stopped,
            never = follow => never,
        }
    }

    async fn lead(&mut self, leadership: Leadership) -> Result<Option<StopReason>, Failure> {
        if self.has_followed {
            self.begin = StartMode::Driving;
        }
        match (self.standby.take(), std::mem::take(&mut self.has_followed)) {
            (Some(standby), true) => standby.take_over().await,
            (Some(standby), false) => standby.stop().await,
            (None, _) => {}
        }
        let handed_over = HandedOver::default();
        let ended = match self.start(leadership.clone(), &handed_over).await {
            Ok(driver) => {
                (self.failed_starts, self.begin) = (0, StartMode::Driving);
                self.process.drive(driver).await
            }
            Err(failure) => {
                self.failed_starts += 1;
                Err(failure)
            }
        };
        // A command that has just resigned may still hold this machine's lock. A journal that failed
        // on a full disk frees some room when it is closed, and the next start repairs the copy.
        let may_pass = |failure: &Failure| {
            (failure.exit == Exit::Unavailable && self.failed_starts < STARTS_TRIED)
                || (failure.exit == Exit::Journal && self.failed_starts == 0)
                || self.context.is_driven().unwrap_or(false)
        };
        match ended {
            _ if handed_over.is_set() => Ok(self.process.stop_reason()),
            Ok(reason) => Ok(Some(reason)),
            Err(_) if !leadership.is_held() => Ok(self.process.stop_reason()),
            Err(_) if self.context.lacks_room() => {
                tracing::warn!("cannot lead: {}", waiting_for_room(self.context));
                tokio::time::sleep(ROOM_PERIOD).await;
                Ok(self.process.stop_reason())
            }
            Err(failure) if may_pass(&failure) => {
                tracing::warn!("cannot lead: {}", failure.message);
                Ok(self.process.stop_reason())
            }
            Err(failure) => Err(failure),
        }
    }
}
