# Three Nomad servers in Kubernetes 1.27 or later, each with an exporter beside it that answers the probes of its Pod.
# Each exporter discovers and polls the other servers, too, and so knows whether its own may stop.
#
# Build the exporter's image, push it to your registry, and write its name into the line that ends with "# EDIT". Then:
#
#   kubectl apply --filename nomad-servers.yml
#
# The servers require mutual TLS. Without TLS, delete the lines that end with "# TLS", and replace https by http:
#
#   sed '/# TLS$/d; s/https:/http:/' nomad-servers.yml | kubectl apply --filename -
#
# Two Secrets hold the files of `nomad tls ca create` and `nomad tls cert create`; the exporter has a certificate of its
# own (-cli), because that of a server would grant the exporter the rights of a server:
#
#   kubectl create secret generic nomad-server-tls --from-file=ca.pem=nomad-agent-ca.pem \
#     --from-file=cert.pem=global-server-nomad.pem --from-file=key.pem=global-server-nomad-key.pem
#   kubectl create secret generic nomad-exporter-tls --from-file=ca.pem=nomad-agent-ca.pem \
#     --from-file=cert.pem=global-cli-nomad.pem --from-file=key.pem=global-cli-nomad-key.pem
#
# With ACLs, mount the agent token into the exporter's container, and pass its path as --nomad.token-file.
# With ACLs but no TLS, also set --nomad.discover-allow to the network of the Services.
apiVersion: v1
kind: ConfigMap
metadata: {name: nomad-server, labels: {app: nomad-server}}
data:
  server.hcl: |
    data_dir  = "/nomad/data"
    bind_addr = "0.0.0.0"
    # A restarted server must keep its vote: no leave_on_terminate, which would shrink the quorum.
    server {
      enabled          = true
      bootstrap_expect = 3
    }
    tls { # TLS
      http                = true # TLS
      rpc                 = true # TLS
      ca_file             = "/tls/ca.pem" # TLS
      cert_file           = "/tls/cert.pem" # TLS
      key_file            = "/tls/key.pem" # TLS
      verify_https_client = true # TLS
    } # TLS
  # Raft stores the advertised addresses. With those of the Pods, which change at each restart, two servers that restart
  # together would never find each other again. So each server advertises the address of a Service of its own.
  # Nomad also calls itself at this address, so a Pod must reach itself through its Service (hairpin traffic). If the
  # network does not allow that, no first leader is elected, and the log says "failed to confirm peer status".
  # No Service has the name of its Pod, because /etc/hosts resolves that name to the address of the Pod.
  # No server joins itself, because Nomad stops trying at the first success.
  nomad-server-0.json: |
    {"advertise": {"http": "nomad-0", "rpc": "nomad-0", "serf": "nomad-0"},
     "server": {"server_join": {"retry_join": ["nomad-1", "nomad-2"], "retry_interval": "2s"}}}
  nomad-server-1.json: |
    {"advertise": {"http": "nomad-1", "rpc": "nomad-1", "serf": "nomad-1"},
     "server": {"server_join": {"retry_join": ["nomad-0", "nomad-2"], "retry_interval": "2s"}}}
  nomad-server-2.json: |
    {"advertise": {"http": "nomad-2", "rpc": "nomad-2", "serf": "nomad-2"},
     "server": {"server_join": {"retry_join": ["nomad-0", "nomad-1"], "retry_interval": "2s"}}}
---
apiVersion: v1
kind: Service
metadata: {name: nomad-0, labels: {app: nomad-server}}
spec:
  # Servers are ready only once they have found each other.
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: nomad-server-0}
  ports:
    - {name: http, port: 4646}
    - {name: rpc, port: 4647}
    - {name: serf-tcp, port: 4648}
    - {name: serf-udp, port: 4648, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata: {name: nomad-1, labels: {app: nomad-server}}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: nomad-server-1}
  ports:
    - {name: http, port: 4646}
    - {name: rpc, port: 4647}
    - {name: serf-tcp, port: 4648}
    - {name: serf-udp, port: 4648, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata: {name: nomad-2, labels: {app: nomad-server}}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: nomad-server-2}
  ports:
    - {name: http, port: 4646}
    - {name: rpc, port: 4647}
    - {name: serf-tcp, port: 4648}
    - {name: serf-udp, port: 4648, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata: {name: nomad-server, labels: {app: nomad-server}}
spec:
  # The headless Service that a StatefulSet requires.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: nomad-server}
---
apiVersion: v1
kind: Service
metadata: {name: nomad, labels: {app: nomad-server}}
spec:
  # For users and Nomad clients: only ready servers.
  selector: {app: nomad-server}
  ports:
    - {name: http, port: 4646}
    - {name: rpc, port: 4647}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: nomad-server, labels: {app: nomad-server}}
spec:
  # One at a time keeps the quorum of three. No unhealthyPodEvictionPolicy: AlwaysAllow, with which a drain could evict
  # all servers during an election, when none is ready.
  maxUnavailable: 1
  selector: {matchLabels: {app: nomad-server}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: nomad-server, labels: {app: nomad-server}}
spec:
  serviceName: nomad-server
  replicas: 3
  # One after the other, the first server would wait for a quorum that never starts.
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: nomad-server}}
  template:
    metadata: {labels: {app: nomad-server}}
    spec:
      automountServiceAccountToken: false
      # Variables such as NOMAD_SERVER_PORT and NOMAD_PORT would look like settings.
      enableServiceLinks: false
      # More than preStop waits (60 s), and half a minute for Nomad and the exporter to end.
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector: {matchLabels: {app: nomad-server}}
      containers:
        - name: nomad
          image: hashicorp/nomad:2.0.5
          args: [agent, -config=/config/server.hcl, -config=/config/$(POD_NAME).json]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            # Servers may run in a container; the warning is about clients.
            - {name: NOMAD_SKIP_DOCKER_IMAGE_WARN, value: "true"}
          ports:
            - {name: http, containerPort: 4646}
            - {name: rpc, containerPort: 4647}
            - {name: serf-tcp, containerPort: 4648}
            - {name: serf-udp, containerPort: 4648, protocol: UDP}
          # Nomad opens this port at the end of its start, which may take minutes; 15 are allowed. Not /health/live: it
          # is green until the agent is proved dead, so also before the start.
          startupProbe:
            tcpSocket: {port: http}
            periodSeconds: 2
            failureThreshold: 450
          # Often, so that a new Pod is ready soon; 30 s of failures, so that an election empties no Service.
          readinessProbe:
            httpGet: {path: /health/ready, port: 9441}
            timeoutSeconds: 5
            periodSeconds: 2
            failureThreshold: 15
            # The first answer of a new exporter can be wrong for a second, while its server is still catching up.
            successThreshold: 2
          # Off: a needless restart of a server costs more than a late one. Only the answer 503 counts; httpGet would also
          # restart a healthy Nomad whose exporter is missing. No `timeout`, which would leave a zombie at each probe.
          #livenessProbe:
          #  exec:
          #    command:
          #      - sh
          #      - -c
          #      - |
          #        unset http_proxy
          #        url=http://127.0.0.1:9441/health/live
          #        ! { wget -q -S -O /dev/null "$url" & sleep 2; kill $!; wait; } 2>&1 | grep "HTTP/1.1 503"
          #  timeoutSeconds: 5
          #  periodSeconds: 10
          #  failureThreshold: 60
          #  # In place of the Pod's 90 s, which a Nomad that hangs would use up, because it ignores SIGTERM.
          #  terminationGracePeriodSeconds: 10
          lifecycle:
            preStop:
              exec:
                # Wait until the cluster can do without this server, for 60 s at most, also if nobody answers. This
                # delays a stop; it does not forbid one, and it is no lock: two servers that ask at the same time may
                # both go. The first sleep gives the Service `nomad` time to stop sending requests to this Pod.
                command:
                  - sh
                  - -c
                  - |
                    unset http_proxy
                    timeout 60 sh -c '
                      sleep 5
                      url="http://127.0.0.1:9441/health/quorum?agent=$POD_NAME"
                      until timeout 2 wget -q -O /dev/null "$url"; do sleep 2; done
                    ' || true
          resources:
            requests: {cpu: 500m, memory: 512Mi}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: config, mountPath: /config, readOnly: true}
            - {name: data, mountPath: /nomad/data}
            - {name: server-tls, mountPath: /tls, readOnly: true} # TLS
        # After Nomad, and no native sidecar (an init container): an exporter that cannot start must not hold Nomad back.
        - name: nomad-exporter
          image: registry.example.org/nomad-exporter:VERSION # EDIT
          args:
            # Probes are about the agent beside it: what happens to another server changes no probe of this Pod.
            - --nomad.address=https://127.0.0.1:4646 # TLS
            - --nomad.server-name=server.global.nomad # TLS
            - --nomad.ca-file=/tls/ca.pem # TLS
            - --nomad.cert-file=/tls/cert.pem # TLS
            - --nomad.key-file=/tls/key.pem # TLS
            - --nomad.agent-name=$(POD_NAME)
            # The other servers are the evidence for the quorum.
            - --nomad.discover
            - --nomad.discover-servers-only
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          ports:
            - {name: exporter, containerPort: 9441}
          # About the exporter alone. A Nomad that is down must not take away the exporter that says so.
          startupProbe:
            httpGet: {path: /-/healthy, port: exporter}
            timeoutSeconds: 5
            # On a busy node, the start can take longer than the liveness probe would wait.
            periodSeconds: 2
            failureThreshold: 90
            terminationGracePeriodSeconds: 2
          livenessProbe:
            httpGet: {path: /-/healthy, port: exporter}
            timeoutSeconds: 5
            # In place of the Pod's 90 s, which the hook below and an exporter that hangs would use up.
            terminationGracePeriodSeconds: 2
          lifecycle:
            preStop:
              exec:
                # Stay until Nomad has closed its port: all containers are stopped at once, and Nomad's hook needs answers.
                command:
                  - python3
                  - -c
                  - |
                    import socket, time
                    while socket.socket().connect_ex(("127.0.0.1", 4646)) == 0:
                        time.sleep(1)
          resources:
            requests: {cpu: 50m, memory: 96Mi}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          volumeMounts: # TLS
            - {name: exporter-tls, mountPath: /tls, readOnly: true} # TLS
      volumes:
        - {name: config, configMap: {name: nomad-server}}
        - {name: server-tls, secret: {secretName: nomad-server-tls}} # TLS
        # Optional, because no container of a Pod starts while a required Secret is missing. # TLS
        - {name: exporter-tls, secret: {secretName: nomad-exporter-tls, optional: true}} # TLS
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
