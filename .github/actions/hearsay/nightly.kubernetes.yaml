# Runs a batch of simulations on three unprivileged pods. Each pod prints its results as JSON, which
# `hearsay merge` combines into one report. See docs/guides/nightly-ci.md for the commands.
apiVersion: batch/v1
kind: Job
metadata:
  name: hearsay
spec:
  # `completions` must equal SHARDS below.
  completions: 3
  parallelism: 3
  completionMode: Indexed
  # If a shard finds a violation, do not retry it and do not stop the other shards.
  backoffLimitPerIndex: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        runAsGroup: 65534
        fsGroup: 65534
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: run
          # Build this image from the Containerfile in this directory.
          image: hearsay
          imagePullPolicy: IfNotPresent
          workingDir: /batch
          env:
            - name: SHARDS
              value: "3"
            # The seed is derived from the Job's UID, so it differs between Jobs and is shared by all pods.
            - name: JOB
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/controller-uid']"}}
          command: [sh, -c]
          args:
            - |
              hearsay run quickstart stale-reads --sim --seed $((0x${JOB%%-*})) --seeds 3000 --for 1h --at-least 100 \
                --shard $((JOB_COMPLETION_INDEX + 1))/$SHARDS --results results
              echo $? > exit-code
          resources:
            requests: {cpu: "1", memory: 1Gi}
          securityContext: &none
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: &batch
            - {name: batch, mountPath: /batch}
      containers:
        - name: results
          image: hearsay
          imagePullPolicy: IfNotPresent
          workingDir: /batch
          command: [sh, -c]
          args: ["cat results/*.json; exit $(cat exit-code)"]
          securityContext: *none
          volumeMounts: *batch
      volumes:
        - name: batch
          emptyDir: {}
