//! Which state a job gets, and the transfers of earlier runs and of inputs.

use std::{
    fs::{self, File},
    io::Write as _,
    os::unix::fs::symlink,
};

use reconciler_model::time::Timestamp;
use rusqlite::Connection;

use super::transfers::{Ends, INTERRUPTED, MIRROR, RUNNING, connect, run};
use crate::{FetchOptions, Moment, Run, pass_on, receive_input, send_input, take_over};

const FAILED: FetchOptions = FetchOptions { moment: Moment::FailedEarly, ..RUNNING };

#[test]
fn failing_job_gets_each_earlier_state_and_new_code_the_newest() {
    let ends = Ends::new();
    ends.restore_as(("a-0", &run("one")), &[], "a-0");
    for step in 1..=5 {
        ends.write("a-0/out/model", &step.to_string().repeat(100 + step));
        ends.fetch(MIRROR);
    }
    ends.fetch(INTERRUPTED);
    let mut steps = String::new();
    for code in ["one", "one", "one", "one", "one", "fixed"] {
        ends.restore_as(("a-0", &Run { code: code.to_owned(), ..run("one") }), &[], "a-0");
        steps.push_str(&ends.read("a-0/out/model")[..1]);
        ends.write("a-0/out/settings", &steps.repeat(500));
        ends.fetch(FAILED);
    }
    assert_eq!(steps, "543545");
}

#[test]
fn results_stay_as_they_are_until_a_job_that_has_gone_back_saves_again() {
    let ends = Ends::new();
    let save = |step: usize| {
        drop(fs::remove_file(ends.path(&format!("a-0/out/model_{}", step - 1))));
        ends.write(&format!("a-0/out/model_{step}"), &"w".repeat(100_000));
        ends.write("a-0/out/study", &format!("up to {step}."));
    };
    for step in 11..=13 {
        save(step);
        assert!(ends.fetch(MIRROR).is_new_save);
    }
    ends.fetch(INTERRUPTED);

    for given in [13, 12, 11] {
        let files = ends.restore_as(("a-0", &run("one")), &[], "a-0");
        assert_eq!(files, format!("model_{given} study"));
        if given > 11 {
            ends.write("a-0/out/study", "opened");
        }
        let received =
            ends.fetch(FetchOptions { mirror: true, ..if given > 11 { FAILED } else { RUNNING } });
        assert_eq!(received.save.unwrap().to_str(), Some("model_13"));
        assert!(!received.is_new_save);
        assert_eq!(ends.list("to/a-0"), "model_13 study");
    }

    save(12);
    assert!(ends.fetch(MIRROR).is_new_save);
    assert_eq!(ends.read("to/a-0/study"), "up to 12.");
}

const INDEX: &str = "to/.levelhead/a-0/files.json";

fn with_two_states() -> Ends {
    let ends = Ends::new();
    for model in ["first", "second"] {
        ends.write("a-0/out/model", model);
        ends.fetch(MIRROR);
    }
    ends
}

#[test]
fn index_that_cannot_be_read_fails_the_fetch_and_loses_no_state() {
    let ends = with_two_states();
    let versions = ends.list("to/.levelhead/a-0/versions");
    fs::rename(ends.path(INDEX), ends.path("index")).unwrap();
    // Even root cannot read a link to itself.
    symlink(ends.path(INDEX), ends.path(INDEX)).unwrap();

    let error = ends.try_fetch("a-0", "one", MIRROR, u64::MAX).map(drop).unwrap_err();
    assert!(error.to_string().contains("files.json"), "{error}");
    assert_eq!(ends.list("to/.levelhead/a-0/versions"), versions);

    fs::rename(ends.path("index"), ends.path(INDEX)).unwrap();
    ends.replacement();
    assert_eq!(ends.read("new/out/model"), "second");
}

#[test]
fn damaged_index_sets_the_earlier_states_aside() {
    let ends = with_two_states();
    let versions = ends.list("to/.levelhead/a-0/versions");
    ends.write(INDEX, "{");

    ends.fetch(MIRROR);
    assert_eq!(ends.read("to/a-0.1/model"), "second");
    assert_eq!(ends.read(&format!("to/.levelhead/a-0.1/versions/{versions}")), "first");
}

#[test]
fn save_that_is_cut_off_or_follows_a_deletion_is_not_the_first_choice() {
    for next in ["model_100", "model_200", "other"] {
        let ends = Ends::new();
        ends.save("a-0", "config");
        ends.write("a-0/out/model_100", "all of the weights");
        ends.fetch(MIRROR);
        fs::remove_file(ends.path("a-0/out/model_100")).unwrap();
        ends.write(&format!("a-0/out/{next}"), "all of");
        let received = ends.fetch(FetchOptions { mirror: true, ..INTERRUPTED });
        let half = received.held_back.unwrap_or_else(|| ends.path("to/a-0")).join(next);
        assert_eq!(fs::read(half).unwrap(), b"all of");
        assert_eq!(ends.replacement(), "config model_100");
        assert_eq!(
            [ends.read("new/out/model_100"), ends.read("to/a-0/model_100")],
            ["all of the weights"; 2]
        );
    }
}

#[test]
fn open_database_comes_home_with_its_commits_only() {
    for mode in ["delete", "wal"] {
        let ends = Ends::new();
        ends.save("a-0", "config");
        let study = Connection::open(ends.path("a-0/out/study")).unwrap();
        study.pragma_update(None, "journal_mode", mode).unwrap();
        study
            .execute_batch(
                "CREATE TABLE t (n); INSERT INTO t VALUES (1); BEGIN; INSERT INTO t VALUES (2)",
            )
            .unwrap();
        ends.fetch(RUNNING);
        assert_eq!(ends.replacement(), "config study");
        let copy = Connection::open(ends.path("new/out/study")).unwrap();
        assert_eq!(copy.query_row("SELECT sum(n) FROM t", [], |row| row.get(0)), Ok(1));
    }
}

#[test]
fn numbered_folders_of_runs_come_home_with_their_open_files() {
    let ends = Ends::new();
    ends.save("a-0", "0/a 0/b 0/train.log");
    for model in ["0/model", "1/model"] {
        ends.write(&format!("a-0/out/{model}"), &"w".repeat(10_000));
    }
    let mut open = ["train.log", "samples"]
        .map(|name| File::create(ends.path("a-0/out/1").join(name)).unwrap());
    for file in &mut open {
        file.write_all(b"x").unwrap();
    }
    ends.fetch(RUNNING);
    assert_eq!(ends.replacement(), "0/a 0/b 0/model 0/train.log 1/model 1/samples 1/train.log");
}

#[test]
fn ranks_get_the_last_round_that_reached_them_all() {
    let ends = Ends::new();
    let ranks = ["a-0", "a-1"].map(|slot| (slot.to_owned(), run("one")));
    ends.save("a-0", "model_1");
    ends.save("a-1", "part_1");
    for (slot, _) in &ranks {
        ends.try_fetch(slot, "one", RUNNING, u64::MAX).unwrap();
    }
    ends.save("a-0", "model_2");
    ends.fetch(FetchOptions { round: Timestamp::from_millis(1), ..INTERRUPTED });
    for (slot, run) in &ranks {
        assert_eq!(ends.restore_as((slot, run), &ranks, &format!("new-{slot}")), "model_1 part_1");
    }
}

#[test]
fn earlier_runs_are_relayed_once_and_can_be_resumed() {
    let ends = Ends::new();
    let relay = || {
        connect(
            u64::MAX,
            |from, to| pass_on(&ends.path("to"), from, to),
            |from, to| take_over(&ends.path("laptop"), &[], from, to),
        )
        .unwrap()
    };
    for job in ["one", "second", "the third"] {
        ends.write("a-0/out/model", job);
        ends.try_fetch("a-0", job, INTERRUPTED, u64::MAX).unwrap();
        if job != "second" {
            relay();
        }
    }
    assert_eq!(
        relay()
            .into_keys()
            .map(|name| ends.read(&format!("laptop/{name}/model")))
            .collect::<Vec<_>>(),
        ["the third", "one", "second"]
    );
    ends.replacement();
    assert_eq!([ends.read("new/out/model"), ends.read("to/a-0.3/model")], ["one", "the third"]);
    assert_eq!(relay().len(), 3);
    assert_eq!(ends.read("laptop/a-0/model"), "one");
}

#[test]
fn input_resumes_and_follows_changes() {
    let ends = Ends::new();
    ends.write("data/large", &"x".repeat(100_000));
    ends.write("elsewhere/small", "y");
    std::os::unix::fs::symlink(ends.path("elsewhere"), ends.path("data/link")).unwrap();
    let send = |limit| {
        connect(
            limit,
            |from, to| send_input(&ends.path("data"), &mut drop, from, to),
            |from, to| receive_input(&ends.path("cache"), "data", from, to),
        )
    };
    assert!(send(60_000).is_err());
    let copy = send(60_000).unwrap();
    assert_eq!(ends.list(copy.to_str().unwrap()), "large link/small");
    fs::write(copy.join("own"), "").unwrap();
    fs::remove_file(ends.path("data/link")).unwrap();
    assert_eq!(ends.list(send(2_000).unwrap().to_str().unwrap()), "large own");
}

#[test]
fn deleted_file_stays_in_the_state_for_a_time_and_holds_back_no_other() {
    let ends = Ends::new();
    ends.write("a-0/out/weights", &"x".repeat(9_000));
    ends.write("a-0/out/notes.json", &"x".repeat(9_000));
    ends.fetch(MIRROR);
    fs::remove_file(ends.path("a-0/out/weights")).unwrap();
    ends.write("a-0/out/sample.png", &"x".repeat(20_000));
    ends.write("a-0/out/notes.json", "{ }");
    ends.fetch(INTERRUPTED);
    assert_eq!(ends.replacement(), "notes.json sample.png weights");
    assert_eq!(ends.read("new/out/notes.json"), "{ }");
    for minutes in [0, 5, 10] {
        ends.fetch(FetchOptions { round: Timestamp::from_millis(minutes * 60_000), ..MIRROR });
    }
    assert_eq!(ends.list("to/a-0"), "notes.json sample.png");
}

#[test]
fn crashes_take_back_no_rows_and_no_lock() {
    let restart = |ends: &Ends| {
        ends.fetch(FAILED);
        ends.restore_as(("a-0", &run("one")), &[], "a-0")
    };
    let ends = Ends::new();
    ends.save("a-0", "config run.lock");
    ends.fetch(RUNNING);
    fs::remove_file(ends.path("a-0/out/run.lock")).unwrap();
    for rows in 1..5 {
        ends.write("a-0/out/rows.csv", &"1\n".repeat(rows));
        assert_eq!(restart(&ends), "config rows.csv");
        assert_eq!(ends.read("a-0/out/rows.csv").lines().count(), rows);
    }
}

#[test]
fn smaller_save_is_whole_only_if_the_job_still_runs_at_the_next_fetch() {
    for (next, size) in [(INTERRUPTED, 9_000), (RUNNING, 4_000)] {
        let ends = Ends::new();
        for size in [9_000, 4_000] {
            ends.write("a-0/out/model", &"x".repeat(size));
            ends.fetch(RUNNING);
        }
        ends.fetch(next);
        assert_eq!(ends.read("to/a-0/model").len(), size);
    }
}

#[test]
fn part_of_a_save_after_a_deletion_does_not_push_out_the_deleted_save() {
    let ends = Ends::new();
    let path = |save: &str, file: &str| format!("a-0/out/{save}_{file}");
    let files = ["model", "optimizer", "scheduler"];
    for save in ["first", "second", "third"] {
        for file in files {
            ends.write(&path(save, file), &"w".repeat(10_000));
        }
        ends.fetch(RUNNING);
        for file in files {
            fs::remove_file(ends.path(&path(save, file))).unwrap();
        }
    }
    ends.write(&path("fourth", "model"), &"w".repeat(10_000));
    ends.fetch(RUNNING);
    fs::remove_dir_all(ends.path("a-0")).unwrap();
    ends.restore_as(("a-0", &run("one")), &[], "a-0");
    ends.fetch(FAILED);
    ends.restore_as(("a-0", &run("one")), &[], "a-0");
    let has = |save| ends.path(&path(save, "model")).exists();
    assert_eq!(["second", "third", "fourth"].map(has), [false, true, false]);
}

#[test]
fn part_of_a_save_does_not_push_out_the_save_beside_it() {
    let files = ["metrics.csv", "model", "optimizer"];
    let path = |save: usize, file: &str| format!("a-0/out/run_{save}00_{file}");
    for written in 1..files.len() {
        let ends = Ends::new();
        for save in 1..=3 {
            for file in files {
                ends.write(&path(save, file), &"w".repeat(10_000));
                if save > 1 {
                    fs::remove_file(ends.path(&path(save - 1, file))).unwrap();
                }
            }
            ends.fetch(RUNNING);
        }
        for file in &files[..written] {
            ends.write(&path(4, file), &"w".repeat(10_000));
            ends.fetch(RUNNING);
        }
        fs::remove_dir_all(ends.path("a-0")).unwrap();
        for _ in 0..written {
            ends.restore_as(("a-0", &run("one")), &[], "a-0");
            ends.fetch(FAILED);
        }
        assert_eq!(
            ends.restore_as(("a-0", &run("one")), &[], "a-0"),
            "run_300_metrics.csv run_300_model run_300_optimizer"
        );
    }
}

#[test]
fn new_small_files_do_not_push_out_the_last_save_but_one() {
    let ends = Ends::new();
    for save in ["1", "22"] {
        ends.write("a-0/out/model", &save.repeat(100_000));
        ends.fetch(RUNNING);
    }
    for sample in 0..5 {
        ends.write(&format!("a-0/out/sample{sample}.png"), "small");
        ends.fetch(RUNNING);
    }
    fs::remove_dir_all(ends.path("a-0")).unwrap();
    for _ in 0..2 {
        ends.restore_as(("a-0", &run("one")), &[], "a-0");
        ends.fetch(FAILED);
    }
    ends.restore_as(("a-0", &run("one")), &[], "a-0");
    assert_eq!(ends.read("a-0/out/model"), "1".repeat(100_000));
}

#[test]
fn save_that_only_adds_files_is_not_pushed_out_by_part_of_the_next() {
    let ends = Ends::new();
    for save in ["1", "22"] {
        ends.write("a-0/out/first", &save.repeat(10_000));
        ends.fetch(RUNNING);
    }
    for name in ["second", "third"] {
        ends.write(&format!("a-0/out/{name}"), &"w".repeat(20_000));
        ends.fetch(RUNNING);
    }
    fs::remove_dir_all(ends.path("a-0")).unwrap();
    ends.restore_as(("a-0", &run("one")), &[], "a-0");
    ends.fetch(FAILED);
    assert_eq!(ends.restore_as(("a-0", &run("one")), &[], "a-0"), "first second");
}
