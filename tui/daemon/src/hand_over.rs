//! `levelhead driver --hand-over`: asks the leader, through etcd, to give the lead to a standby.

use std::time::Duration;

use checkpoint::etcd::{Cluster, EtcdError, Peer, Peers};
use driver_protocol::RefusalCode;
use reconciler_core::leadership::{Obstacle, best, can_replace, is_better};
use tokio::time::{Instant, sleep};
use tui_session::{
    context::Context,
    output::{
        escape,
        exit::{Exit, Failure, Outcome},
        features, print,
    },
};

/// How long the leader may take to stop and its successor to start.
const TIMEOUT: Duration = Duration::from_mins(1);
const POLL_PERIOD: Duration = Duration::from_millis(100);

/// Hands over to the standby `to`, or else to the best one that can do all that the leader can.
pub async fn run(context: &Context, to: Option<&str>) -> Outcome {
    let Some(cluster) = context.cluster()? else {
        let failure = refused("only a run with its journal in etcd has standbys");
        return Err(failure.hint("levelhead journal move --to etcd"));
    };
    let Peers { leader, standbys } = cluster.peers()?;
    let leader = leader.ok_or_else(|| refused("the run has no leader"))?;
    let Some(own) = leader.obstacles() else {
        let text = format!(
            "the leader, {}, cannot hand over: it is a command, an earlier release, or still starting",
            name(&leader)
        );
        return Err(refused(&text).hint("try again, or stop it so that a standby takes over"));
    };
    let chosen = if let Some(to) = to {
        named(&standbys, to)
    } else {
        let checked = standbys.iter().filter_map(|peer| Some((peer, peer.obstacles()?)));
        best(checked.filter(|(_, it)| can_replace(it, own))).ok_or_else(|| {
            refused("no standby is known to be able to do all that the leader does")
                .hint("start or repair a standby, or choose one with --to HOST")
        })
    };
    let successor = chosen.map_err(|failure| {
        let line = |peer: &Peer| features::standby_line(&peer.member);
        Failure { details: standbys.iter().map(line).collect(), ..failure }
    })?;
    if successor.obstacles().is_some_and(|theirs| is_better(own, theirs)) {
        print::note("warning: the present leader can do more, so it will get the lead back");
    }
    cluster.request_handover(&leader, successor).map_err(|error| {
        if matches!(error, EtcdError::Unreachable(_)) {
            unknown(&error.to_string())
        } else {
            error.into()
        }
    })?;
    let now_leading = wait(&cluster, &leader).await?;
    if context.global.json {
        print::json(&serde_json::json!({ "leader": now_leading.member }))?;
    }
    if now_leading.id != successor.id {
        let text =
            format!("{} won the election instead of {}", name(&now_leading), name(successor));
        return Err(Failure::new(Exit::NotConverged, text).hint("repeat the command"));
    }
    print::note(format!("the leader is now {}", name(&now_leading)));
    Ok(Exit::Done)
}

fn named<'a>(standbys: &'a [Peer], to: &str) -> Result<&'a Peer, Failure> {
    let is_named = |peer: &&Peer| {
        peer.member.host == to || format!("{}:{}", peer.member.host, peer.member.pid) == to
    };
    let mut found = standbys.iter().filter(is_named);
    match (found.next(), found.next()) {
        (Some(peer), None) if peer.obstacles().into_iter().flatten().any(Obstacle::is_total) => {
            Err(refused(&format!("{} cannot lead", name(peer))))
        }
        (Some(peer), None) => Ok(peer),
        (None, _) => Err(refused(&format!("there is no standby `{to}`"))),
        (Some(_), Some(_)) => {
            Err(refused(&format!("`{to}` has several standbys")).hint("name one as HOST:PID"))
        }
    }
}

/// Waits until another driver than `former` has started to lead.
async fn wait(cluster: &Cluster, former: &Peer) -> Result<Peer, Failure> {
    let deadline = Instant::now() + TIMEOUT;
    while Instant::now() < deadline {
        // In this order, a request that has ended with the leader's lease is not taken as declined.
        let is_declined = matches!(cluster.requested_successor(former.id), Ok(None));
        match cluster.peers().ok().and_then(|peers| peers.leader) {
            Some(leader) if leader.id == former.id && is_declined => {
                return Err(refused("the standby has gone or can no longer lead"));
            }
            Some(leader) if leader.id != former.id && leader.compared_with.is_none() => {
                return Ok(leader);
            }
            Some(_) | None => sleep(POLL_PERIOD).await,
        }
    }
    Err(unknown(&format!("no other driver has started to lead in {} s", TIMEOUT.as_secs())))
}

fn name(peer: &Peer) -> String {
    format!("process {} on {}", peer.member.pid, escape::line(&peer.member.host))
}

fn refused(why: &str) -> Failure {
    Failure::new(Exit::Refused, format!("{why}; nothing was changed"))
}

fn unknown(why: &str) -> Failure {
    let failure = Failure::new(Exit::Unavailable, format!("{why}; the handover may still happen"));
    Failure { refusal: Some(Box::new(RefusalCode::OutcomeUnknown)), ..failure }
        .hint("levelhead status")
}
