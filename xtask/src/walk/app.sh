#!/bin/sh
# The application that a walk deploys: app.sh ROLE [SLOT [PORT]].
# The walk finds each node, and the code that it runs, by the WALK_ variables of its process.
role=$1
read -r version fault <release
export WALK_SLOT="$2" WALK_VERSION="$version"
# A suggested `logs --previous` exits with 65 if the node has printed nothing.
echo "starting $role"
[ "$role" != migrate ] || trap 'echo "migration $version was interrupted"; exit 1' TERM
[ "$role $WALK_MODE" != "web bad" ] || fault=web
case $fault in
"$role")
    echo "$role is broken in version $version" >&2
    exit 3
    ;;
"late-$role") env -i /bin/sh -c "sleep 4; kill -9 $$" & ;;
"deaf-$role") exec sleep 86400 ;;
"slow-$role") sleep 4 ;;
esac
case $role in
setup | migrate) sleep 0.3 ;;
tick) echo "tick of version $version." ;;
web) exec busybox httpd -f -p "127.0.0.1:$3" ;;
worker) exec sleep 86400 ;;
esac
