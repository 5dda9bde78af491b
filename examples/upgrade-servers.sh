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

# Set $info to the statistics of the server at $server_url.
read_info() {
  info=$(NOMAD_ADDR=$server_url NOMAD_TLS_SERVER_NAME=$server_name nomad agent-info)
}

# Print the value of a key in $info. Fail if the key is missing.
info_value() {
  echo "$info" | awk -v key="$1" '$1 == key && $2 == "=" { print $3; exit }' | grep .
}

# Set $server_url and $server_name for a server of this cluster, and read its $info.
find_server() {
  server_url=$NOMAD_ADDR
  server_name=${NOMAD_TLS_SERVER_NAME:-}
  if read_info && info_value commit_index >/dev/null; then
    return 0
  fi

  # A client has no Raft log, so ask the leader. Like the exporter, keep only a certificate name of the user's own.
  leader=$(nomad operator api /v1/status/leader </dev/null | tr -d '"' | grep ':[0-9][0-9]*$') || return 1
  case $server_name in
    "" | *.nomad) server_name=server.$region.nomad ;;
  esac
  # Nomad publishes only the leader's RPC port, so its HTTP port is a guess, at which another cluster could answer.
  own_port=$(echo "$NOMAD_ADDR" | sed -n 's|^[^/]*//[^/]*:\([0-9][0-9]*\)\(/.*\)*$|\1|p')
  for port in $((${leader##*:} - 1)) $own_port; do
    server_url=${NOMAD_ADDR%%://*}://${leader%:*}:$port
    if read_info && [ "$(info_value leader_addr)" = "$leader" ]; then
      return 0
    fi
  done
  return 1
}

# "check" looks only once, so it cannot see a leader whose disk hangs. A healthy leader commits an entry every minute.
# Call this after all_are_healthy_voters, which proves that every server has stored what the leader has committed.
wait_for_commit() {
  find_server || stop "no server's commit index could be read. Set NOMAD_ADDR to the address of a server."
  # A follower's commit index also rises when it catches up. Only an entry that the server does not have yet is new.
  last_entry=$(info_value last_log_index) || stop "$server_url does not report its last_log_index."
  last_snapshot=$(info_value last_snapshot_index) || stop "$server_url does not report its last_snapshot_index."

  echo "Waiting until the cluster commits a new entry, which can take a minute"
  attempts=0
  while [ "$attempts" -lt 15 ]; do
    attempts=$((attempts + 1))
    sleep 5
    read_info || continue
    committed=$(info_value commit_index) || continue
    if [ "$committed" -gt "$last_entry" ] && [ "$committed" -gt "$last_snapshot" ]; then
      return 0
    fi
  done
  stop "$server_url has reported no new commit for 75 seconds, so the leader's disk may hang." \
    "No server was touched. Check the leader's disk and log, and stop no follower."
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
