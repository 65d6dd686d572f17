# A sweep in 16 shards as an indexed Job. Needed: an image with the command `rumormill`, and a volume that
# all pods can write to.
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
      containers:
        - name: shard
          image: rumormill:0.1.6       # a fixed version: a node pulls it only once, and all shards are equal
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
