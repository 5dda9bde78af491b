#!/bin/sh
# Add nomad-exporter to a StatefulSet of Nomad servers, and point the three probes of Nomad's container at it.
# "Probes for Nomad" in README.md explains the probes, TLS and ACLs.
set -eu

usage() {
  cat >&2 <<'END'
Usage: sh add-probes.sh [-n NAMESPACE] [-c CONTAINER] [-p] STATEFULSET IMAGE [EXPORTER_FLAG...]

Add the exporter's IMAGE and three probes to a StatefulSet of Nomad servers. Kubernetes then replaces each Pod.

  -n  Namespace of the StatefulSet (default: that of kubectl's context).
  -c  Name of Nomad's container (default: nomad).
  -p  Print the patch instead of applying it.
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
    "This command sets the field:" \
    "  kubectl patch service$names -n $namespace -p '{\"spec\": {\"publishNotReadyAddresses\": true}}'"
}

# Print a strategic merge patch. Each null removes a field that an existing probe may have.
print_patch() {
  cat <<END
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: $(quote "$statefulset"), namespace: $(quote "$namespace")}
spec:
  template:
    spec:
      containers:
        - name: $(quote "$container")
          # Holds back the liveness probe until the exporter has called this server ready, and never gives up.
          # So a wrong address, or an image without the programs of that probe, cannot cause a restart.
          startupProbe:
            exec:
              command: [sh, -c, "exec wget -q -O /dev/null http://127.0.0.1:9441/health/ready"]
            timeoutSeconds: 5
            periodSeconds: 2
            failureThreshold: 1000000000
            httpGet: null
            tcpSocket: null
            grpc: null
          # Allows 30 seconds of failures, which is longer than an election.
          readinessProbe:
            httpGet: {path: /health/ready, port: 9441, scheme: null, host: null, httpHeaders: null}
            timeoutSeconds: 5
            periodSeconds: 2
            failureThreshold: 15
            exec: null
            tcpSocket: null
            grpc: null
          # Fails only if the exporter answers 503. httpGet would also restart a healthy Nomad whose exporter is down.
          livenessProbe:
            exec:
              command:
                - sh
                - -c
                - |
                  url=http://127.0.0.1:9441/health/live
                  ! { wget -q -O /dev/null "\$url" & sleep 2; kill \$!; wait; } 2>&1 | grep "HTTP/1.1 503"
            timeoutSeconds: 5
            periodSeconds: 10
            failureThreshold: 60
            terminationGracePeriodSeconds: 10
            httpGet: null
            tcpSocket: null
            grpc: null
        # No init container, because an exporter that cannot start must not hold Nomad back.
        - name: nomad-exporter
          image: $(quote "$image")
          args: [$flags]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          ports:
            - {name: exporter, containerPort: 9441}
          startupProbe:
            httpGet: {path: /-/healthy, port: exporter}
            timeoutSeconds: 5
            periodSeconds: 2
            failureThreshold: 90
            terminationGracePeriodSeconds: 2
          livenessProbe:
            httpGet: {path: /-/healthy, port: exporter}
            timeoutSeconds: 5
            terminationGracePeriodSeconds: 2
          resources:
            requests: {cpu: 50m, memory: 96Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: nomad-exporter, mountPath: /secrets, readOnly: true}
      volumes:
        # Optional, because no container of a Pod starts while a required Secret is missing.
        - name: nomad-exporter
          secret: {secretName: $(quote "$statefulset-probes"), optional: true}
END
}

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
