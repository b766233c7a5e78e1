# shellcheck shell=bash
# Each rollback that the release could plan has the same target after the upgrade, and the release can take the run over again.
settings=

# Declares a version for `web` and one for `worker`. The version `bad` fails.
declare_versions() {
    printf '%s\n' 'version = 2' 'run = "released"' "$settings" >cluster.toml
    for group in "web $1" "worker $2"; do
        cat >>cluster.toml <<TOML
[group.${group% *}]
boot.command = ["sh", "-c", "test \$VERSION != bad && exec sleep 600"]
boot.env.VERSION = "${group/ /-}"
policy.update.observation = "500ms"
TOML
    done
    sed -i -E 's/"(web|worker)-bad"/"bad"/' cluster.toml
}

deploy() { declare_versions "$@" && quietly levelhead up --yes; }
pids() { pgrep -fx 'sleep 600'; }
running() { for pid in $(pids); do tr '\0' '\n' <"/proc/$pid/environ"; done | sed -n 's/^VERSION=//p' | sort | paste -sd ' '; }
results() { levelhead history --json | jq -c '.releases | map([.number, .kind, .result])'; }

# The versions that each rollback would bring. For the failed release 4, `strict` in 0.1.4 took those of another.
targets() {
    for arguments in '' web worker 'web --to 2' '--to '{1,2,3,5,6,7,8,9}; do
        # shellcheck disable=SC2086 # none or several words
        echo "$arguments: $(levelhead rollback $arguments --dry-run 2>/dev/null | grep -oE -- '-> "?(web-|worker-|bad)[0-9]*' | tr -d '"' | sort -u | xargs)"
    done
}

# Only 0.1.4 knows these keys.
if levelhead=$(old levelhead version) && [[ $levelhead == *0.1.4* ]]; then settings='deploy = { atomic = true, strict = true }'; fi

old deploy 1 1
old deploy 2 1
old deploy 2 3
old deploy bad 3 || true
old deploy 6 3
old deploy 6 7
old given rollback --yes
before=$(old results; old targets; pids)
equal "the target of the next rollback" ": -> web-2" "$(old targets | head -1)"
equal "the run, as this build reads it" "$before" "$(results; targets; pids)"

given scale web=1 --yes
equal "the run after the upgrade" "$before" "$(results; targets; pids)"

equal "the next rollback" "released: rolled back to release 3" "$(levelhead rollback --yes 2>&1 | grep 'released: rolled')"
equal "the versions after it" "web-2 worker-3" "$(running)"
deploy 10 3

nodes=$(pids)
old given scale worker=2 --yes
old given scale worker=1 --yes
equal "the nodes after a driver of the release" "$nodes" "$(pids)"
old deploy 11 3
equal "the number of its next release" 11 "$(levelhead history --json | jq '.releases[-1].number')"
given rollback --yes
equal "a rollback of that" "web-10 worker-3" "$(running)"
given down --yes
