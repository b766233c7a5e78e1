//! Documents in a real journal: imported, written, backed up and restored.

use std::{fs, os::unix::fs::FileExt as _, path::Path};

use checkpoint::{
    etcd::EncryptionKey,
    local::paths::StatePaths,
    model::owner::OwnerClaim,
    sqlite::{
        Journal,
        maintenance::{
            backup,
            finding::Integrity,
            restore::{Replacement, Source},
            verify,
        },
    },
};
use executor_util::documents::{Attachment, Documents, Files};
use reconciler_core::id::{Fence, Uuid};
use tempfile::TempDir;

use crate::{keys, machine, time::now};

const RUN: Uuid = Uuid::from_bytes([7; 16]);
const LOCKS: &str = "providers/box/images.json";
const KEY_FILE: &str = "providers/gpu/id_ed25519";

struct Run {
    paths: StatePaths,
    home: TempDir,
}

impl Run {
    fn new() -> Self {
        let home = tempfile::tempdir().unwrap();
        Self { paths: StatePaths::new(home.path().join("state")), home }
    }

    fn dir(&self) -> &Path {
        self.paths.dir()
    }

    fn drive(&self) -> (Attachment, Journal) {
        let claim = OwnerClaim {
            run: RUN,
            name: "it".parse().unwrap(),
            pid: std::process::id(),
            started: now(),
            host: "here".to_owned(),
            machine: checkpoint::local::this_machine(),
        };
        let (journal, _) = Journal::open(self.dir(), &claim, Box::new(|| {})).unwrap();
        (crate::own(&self.paths, &journal).unwrap(), journal)
    }

    fn documents(&self) -> Documents {
        crate::of(&self.paths)
    }

    fn put(&self, name: &str, text: &str) {
        self.documents().put(name, text.as_bytes()).unwrap();
    }

    fn get(&self, name: &str) -> Option<String> {
        self.documents().get(name).unwrap().map(|bytes| String::from_utf8(bytes).unwrap())
    }

    fn write_file(&self, name: &str, text: &str) {
        Files::new(self.dir()).set(name, Some(text.as_bytes())).unwrap();
    }

    fn file(&self, name: &str) -> Option<String> {
        fs::read_to_string(self.dir().join(name)).ok()
    }

    /// Returns the source of a restore, and the keys that the backup lacks.
    fn back_up(&self, key: Option<EncryptionKey>) -> (Source, Vec<String>) {
        let file = self.home.path().join("backup.db");
        let more = crate::supplement(self.dir(), || key).unwrap();
        backup::make_with(self.dir(), &file, now(), &more.writes).unwrap();
        (Source::Backup(file), more.missing_keys)
    }

    fn restore(&self, source: Source) {
        let (dir, run, seen) = (self.dir(), Some(RUN), Fence::default());
        let replacement = Replacement { dir, source, run, seen, now: now() };
        replacement.confirm(replacement.preview().unwrap().hash, &mut |_| {}).unwrap();
    }
}

#[expect(clippy::unnecessary_wraps, reason = "callers take an option")]
fn key(secret: &'static str) -> Option<EncryptionKey> {
    Some(EncryptionKey::new(move || Ok(secret.repeat(16))))
}

#[test]
fn every_kind_of_file_is_imported_and_can_be_exported_again() {
    let kinds = [
        "tokens.json",
        "grants.json",
        "backends/box.json",
        LOCKS,
        "providers/box/pulled.json",
        "providers/box/data/db-0.json",
        "providers/box/volume-state/db/created.db-0",
        "providers/gpu/digests.json",
        "providers/gpu/attached/12",
        "providers/gpu/avoided/501",
        "providers/gpu/ssh/0123.key",
        "providers/gpu/ssh/0123.nodes/a",
        "providers/gpu/ssh/machines/a.record",
        "providers/own/hosts/web1.json",
    ];
    let (run, other) = (Run::new(), Run::new());
    for name in kinds.iter().chain(&["providers/here/data/db-0.json", "providers/here/data/db-0/x"])
    {
        run.write_file(name, name);
    }
    drop(run.drive());
    other.restore(run.back_up(None).0);
    assert_eq!(kinds.map(|name| other.get(name).unwrap()), kinds);
    assert_eq!(other.get("providers/here/data/db-0.json"), None);
    crate::to_files(other.dir()).unwrap();
    assert!(!other.documents().is_journal());
    assert_eq!(kinds.map(|name| other.file(name).unwrap()), kinds);
}

#[test]
fn an_imported_file_never_undoes_a_later_change() {
    let run = Run::new();
    run.put("tokens.json", "ada");
    run.write_file(LOCKS, "one");
    let driver = run.drive();
    assert_eq!(run.file("tokens.json").unwrap(), "ada");
    run.documents().remove(LOCKS).unwrap();
    drop(driver);
    run.put("tokens.json", "nobody");
    drop(run.drive());
    assert_eq!((run.get("tokens.json").unwrap(), run.get(LOCKS)), ("nobody".to_owned(), None));
    // An earlier release has run in between.
    run.write_file(LOCKS, "two");
    drop(run.drive());
    assert_eq!(run.get(LOCKS).unwrap(), "two");
}

#[test]
fn tokens_are_shared_with_versions_that_use_only_files() {
    for name in crate::TOKEN_FILES {
        let run = Run::new();
        let command = run.documents();
        let driver = run.drive();
        command.put(name, b"ada").unwrap();
        assert_eq!(run.file(name).unwrap(), "ada");

        run.write_file(name, "revoked");
        assert_eq!(run.get(name).unwrap(), "revoked");
        assert_eq!(command.get(name).unwrap().unwrap(), b"revoked");
        // The journal has this content already, and the file does not.
        run.put(name, "ada");
        assert_eq!(run.file(name).unwrap(), "ada");

        run.write_file(name, "revoked");
        let other = Run::new();
        other.restore(run.back_up(None).0);
        drop(other.drive());
        assert_eq!(other.file(name).unwrap(), "revoked");
        other.documents().remove(name).unwrap();
        assert_eq!((other.get(name), other.file(name)), (None, None));

        drop(driver);
        crate::to_files(run.dir()).unwrap();
        assert_eq!(run.file(name).unwrap(), "revoked");
    }
}

#[test]
fn a_change_of_tokens_that_the_journal_refuses_is_undone() {
    let run = Run::new();
    drop(run.drive());
    run.put("grants.json", "logs");
    let changes = vec![("grants.json".to_owned(), Some(b"exec".to_vec()))];
    let refused = crate::legacy::tokens::write_or_undo(run.dir(), changes, |_| {
        run.write_file("grants.json", "exec");
        Err(std::io::ErrorKind::StorageFull.into())
    });
    assert!(refused.is_err());
    assert_eq!(run.get("grants.json").unwrap(), "logs");
}

#[test]
fn a_document_of_any_name_is_in_the_backup() {
    let (run, other) = (Run::new(), Run::new());
    let _driver = run.drive();
    let provider = Documents::of(&run.dir().join("providers/new"));
    provider.folder("deep").put("kind", &[0xff, 0, 1]).unwrap();
    provider.put("deeper", b"").unwrap();
    assert!(!run.dir().join("providers").exists());
    other.restore(run.back_up(None).0);
    let found = other.documents().folder("providers/new/deep").list().unwrap();
    assert_eq!(
        (found.len(), &found[0].name[..], &found[0].content[..]),
        (1, "kind", &[0xff, 0, 1][..])
    );
}

#[test]
fn a_command_writes_beside_the_driver_and_work_may_outlive_the_driver() {
    let run = Run::new();
    let command = run.documents();
    let driver = run.drive();
    let owner = run.documents();
    command.put("tokens.json", b"ada").unwrap();
    assert_eq!(owner.get("tokens.json").unwrap().unwrap(), b"ada");
    drop(driver);
    owner.put(LOCKS, b"late").unwrap();
    assert_eq!(owner.get(LOCKS).unwrap().unwrap(), b"late");
    assert_eq!(run.get(LOCKS).unwrap(), "late");
}

#[test]
fn a_restore_keeps_the_current_documents_and_replaces_damaged_ones() {
    let run = Run::new();
    drop(run.drive());
    for name in ["tokens.json", "marker", LOCKS] {
        run.put(name, "old");
    }
    let (backup, _) = run.back_up(None);
    run.put("tokens.json", "revoked");
    run.put(LOCKS, "to be damaged");
    run.documents().remove("marker").unwrap();
    drop(run.drive());
    let bytes = fs::read(run.paths.journal()).unwrap();
    let file = fs::File::options().write(true).open(run.paths.journal()).unwrap();
    for (at, _) in bytes.windows(13).enumerate().filter(|(_, it)| it == b"to be damaged") {
        file.write_all_at(b"T", at as u64).unwrap();
    }
    assert!(run.documents().get(LOCKS).unwrap_err().to_string().contains("journal verify"));
    assert_eq!(verify::journal(run.dir()).unwrap().integrity, Integrity::Degraded);

    for source in [backup, Source::Nothing] {
        run.restore(source);
        let found = ["tokens.json", "marker", LOCKS].map(|name| run.get(name));
        assert_eq!(found, [Some("revoked".to_owned()), None, Some("old".to_owned())]);
    }
}

#[test]
fn a_driver_that_started_on_an_empty_machine_hides_nothing_of_the_backup() {
    let (run, other) = (Run::new(), Run::new());
    drop((run.drive(), other.drive()));
    run.put(LOCKS, "one");
    other.restore(run.back_up(None).0);
    assert_eq!(other.get(LOCKS).unwrap(), "one");
}

#[test]
fn a_private_key_is_backed_up_only_encrypted() {
    for secret in [None, key("a")] {
        let (run, other, is_sealed) = (Run::new(), Run::new(), secret.is_some());
        let _driver = run.drive();
        run.documents().write_key(KEY_FILE, b"very private").unwrap();
        let (backup, missing) = run.back_up(secret);
        assert_eq!(missing, if is_sealed { vec![] } else { vec![KEY_FILE] });
        let stored = fs::read(run.home.path().join("backup.db")).unwrap();
        assert!(!String::from_utf8_lossy(&stored).contains("very private"));

        other.restore(backup);
        let lost = keys::restore(other.dir(), || key("b")).unwrap();
        assert_eq!((&lost[0].name[..], lost[0].cause.is_some()), (KEY_FILE, is_sealed));
        assert_eq!(keys::restore(other.dir(), || key("a")).unwrap().is_empty(), is_sealed);
        assert_eq!(other.file(KEY_FILE).as_deref(), is_sealed.then_some("very private"));
    }
}

#[test]
fn a_local_provider_has_the_documents_of_the_machine_that_it_is_tied_to() {
    let (run, elsewhere) = (Run::new(), Run::new());
    let _driver = run.drive();
    let claim =
        |to: &Run| machine::claim(&run.documents(), to.dir(), "box", String::new()).unwrap();
    run.put(LOCKS, "first");
    claim(&run);
    claim(&elsewhere);
    assert_eq!(run.get(LOCKS), None);
    run.put(LOCKS, "second");
    for (machine, locks) in [(&run, "first"), (&elsewhere, "second")] {
        claim(machine);
        assert_eq!(run.get(LOCKS).unwrap(), locks);
    }
}
