//! Chooses the services without `restart` that are always restarted.
//!
//! A worker may exit with 0 to free its memory, and would then count as completed. But a script that
//! runs again may destroy data, so any doubt leaves a service alone.

use driver_project::{
    meaning::{ends_in, has_word, is_one_of},
    yaml::Node,
};

use super::roles::{self, Reader, Role, services_mut};
use crate::compose::convert::Front;

const SERVERS: &str = "mariadbd mongod mysqld php-fpm postgres redis-server valkey-server";
const WORKERS: &str = "worker workers celery beat sidekiq horizon scheduler";
const SCRIPTS: &str = "init setup seed migrate migration migrations create reset test";

pub(super) fn is_worker(service: &Node) -> bool {
    ends_in(&service.key, WORKERS) && !has_word(&service.key, SCRIPTS)
}

fn is_server(service: &Node, all: &[Node], reader: Reader<'_>) -> bool {
    // A script may inherit these keys from the application.
    let has_own = |key| {
        let value = service.peek(key).map(Node::texts);
        value.is_some()
            && all.iter().filter(|other| other.peek(key).map(Node::texts) == value).count() == 1
    };
    let command = roles::command_of(service);
    let program = command.split(' ').next().unwrap_or_default();
    let is_stock = service.peek("build").is_none()
        && reader.role(service) != Role::Application
        && (program.is_empty() || program.starts_with('-') || is_one_of(program, SERVERS));
    let is_empty = |key| service.children_of(key).is_empty();
    let listens = ["ports", "expose"].into_iter().any(|key| !is_empty(key) && has_own(key));
    (is_stock || listens) && !has_word(&service.key, SCRIPTS)
}

pub(super) fn keep_running(root: &mut Node, front: Option<&Front>, reader: Reader<'_>) {
    let all = root.children_of("services").to_vec();
    for service in services_mut(root) {
        let name = &service.key;
        let is_job = all
            .iter()
            .any(|other| has_word(other.text_at(&["depends_on", name, "condition"]), "completed"));
        let is_site =
            front.is_some_and(|front| front.service == *name || front.behind.contains_key(name));
        let policy =
            service.peek("restart").or_else(|| service.peek("deploy")?.peek("restart_policy"));
        if policy.is_none()
            && !is_job
            && (is_site || is_worker(service) || is_server(service, &all, reader))
        {
            service.put_text(&["restart"], "always");
        }
    }
}
