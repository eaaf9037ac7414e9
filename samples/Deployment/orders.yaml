# samples/Orders as a StatefulSet of three replicas with an embedded store.
# Build its image from a .NET base image, push it, and set the image name below. Then:
#   kubectl create secret generic orders --from-literal=raftkv=$(openssl rand -hex 32)
#   kubectl apply -f samples/Deployment/orders.yaml
# The console is on loopback only: kubectl port-forward orders-0 5000, then http://localhost:5000/raftkv/.
apiVersion: v1
kind: Service
metadata: { name: orders }
spec:
  selector: { app: orders }
  ports: [{ name: http, port: 80, targetPort: http }]
---
apiVersion: v1
kind: Service
metadata: { name: orders-peers }
spec:
  clusterIP: None
  # Replicas become ready by finding each other.
  publishNotReadyAddresses: true
  selector: { app: orders }
  ports: [{ name: peers, port: 7001 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: orders }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: orders } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: orders }
spec:
  serviceName: orders-peers
  replicas: 3
  # No replica is ready alone. With this policy, a rollout does not wait for a replica that is down: see docs/operating/kubernetes.md.
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: orders } }
  template:
    metadata: { labels: { app: orders } }
    spec:
      # More than the host's ShutdownTimeout (30 s) and the store's StopTimeout (5 s) together.
      terminationGracePeriodSeconds: 45
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1654
        fsGroup: 1654
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - { maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: { app: orders } } }
        - { maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: { app: orders } } }
      containers:
        - name: orders
          image: registry.example.com/orders:latest
          env:
            - { name: PublicPort, value: "8080" }
            - { name: Port, value: "5000" }
            # Clear the value that .NET's images set. Otherwise Kestrel warns that it ignores it.
            - { name: ASPNETCORE_HTTP_PORTS, value: "" }
            - { name: RaftKv__Peers, value: "orders-peers:7001" }
            # Empty, and so ignored, unless the cluster copies the node's zone label to its pods.
            - { name: RaftKv__Zone, valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } } }
            # Set this to "false" once the cluster exists, so that replicas which cannot see it never bootstrap an empty one.
            - { name: RaftKv__MayFound, value: "true" }
            - { name: RaftKv__DataDirectory, value: /data/raftkv }
            - { name: RaftKv__SharedSecret, valueFrom: { secretKeyRef: { name: orders, key: raftkv } } }
          ports:
            - { name: http, containerPort: 8080 }
            - { name: peers, containerPort: 7001 }
          # /live passes while the store opens or restores a backup, so this limit covers only the start of the web server.
          startupProbe: { httpGet: { path: /live, port: http }, periodSeconds: 2, failureThreshold: 60 }
          # Passes without a quorum too, because a restart would not restore it.
          livenessProbe: { httpGet: { path: /live, port: http }, periodSeconds: 10, timeoutSeconds: 5 }
          readinessProbe: { httpGet: { path: /ready, port: http }, periodSeconds: 2, timeoutSeconds: 2 }
          # The store sizes itself by the limit.
          resources:
            requests: { cpu: 250m, memory: 512Mi }
            limits: { memory: 512Mi }
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
      volumes: [{ name: tmp, emptyDir: {} }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 2Gi } } }
