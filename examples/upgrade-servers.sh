#!/bin/sh
# Upgrade the Nomad servers in the region of NOMAD_ADDR, one at a time, and the leader last.
#
#   sh upgrade-servers.sh VERSION COMMAND [ARGUMENT...]
#
# VERSION is the new version, as "nomad server members" will show it in the column Build.
# COMMAND gets the name of a server as its last argument. It must install VERSION there, and restart Nomad once.
# "Upgrade all servers" in docs/guide/maintenance.md has the steps before, and an example of COMMAND.
# This script cannot see whether the servers can connect to each other, so first run the test in that guide.
set -eu

stop() {
  echo "Stopped: $*" >&2
  exit 1
}

check() {
  nomad-exporter check --nomad.address "$NOMAD_ADDR" --nomad.discover --nomad.discover-servers-only "$@"
}

# Set $servers to one line for each server of the region: NAME.REGION STATUS IS_LEADER VERSION
read_servers() {
  members=$(nomad server members) || return 1
  servers=$(echo "$members" | awk -v region="$region" '$9 == region { print $1, $4, $5, $7 }')
}

all_are_healthy_voters() {
  check ready || return 1
  answer=$(check quorum) || return 1
  echo "$answer" | grep -q " voters=$count healthy=$count "
}

# Only the new version proves the restart. Until the server has that version, "ready" may come from the old process.
is_back() {
  read_servers || return 1
  echo "$servers" | grep -qxF -e "$member alive false $version" -e "$member alive true $version" || return 1
  all_are_healthy_voters
}

# Print the name of the next server to upgrade, or nothing. "false" sorts before "true", so the leader comes last.
next_member() {
  echo "$servers" | sort -k3,3 -k1,1 | awk -v version="$version" '$4 "" != version { print $1; exit }'
}

# Print the highest commit index of all servers, which is that of the leader.
read_commit_index() {
  answer=$(check --json ready) || return 1
  echo "$answer" | sed -n 's/^ *"commit_index": \([0-9][0-9]*\).*/\1/p' | sort -n | tail -n 1 | grep .
}

# "check" looks only once, so it cannot see a leader whose disk hangs. A healthy leader commits an entry every minute.
wait_for_commit() {
  first=$(read_commit_index) || stop "the commit index could not be read."
  echo "Waiting until the cluster commits a new entry, which can take a minute"
  attempts=0
  until newest=$(read_commit_index) && [ "$newest" -gt "$first" ]; do
    attempts=$((attempts + 1))
    [ "$attempts" -le 15 ] || stop "no new commit was seen for 75 seconds. Check the leader's disk, and stop no follower."
    sleep 5
  done
}

[ $# -ge 2 ] || stop "usage: $0 VERSION COMMAND [ARGUMENT...]"
[ -n "${NOMAD_ADDR:-}" ] || stop "NOMAD_ADDR must be the address of an agent."
version=$1
shift

answer=$(check quorum) || stop "the cluster may not be able to spare a server. $answer"
region=$(echo "$answer" | sed -n '1s|^OK [^ ]*/\([^ /]*\) quorum: .*|\1|p')
read_servers || stop "the servers could not be listed."
# A server that has left counts, too, because autopilot also gives that status to a server that has died.
count=$(echo "$servers" | grep -c .) || stop "no server is listed in the region '$region'."
all_are_healthy_voters || stop "not all $count servers in 'nomad server members' are healthy voters."

if [ -n "$(next_member)" ]; then
  wait_for_commit
  # Another server may have become the leader during the wait.
  read_servers || stop "the servers could not be listed."
fi

while :; do
  member=$(next_member)
  [ -n "$member" ] || break
  name=${member%".$region"}

  check --agent "$name" quorum || stop "$name is not known to be safe to stop, and was not touched."
  echo "Upgrading $name"
  "$@" "$name" || stop "the command has failed for $name. Repair $name before you stop another server."

  attempts=0
  until is_back >/dev/null 2>&1; do
    attempts=$((attempts + 1))
    [ "$attempts" -lt 60 ] || stop "$name is not back with $version, or not all voters are healthy. Stop no other server."
    sleep 5
  done
done
echo "All $count servers run $version and are healthy voters."
