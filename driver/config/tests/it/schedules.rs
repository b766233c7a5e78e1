//! Schedules of jobs and backups, and the keys that make an update cautious.

use reconciler_core::desired::{ClusterShape, Cron, Overlap, UpdateWatch};

use crate::support::{HEAD, checked, problems};

/// A group `one` with `lines`, which begin on line 7.
fn file(head: &str, lines: &str) -> String {
    format!("{head}[group.one]\ncount = 1\nboot.command = [\"true\"]\n{lines}")
}

fn shape(head: &str, lines: &str) -> ClusterShape {
    checked(&file(head, lines)).unwrap_or_else(|error| panic!("{}", error.render(false))).shape
}

#[test]
fn schedule_keeps_the_revision_and_turns_retries_off() {
    let name = "one".parse().unwrap();
    let job = |lines: &str| shape(HEAD, &format!("kind = 'job'\n{lines}"));
    let timed = job("schedule = '30 2 * * *'\ntimezone = 'europe/berlin'\noverlap = 'replace'\n");
    let schedule = timed.schedule(&name).unwrap();
    assert_eq!(schedule.cron, Some(Cron::new("30 2 * * *", "Europe/Berlin")));
    assert_eq!(schedule.overlap, Overlap::Replace);
    assert_eq!(timed.group(&name).unwrap().revision, job("").group(&name).unwrap().revision);
    let attempts = |lines: &str| job(lines).group(&name).unwrap().policy.restart.attempts;
    let asked = ["", "policy.restart.attempts = 3", "policy.restart.when = 'failure'"];
    assert_eq!(asked.map(|more| attempts(&format!("schedule = 'manual'\n{more}"))), [1, 3, 5]);
}

#[test]
fn only_version_2_watches_new_nodes_and_that_is_no_content() {
    let head = HEAD.replace("version = 1", "version = 2");
    let watch = |shape: &ClusterShape| shape.origin().groups.values().next().unwrap().watch;
    let (plain, off) = (shape(&head, ""), shape(&head, "policy.update.observation = '0s'"));
    assert_eq!([watch(&plain), watch(&off)], [UpdateWatch::FirstNode, UpdateWatch::Stable]);
    assert!(plain.same_content(&off));
    assert_eq!(watch(&shape(&head, "policy.probes.liveness.exec = 'true'")), UpdateWatch::Stable);
    assert_eq!(watch(&shape(&format!("{HEAD}on_edit = 'merge'\n"), "")), UpdateWatch::Ready);
}

#[test]
fn invalid_keys_are_refused_at_their_position() {
    let other = "[group.two]\ncount = 1\nboot.command = ['true']\nafter.one = 'completed'";
    let waits = format!("kind = 'job'\nschedule = 'manual'\n{other}");
    let rows = [
        ("kind = 'job'\nschedule = '0 0 30 2 *'", "never fires", 8, 12),
        ("kind = 'job'\nschedule = '61 * * * *'", "`61` is not a valid minute", 8, 12),
        ("kind = 'job'\nschedule = 'nightly'", "five or six fields", 8, 12),
        ("kind = 'job'\nschedule = '0 0 0 1 1 * 2020'", "five or six fields", 8, 12),
        ("kind = 'job'\nschedule = '@reboot'", "not supported", 8, 12),
        ("kind = 'job'\nschedule = '@daily'\ntimezone = 'Mars/Olympus'", "time zone", 9, 12),
        ("kind = 'job'\nschedule = '@daily'\noverlap = 'queue'", "for `overlap`", 9, 11),
        ("kind = 'job'\ntimezone = 'UTC'", "without `schedule`", 8, 12),
        ("kind = 'job'\ntime_limit = '0s'", "zero", 8, 14),
        ("kind = 'job'\npolicy.update.canary = 1", "only for services", 8, 24),
        ("schedule = '@daily'", "only for jobs", 7, 12),
        ("time_limit = '1h'", "only for jobs", 7, 14),
        ("policy.update.mode = 'recreate'\npolicy.update.canary = 1", "has no effect", 8, 24),
        (&waits, "no group can wait for it", 12, 7),
    ];
    for (lines, message, line, column) in rows {
        let found = problems(&file(HEAD, lines));
        let [problem] = found.as_slice() else { panic!("{lines}: {found:#?}") };
        assert!(problem.message.contains(message), "{lines}: {}", problem.message);
        assert_eq!((problem.line, problem.column), (line, column), "{lines}");
        assert!(problem.hint.is_some(), "{lines} gives no hint");
    }
}

#[test]
fn the_local_time_zone_is_stored_by_its_name() {
    let job = |zone: &str| {
        shape(HEAD, &format!("kind = 'job'\nschedule = '@daily'\ntimezone = '{zone}'"))
    };
    let local = job("local");
    let stored = local.schedule(&"one".parse().unwrap()).unwrap().cron.clone().unwrap();
    assert_ne!(stored.timezone, "local");
    assert!(job(&stored.timezone).same_content(&local));
}
