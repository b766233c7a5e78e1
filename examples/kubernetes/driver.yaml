# Runs the driver in the cluster, under the account of rbac.yaml. See docs/reference/providers/kubernetes.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: levelhead-state
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 1Gi } }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: levelhead
spec:
  # The journal has one writer.
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels: { app.kubernetes.io/name: levelhead }
  template:
    metadata:
      labels: { app.kubernetes.io/name: levelhead }
    spec:
      serviceAccountName: levelhead
      enableServiceLinks: false
      # The sandbox's first process then reaps the proxies of removed services.
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: driver
          # An image with the static binary at /bin/levelhead.
          image: registry.example/levelhead:1
          command: [/bin/levelhead, driver]
          env:
            - { name: LEVELHEAD_FILE, value: /etc/levelhead/cluster.toml }
            - { name: LEVELHEAD_STATE_DIR, value: /var/lib/levelhead/run }
          resources:
            requests: { cpu: 50m, memory: 128Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: file, mountPath: /etc/levelhead }
            - { name: state, mountPath: /var/lib/levelhead }
      volumes:
        - { name: file, configMap: { name: levelhead } }
        - { name: state, persistentVolumeClaim: { claimName: levelhead-state } }
