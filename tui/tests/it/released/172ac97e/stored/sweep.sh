# shellcheck shell=bash
# A matrix with a finished trial, one with two checkpoint states, and one that waits, as a power cut leaves it.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
use sweep.toml
echo step-1 >/mnt/tmp/step
drive
eventually grep step-1 results/sweep-1/weights
echo step-2 >/mnt/tmp/step
eventually grep step-2 results/sweep-1/weights
stop_driver
cut_power
store run home
