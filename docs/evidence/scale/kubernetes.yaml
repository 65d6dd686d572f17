# A sweep in 16 shards as an indexed Job. It needs a ReadWriteMany volume, and an image with the simulator,
# which the agent's image lacks. Build that image in the root of the project:
#
#   podman build --file deploy/Containerfile --build-arg FEATURES=checker --tag rumormill-sweep:0.2.0 .
apiVersion: batch/v1
kind: Job
metadata:
  name: rumormill-sweep
spec:
  completionMode: Indexed
  completions: 16          # the number of shards, as SHARDS below
  parallelism: 16
  backoffLimitPerIndex: 3
  template:
    spec:
      restartPolicy: Never
      securityContext:
        fsGroup: 65532     # lets the image's user write to a new volume
      containers:
        - name: shard
          image: rumormill-sweep:0.2.0 # a fixed version: a node pulls it only once, and all shards are equal
          imagePullPolicy: IfNotPresent
          resources:
            requests: { cpu: "2", memory: 1Gi }
            limits: { cpu: "2", memory: 2Gi }
          env:
            - name: SHARDS
              value: "16"
            - name: RESULTS
              value: /results
          command: ["/bin/sh", "-c"]
          args:
            - |
              exec rumormill simulate push-pull --nodes 100..10000x10 --fanout 1..4 --runs 10000 \
                --seed 1 --shard "$((JOB_COMPLETION_INDEX + 1))/$SHARDS" --out "$RESULTS"
          volumeMounts:
            - name: results
              mountPath: /results
      volumes:
        - name: results
          persistentVolumeClaim:
            claimName: rumormill-results
