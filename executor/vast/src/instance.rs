//! An instance as Vast.ai reports it, and the label and variables that tie it to an attempt.

use std::{
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use reconciler_model::{
    cost::Money,
    effect::{HandleFacts, LeaseRevision},
    id::{AttemptOrdinal, Fence, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
    tree::CollectTree as _,
};
use serde_json::Value;

use super::route::Route;
use super::wanted::money;

/// The variables of an instance that hold its origin. They are not in the label, which a search
/// has to match exactly.
pub(super) const FENCE_VARIABLE: &str = "LEVELHEAD_LEASE_FENCE";
pub(super) const REVISION_VARIABLE: &str = "LEVELHEAD_LEASE_REVISION";
pub(super) const ORDINAL_VARIABLE: &str = "LEVELHEAD_LEASE_ORDINAL";
/// The entry of a lease that names the physical machine.
pub(super) const MACHINE: &str = ProviderMetadata::MACHINE;

pub(super) fn label(run: Uuid, slot: &LogicalNodeId, attempt: Uuid) -> String {
    format!("levelhead/{run}/{slot}/{attempt}")
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum State {
    /// It is on its way up, or in a state that this program does not know.
    #[default]
    Booting,
    Running,
    /// It was stopped: by a higher bid, a lack of credit, or a person.
    Stopped,
    /// It is not expected to run again, for this reason.
    Broken(String),
    /// The registry refuses its image, as it would on any machine.
    NoImage,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Instance {
    pub(super) id: u64,
    pub(super) label: String,
    pub(super) machine: Option<u64>,
    pub(super) gpu: Option<String>,
    pub(super) price: Option<Money>,
    pub(super) fence: Fence,
    pub(super) revision: Option<LeaseRevision>,
    pub(super) ordinal: Option<AttemptOrdinal>,
    pub(super) is_interruptible: bool,
    pub(super) rented_at: Option<SystemTime>,
    pub(super) state: State,
    /// What Vast.ai says about that state, in parentheses after a space. It may be empty.
    pub(super) detail: String,
    /// The hourly price while it is stopped.
    pub(super) disk_price: Option<Money>,
    /// The end of the offer, as the time since 1970.
    pub(super) ends_at: Option<Duration>,
    /// The address of its SSH server.
    pub(super) ssh: Option<(String, u16)>,
    /// The same through the proxy of Vast.ai.
    pub(super) proxy: Option<(String, u16)>,
}

impl Instance {
    /// Reads a row. Every field but the id may be missing or null.
    pub(super) fn read(row: &Value) -> Option<Self> {
        let variable = |name: &str| {
            let (env, is_named) = (&row["extra_env"], |pair: &&Value| pair[0] == name);
            let pair = env.as_array().and_then(|pairs| pairs.iter().find(is_named));
            pair.map_or(&env[name], |pair| &pair[1]).as_str()
        };
        let start = row["start_date"].as_f64().and_then(|at| Duration::try_from_secs_f64(at).ok());
        let address = |host: &Value, port: &Value| {
            let number = port.as_u64().and_then(|port| port.try_into().ok());
            let port = number.or_else(|| text(port).parse().ok())?;
            // The host ends up on the command line of `ssh`.
            let is_legal = |c: char| c.is_ascii_alphanumeric() || ".:-".contains(c);
            let host = text(host);
            let is_host = !host.is_empty() && !host.starts_with('-') && host.chars().all(is_legal);
            is_host.then(|| (host.to_owned(), port))
        };
        Some(Self {
            id: row["id"].as_u64()?,
            label: text(&row["label"]).to_owned(),
            machine: row["machine_id"].as_u64(),
            gpu: row["gpu_name"]
                .as_str()
                .map(|name| format!("{}x {name}", row["num_gpus"].as_u64().unwrap_or(1))),
            price: money(&row["dph_total"]),
            fence: Fence::new(variable(FENCE_VARIABLE).and_then(|it| it.parse().ok()).unwrap_or(0)),
            revision: variable(REVISION_VARIABLE).and_then(|it| it.parse().ok()),
            ordinal: variable(ORDINAL_VARIABLE)
                .and_then(|it| it.parse().ok())
                .map(AttemptOrdinal::new),
            is_interruptible: row["is_bid"] == true,
            rented_at: start.and_then(|start| UNIX_EPOCH.checked_add(start)),
            state: state(row),
            detail: detail(row),
            disk_price: money(&row["storage_total_cost"]),
            ends_at: row["end_date"].as_f64().and_then(|at| Duration::try_from_secs_f64(at).ok()),
            ssh: address(&row["public_ipaddr"], &row["ports"]["22/tcp"][0]["HostPort"]),
            proxy: address(&row["ssh_host"], &row["ssh_port"]),
        })
    }

    /// The slot and the attempt, if the instance belongs to `run`.
    pub(super) fn owner(&self, run: Uuid) -> Option<(LogicalNodeId, Uuid)> {
        let (slot, attempt) =
            self.label.strip_prefix(&format!("levelhead/{run}/"))?.split_once('/')?;
        slot.parse().ok().zip(attempt.parse().ok())
    }

    /// The lease. `lost` is the reason why the instance is given up, if it is.
    pub(super) fn lease(&self, lost: Option<&str>) -> LeaseFacts {
        let mut facts = HandleFacts::from([("ssh_user".to_owned(), "root".to_owned())]);
        facts.extend(self.machine.map(|machine| (MACHINE.to_owned(), machine.to_string())));
        facts.extend(lost.map(|why| (ProviderMetadata::LOST.to_owned(), why.to_owned())));
        facts.extend(self.gpu.clone().map(|gpu| (ProviderMetadata::GPU.to_owned(), gpu)));
        facts.insert(ProviderMetadata::STOPPABLE.to_owned(), "true".to_owned());
        facts.insert(executor_remote::rented::PEER_INTERFACE.to_owned(), "eth0".to_owned());
        facts.extend(
            self.ends_at
                .map(|at| (ProviderMetadata::ENDS_AT.to_owned(), at.as_millis().to_string())),
        );
        if let Some(price) = self.price {
            price.store_as_price(&mut facts);
        }
        let (id, handle) = (LeaseId::new(&self.id.to_string()), ProviderMetadata::new(facts));
        LeaseFacts { id, fence: self.fence, handle }
    }

    /// The lease of an instance that is stopped and kept.
    pub(super) fn stopped_lease(&self) -> LeaseFacts {
        let lease = self.lease(None).with_price(self.disk_price.or(self.price));
        let facts = lease.handle.iter().chain([(ProviderMetadata::STOPPED, "true")]);
        let facts = facts.map(|(name, value)| (name.to_owned(), value.to_owned())).collect_tree();
        LeaseFacts { handle: ProviderMetadata::new(facts), ..lease }
    }

    /// Adds to `lease` what a listing says in case the instance is an orphan.
    pub(super) fn listed(&self, lease: LeaseFacts) -> LeaseFacts {
        let Some(ordinal) = self.ordinal else { return lease };
        let since_1970 = self.rented_at.and_then(|at| at.duration_since(UNIX_EPOCH).ok());
        let created_ms = since_1970.and_then(|it| it.as_millis().try_into().ok());
        LeaseFacts { handle: lease.handle.listed(ordinal, created_ms), ..lease }
    }

    /// The address of the SSH server, while the instance runs.
    pub(super) fn endpoint(&self, route: Route) -> Option<Endpoint> {
        let direct = self.ssh.as_ref().filter(|_| route == Route::Direct);
        let (host, port) =
            direct.or(self.proxy.as_ref()).filter(|_| self.state == State::Running)?;
        let ports = Arc::new([("ssh".to_owned(), *port)].into());
        Some(Endpoint { host: host.as_str().into(), ports })
    }

    /// Names the instance as the console of Vast.ai does.
    pub(super) fn name(&self) -> String {
        let machine = self.machine.map(|id| format!(" on machine {id}")).unwrap_or_default();
        format!("instance {}{machine}", self.id)
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default().trim()
}

fn detail(row: &Value) -> String {
    Some(text(&row["status_msg"]))
        .filter(|it| !it.is_empty())
        .map(|it| format!(" ({it})"))
        .unwrap_or_default()
}

fn state(row: &Value) -> State {
    // tidy: reads the messages of Vast.ai
    let (status, message) = (text(&row["actual_status"]), text(&row["status_msg"]));
    let intents = ["cur_state", "next_state", "intended_status"];
    // Its owner has asked for a start, which waits until its GPUs are free.
    let is_queued = row["is_bid"] != true
        && text(&row["cur_state"]) == "stopped"
        && matches!(status, "exited" | "unknown" | "offline");
    let is_meant = intents.iter().all(|field| text(&row[field]) == "stopped");
    if status == "stopped" || is_meant || is_queued {
        return State::Stopped;
    }
    let has_failed =
        message.contains("OCI runtime") || message.contains("Error response from daemon");
    let refusals = [
        "manifest unknown",
        "manifest for",
        "access denied",
        "unauthorized",
        "denied:",
        "invalid reference",
    ];
    let (lacks_image, detail) = (refusals.iter().any(|it| message.contains(it)), detail(row));
    match status {
        "running" => State::Running,
        _ if lacks_image && !message.contains("OCI runtime") => State::NoImage,
        "exited" | "unknown" | "offline" => {
            State::Broken(format!("its status is `{status}`{detail}"))
        }
        _ if has_failed => State::Broken(format!("its container did not start{detail}")),
        _ => State::Booting,
    }
}

#[cfg(test)]
mod tests {
    use executor_testing::{RUN, attempt, slot};
    use serde_json::json;

    use super::*;

    fn read(mut row: Value) -> Instance {
        row["id"] = 7.into();
        Instance::read(&row).unwrap()
    }

    #[test]
    fn a_row_needs_only_an_id() {
        assert!(Instance::read(&json!({"id": null, "label": "x"})).is_none());
        let bare = read(json!({"label": null, "ports": null, "extra_env": null, "start_date": -1}));
        assert_eq!(
            (bare.owner(RUN), bare.endpoint(Route::Direct), bare.rented_at),
            (None, None, None)
        );
        assert_eq!((bare.state, bare.fence), (State::Booting, Fence::new(0)));
    }

    #[test]
    fn only_the_label_of_this_run_gives_an_owner() {
        let (slot, uuid) = (slot(1), attempt(&slot(1)).uuid);
        let ours = read(json!({"label": label(RUN, &slot, uuid)}));
        assert_eq!(ours.owner(Uuid::from_bytes([8; 16])), None);
        assert_eq!(ours.owner(RUN), Some((slot, uuid)));
        assert_eq!(read(json!({"label": format!("{}-copy", ours.label)})).owner(RUN), None);
    }

    #[test]
    fn variables_come_as_pairs_or_as_a_table() {
        for env in [
            json!([["-p 22:22", "1"], [FENCE_VARIABLE, "4"], [ORDINAL_VARIABLE, "2"]]),
            json!({FENCE_VARIABLE: "4", ORDINAL_VARIABLE: "2"}),
        ] {
            let instance = read(json!({"extra_env": env}));
            assert_eq!(instance.lease(None).fence, Fence::new(4));
            assert_eq!(instance.ordinal, Some(AttemptOrdinal::new(2)));
        }
    }

    #[test]
    fn the_direct_address_is_preferred_if_it_is_a_host_and_the_instance_runs() {
        let address = |status: &str, ip: &str| {
            let instance = read(json!({
                "actual_status": status, "public_ipaddr": ip, "ports": {"22/tcp": [{"HostPort": "4022"}]},
                "ssh_host": "proxy.invalid", "ssh_port": 2_200,
            }));
            instance
                .endpoint(Route::Direct)
                .map(|endpoint| format!("{}:{}", endpoint.host, endpoint.ports["ssh"]))
        };
        assert_eq!(address("running", "192.0.2.1\n").unwrap(), "192.0.2.1:4022");
        assert_eq!(address("loading", "192.0.2.1"), None);
        for ip in ["", "-v", "a b"] {
            assert_eq!(address("running", ip).unwrap(), "proxy.invalid:2200");
        }
    }

    #[test]
    fn an_unknown_status_is_not_a_failure() {
        let broken = |why: &str| State::Broken(why.to_owned());
        let outbid = json!({"actual_status": "exited", "cur_state": "stopped", "next_state": "stopped", "intended_status": "stopped"});
        for (row, expected) in [
            (json!({"actual_status": "rebalancing"}), State::Booting),
            (json!({"actual_status": "created", "status_msg": "pulling"}), State::Booting),
            (json!({"actual_status": "running", "intended_status": "stopped"}), State::Running),
            (outbid, State::Stopped),
            (
                json!({"actual_status": "exited", "cur_state": "stopped", "intended_status": "running"}),
                State::Stopped,
            ),
            (json!({"actual_status": "offline"}), broken("its status is `offline`")),
            (
                json!({"actual_status": "created", "status_msg": "OCI runtime"}),
                broken("its container did not start (OCI runtime)"),
            ),
        ] {
            assert_eq!(state(&row), expected, "{row}");
        }
    }
}
