# shellcheck shell=sh
# Usage: trial.sh RATE OUTPUTS
# A trial that keeps copying /mnt/tmp/step to its checkpoint, until /mnt/tmp/finish exists. `low` finishes at once.
# It fails on the checkpoint that /mnt/tmp/broken names.
set -eu
cd "$2"
found=$(cat weights 2>/dev/null || echo nothing)
echo "$1 starts from $found" >>/mnt/tmp/starts
! grep -qsx "$found" /mnt/tmp/broken || exit 1
until [ "$1" = low ] || [ -e /mnt/tmp/finish ]; do
    cmp -s /mnt/tmp/step weights || cp /mnt/tmp/step weights
    sleep 0.5
done
echo "$1" >model
