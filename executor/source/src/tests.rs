//! Snapshots of real folders, on their way through two stores to a directory.

use std::{
    cell::Cell,
    ffi::OsStr,
    fs::{self, File},
    io::{self, Read as _},
    os::unix::{
        ffi::OsStrExt as _,
        fs::{PermissionsExt as _, symlink},
    },
    path::Path,
    time::{Duration, Instant},
};

use reconciler_model::id::Uuid;
use tempfile::{TempDir, tempdir};

use crate::{Mode, Snapshot, Store, Trees, image::Saved, pack, scan};

fn folder(files: &[(&str, &str)]) -> TempDir {
    let dir = tempdir().unwrap();
    for (name, content) in files {
        put(dir.path(), name, content);
    }
    dir
}

fn put(dir: &Path, name: &str, content: &str) {
    let path = dir.join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
}

fn names(listing: &scan::Listing) -> String {
    listing.entries.keys().map(|it| it.display().to_string()).collect::<Vec<_>>().join(" ")
}

fn take(store: &Store, dir: &Path) -> Snapshot {
    store.capture(&scan::folder(dir, &[]).unwrap(), Mode::Keep).unwrap()
}

/// Sends `snapshot` to the store `to`, and returns the number of files and of bytes that took.
fn send(from: &Store, to: &Store, snapshot: &Snapshot) -> (usize, usize) {
    let (_writing, id) = (to.begin_writing().unwrap(), snapshot.id());
    let listed = pack::read_list(&pack::write_list(from, &id).unwrap().1).unwrap();
    let (missing, mut packed) = (to.missing(&listed), Vec::new());
    pack::write_files(from, (snapshot, &missing), &mut packed, |_, _| ()).unwrap();
    pack::read_files(to, &id, (&listed, &missing), packed.as_slice()).unwrap();
    (missing.len(), packed.len())
}

#[test]
fn a_folder_is_listed_without_ignored_and_private_files() {
    let dir = folder(&[
        (".gitignore", "*.log\ndist/\n"),
        (".levelheadignore", "!dist/\n/docs\n"),
        ("app/.gitignore", "local.py\n"),
        (".git/config", ""),
        (".hidden", ""),
        ("app/__pycache__/a.pyc", ""),
        ("app/a.py", ""),
        ("app/local.py", ""),
        ("debug.log", ""),
        ("dist/a.js", ""),
        ("docs/a.md", ""),
        ("state/journal.db", ""),
        ("vault/real", ""),
    ]);
    symlink("vault/real", dir.path().join("key")).unwrap();
    let excluded = ["state", "./app/../key"].map(|name| dir.path().join(name));
    let expected = ".gitignore .hidden .levelheadignore app/.gitignore app/a.py dist/a.js";
    assert_eq!(names(&scan::folder(dir.path(), &excluded).unwrap()), expected);
    // A folder of a repository follows the rules above it, also if those ignore the folder itself.
    put(dir.path(), "dist/a.log", "");
    assert_eq!(names(&scan::folder(&dir.path().join("dist"), &[]).unwrap()), "a.js");
    fs::remove_dir_all(dir.path().join(".git")).unwrap();
    assert_eq!(names(&scan::folder(dir.path(), &excluded).unwrap()), expected);
}

#[test]
fn an_ignore_file_is_read_rightly_or_refused() {
    let cases: [(&[u8], &str); 6] = [
        (b"\xef\xbb\xbfkey\r\n.*\r\n", ""),
        (b"# caf\xe9\nIcon\r\r\nIcon[\r]\nkey\n.*", ""),
        (b"# keys\rkey\r", ":1: a line ends with CR alone"),
        (b"\xff\xfek\0e\0y\0", ":1: the text looks like UTF-16"),
        (b".*\nk\0e\0y\0\r\0\n\0", ":2: the text looks like UTF-16"),
        (b"key\ncl\xe9\n", ":2: the rule is not UTF-8"),
    ];
    for name in [".gitignore", "app/.gitignore", "app/.levelheadignore", "app/.dockerignore"] {
        for (rules, fault) in cases {
            let dir = folder(&[(".git/config", ""), ("app/key", ""), ("app/main", "")]);
            fs::write(dir.path().join(name), rules).unwrap();
            let app = dir.path().join("app");
            let listing = if name == "app/.dockerignore" {
                scan::context(&app, &dir.path().join(name), &[])
            } else {
                scan::folder(&app, &[])
            };
            if fault.is_empty() {
                assert_eq!(names(&listing.unwrap()), "main", "{name}");
            } else {
                let error = listing.unwrap_err().to_string();
                assert!(error.contains(&format!("{name}{fault}")), "{error}");
            }
        }
    }
}

#[test]
fn a_context_follows_the_rules_of_docker() {
    let rules = "# logs\n*.log\n./docs/\n!docs/keep\n";
    let files = ["a.log", "app/b.log", "docs/drop", "docs/keep"].map(|name| (name, ""));
    let dir = folder(&[&files[..], &[(".dockerignore", rules)]].concat());
    assert_eq!(
        names(&scan::context(dir.path(), &dir.path().join(".dockerignore"), &[]).unwrap()),
        ".dockerignore app/b.log docs/keep"
    );
}

#[test]
fn a_large_folder_is_refused_with_its_largest_parts() {
    let dir = folder(&[("app.py", "x"), ("data/raw/a", ""), ("data/list", "x"), ("models/b", "")]);
    for (name, mib) in [("data/raw/a", 1_500), ("models/b", 600)] {
        File::create(dir.path().join(name)).unwrap().set_len(mib << 20).unwrap();
    }
    let error = scan::folder(dir.path(), &[]).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::FileTooLarge);
    let expected = "it has 2101 MiB, and the limit is 2 GiB; the largest parts are \
                    data/raw/ (1500 MiB), models/ (600 MiB), app.py (1 MiB)";
    assert_eq!(error.to_string(), expected);
}

/// The id is part of revisions, so another one would replace nodes at an upgrade.
#[test]
fn an_id_depends_only_on_names_content_and_the_executable_bit() {
    let (dir, state) = (folder(&[("a", "1"), ("b/c", "2")]), tempdir().unwrap());
    let id = || {
        let listing = scan::folder(dir.path(), &[]).unwrap();
        Store::of(state.path()).capture(&listing, Mode::Compare).unwrap().id()
    };
    let chmod = |mode| fs::set_permissions(dir.path().join("a"), fs::Permissions::from_mode(mode));
    assert_eq!(id(), "536af10d7040a1cb");
    fs::create_dir(dir.path().join("empty")).unwrap();
    chmod(0o660).unwrap();
    assert_eq!(id(), "536af10d7040a1cb");
    chmod(0o700).unwrap();
    assert_ne!(id(), "536af10d7040a1cb");
    assert_eq!(fs::read_dir(state.path()).unwrap().count(), 0);
}

#[test]
fn only_missing_content_is_sent_and_arrives_whole() {
    let large = "line\n".repeat(200_000);
    let dir = folder(&[("run.sh", "1"), ("lib/large", &large), ("lib/twin", &large), ("old", "")]);
    fs::set_permissions(dir.path().join("run.sh"), fs::Permissions::from_mode(0o700)).unwrap();
    symlink("lib/large", dir.path().join("link")).unwrap();
    let odd = Path::new(OsStr::from_bytes(b"caf\xe9\n"));
    fs::write(dir.path().join(odd), "odd").unwrap();
    let states = [tempdir().unwrap(), tempdir().unwrap()];
    let [here, there] = [0, 1].map(|nth| Store::of(states[nth].path()));
    let first = take(&here, dir.path());
    let (files, bytes) = send(&here, &there, &first);
    assert!(files == 4 && bytes < large.len() / 20, "{files} files, {bytes} bytes");

    put(dir.path(), "run.sh", "2");
    fs::rename(dir.path().join("old"), dir.path().join("new")).unwrap();
    let second = take(&here, dir.path());
    assert_eq!(second.changes_since(&first).to_string(), "1 file changed, 1 added, 1 removed");
    assert_eq!(send(&here, &there, &second).0, 1);
    let out = states[1].path().join("out");
    there.check_out(&second.id(), &out).unwrap();
    assert_eq!(take(&there, &out), second);
    assert_eq!(fs::read_to_string(out.join(odd)).unwrap(), "odd");
}

#[test]
fn a_damaged_file_is_noticed_and_stored_anew() {
    let (dir, state) = (folder(&[("a", "right")]), tempdir().unwrap());
    let store = Store::of(state.path());
    let snapshot = take(&store, dir.path());
    let hash = snapshot.files().next().unwrap().0;
    fs::write(store.dir.join("objects").join(hash), "wrong").unwrap();
    assert!(store.check_out(&snapshot.id(), &state.path().join("one")).is_err());
    assert!(!store.has(&snapshot.id()));
    take(&store, dir.path());
    store.check_out(&snapshot.id(), &state.path().join("two")).unwrap();
    for path in ["../a", "/a"] {
        let list =
            String::from_utf8(snapshot.encode()).unwrap().replace("\"a\"", &format!("{path:?}"));
        assert!(Snapshot::decode(list.as_bytes()).is_err(), "{list}");
    }
}

#[test]
fn a_prune_keeps_needed_and_new_snapshots_with_their_files() {
    let (dir, state) = (folder(&[("a", "1"), ("b", "shared")]), tempdir().unwrap());
    let store = Store::of(state.path());
    let old = take(&store, dir.path()).id();
    put(dir.path(), "a", "2");
    let new = take(&store, dir.path()).id();
    store.prune(|_| false).unwrap();
    let writing = store.begin_writing().unwrap();
    store.prune_older(Duration::ZERO, |_| false).unwrap();
    assert!(store.has(&old));
    drop(writing);
    store.prune_older(Duration::ZERO, |id| id == new).unwrap();
    assert!(store.has(&new) && !store.has(&old));
    assert_eq!(fs::read_dir(store.dir.join("objects")).unwrap().count(), 2);
}

#[test]
fn a_directory_is_made_once_and_stays_while_it_may_be_needed() {
    let (state, fills) = (tempdir().unwrap(), Cell::new(0));
    let (trees, web) = (Trees::of_sources(state.path()), "web".parse().unwrap());
    let make = |key: &str, works: bool| {
        let fill = |dir: &Path, _: &File| {
            fills.set(fills.get() + 1);
            put(dir, "file", key);
            if works { Ok(()) } else { Err(io::Error::other("no")) }
        };
        trees.note_release(&web, key)?;
        trees.ensure(key, Instant::now(), |_| (), fill)
    };
    assert!(make("a", false).is_err() && !trees.path("a").exists());
    for key in ["a", "a", "held", "changed", "cached"] {
        make(key, true).unwrap();
    }
    assert_eq!(fills.get(), 5);
    trees.hold(Uuid::from_bytes([1; 16]), "held").unwrap();
    put(&trees.path("changed"), "uploads/photo", "");
    put(&trees.path("cached"), "__pycache__/a.pyc", "");
    for key in ["1", "2", "bad", "3", "4", "5", "6"] {
        assert_eq!(make(key, key != "bad").is_ok(), key != "bad");
    }
    let left = ["a", "held", "changed", "cached", "1", "6"].map(|key| trees.is_ready(key));
    assert_eq!(left, [false, true, false, false, true, true]);
    let kept: Vec<_> =
        trees.left_behind().unwrap().files.into_iter().map(|file| file.path).collect();
    assert!(matches!(&*kept, [only] if only.ends_with("uploads/photo")), "{kept:?}");
    assert!(!trees.has_snapshot("a") && !trees.has_snapshot("bad"));
    assert!(!trees.path("a").exists());
    let begun = Instant::now();
    while fs::read_dir(trees.path("trash")).unwrap().next().is_some() {
        assert!(begun.elapsed().as_secs() < 60, "the old directories are not deleted");
        std::thread::yield_now();
    }
}

#[test]
fn an_image_is_written_without_the_layers_below_the_first_difference() {
    let state = tempdir().unwrap();
    let store = Store::of(state.path());
    let (writing, file) = (store.begin_writing().unwrap(), store.temporary().unwrap());
    let mut tar = tar::Builder::new(file.reopen().unwrap());
    for (name, content) in [
        ("a/layer.tar", "A"),
        ("b/layer.tar", "B"),
        ("c.json", r#"{"rootfs": {"diff_ids": ["a", "b", "a"]}}"#),
        (
            "manifest.json",
            r#"[{"Config": "c.json", "Layers": ["a/layer.tar", "b/layer.tar", "a/layer.tar"]}]"#,
        ),
    ] {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        tar.append_data(&mut header, name, content.as_bytes()).unwrap();
    }
    tar.finish().unwrap();
    let saved = Saved::of(file, writing).unwrap();
    let shared =
        |present: &[&str]| saved.shared_with(&[present.iter().map(|it| (*it).into()).collect()]);
    assert_eq!([shared(&["b"]), shared(&["a", "x", "a"]), shared(&["a", "b"])], [0, 1, 2]);
    let layers = |shared| {
        let (mut packed, mut plain) = (Vec::new(), Vec::new());
        saved.write(shared, &mut packed, |_, _| ()).unwrap();
        flate2::read::GzDecoder::new(packed.as_slice()).read_to_end(&mut plain).unwrap();
        let mut archive = tar::Archive::new(plain.as_slice());
        let paths = archive.entries().unwrap().map(|it| it.unwrap().path().unwrap().into_owned());
        paths
            .filter_map(|it| Some(it.to_str()?.strip_suffix("/layer.tar")?.to_owned()))
            .collect::<String>()
    };
    assert_eq!([0, 2, 3].map(layers), ["ab", "a", ""]);
}

#[test]
fn files_that_a_power_loss_has_torn_are_all_sent_again_at_once() {
    let dir = folder(&[("a", "one"), ("b", "two"), ("c", "six"), ("d", "ten")]);
    let state = tempdir().unwrap();
    let here = Store::of(&state.path().join("here"));
    let host = Store::of(&state.path().join("host"));
    let snapshot = take(&here, dir.path());
    send(&here, &host, &snapshot);
    for ((hash, _), torn) in snapshot.files().zip(["\0\0\0", "\0\0\0", ""]) {
        fs::write(host.dir.join("objects").join(hash), torn).unwrap();
    }
    assert!(host.check_out(&snapshot.id(), &state.path().join("first")).is_err());
    assert_eq!(send(&here, &host, &snapshot).0, 3);
    host.check_out(&snapshot.id(), &state.path().join("second")).unwrap();
}

#[test]
fn a_linked_volume_starts_with_the_files_of_the_release_that_serves() {
    let (state, media, database) = (tempdir().unwrap(), tempdir().unwrap(), tempdir().unwrap());
    let trees = Trees::of_sources(state.path());
    let web = "web".parse().unwrap();
    for key in ["serving", "failed", "new"] {
        let fill = |dir: &Path, _: &File| {
            put(dir, "media/logo", key);
            io::Result::Ok(())
        };
        trees.note_release(&web, key).unwrap();
        trees.ensure(key, Instant::now(), |_| (), fill).unwrap();
    }
    trees.hold("node", "serving").unwrap();
    for key in ["serving", "failed"] {
        for name in ["app.db", "app.db-wal", &format!("media/of/{key}")] {
            put(&trees.path(key), name, key);
        }
    }
    assert_eq!(trees.written("serving").unwrap().data().to_string(), "app.db (14 B), media (7 B)");
    let link = || {
        for (path, volume) in [("media", &media), ("app.db", &database)] {
            trees
                .link_volume("new", (Path::new(path), volume.path()), Some(&web), Instant::now())
                .unwrap();
        }
    };
    link();
    put(&trees.path("serving"), "media/later", "later");
    let read = |name| fs::read_to_string(trees.path("new").join(name)).unwrap();
    let names = ["app.db", "media/logo", "media/of/serving", "media/of/failed", "media/later"];
    assert_eq!(names.map(read), ["serving", "new", "serving", "failed", "later"]);
    assert_eq!(fs::read_to_string(database.path().join("app.db-wal")).unwrap(), "serving");
    // The other database is not lost, and a deleted file does not return.
    assert_eq!(trees.left_behind().unwrap().bytes(), Some(6));
    fs::remove_file(media.path().join("of/failed")).unwrap();
    link();
    assert!(!media.path().join("of/failed").exists());
}

#[test]
fn a_new_directory_takes_only_unchanged_files_from_the_one_that_is_pruned() {
    use std::os::unix::fs::MetadataExt as _;
    let code = folder(&[("same", "a"), ("edited", "b"), ("media/logo", "c")]);
    let volume = folder(&[("logo", "c")]);
    let state = tempdir().unwrap();
    let store = Store::of(state.path());
    let snapshot = take(&store, code.path());
    let trees = Trees::of_sources(state.path());
    let make = |key: &str| {
        trees
            .ensure(key, Instant::now(), |_| (), |dir, _| trees.unpack(&store, &snapshot, dir))
            .unwrap();
    };
    make("0");
    trees.hold("node", "0").unwrap();
    let old = trees.path("0");
    let kept_open = File::open(old.join("same")).unwrap();
    let edited = File::open(old.join("edited")).unwrap();
    let time = edited.metadata().unwrap().modified().unwrap();
    put(&old, "edited", "x");
    edited.set_modified(time).unwrap();
    fs::remove_dir_all(old.join("media")).unwrap();
    symlink(volume.path(), old.join("media")).unwrap();
    ["1", "2", "3", "4", "5"].into_iter().for_each(make);
    trees.release("node");

    make("6");
    let new = trees.path("6");
    assert_eq!(new.join("same").metadata().unwrap().ino(), kept_open.metadata().unwrap().ino());
    assert_eq!(take(&store, &new), snapshot);
    assert!(volume.path().join("logo").exists());
}
