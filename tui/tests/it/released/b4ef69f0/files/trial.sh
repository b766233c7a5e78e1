# shellcheck shell=sh
# Usage: trial.sh INDEX OUTPUTS
# A trial of a sweep. It saves a checkpoint unless it finds one. All but the first then wait for /mnt/tmp/finish.
set -eu
cd "$2"
if [ -e checkpoint-1/weights ]; then
    echo "$1 resumes from $(cat checkpoint-1/weights)" >>/mnt/tmp/starts
else
    echo "$1 starts" >>/mnt/tmp/starts
    mkdir checkpoint-1
    echo "4$1" >checkpoint-1/weights
fi
until [ "$1" = 0 ] || [ -e /mnt/tmp/finish ]; do sleep 0.5; done
cp checkpoint-1/weights model
