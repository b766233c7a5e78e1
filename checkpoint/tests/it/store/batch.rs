//! Commits that share one transaction.

use checkpoint::{
    sqlite::reader::Reader,
    store::{Commit, Store},
};

use crate::support::builders::{first_commit, home, open, step_commit, verified};

#[test]
fn batch_with_a_refusal_equals_the_batch_without_it() {
    let kept = |refused: bool| {
        let home = home();
        let dir = home.path().join("run");
        let (mut journal, recovered) = open(&dir);
        let step = |step, index| step_commit(step, 1, index, recovered.fence);
        journal.submit(first_commit());
        journal.submit(step(1, 0));
        if refused {
            journal.submit(Commit { steps: verified(1).steps, ..step(1, 1) });
        }
        journal.submit(step(2, 0));
        let answers = std::iter::from_fn(|| journal.wait());
        assert_eq!(answers.filter(|answer| answer.result.is_err()).count(), usize::from(refused));
        assert_eq!(journal.stats().syncs, 1);
        Reader::open(&dir).unwrap().recovered().unwrap()
    };
    assert_eq!(kept(true), kept(false));
}
