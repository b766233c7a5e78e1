
# Names of groups and nodes, as the run has them now.
complete -c levelhead -n "__fish_seen_subcommand_from scale run rm update resume rollback; and not __fish_seen_subcommand_from recovery ownership" -f -a "(levelhead names groups 2>/dev/null)"
complete -c levelhead -n "__fish_seen_subcommand_from stop start restart explain status ps top events" -f -a "(levelhead names subjects 2>/dev/null)"
complete -c levelhead -n "__fish_seen_subcommand_from logs attach" -f -a "(levelhead names nodes 2>/dev/null)"
complete -c levelhead -n "__fish_seen_subcommand_from release; and not __fish_seen_subcommand_from recovery" -f -a "(levelhead names holds 2>/dev/null)"
complete -c levelhead -n "__fish_seen_subcommand_from recovery ownership; and __fish_seen_subcommand_from show resume rollback release handoff" -f -a "(levelhead names operations 2>/dev/null)"
