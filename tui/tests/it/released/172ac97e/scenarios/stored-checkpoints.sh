# shellcheck shell=bash
# A trial resumes from the checkpoint states of the release, and the finished one does not run again.
unpack sweep
reading stored
pin journal verify

reading live
# Only the fetched states have the checkpoints now, and the trial fails on the newest.
rm -r state/providers/process/data/sweep-1
echo step-2 >/mnt/tmp/broken
touch /mnt/tmp/finish
given up --yes
step starts jq -Rn '[inputs] | unique' /mnt/tmp/starts
step models jq -Rn '[inputs]' results/sweep-{0,1,2}/model
