{{- if (.Values.serviceMonitor).enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "raftkv.name" . }}
  labels:
    {{- include "raftkv.selector" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  jobLabel: raftkv-job
  selector:
    matchLabels:
      {{- include "raftkv.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: metrics
{{- end }}
