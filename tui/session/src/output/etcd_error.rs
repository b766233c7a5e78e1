//! Exit codes and suggestions for the errors of the etcd store.

use checkpoint::{etcd::EtcdError, store::OpenError};
use driver_event_loop::providers::StartError;
use driver_runtime::LeadError;

use super::exit::{Exit, Failure, chain};

impl From<EtcdError> for Failure {
    fn from(error: EtcdError) -> Self {
        if let EtcdError::Local(error) = error {
            if matches!(error, OpenError::Damaged { .. }) {
                let hint = "`levelhead journal resync` downloads a new copy from etcd";
                return Self::new(Exit::Journal, chain(&error)).hint(hint);
            }
            return StartError::Journal(error).into();
        }
        let (exit, hint) = advice(&error);
        Self::new(exit, chain(&error)).hint(hint)
    }
}

impl From<LeadError> for Failure {
    fn from(error: LeadError) -> Self {
        match error {
            LeadError::Etcd(error) => error.into(),
            LeadError::Start(error) => error.into(),
            other => Self::internal("cannot start the driver", &other),
        }
    }
}

fn advice(error: &EtcdError) -> (Exit, &'static str) {
    match error {
        EtcdError::Settings(_) => (Exit::Invalid, "check the files and secrets that [store] names"),
        EtcdError::Denied(_) => {
            (Exit::Refused, "check the credentials in [store], and their access to the prefix")
        }
        EtcdError::Full => (
            Exit::Unavailable,
            "free space with `etcdctl compact` and `etcdctl defrag`, then run `etcdctl alarm disarm`",
        ),
        EtcdError::Contended | EtcdError::Deposed => (Exit::Unavailable, "try again"),
        EtcdError::Damaged(_) => (Exit::Journal, "`levelhead journal restore BACKUP` replaces it"),
        EtcdError::Newer => (Exit::Journal, "upgrade levelhead on this machine"),
        EtcdError::OtherRun(_) => {
            (Exit::Refused, "give this run a store.prefix of its own, or use that run's `uuid`")
        }
        EtcdError::NotMoved => (Exit::Refused, "levelhead journal move --to etcd"),
        EtcdError::OtherPrefix(_) => (Exit::Refused, "set store.prefix to that prefix"),
        EtcdError::OtherCluster => (
            Exit::Refused,
            "check store.endpoints; if etcd was emptied, run `levelhead journal accept-restore`",
        ),
        EtcdError::Occupied => (Exit::Refused, "choose another store.prefix"),
        EtcdError::MoveUnfinished(_) => {
            (Exit::Refused, "repeat the `journal move` on the machine where it began")
        }
        EtcdError::MovedAway(_) => (Exit::Refused, "manage the run on that machine"),
        EtcdError::Restored(_) => (Exit::Refused, "levelhead journal accept-restore"),
        EtcdError::Unreachable(_) | EtcdError::Refused(_) | EtcdError::Local(_) | _ => {
            (Exit::Unavailable, "check store.endpoints, and `etcdctl endpoint health`")
        }
    }
}
