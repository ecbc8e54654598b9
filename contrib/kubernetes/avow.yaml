# Three nodes of AvowDB on Kubernetes. docs/INSTALL.md, "Kubernetes", tells how to make the image and the secret:
#   kubectl create secret generic avow --from-literal=secret="$(openssl rand -hex 32)"
#   kubectl apply -f avow.yaml
# Clients of the namespace connect to avow-client:6379; any node takes any command.
apiVersion: v1
kind: Service
metadata:
  name: avow
  labels: {app: avow}
spec:
  # How nodes find one another, ready or not: avow-0.avow and so on.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: avow, role: node}
  ports:
    - {name: clients, port: 6379}
    - {name: peers, port: 16379}
---
apiVersion: v1
kind: Service
metadata:
  name: avow-client
  labels: {app: avow}
spec:
  selector: {app: avow, role: node}
  ports:
    - {name: clients, port: 6379}
---
# Never more than one of three is taken away on purpose.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: avow
  labels: {app: avow}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: avow, role: node}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: avow
  labels: {app: avow}
spec:
  serviceName: avow
  replicas: 3
  # All at once: the founder asks every other one before it founds a cluster.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: avow, role: node}
  template:
    metadata:
      labels: {app: avow, role: node}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8080"}
    spec:
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 650
        runAsGroup: 650
        fsGroup: 650
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: avow, role: node}
      containers:
        - name: avow
          image: avowdb:1.0.0
          args: [serve]
          env:
            - {name: AVOW_NODES, value: avow-0.avow avow-1.avow avow-2.avow}
            - {name: AVOW_SECRET_FILE, value: /secret/secret}
          ports:
            - {name: clients, containerPort: 6379}
            - {name: peers, containerPort: 16379}
            - {name: http, containerPort: 8080}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 2Gi}
          # It serves until avow-client has stopped sending new connections here.
          lifecycle:
            preStop: {exec: {command: [sleep, "5"]}}
          # The process turns, even while it waits for the others: waiting is no reason to kill it.
          livenessProbe:
            exec: {command: [avow-container, healthy]}
            periodSeconds: 10
            timeoutSeconds: 6
            failureThreshold: 3
          # It answers a read that is not stale: clients are sent here.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 6
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: avow, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
---
# Makes the nodes members of the founder's cluster, then ends.
apiVersion: batch/v1
kind: Job
metadata:
  name: avow-join
  labels: {app: avow}
spec:
  backoffLimit: 20
  # A Job cannot be changed: while it is there, `kubectl apply` refuses another image or other AVOW_NODES.
  ttlSecondsAfterFinished: 60
  template:
    metadata:
      labels: {app: avow, role: join}
    spec:
      restartPolicy: OnFailure
      securityContext:
        runAsNonRoot: true
        runAsUser: 650
        runAsGroup: 650
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: join
          image: avowdb:1.0.0
          args: [join]
          env:
            - {name: AVOW_NODES, value: avow-0.avow avow-1.avow avow-2.avow}
            - {name: AVOW_SECRET_FILE, value: /secret/secret}
            # Needed to add nodes once there are passwords.
            - {name: AVOW_USER, valueFrom: {secretKeyRef: {name: avow-admin, key: user, optional: true}}}
            - {name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: avow-admin, key: password, optional: true}}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
