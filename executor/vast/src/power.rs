//! Stops and starts instances, and lets them end themselves with their own key.

use std::{
    fs,
    path::PathBuf,
    time::{Duration, Instant},
};

use executor_plugin::{BoxFuture, MachineLimit, NodeRef, RentedMachines, permit::Permit};
use executor_remote::rented::watchdog;
use executor_util::documents::Documents;
use reconciler_model::{effect::LeaseRevision, redact::Redacted};
use serde_json::json;

use super::{
    api::{ApiError, Call, Kind},
    instance::{Instance, State},
    machines::Machines,
    plugin::id_of,
};

/// How long a start may take. After that, somebody else probably has the instance's GPUs.
const START_TIME_MAX: Duration = Duration::from_mins(1);
const START_POLL: Duration = Duration::from_secs(1);
/// Keeps the key `$k` usable. Vast.ai may write the file, also long after the start, with an owner or
/// modes that sshd refuses.
const REPAIR_KEY_FILE: &str = r#"f=~/.ssh/authorized_keys
while :;do
mkdir -p ~/.ssh;grep -qsF "$k" $f||printf '\n%s\n' "$k">>$f
chown "$(id -u)" ~ ~/.ssh $f;chmod go-w ~ ~/.ssh $f;sleep 3
done"#;

type Outcome<'a, T> = BoxFuture<'a, Result<T, Redacted>>;

/// The document that says that an instance was stopped with its disk, and has not run since.
fn marker(id: u64) -> String {
    format!("stopped/{id}")
}

impl Machines {
    /// The script that an instance runs at each start. Only that script gets the instance's key.
    pub(super) fn onstart(&self, public_key: &str) -> String {
        let url = self.api.url().replace('\'', "%27");
        let end = format!(
            r#"m=PUT;[ $1 = stop ]||m=DELETE;curl -sm30 -X$m -H "Authorization: Bearer $CONTAINER_API_KEY" -H Content-Type:application/json -d '{{"state":"stopped"}}' '{url}'/api/v0/instances/$CONTAINER_ID/"#
        );
        let watch = watchdog::script(&end, self.options.stop_after);
        let key = public_key.replace('\'', "");
        format!(
            "touch ~/.no_auto_tmux\n(k='{key}'\n{REPAIR_KEY_FILE}) >/dev/null 2>&1 &\n({watch}) >/dev/null 2>&1 &\n"
        )
    }

    /// The file whose time is that of the last contact with the instance of a job.
    fn contact(&self, id: u64) -> PathBuf {
        self.state_dir.join(format!("contact-{id}"))
    }

    /// True if `instance` does not run, and its disk is worth waiting for.
    ///
    /// Vast.ai reports one that was outbid like one that has stopped itself, perhaps with the
    /// results of its job. It does the latter only after the driver has been away.
    pub(super) fn is_kept_stopped(&self, instance: &Instance) -> bool {
        let (documents, id) = (Documents::of(&self.state_dir), instance.id);
        let away = watchdog::contact_period(self.options.stop_after) * watchdog::CONTACTS_MISSED;
        let silence = || fs::metadata(self.contact(id)).ok()?.modified().ok()?.elapsed().ok();
        let is_own = || !instance.is_interruptible || silence().is_some_and(|it| it >= away);
        instance.state != State::Running
            && ((instance.state == State::Stopped && is_own())
                || matches!(documents.get(&marker(id)), Ok(Some(_))))
    }

    /// True if the account has run out of money, for which Vast.ai stops its instances.
    async fn lacks_credit(&self) -> Result<bool, ApiError> {
        let user = self.api.call(Call::Account, &serde_json::Value::Null).await?;
        let balance = user["balance"].as_f64().unwrap_or_default();
        Ok(user["credit"].as_f64().is_some_and(|credit| credit + balance < 0.01))
    }

    /// Keeps an instance that has stopped for lack of credit. It looks like one that was outbid.
    pub(super) async fn check_credit(&self, instance: &Instance) -> Result<(), ApiError> {
        let id = instance.id;
        if !matches!(instance.state, State::Stopped | State::Broken(_)) {
            self.note(id, |notes| notes.had_credit = false);
        } else if !self.is_kept_stopped(instance)
            && !self.note(id, |notes| notes.had_credit || notes.failure.is_some())
        {
            if self.lacks_credit().await? {
                return self.mark(id, "stopped").await;
            }
            self.note(id, |notes| notes.had_credit = true);
        }
        Ok(())
    }

    async fn mark(&self, id: u64, state: &str) -> Result<(), ApiError> {
        let marked = Documents::of(&self.state_dir).put_async(&marker(id), state.as_bytes()).await;
        marked.map_err(|error| {
            ApiError::new(Kind::Unsent, format!("cannot write the journal: {error}"))
        })
    }

    async fn why_stopped(&self, id: u64) -> Result<&'static str, ApiError> {
        let listed = self.inventory.recent(&self.api, START_POLL).await?;
        let ends_at = listed.instances.get(&id).and_then(|instance| instance.ends_at);
        Ok(
            if ends_at.is_some_and(|at| std::time::UNIX_EPOCH.elapsed().is_ok_and(|now| at <= now))
            {
                "its offer has ended, and Vast.ai may delete it after 48 hours"
            } else if self.lacks_credit().await? {
                "the account has no credit, so Vast.ai is going to delete its disk; add some now, and run `levelhead up`"
            } else {
                "its GPUs are rented out"
            },
        )
    }

    pub(super) async fn forget_power(&self, id: u64) {
        drop(fs::remove_file(self.contact(id)));
        drop(Documents::of(&self.state_dir).remove_async(&marker(id)).await);
    }

    async fn switch(&self, node: &NodeRef, state: &str) -> Result<u64, ApiError> {
        let id = id_of(&node.lease).ok_or_else(|| ApiError::new(Kind::Gone, "no such instance"))?;
        self.mark(id, state).await?;
        self.api.call(Call::Switch(id), &json!({"state": state})).await.map(|_| id)
    }

    async fn restart(&self, node: &NodeRef) -> Result<(), ApiError> {
        let id = self.switch(node, "running").await?;
        let until = Instant::now() + START_TIME_MAX.min(self.options.boot_timeout);
        while Instant::now() < until {
            tokio::time::sleep(START_POLL).await;
            let listed = self.inventory.recent(&self.api, START_POLL).await?;
            if listed.instances.get(&id).is_some_and(|it| it.state == State::Running) {
                self.forget_power(id).await;
                // It may stop itself again before any driver is in contact, as after an `exec`.
                drop(fs::write(self.contact(id), "."));
                return Ok(());
            }
        }
        let text = format!(
            "instance {id} does not start: {}; `vastai copy` reads its disk, and `levelhead host forget {}` goes on without that",
            self.why_stopped(id).await?,
            node.request.slot
        );
        Err(ApiError::new(Kind::Unsent, text))
    }
}

/// The rented leases that wrap this have checked the permit and its fence.
impl RentedMachines for Machines {
    fn start<'a>(
        &'a self,
        _permit: &'a Permit,
        node: &'a NodeRef,
    ) -> Outcome<'a, Option<Duration>> {
        Box::pin(async move { self.restart(node).await.map(|()| None).map_err(|it| it.message) })
    }

    fn stop<'a>(&'a self, _permit: &'a Permit, node: &'a NodeRef) -> Outcome<'a, ()> {
        Box::pin(
            async move { self.switch(node, "stopped").await.map(drop).map_err(|it| it.message) },
        )
    }

    fn limit<'a>(
        &'a self,
        _permit: &'a Permit,
        node: &'a NodeRef,
        limit: MachineLimit,
    ) -> Outcome<'a, Option<Duration>> {
        Box::pin(async move {
            if node.endpoint.is_some() {
                self.note_login(LeaseRevision::new(node.request.revision)).await;
            }
            if !limit.is_job
                && let Some(id) = id_of(&node.lease)
            {
                drop(fs::remove_file(self.contact(id)));
            }
            // The bootstrap delivers the limit. A cached listing may be from before a suspend.
            if let Some(id) = id_of(&node.lease).filter(|_| limit.is_job)
                && let Ok(listed) = self.inventory.fresh(&self.api).await
                && listed.instances.get(&id).is_some_and(|it| it.state == State::Running)
            {
                drop(fs::write(self.contact(id), "."));
            }
            Ok(Some(watchdog::contact_period(self.options.stop_after)))
        })
    }
}
