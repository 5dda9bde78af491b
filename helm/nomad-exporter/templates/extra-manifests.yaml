{{- range $manifest := .Values.extraManifests }}
{{- if not (kindIs "string" $manifest) }}
  {{- $manifest = toYaml $manifest }}
{{- end }}
---
{{ tpl $manifest $ | trim }}
{{- end -}}
