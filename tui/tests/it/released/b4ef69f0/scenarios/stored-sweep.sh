# shellcheck shell=bash
# A sweep of the release goes on from its fetched checkpoint, and its `run.json` keeps the earlier attempts.
unpack sweep
reading stored
pin journal verify
fetched() { levelhead status --json | jq .jobs; }
step jobs fetched

reading live
# Only the fetched state has the checkpoint now.
rm -r state/providers/process/data/sweep-1
touch /mnt/tmp/finish
given up --yes
step starts jq -Rn '[inputs] | sort' /mnt/tmp/starts
step models cat results/sweep-{0,1,2}/model
step "results that were set aside" quietly ls results/sweep-?.1
for slot in sweep-{0,1}; do step "run.json of $slot" jq '.attempts[].seconds |= type' "results/$slot/.levelhead/run.json"; done
