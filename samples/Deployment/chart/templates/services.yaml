apiVersion: v1
kind: Service
metadata:
  name: {{ include "raftkv.name" . }}
  labels:
    {{- include "raftkv.selector" . | nindent 4 }}
    app.kubernetes.io/component: client
spec:
  selector: {{- include "raftkv.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379 }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "raftkv.name" . }}-peers
  labels:
    {{- include "raftkv.selector" . | nindent 4 }}
    app.kubernetes.io/component: peers
    # The alert rules select jobs whose name contains "raftkv".
    raftkv-job: raftkv-{{ include "raftkv.name" . }}
spec:
  clusterIP: None
  # Members must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{- include "raftkv.selector" . | nindent 4 }}
  ports:
    - { name: peer, port: 2380 }
    - { name: metrics, port: 2381 }
