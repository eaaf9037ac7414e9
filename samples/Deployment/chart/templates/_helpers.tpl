{{/* A pod's revision label is the name plus 11 characters, and is limited to 63. */}}
{{- define "raftkv.name" -}}
{{ .Release.Name | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "raftkv.selector" -}}
app.kubernetes.io/name: raftkv
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "raftkv.domain" -}}
{{ include "raftkv.name" . }}-peers.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "raftkv.clientScheme" -}}
{{ ternary "https" "http" (not (empty .Values.tls.clientSecret)) }}
{{- end }}

{{- define "raftkv.peerScheme" -}}
{{ ternary "https" "http" (not (empty .Values.tls.peerSecret)) }}
{{- end }}

{{- define "raftkv.members" -}}
{{- $members := list }}
{{- range until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" (include "raftkv.name" $) . }}
{{- $members = append $members (printf "%s=%s://%s.%s:2380" $pod (include "raftkv.peerScheme" $) $pod (include "raftkv.domain" $)) }}
{{- end }}
{{- join "," $members }}
{{- end }}
