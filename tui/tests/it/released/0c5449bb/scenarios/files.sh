# shellcheck shell=bash
# Commands that only read or write files, and the revision digests of a file with many keys.
use all-keys.toml cloud.py
echo welcome >motd
mkdir sub
export PASSWORD=hunter2hunter2 VAST_API_KEY=unused
mkdir ~/.kube
cat >~/.kube/config <<'YAML'
current-context: none
contexts: [{ name: none, context: { cluster: none, user: none } }]
clusters: [{ name: none, cluster: { server: "http://127.0.0.1:9" } }]
users: [{ name: none, user: {} }]
YAML
pin validate
pin file render
pin plan --offline
pin status
pin config path
pin config show

echo '[group.web]' >cluster.toml
pin validate
printf 'run = "released"\n[group.web]\ncont = 2\nboot.command = "serve {prot}"\n' >cluster.toml
pin validate
pin plan
sed -i /cont/d cluster.toml
pin validate
pin validate missing.toml

cp /mnt/tests/released/7a3f68c/cluster.toml .
pin file upgrade --dry-run
pin file upgrade
pin validate
pin init
rm cluster.toml
pin init --run fresh

printf 'services:\n  web:\n    image: nginx:1.27\n    ports: ["8080:80"]\n    cap_add: [NET_ADMIN]\n' >compose.yaml
pin import compose.yaml
echo 'web: ./serve' >Procfile
pin import Procfile
