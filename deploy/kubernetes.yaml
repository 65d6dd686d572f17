# Three nodes. Before:
#   kubectl create secret generic rumormill --from-literal=group.key="$(rumormill keygen)" \
#     --from-literal=http-token="$(openssl rand -hex 32)"
apiVersion: v1
kind: Service
metadata:
  name: rumormill
  labels: {app: rumormill}
spec:
  # The nodes join through this name. It resolves to all pods, including those that are not ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: rumormill}
  ports:
    - {name: gossip, port: 7101, protocol: UDP}
    - {name: http, port: 8080, protocol: TCP}
---
apiVersion: v1
kind: Service
metadata:
  name: rumormill-api
  labels: {app: rumormill}
spec:
  # HTTP clients use this name, which leads only to ready pods. A client stays with one pod, so that it reads its own
  # writes, and its replies reach the node that has the query.
  sessionAffinity: ClientIP
  sessionAffinityConfig:
    clientIP: {timeoutSeconds: 86400}
  selector: {app: rumormill}
  ports:
    - {name: http, port: 8080, protocol: TCP}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rumormill
spec:
  serviceName: rumormill
  replicas: 3
  # A pod may need the others to become ready, so none waits for its predecessor. Updates still go pod by pod.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: rumormill}
  template:
    metadata:
      labels: {app: rumormill}
    spec:
      automountServiceAccountToken: false
      # This includes the ten seconds of `preStop`.
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        # This group may read the secrets, and write the data.
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: node
          image: rumormill:0.2.0
          # The node looks the name up again and again: it leads to nothing while the first pod starts.
          args:
            - run
            # IPv6 needs the brackets, and IPv4 allows them.
            - --bind=[$(ADDRESS)]:7101
            - --join=rumormill:7101
            # The others recognise a pod by its name when it returns at another address.
            - --name=$(NAME)
            - --data-dir=/var/lib/rumormill
            # If you never scale, add --expected-size with the number of replicas. It is left out because
            # `kubectl scale` would not change it, and a smaller cluster could then confirm nothing with --all.
            - --key-file=/etc/rumormill/group.key
            - --http=[$(ADDRESS)]:8080
            - --http-token-file=/etc/rumormill/http-token
            # The server accepts only these names of the two Services and of the pod.
            - --http-host=rumormill-api
            - --http-host=rumormill-api.$(NAMESPACE)
            - --http-host=rumormill-api.$(NAMESPACE).svc
            - --http-host=rumormill-api.$(NAMESPACE).svc.cluster.local
            - --http-host=rumormill
            - --http-host=rumormill.$(NAMESPACE)
            - --http-host=rumormill.$(NAMESPACE).svc
            - --http-host=rumormill.$(NAMESPACE).svc.cluster.local
            - --http-host=$(NAME).rumormill
            - --http-host=$(NAME).rumormill.$(NAMESPACE)
            - --http-host=$(NAME).rumormill.$(NAMESPACE).svc
            - --http-host=$(NAME).rumormill.$(NAMESPACE).svc.cluster.local
            - --log-format=json
            # The map and the unread messages of subscribers have to fit into the memory limit.
            - --map-capacity=96MiB
            - --subscription-capacity=40MiB
          env:
            - name: ADDRESS
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
          ports:
            - {name: gossip, containerPort: 7101, protocol: UDP}
            - {name: http, containerPort: 8080, protocol: TCP}
          # The node closes HTTP as soon as it gets SIGTERM, but a Service stops routing to a pod only some seconds
          # after its deletion. The image's own `sleep` keeps the node serving until then.
          lifecycle:
            preStop:
              exec: {command: [sleep, "10"]}
          # The node loads its map before it serves HTTP.
          startupProbe:
            httpGet: {path: /live, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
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
            - {name: data, mountPath: /var/lib/rumormill}
            - {name: sockets, mountPath: /tmp}
            - {name: secrets, mountPath: /etc/rumormill, readOnly: true}
      volumes:
        - name: sockets
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: secrets
          secret: {secretName: rumormill, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        # The file takes about four times the size of the map.
        resources:
          requests: {storage: 1Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rumormill
spec:
  maxUnavailable: 1
  # Pods that are not ready must not block a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: rumormill}
