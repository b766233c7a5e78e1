//! Commands that change the run without the draft, such as `:stop` and `:rollback`. They are
//! planned and confirmed like a draft.

use driver_protocol::{Change, Edit, HostAction, released};
use reconciler_core::id::GroupId;

use super::external::is_deploy;

/// The actions of `:update`.
pub(crate) const UPDATE_ACTIONS: [&str; 3] = ["pause", "resume", "rollback"];

/// The flag of `:restart` that replaces nodes through an update.
const ROLLING: &str = "--rolling";

/// Parses the arguments of a command into an edit. Returns `None` if they are invalid.
pub fn edit(verb: &str, words: &str) -> Option<Edit> {
    let names: Vec<&str> = words.split_whitespace().collect();
    let subjects = || names.iter().map(ToString::to_string).collect::<Vec<String>>();
    let groups = |names: &[&str]| {
        let all: Result<Vec<GroupId>, _> = names.iter().map(|name| name.parse()).collect();
        all.ok().filter(|all| !all.is_empty())
    };
    match verb {
        "stop" => Some(Edit::Stop { subjects: subjects() }),
        "start" => Some(Edit::Start { subjects: subjects() }),
        "restart" if names.contains(&ROLLING) => {
            let mut subjects = subjects();
            subjects.retain(|name| name != ROLLING);
            Some(Edit::RollingRestart { subjects })
        }
        "restart" => Some(Edit::Restart { subjects: subjects() }),
        "drain" => Some(hosts(HostAction::Drain, subjects())),
        "uncordon" => Some(hosts(HostAction::Uncordon, subjects())),
        "run" => Some(Edit::Run { groups: groups(&names)? }),
        "rm" => Some(Edit::Remove { groups: groups(&names)? }),
        "resume" => Some(Edit::Resume { groups: groups(&names)? }),
        "rollback" => {
            let (names, to) = match names.as_slice() {
                [names @ .., "--to", number] | ["--to", number, names @ ..] => {
                    (names, Some(number.parse().ok()?))
                }
                names => (names, None),
            };
            let groups = if names.is_empty() { Vec::new() } else { groups(names)? };
            Some(Edit::Restore { groups, to })
        }
        "update" => {
            let (action, names) = names.split_last()?;
            let groups = groups(names)?;
            match *action {
                "pause" => Some(Edit::Pause { groups }),
                "resume" => Some(Edit::Resume { groups }),
                "rollback" => Some(Edit::Rollback { groups }),
                _ => None,
            }
        }
        _ => None,
    }
}

pub const fn hosts(action: HostAction, hosts: Vec<String>) -> Edit {
    Edit::Hosts { action, hosts, abandon_data: false }
}

/// Formats an edit as the command that requests it. Returns `None` for edits from the draft.
pub fn describe(edit: &Edit) -> Option<String> {
    let listed = |groups: &[GroupId]| {
        let names: Vec<&str> = groups.iter().map(GroupId::as_str).collect();
        names.join(" ")
    };
    match edit {
        // The console has no commands for the edits after the first two.
        Edit::None
        | Edit::Counts { .. }
        | Edit::ClearExpiry { .. }
        | Edit::CancelDeferred
        | Edit::Hosts { action: HostAction::Cordon | HostAction::Forget, .. }
        | Edit::Orphans { .. }
        | Edit::MoveVolume(_)
        | Edit::Migrate { .. } => None,
        Edit::File { .. } if is_deploy(edit) => Some("up".to_owned()),
        Edit::File { .. } => Some("the file".to_owned()),
        Edit::Hosts { action: HostAction::Drain, hosts, .. } => {
            Some(format!("drain {}", hosts.join(" ")))
        }
        Edit::Hosts { action: HostAction::Uncordon, hosts, .. } => {
            Some(format!("uncordon {}", hosts.join(" ")))
        }
        Edit::Variables(_) => Some("env".to_owned()),
        Edit::Down => Some("down".to_owned()),
        Edit::Stop { subjects } => Some(format!("stop {}", subjects.join(" "))),
        Edit::Start { subjects } => Some(format!("start {}", subjects.join(" "))),
        Edit::Restart { subjects } => Some(format!("restart {}", subjects.join(" "))),
        Edit::RollingRestart { subjects } => {
            Some(format!("restart {ROLLING} {}", subjects.join(" ")))
        }
        Edit::Run { groups } => Some(format!("run {}", listed(groups))),
        Edit::Remove { groups } => Some(format!("rm {}", listed(groups))),
        Edit::Pause { groups } => Some(format!("update {} pause", listed(groups))),
        Edit::Resume { groups } => Some(format!("update {} resume", listed(groups))),
        Edit::Rollback { groups } => Some(format!("update {} rollback", listed(groups))),
        Edit::Restore { groups, to } => {
            let names = groups.iter().map(|group| format!(" {group}"));
            let words: String = names.chain(to.map(|number| format!(" --to {number}"))).collect();
            Some(format!("rollback{words}"))
        }
        Edit::Recover { operation, verb } => {
            Some(format!("recovery {} {operation}", verb.as_str()))
        }
    }
}

/// The form of `edit` in the console's public messages. They cover every edit that it makes, except
/// for a rollback to an earlier release and a change of a host, which only its tools can send.
pub fn released(edit: &Edit) -> released::Edit {
    released::Change::from(Change::from(edit.clone())).edit
}

#[cfg(test)]
mod tests {
    use super::{Edit, describe, edit};

    #[test]
    fn commands_round_trip() {
        for (verb, words) in [
            ("stop", "web-0 db"),
            ("start", "web"),
            ("restart", "web-0"),
            ("restart", "--rolling web"),
            ("run", "batch"),
            ("rm", "web db"),
            ("update", "web pause"),
            ("update", "web db rollback"),
            ("rollback", "web db"),
            ("rollback", "web --to 3"),
            ("rollback", "--to 3"),
        ] {
            let parsed = edit(verb, words).unwrap();
            assert_eq!(describe(&parsed), Some(format!("{verb} {words}")));
        }
    }

    #[test]
    fn resume_and_rollback_are_verbs_as_well() {
        let groups = vec!["web".parse().unwrap()];
        assert_eq!(edit("resume", "web"), Some(Edit::Resume { groups }));
        assert_eq!(edit("rollback", ""), Some(Edit::Restore { groups: Vec::new(), to: None }));
        assert_eq!(edit("rollback", "--to last"), None);
    }

    #[test]
    fn invalid_arguments_give_no_edit() {
        for (verb, words) in [("run", ""), ("rm", "no.group"), ("update", "web"), ("update", "x y")]
        {
            assert_eq!(edit(verb, words), None, "{verb} {words}");
        }
    }
}
