{{- if not (has .Values.clusterState (list "new" "existing")) }}
{{- fail "clusterState must be new or existing" }}
{{- end }}
{{- if lt (int .Values.replicas) 1 }}
{{- fail "replicas must be 1 or more" }}
{{- end }}
{{- /* Not every network plugin enforces the network policy, and nothing reports that. */}}
{{- if not (or .Values.tls.clientSecret (eq (toString .Values.allowAnonymousClients) "true")) }}
{{- fail "Any pod could read and change all keys. Set tls.clientSecret, or accept that with allowAnonymousClients=true" }}
{{- end }}
{{- if not (or .Values.tls.peerSecret (eq (toString .Values.allowUnauthenticatedMembers) "true")) }}
{{- fail "Any pod could act as a member, and read and change all keys. Set tls.peerSecret, or accept that with allowUnauthenticatedMembers=true" }}
{{- end }}
{{- $name := include "raftkv.name" . }}
{{- $client := include "raftkv.clientScheme" . }}
{{- $peer := include "raftkv.peerScheme" . }}
{{- /* "helm upgrade --reuse-values" from an older chart has no such section. */}}
{{- $backupClaim := (.Values.backup).existingClaim }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "raftkv.selector" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  # No member is ready before a majority runs. With this policy, a rollout does not wait for a member that is down: see ../../README.md.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "raftkv.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "raftkv.selector" . | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      # A service named "etcd" would inject ETCD_ variables that look like settings.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "raftkv.selector" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: raftkv
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          command: [raftkv]
          args:
            - serve
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/raftkv/data
            - --listen-client-urls={{ $client }}://0.0.0.0:2379
            - --advertise-client-urls={{ $client }}://$(POD_NAME).{{ include "raftkv.domain" . }}:2379
            - --listen-peer-urls={{ $peer }}://0.0.0.0:2380
            - --initial-advertise-peer-urls={{ $peer }}://$(POD_NAME).{{ include "raftkv.domain" . }}:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --initial-cluster={{ include "raftkv.members" . }}
            - --initial-cluster-state={{ .Values.clusterState }}
            - --initial-cluster-token={{ include "raftkv.domain" . }}
            {{- if .Values.tls.clientSecret }}
            - --cert-file=/etc/raftkv/client/tls.crt
            - --key-file=/etc/raftkv/client/tls.key
            - --trusted-ca-file=/etc/raftkv/client/ca.crt
            - --client-cert-auth=true
            {{- end }}
            {{- if .Values.tls.peerSecret }}
            - --peer-cert-file=/etc/raftkv/peer/tls.crt
            - --peer-key-file=/etc/raftkv/peer/tls.key
            - --peer-trusted-ca-file=/etc/raftkv/peer/ca.crt
            - --peer-client-cert-auth=true
            # A wildcard certificate does not contain the address that a pod connects from.
            - --peer-skip-client-san-verification=true
            {{- end }}
            {{- with .Values.autoCompactionRetention }}
            - --auto-compaction-retention={{ . }}
            {{- end }}
            {{- if $backupClaim }}
            - --backup-folder=/var/backups/raftkv
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
          # /livez passes during a restore or a takeover of etcd's directory, so this limit does not apply to them.
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 2
            failureThreshold: 450
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 10
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/raftkv }
            {{- range $side := list "client" "peer" }}
            {{- if index $.Values.tls (print $side "Secret") }}
            - { name: {{ $side }}-tls, mountPath: /etc/raftkv/{{ $side }}, readOnly: true }
            {{- end }}
            {{- end }}
            {{- if $backupClaim }}
            - { name: backup, mountPath: /var/backups/raftkv }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- with $backupClaim }}
        - { name: backup, persistentVolumeClaim: { claimName: {{ . | quote }} } }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- range $side := list "client" "peer" }}
        {{- with index $.Values.tls (print $side "Secret") }}
        - { name: {{ $side }}-tls, secret: { secretName: {{ . | quote }} } }
        {{- end }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size | quote }} }
