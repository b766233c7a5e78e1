# shellcheck shell=bash
# A sweep with a finished trial, one whose checkpoint was fetched, and one that waits, as a power cut leaves it.
# shellcheck source=/dev/null
. /mnt/tests/released/d3b35d42/files/app.sh
use sweep.toml
drive
until_status '.jobs[] | select(.slot == "sweep-1") | .fetched.files == 1'
stop_driver
cut_power
store run home
