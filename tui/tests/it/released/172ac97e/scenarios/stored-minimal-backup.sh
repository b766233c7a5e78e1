# shellcheck shell=bash
# The backup of a journal of the release is restored, and its nodes are adopted.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
unpack minimal
before=$(nodes api; machines; releases)
rm state/journal.db*
given journal restore backup.db --confirm "$(levelhead journal restore backup.db --json | jq -r .hash)"

given up -d --yes
equal "the run after the restore" "$before" "$(nodes api; machines; releases)"
step nodes nodes api
says site serving
