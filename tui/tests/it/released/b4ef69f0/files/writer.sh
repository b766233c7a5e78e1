# shellcheck shell=sh
# Usage: writer.sh VOLUME
# It does not stop while /mnt/tmp/hold exists, which keeps a move or a backup open.
trap 'while [ -e /mnt/tmp/hold ]; do sleep 0.2; done; exit' TERM
[ -e "$1/rows" ] || cp /mnt/tmp/rows "$1/rows"
sleep 3600 &
wait
