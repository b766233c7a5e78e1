//! The `[notify]` table.

use reconciler_core::desired::{NotifyEvent, Webhook};

use super::support::{HEAD, WEB, checked, problems};

fn file(table: &str) -> String {
    format!("{}{WEB}[notify]\n{table}\n", HEAD.replace("version = 1", "version = 2"))
}

#[test]
fn a_url_from_a_variable_is_stored_as_a_reference() {
    let table = "command = './tell \"a b\"'\nurl = '${PATH}'\non = ['hold']";
    let shape = checked(&file(table)).unwrap().shape;
    let notify = shape.run_settings().notify.clone().unwrap();
    assert_eq!(notify.command.unwrap(), ["./tell", "a b"]);
    assert_eq!(notify.url, Some(Webhook::Secret("env:PATH".parse().unwrap())));
    assert_eq!(notify.on, [NotifyEvent::Hold].into());
}

#[test]
fn plans_show_only_the_host_of_a_url() {
    let keys = |path: &str| {
        let loaded = checked(&file(&format!("url = 'https://chat.example/{path}'"))).unwrap();
        format!("{:?}", loaded.shape.run_settings().keys())
    };
    assert!(keys("canary").contains("chat.example") && !keys("canary").contains("canary"));
    assert_ne!(keys("canary"), keys("other"));
}

#[test]
fn mistakes_are_refused() {
    let rows = [
        ("", "[notify] needs a `command` or a `url`"),
        ("command = []", "the command is empty"),
        ("command = 'a | b'", "the command uses `|`, which needs a shell"),
        ("url = 'chat.example/hook'", "`url` is not an HTTP or HTTPS URL"),
        ("url = 'https:///hook'", "`url` is not an HTTP or HTTPS URL"),
        ("command = 'x'\non = ['holds']", "unknown event `holds`"),
        ("webhook = 'x'", "unknown key `webhook`"),
    ];
    for (table, message) in rows {
        let found: Vec<_> = problems(&file(table)).into_iter().map(|it| it.message).collect();
        assert_eq!(found, [message]);
    }
}

#[test]
fn problems_are_reported_by_default_or_by_name() {
    let others =
        "on = ['hold', 'rollback', 'job-failed', 'job-finished', 'expired', 'certificate']";
    for (on, expected) in
        [("", true), ("on = ['problem']", true), ("on = ['hold']", false), (others, false)]
    {
        let shape = checked(&file(&format!("heartbeat = '${{PATH}}'\n{on}"))).unwrap().shape;
        let notify = shape.run_settings().notify.clone().unwrap();
        assert_eq!(notify.reports(NotifyEvent::Resolved), expected, "{on}");
        assert_eq!(notify.secrets().count(), 1);
    }
}
