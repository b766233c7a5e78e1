//! The shell script with which a rented machine ends itself while no driver looks after it.
//!
//! It is no part of Levelhead's binary, because a driver may be gone before it has uploaded that.

use std::time::Duration;

/// How long a machine runs without a workload and without a driver, unless its provider says.
pub const STOP_AFTER: Duration = Duration::from_mins(15);
/// The contacts that a driver may miss before a machine takes it to be gone.
pub const CONTACTS_MISSED: u32 = 4;

/// `limit` has the time of the driver's last contact, the deadline or 0, and `stop` or `destroy`. One
/// from before the boot is void, since a driver has started the machine to fetch from it. A program
/// can overwrite its variables and its parent can be killed, so either sign of a workload counts. But
/// if a shim has recorded the exit of each of its workloads, only a person's command does.
///
/// Before a stop, a workload gets SIGTERM and ten seconds to save. Its shim is killed first, because an
/// exit with 0 after that signal must not be recorded as a success.
const WATCH: &str = r"mkdir -p ~/.levelhead-watch;cd ~/.levelhead-watch
rm -f limit was;mv stopped was;>on
s=$(date +%s)
while sleep 2;do
n=$(date +%s) c=0 e=0 k=
[ -e limit ]&&read c e a<limit
[ $c -gt $s ]&&s=$c
v=LEVELHEAD_[S]LOT=
for p in $(grep -lsx levelhead-shim /proc/*/comm);do
r=$(grep -hsc . ${p%comm}cwd/*/process.json)
case $r in *1*|'')s=$n;k=$(echo $k $p|tr -dc '0-9 ');;*)v=LEVELHEAD_[V]ERIFY=exec;;esac
done
grep -qs $v /proc/*/environ&&s=$n
[ $e -gt 0 -a $n -ge $e ]||{ a=stop;[ $((n-s)) -ge $i ]; }||{ rm -f stopped;continue; }
[ $a = stop ]&&for p in $k;do
w=$(grep -ls ^PPid:.$p$ /proc/*/status|cut -d/ -f3);kill -9 $p
for p in $w;do kill -15 -$p;done
for p in $(seq 10);do kill -0 $w&&sleep 1;done
done
date +%s >stopped;sync;end $a;sleep 9
done";

/// Starts the script `$3` unless it is empty or runs, and stores the limit: `$1` seconds, then `$2`.
pub(super) const LIMIT: &str = r#"d=~/.levelhead-watch
if [ -n "$3" ] && ! grep -qs levelhead-watch "/proc/$(cat "$d.pid" 2>/dev/null)/cmdline"; then
    rm -f "$d/on"; nohup sh -c "$3" </dev/null >/dev/null 2>&1 &
    echo $! >"$d.pid"
    for _ in 1 2 3 4 5; do [ -e "$d/on" ] || sleep 1; done
fi
cd "$d" 2>/dev/null || exit 0
n=$(date +%s) e=0
[ -z "$1" ] || e=$((n + $1))
echo "$n $e $2" >"limit.$$" && mv "limit.$$" limit && printf '\n1\n'"#;

/// Prints 1 if a process has the variable that `exec` gives its commands.
pub(super) const HAS_COMMANDS: &str =
    "echo; if grep -qs 'LEVELHEAD_[V]ERIFY=exec' /proc/*/environ; then echo 1; else echo 0; fi";

/// Prints the seconds since the machine stopped itself, if that is why it was off.
pub(super) const STOPPED_FOR: &str =
    r"f=~/.levelhead-watch/was; echo; [ ! -s $f ] || echo $(($(date +%s) - $(cat $f)))";

/// `end` is the command that ends the machine. Its `$1` is `stop` or `destroy`.
pub fn script(end: &str, stop_after: Duration) -> String {
    format!("end(){{ {end}\n}}\ni={}\n{WATCH}", stop_after.as_secs())
}

/// The time between two contacts of a driver.
pub fn contact_period(stop_after: Duration) -> Duration {
    (stop_after / CONTACTS_MISSED).min(Duration::from_secs(30))
}
