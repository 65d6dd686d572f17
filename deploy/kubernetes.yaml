# Three nodes. Before:
#   kubectl create secret generic rumormill --from-literal=group.key="$(rumormill keygen)" \
#     --from-literal=http-token="$(openssl rand -hex 32)"
apiVersion: v1
kind: Service
metadata:
  name: rumormill
  labels: {app: rumormill}
spec:
  # Its name leads to the addresses of all nodes, also of those that are not ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: rumormill}
  ports:
    - {name: gossip, port: 7101, protocol: UDP}
    - {name: http, port: 8080, protocol: TCP}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rumormill
spec:
  serviceName: rumormill
  replicas: 3
  selector:
    matchLabels: {app: rumormill}
  template:
    metadata:
      labels: {app: rumormill}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        # This group may read the secrets.
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: node
          image: rumormill:0.1.0
          # The node looks the name up again and again: it leads to nothing while the first pod starts.
          args:
            - run
            - --bind=$(ADDRESS):7101
            - --join=rumormill:7101
            - --name=$(NAME)
            - --key-file=/etc/rumormill/group.key
            - --http=$(ADDRESS):8080
            - --http-token-file=/etc/rumormill/http-token
            - --log-format=json
            # The map has to fit into the memory limit.
            - --map-capacity=96MiB
          env:
            - name: ADDRESS
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          ports:
            - {name: gossip, containerPort: 7101, protocol: UDP}
            - {name: http, containerPort: 8080, protocol: TCP}
          livenessProbe:
            httpGet: {path: /live, port: http}
            periodSeconds: 10
            timeoutSeconds: 6
          readinessProbe:
            httpGet: {path: /ready, port: http}
            periodSeconds: 5
            timeoutSeconds: 6
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: sockets, mountPath: /tmp}
            - {name: secrets, mountPath: /etc/rumormill, readOnly: true}
      volumes:
        - name: sockets
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: secrets
          secret: {secretName: rumormill, defaultMode: 0400}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rumormill
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: rumormill}
