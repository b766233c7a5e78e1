# shellcheck shell=bash
# Every command keeps its subcommands, flags, variables and the values of its flags.
names() {
    levelhead "$@" --help >/mnt/tmp/help
    # The short help lists only the common options. The release ignores the extra flag.
    [ $# != 0 ] || levelhead --help --all >/mnt/tmp/help
    # Only the top level lists the options that all commands share.
    [ $# = 0 ] || sed -i '/^Global options:/,/^Examples:/d' /mnt/tmp/help
    grep -Po '^ {2,6}(-\w, )?\K--[\w-]+( <)?|env: \w+|alias(es)?: [^]]+|default: [^]]+' /mnt/tmp/help
    grep -Po '^  \K-\w(?=[, ]|$)' /mnt/tmp/help
    grep -Po 'possible values: \K[^]]+' /mnt/tmp/help | tr -d ' ' | tr , '\n'
    grep -Po '^ +- \K[\w-]+(?=:|$)' /mnt/tmp/help

    # The help shows another spelling of these, so they count if the parser takes them.
    case $* in
    '') quietly levelhead -o json version && echo json ;;
    driver)
        quietly levelhead driver --log-format text --help && printf '%s\n' '--log-format <' text 'default: text'
        quietly levelhead driver --log-format json --help && echo json
        ;;
    update) quietly levelhead update --rollback --help && echo --rollback ;;
    'ownership handoff') quietly levelhead "$@" --fence 1 --help && echo '--fence <' ;;
    esac
}
words levelhead names
given man --dir man
for page in man/levelhead-*.1; do
    page=${page#man/levelhead-}
    page=${page%.1}
    # shellcheck disable=SC2086 # a command and its subcommand
    words "$page" names ${page/-/ }
done

# Aliases, and what the help does not list. Other binaries of the same run pass some of these.
while read -ra line; do exits "${line[@]}" --help; done <<'LINES'
ps
names
relay
serve-host
node --port 1
image ls
orphans ls
volume ls
volume rm
host ls
logs --tail 1
top --no-stream
status --fixture
exec -i
exec --interactive
maintenance cancel --yes
volume snapshot --yes
driver --launched --await-plan --tied --may-stand-by
status --state-dir x --json --color never --overlay x --env-file x -o json
status --attach x --ca x --token-file x --client-cert x --client-key x
LINES
exits no-such-command
exits status --no-such-flag
exits completions bash
pin version
