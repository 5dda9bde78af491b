#!/bin/sh
# Add nomad-exporter to a StatefulSet of Nomad servers, and point the three probes of Nomad's container at it.
# The probes are in probes-patch.yaml. "Probes for Nomad" in README.md explains them, and TLS and ACLs.
set -eu

usage() {
  cat >&2 <<'END'
Usage: sh add-probes.sh [-n NAMESPACE] [-c CONTAINER] [-p] STATEFULSET IMAGE [EXPORTER_FLAG...]

Add the exporter's IMAGE and three probes to a StatefulSet of Nomad servers. Kubernetes then replaces each Pod.

  -n  Namespace of the StatefulSet (default: that of kubectl's context).
  -c  Name of Nomad's container (default: nomad).
  -p  Print the patch instead of applying it. The script still reads the StatefulSet.
END
  exit 2
}

refuse() {
  printf '%s\n' "$@" "Nothing was changed." >&2
  exit 1
}

# Print a text as a YAML string.
quote() {
  printf "'%s'" "$(printf '%s' "$1" | sed "s/'/''/g")"
}

read_statefulset() {
  kubectl get statefulset "$statefulset" --namespace="$namespace" --output=jsonpath="$1"
}

# With another name, the patch would add a container without an image.
check_container() {
  names=$(read_statefulset '{.spec.template.spec.containers[*].name}')
  case " $names " in
    *" $container "*) ;;
    *) refuse "-c must name Nomad's container, one of: $names (got $container)." ;;
  esac
}

# The patch would replace the flags of an exporter that the user has set up. Ours has a mount with its own name.
check_other_exporter() {
  exporter='.spec.template.spec.containers[?(@.name=="nomad-exporter")]'
  other_image=$(read_statefulset "{$exporter.image}")
  our_mount=$(read_statefulset "{$exporter.volumeMounts[?(@.name=='nomad-exporter')].name}")
  if [ -n "$other_image" ] && [ -z "$our_mount" ]; then
    refuse "$statefulset already has a container nomad-exporter that this script did not add." \
      "Change the probes in your own manifest, or remove that container first."
  fi
}

check_start_order() {
  policy=$(read_statefulset '{.spec.podManagementPolicy}')
  [ "$policy" = Parallel ] || refuse \
    "podManagementPolicy of $statefulset must be Parallel (got $policy)." \
    "A server is ready only with a leader, so after an outage Kubernetes would never start the second server." \
    "The field cannot be edited. These commands replace the StatefulSet, and keep its Pods running:" \
    "  kubectl get statefulset $statefulset -n $namespace -o yaml > $statefulset-ordered.yaml" \
    "  sed s/OrderedReady/Parallel/ $statefulset-ordered.yaml | kubectl replace --force --cascade=orphan -f -"
}

# Servers find each other through the Service of the StatefulSet, or through a Service with the gossip port.
check_services() {
  own_service=$(read_statefulset '{.spec.serviceName}')
  columns='{.metadata.name},{.spec.publishNotReadyAddresses}, {.spec.ports[*].port} {"\n"}'
  services=$(kubectl get services --namespace="$namespace" --output=jsonpath="{range .items[*]}$columns{end}")
  names=$(echo "$services" | awk -F, -v own="$own_service" '$2 != "true" && ($1 == own || / 4648 /) { printf " %s", $1 }')
  [ -z "$names" ] || refuse \
    "These Services must have publishNotReadyAddresses:$names." \
    "A server is ready only with a leader, so after an outage the servers would never find each other." \
    "But with this field, a Service also sends requests to a frozen server." \
    "If Nomad's clients or users use one of these Services, first move them to another Service," \
    "which has only the ports 4646 and 4647, and does not have this field." \
    "Then set the field:" \
    "  kubectl patch service$names -n $namespace -p '{\"spec\": {\"publishNotReadyAddresses\": true}}'"
}

# Print the patch file, with our arguments in the lines that are marked for editing.
print_patch() {
  while IFS= read -r line; do
    case $line in
      "#"*) ;;
      "metadata: "*) printf '%s\n' "metadata: {name: $(quote "$statefulset"), namespace: $(quote "$namespace")}" ;;
      *"# EDIT: container") print_field "$line" "$(quote "$container")" ;;
      *"# EDIT: image") print_field "$line" "$(quote "$image")" ;;
      *"# EDIT: flags") print_field "$line" "[$flags]" ;;
      *"# EDIT: Secret") print_field "$line" "$(quote "$statefulset-probes")" ;;
      *) printf '%s\n' "$line" ;;
    esac
  done <"$patch_file"
}

# Print a line of YAML with another value.
print_field() {
  printf '%s: %s\n' "${1%%:*}" "$2"
}

patch_file=$(dirname "$0")/probes-patch.yaml
namespace=
container=nomad
is_printing=false
while getopts n:c:p option; do
  case $option in
    n) namespace=$OPTARG ;;
    c) container=$OPTARG ;;
    p) is_printing=true ;;
    *) usage ;;
  esac
done
shift $((OPTIND - 1))
[ $# -ge 2 ] || usage
statefulset=$1
image=$2
shift 2
case $image in
  "" | -*) usage ;;
esac

flags=$(quote "--nomad.agent-name=\$(POD_NAME)")
for flag in "$@"; do
  # This also catches a late -n or -p, which must not end in a patch of the wrong StatefulSet.
  case $flag in
    --*.*) flags="$flags, $(quote "$flag")" ;;
    *) refuse "Each argument after the image must be a flag of the exporter, such as --log.level=debug (got $flag)." ;;
  esac
done

[ -r "$patch_file" ] || refuse "This script needs the chart's file probes-patch.yaml in its own folder."
namespace=$(read_statefulset '{.metadata.namespace}')
check_container
check_other_exporter
check_start_order
check_services

if $is_printing; then
  print_patch
else
  kubectl patch statefulset "$statefulset" --namespace="$namespace" --patch="$(print_patch)"
  echo "To follow the rollout: kubectl rollout status statefulset $statefulset -n $namespace"
fi
