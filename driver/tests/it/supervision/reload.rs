//! Reloading the watched file: it is applied only when its content has changed and is valid.

use std::{fs, path::PathBuf, sync::Arc};

use driver::{ConfigWatch, Content, Load, StartMode, view::RunView};

use crate::support::test_env::{Run, TestEnv, counts};

/// An environment that watches a one-line file: `count N`, `manual N` (needs confirmation) or
/// `other N` (adds a provider).
fn watching(max_leases: usize) -> (TestEnv, PathBuf) {
    let mut env = TestEnv::new(max_leases);
    let path = env.path("cluster.toml");
    let shapes: Vec<_> = (0..10).map(|count| env.shape(&[("web", count)])).collect();
    let (providers, file) = (env.providers(), path.clone());
    let load: Load = Arc::new(move || {
        let text = fs::read_to_string(&file).map_err(|error| error.to_string())?;
        let nonsense = || format!("line 1: `{}` is not a count", text.trim());
        let (word, count) = text.trim().split_once(' ').ok_or_else(nonsense)?;
        let count: usize = count.parse().map_err(|_not_a_number| nonsense())?;
        let shape = shapes.get(count).cloned().ok_or_else(nonsense)?;
        let mut providers = providers.clone();
        if word == "other" {
            let other = providers.values().next().cloned().unwrap();
            providers.insert("another".parse().unwrap(), other);
        }
        let auto = word != "manual";
        Ok(Content { shape, providers, digest: text, auto })
    });
    env.follow = Some(ConfigWatch { path: path.clone(), load });
    (env, path)
}

/// Replaces the file atomically, as an editor does.
fn write(path: &PathBuf, text: &str) {
    let temporary = path.with_extension("new");
    fs::write(&temporary, text).unwrap();
    fs::rename(&temporary, path).unwrap();
}

fn problem(view: &RunView) -> Option<&str> {
    view.file.as_ref().and_then(|file| file.problem.as_deref())
}

fn wait_for_count(run: &Run, count: u32) {
    run.until("the count is applied", |view| view.want == count);
    run.converged();
}

fn file_events(run: &Run) -> Vec<(String, u64)> {
    let events = run.view().events.into_iter().filter(|event| event.kind == "file");
    events.map(|event| (event.text, event.count)).collect()
}

#[test]
fn changed_file_is_applied() {
    let (env, path) = watching(3);
    write(&path, "count 2");
    let run = env.drive(StartMode::Driving);
    wait_for_count(&run, 2);
    write(&path, "count 3");
    wait_for_count(&run, 3);
    fs::write(&path, "count 1").unwrap();
    wait_for_count(&run, 1);
    assert_eq!(file_events(&run), []);
    run.stop();
    env.world.assert_invariants();
}

/// Each invalid content is logged once, however often it is written.
#[test]
fn invalid_file_keeps_the_last_valid_shape() {
    let (env, path) = watching(2);
    write(&path, "count 2");
    let run = env.drive(StartMode::Driving);
    wait_for_count(&run, 2);
    let generation = run.view().generation;
    for _ in 0..5 {
        write(&path, "count many");
        run.until("the problem is shown", |view| problem(view).is_some());
    }
    write(&path, "nonsense");
    let second = |view: &RunView| problem(view).is_some_and(|text| text.contains("nonsense"));
    run.until("the second problem is shown", second);
    let file_events = file_events(&run);
    assert_eq!(
        file_events.iter().map(|(_, count)| *count).collect::<Vec<_>>(),
        [1, 1],
        "{file_events:?}"
    );
    assert_eq!((run.view().generation, run.view().ready), (generation, 2));
    write(&path, "count 1");
    wait_for_count(&run, 1);
    assert_eq!(problem(&run.view()), None);
    run.stop();
    env.world.assert_invariants();
}

/// The difference is reported after a restart. A later change of the file overrides the edit.
#[test]
fn unchanged_file_does_not_undo_a_live_edit() {
    let (env, path) = watching(4);
    write(&path, "count 2");
    let run = env.drive(StartMode::Driving);
    wait_for_count(&run, 2);
    run.edit(&counts(&[("web", 4)]));
    run.converged();
    run.stop();

    let run = env.drive(StartMode::Driving);
    let differs = |view: &RunView| view.file.as_ref().is_some_and(|file| !file.differs.is_empty());
    run.until("the difference is shown", differs);
    let view = run.view();
    assert_eq!(view.file.unwrap().differs, [("web".parse().unwrap(), 2, 4)]);
    assert_eq!(view.want, 4);
    write(&path, "count 2");
    write(&path, "count 3");
    wait_for_count(&run, 3);
    run.stop();
    env.world.assert_invariants();
}

/// Providers are read only at startup.
#[test]
fn file_that_changes_providers_is_refused() {
    let (env, path) = watching(2);
    write(&path, "count 2");
    let run = env.drive(StartMode::Driving);
    wait_for_count(&run, 2);
    let generation = run.view().generation;
    write(&path, "other 1");
    let shown = |view: &RunView| problem(view).is_some_and(|text| text.contains("providers"));
    run.until("the refusal is shown", shown);
    assert_eq!((run.view().generation, run.view().ready), (generation, 2));
    assert_eq!(file_events(&run).len(), 1);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn changed_file_waits_for_manual_confirmation() {
    let (env, path) = watching(3);
    write(&path, "manual 2");
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 2)]));
    run.converged();
    for _ in 0..5 {
        write(&path, "manual 3");
        let waits =
            |view: &RunView| problem(view).is_some_and(|text| text.contains("need confirmation"));
        run.until("it waits", waits);
        let listings = env.world.with(|state| state.listings);
        env.world.until("more listings", |state| state.listings >= listings + 2);
    }
    assert_eq!(file_events(&run), [], "a pending change is not an error");
    assert_eq!(run.view().want, 2);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn switch_to_manual_confirmation_applies_to_the_same_change() {
    let (env, path) = watching(4);
    write(&path, "count 2");
    let run = env.drive(StartMode::Driving);
    wait_for_count(&run, 2);
    write(&path, "manual 1");
    let waits =
        |view: &RunView| problem(view).is_some_and(|text| text.contains("need confirmation"));
    run.until("it waits", waits);
    assert_eq!((run.view().want, run.view().ready), (2, 2));
    write(&path, "count 4");
    wait_for_count(&run, 4);
    assert_eq!(problem(&run.view()), None);
    run.stop();
    env.world.assert_invariants();
}
