# helm test: polls every agent once, with the credentials and from the network of the exporter.
apiVersion: v1
kind: Pod
metadata:
  name: {{ printf "%s-check" (include "nomad-exporter.fullname" .) | quote }}
  namespace: {{ .Release.Namespace | quote }}
  # Not the labels of the exporter, by which its Service would select this Pod.
  labels: {app.kubernetes.io/name: nomad-exporter-check}
  annotations:
    helm.sh/hook: test
    # helm uninstall deletes no hook. Before 4.1, Helm would delete the Pod before `helm test --logs` reads it, and fail.
    helm.sh/hook-delete-policy: before-hook-creation
    {{- if semverCompare ">=4.1" .Capabilities.HelmVersion.Version }},hook-succeeded{{ end }}
spec:
  {{- include "nomad-exporter.pod" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: check
      args: [check, --config.file=/config/nomad-exporter.yml, ready]
      {{- include "nomad-exporter.container" . | nindent 6 -}}
