# A patch for a StatefulSet of Nomad servers. It adds nomad-exporter, and replaces the three probes of Nomad's container.
# First read "Probes for Nomad" in the chart's README. Then copy this file, check the lines marked EDIT, and add this
# entry to your kustomization.yaml:
#
#   patches:
#     - path: probes-patch.yaml
#       target: {kind: StatefulSet, name: nomad-server}
#
# If Nomad does not listen on 127.0.0.1:4646, add a flag such as '--nomad.address=http://$(POD_IP):4646'.
#
# add-probes.sh fills in the same lines. Each null removes a field that an existing probe may have.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: nomad-server}
spec:
  template:
    spec:
      containers:
        - name: nomad # EDIT: container
          # Holds back the liveness probe until the exporter has called this server ready, and never gives up.
          # So a wrong address, or an image without the programs of that probe, cannot cause a restart.
          startupProbe:
            exec:
              command: [sh, -c, "unset http_proxy; exec wget -q -O /dev/null http://127.0.0.1:9441/health/ready"]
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
            # The first answer of a new exporter can be wrong for a second, while its server is still catching up.
            successThreshold: 2
            exec: null
            tcpSocket: null
            grpc: null
          # Fails only if the exporter answers 503. httpGet would also restart a healthy Nomad whose exporter is down.
          # Without -S, GNU wget would not print the status.
          livenessProbe:
            exec:
              command:
                - sh
                - -c
                - |
                  unset http_proxy
                  url=http://127.0.0.1:9441/health/live
                  ! { wget -q -S -O /dev/null "$url" & sleep 2; kill $!; wait; } 2>&1 | grep "HTTP/1.1 503"
            timeoutSeconds: 5
            periodSeconds: 10
            failureThreshold: 60
            terminationGracePeriodSeconds: 10
            httpGet: null
            tcpSocket: null
            grpc: null
        # No init container, because an exporter that cannot start must not hold Nomad back.
        - name: nomad-exporter
          image: registry.example.org/nomad-exporter:VERSION # EDIT: image
          args: ['--nomad.agent-name=$(POD_NAME)'] # EDIT: flags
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
          # If your namespace has a ResourceQuota on limits, add limits. Otherwise no Pod can be created.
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
        - name: nomad-exporter
          secret:
            secretName: nomad-server-probes # EDIT: Secret
            # Optional, because no container of a Pod starts while a required Secret is missing.
            optional: true
