
# Names of groups and nodes, as the run has them now.
_levelhead_live() {
    _levelhead "$@"
    local word="${COMP_WORDS[COMP_CWORD]}" what= verbs= at one place=()
    for ((at = 1; at < COMP_CWORD; at++)); do
        one="${COMP_WORDS[at]}"
        case "$one" in
            @VALUED@)
                at=$((at + 1))
                if [[ ${COMP_WORDS[at]} == = ]]; then at=$((at + 1)); fi ;;
            -*) ;;
            *) verbs+="$one/" ;;
        esac
        case "$one" in
            -f | --file | --state-dir | --attach | --ca | --token-file)
                place+=("$one" "${COMP_WORDS[at]}") ;;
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
    if [[ -z $what || $word == -* ]] || ((at > COMP_CWORD)); then return 0; fi
    local names
    names="$(levelhead names "$what" "${place[@]}" 2>/dev/null)"
    COMPREPLY+=($(compgen -W "$names" -- "$word"))
}
complete -F _levelhead_live -o bashdefault -o default levelhead
