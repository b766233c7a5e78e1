# shellcheck shell=bash
# A matrix of the release goes on. A trial that fails on its newest state gets the one before.
unpack sweep
reading stored
pin journal verify
trials() { levelhead status --json | jq .jobs; }
step jobs trials

reading live
# Only the fetched states have the checkpoints now.
rm -r state/providers/process/data/sweep-1
echo step-2 >/mnt/tmp/broken
touch /mnt/tmp/finish
given up --yes

# A trial is known by its values, and so keeps its slot and its result.
sed -i 's/"low"/"new", "low"/' cluster.toml
given up --yes
step starts jq -Rn '[inputs] | unique' /mnt/tmp/starts
step models jq -Rn '[inputs]' results/sweep-{0,1,2,3}/model
step "results that were set aside" quietly ls results/sweep-?.1
