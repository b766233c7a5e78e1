//! Architecture rules: code that may appear only in certain folders.

use super::{files::File, uses};

struct Ban {
    /// Path prefixes that the ban applies to.
    within: &'static [&'static str],
    /// Path prefixes that are exempt.
    except: &'static [&'static str],
    tests_too: bool,
    /// Each matches whole segments anywhere in a path; see [`uses::Use`].
    patterns: &'static [&'static str],
    reason: &'static str,
}

const CORE_SOURCES: &[&str] = &["reconciler-core/", "driver/relocation/src/steps/"];

const BANS: [Ban; 14] = [
    Ban {
        within: CORE_SOURCES,
        // The optional conversions of `SystemTime`.
        except: &["reconciler-core/value/src/lib.rs", "reconciler-core/value/src/system_time.rs"],
        tests_too: false,
        patterns: &["std", "static", "async", "core::sync"],
        reason: "decisions in the core depend only on their arguments",
    },
    Ban {
        within: CORE_SOURCES,
        // The groups of one pass share its reservations, which end with the pass.
        except: &["reconciler-core/placement/src/placer.rs"],
        tests_too: false,
        patterns: &["core::cell"],
        reason: "decisions in the core depend only on their arguments",
    },
    Ban {
        within: &[""],
        except: &[
            "checkpoint/os/src/macos.rs",
            "executor/os/src/sys/",
            "executor/process/src/entry.rs",
            "executor/proxy/src/daemon/entry.rs",
        ],
        tests_too: true,
        patterns: &["unsafe_code"],
        reason: "unsafe code belongs in executor/os/src/sys/",
    },
    Ban {
        within: &[""],
        except: &["checkpoint/journal/src/store/seal.rs"],
        tests_too: false,
        patterns: &["Durable::seal"],
        reason: "only the journal may mark an intent as durable",
    },
    Ban {
        within: &[""],
        except: &["driver/event-loop/src/journal_writer.rs"],
        tests_too: false,
        patterns: &["Permit::issue"],
        reason: "only the journal may issue a permit",
    },
    Ban {
        within: &[""],
        except: &["executor/host/src/streams.rs"],
        tests_too: false,
        patterns: &["Permit::relayed"],
        reason: "only a host may take over the permit of its driver",
    },
    Ban {
        within: &["checkpoint/etcd/", "checkpoint/journal/"],
        // The released error types of `store` carry a `rusqlite::Error`.
        except: &[
            "checkpoint/journal/src/store/error.rs",
            "checkpoint/journal/src/store/open_error.rs",
        ],
        tests_too: false,
        patterns: &["rusqlite"],
        reason: "SQL belongs in checkpoint/sqlite/src/",
    },
    Ban {
        within: &["driver/"],
        except: &[
            "driver/api/",
            "driver/data/",
            "driver/event-loop/",
            "driver/jobs/src/node_stream.rs",
            "driver/mailbox/",
            "driver/notify/",
            "driver/runtime/",
            "driver/sim/",
        ],
        tests_too: false,
        patterns: &["tokio::spawn", "task::spawn", "select!"],
        reason: "tasks belong to the event loop, the API server or the notifier",
    },
    Ban {
        within: &["driver/controller/", "driver/operations/", "driver/planner/"],
        // This reads providers for a client.
        except: &["driver/controller/src/snapshot/"],
        tests_too: false,
        patterns: &["async"],
        reason: "the controller is synchronous; waiting belongs in driver/event-loop/",
    },
    Ban {
        within: &["tui/"],
        except: &["tui/session/src/output/"],
        tests_too: false,
        patterns: &["print!", "println!", "eprint!", "eprintln!"],
        reason: "printing would corrupt the console's screen",
    },
    Ban {
        within: &["tui/"],
        except: &[],
        tests_too: false,
        patterns: &[
            "EffectContext",
            "Permit",
            "DataStore",
            "VolumeStore",
            "conformance",
            "open_store",
            ".data_store",
            ".volume_store",
        ],
        reason: "a front end changes no node and no data; send the driver a request",
    },
    Ban {
        within: &[""],
        except: &[
            "driver/data/",
            "driver/doctor/",
            "tui/change/src/data_task.rs",
            "tui/inspect/src/provider_test.rs",
        ],
        tests_too: false,
        patterns: &["run_without_journal"],
        reason: "it is only for the requests that no driver can journal",
    },
    Ban {
        within: &["driver/", "tui/"],
        except: &["tui/src/main.rs"],
        tests_too: false,
        patterns: &["executor::provider"],
        reason: "only tui/src/main.rs names concrete providers",
    },
    Ban {
        within: &[""],
        except: &[],
        tests_too: true,
        patterns: &["#[ignore]"],
        reason: "an ignored test never runs; use `skip` if it needs something that may be missing",
    },
];

pub(super) fn check(files: &[File]) -> Vec<String> {
    let mut findings = Vec::new();
    for file in files {
        let under = |prefixes: &[&str]| prefixes.iter().any(|prefix| file.path.starts_with(prefix));
        let uses = uses::of(file);
        for ban in BANS.iter().filter(|ban| under(ban.within) && !under(ban.except)) {
            for used in uses.iter().filter(|used| ban.tests_too || !used.in_test) {
                let path = format!("::{}::", used.path);
                if let Some(hit) = ban.patterns.iter().find(|p| path.contains(&format!("::{p}::")))
                {
                    findings.push(format!("{}:{}: `{hit}`: {}", file.path, used.line, ban.reason));
                }
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::{File, check};

    const CORE: &str = "reconciler-core/state/src/fold/apply.rs";
    const PASS: &str = "driver/controller/src/pass.rs";
    const LOOP: &str = "driver/event-loop/src/run.rs";

    fn findings(path: &str, text: &str) -> Vec<String> {
        check(&[File::new(path, text).unwrap()])
    }

    #[test]
    fn code_is_banned_in_one_place_and_allowed_in_another() {
        for (text, banned, allowed) in [
            ("extern crate std;", CORE, PASS),
            ("static N: u8 = 0;", CORE, PASS),
            ("#[cfg(test)] mod tests {} static N: u8 = 0;", CORE, PASS),
            ("use core::{fmt, cell::Cell};", CORE, PASS),
            ("async fn f() {}", PASS, LOOP),
            ("#[expect(unsafe_code)] fn f() {}", CORE, "executor/os/src/sys/a.rs"),
            ("fn f() { vec![Durable::seal(a)]; }", PASS, "checkpoint/journal/src/store/seal.rs"),
            (
                "use rusqlite::Row;",
                "checkpoint/journal/src/model/a.rs",
                "checkpoint/sqlite/src/a.rs",
            ),
            ("use tokio::{time, spawn as go};", PASS, LOOP),
            ("fn f() { tokio::select! {} }", PASS, LOOP),
            ("fn f() { println!(); }", "tui/console/src/a.rs", "tui/session/src/output/a.rs"),
            ("use executor::{plugin, provider::exec};", LOOP, "tui/src/main.rs"),
        ] {
            assert_eq!(findings(banned, text).len(), 1, "{banned}: {text}");
            assert_eq!(findings(allowed, text), [""; 0], "{allowed}: {text}");
        }
    }

    #[test]
    fn comments_strings_lifetimes_and_tests_are_not_findings() {
        let text = "//! static\nfn f() { m!(&'static str, \"std\") }\n\
                    #[cfg(test)]\nmod tests { static A: u8 = 0; }";
        assert_eq!(findings(CORE, text), [""; 0]);
    }

    #[test]
    fn finding_names_its_line() {
        let found = findings("driver/tests/a.rs", "#[test]\n#[ignore = \"slow\"]\nfn f() {}");
        assert!(found[0].starts_with("driver/tests/a.rs:2: "), "{found:?}");
    }

    #[test]
    fn a_front_end_cannot_open_a_store() {
        let code = "fn f() { factory.volume_store(&options, &env); }";
        assert_eq!(findings("tui/volume/src/a.rs", code).len(), 1);
        assert_eq!(findings("driver/data/src/a.rs", code), [""; 0]);
    }
}
