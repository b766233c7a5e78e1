
# Names of groups and nodes, as the run has them now.
_levelhead_live() {
    local what= verbs= at
    local -a place names
    for ((at = 2; at < CURRENT; at++)); do
        case "${words[at]}" in
            -f | --file | --state-dir | --attach | --ca | --token-file)
                place+=("${words[at]}" "${words[at + 1]}") ;;
        esac
        case "${words[at]}" in
            @VALUED@) at=$((at + 1)) ;;
            -*) ;;
            *) verbs+="${words[at]}/" ;;
        esac
    done
    case "$verbs" in
        recovery/*/*/) ;;
        recovery/*/ | ownership/handoff/) what=operations ;;
        scale/* | run/* | rm/* | update/* | resume/* | rollback/*) what=groups ;;
        stop/* | start/* | restart/* | explain/* | status/* | ps/* | top/* | events/*) what=subjects ;;
        logs/ | attach/) what=nodes ;;
        release/) what=holds ;;
    esac
    if [[ -n $what && $PREFIX != -* ]] && ((at == CURRENT)); then
        names=(${(f)"$(levelhead names $what $place 2>/dev/null)"})
        compadd -a names
    fi
    _levelhead "$@"
}
compdef _levelhead_live levelhead
