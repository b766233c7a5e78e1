//! The keys `together`, `outputs` and `release_after`.

use crate::support::{assert_one_problem, checked_with_hosts};

const JOB: &str = "[group.one]\nkind = 'job'\nboot.command = ['true']\n";

#[test]
fn outputs_have_several_spellings_and_keep_the_revision() {
    let (name, shape) =
        ("one".parse().unwrap(), |text: &str| checked_with_hosts(text).unwrap().shape);
    for value in ["'out'", "'./out/'", "'{data}/out'", "{ from = 'out', to = 'results' }"] {
        let found = shape(&format!("{JOB}outputs = {value}\nrelease_after = '2d'"));
        let outputs = found.settings(&name).unwrap().job.outputs.as_ref().unwrap();
        assert_eq!([&outputs.from, &outputs.to], ["out", "results"], "{value}");
        assert_eq!(found.group(&name).unwrap().revision, shape(JOB).group(&name).unwrap().revision);
    }
}

#[test]
fn a_rented_job_brings_all_of_its_data_home() {
    let outputs = |lines: &str| {
        let text = format!("[provider.cloud]\nkind = 'rented'\n{JOB}{lines}");
        let shape = checked_with_hosts(&text).unwrap().shape;
        let outputs = shape.settings(&"one".parse().unwrap())?.job.outputs.clone()?;
        Some(format!("/{} to {}", outputs.from, outputs.to))
    };
    for (lines, expected) in [
        ("provider = 'cloud'", Some("/ to results")),
        ("provider = 'cloud'\ncount = 3\nat_once = 1", Some("/ to results")),
        ("provider = 'cloud'\nrelease_after = '1h'", Some("/ to results")),
        ("provider = 'cloud'\noutputs.to = 'home'", Some("/ to home")),
        ("provider = 'cloud'\noutputs = 'out'", Some("/out to results")),
        ("provider = 'process'", None),
    ] {
        assert_eq!(outputs(lines).as_deref(), expected, "{lines}");
    }
}

#[test]
fn invalid_keys_are_refused() {
    for (lines, words) in [
        ("outputs = '../out'", "must be in {data}"),
        ("outputs = '/srv/out'", "must be in {data}"),
        ("outputs = '~/out'", "must be in {data}"),
        ("outputs = { from = 'out', every = '10ms' }", "too short"),
        ("outputs = 'out/*.pt'", "looks like a pattern"),
        ("outputs = 'out/model.pt'", "looks like a file"),
        ("outputs = { from = 'out', shared = true }", "needs `together`"),
        ("at_once = 0", "too small"),
        ("matrix.LR = []", "has no value"),
        ("matrix.LR = [1, 1]", "listed twice"),
        ("matrix.LR = [1]\ncount = 2", "cannot be combined"),
        ("inputs = ['data']", "needs a job with `boot.source`"),
        ("at_once = 2\ncount = 1025", "at most 1024"),
        ("at_once = 2\ntogether = true", "cannot be combined"),
        ("together = 'yes'", "true or false"),
        ("together = true\ncount = 1025", "at most 1024"),
    ] {
        assert_one_problem(&format!("{JOB}{lines}"), words);
    }
    for (lines, words) in [
        ("outputs = 'out'", "only for jobs"),
        ("release_after = '1h'", "only for jobs"),
        ("together = true\npolicy.update.max_surge = 1", "cannot be combined"),
        ("together = true\ncount = 2\npolicy.update.canary = 1", "cannot be combined"),
    ] {
        assert_one_problem(&(JOB.replace("'job'", "'service'") + lines), words);
    }
}

#[test]
fn a_group_with_data_has_a_minute_to_stop() {
    for (lines, seconds) in [
        ("", 10),
        ("boot.env.DB = '{data}/db'", 60),
        ("boot.env.DB = '{data}/db'\nboot.stop_grace = '10s'", 10),
        ("boot.env.DB = '{data}/db'\npolicy.timeouts.cancel = '50s'", 25),
    ] {
        let shape = checked_with_hosts(&format!("{JOB}{lines}")).unwrap().shape;
        let grace = shape.groups().next().unwrap().policy.stop_grace;
        assert_eq!(grace.get(), seconds * 1_000, "{lines}");
    }
}
