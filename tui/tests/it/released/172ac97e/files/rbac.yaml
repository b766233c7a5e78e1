# The permissions that the provider `kubernetes` needs, all within one namespace:
#   kubectl apply -n NAMESPACE -f rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: levelhead
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: levelhead
rules:
  # The UID of this namespace identifies the cluster.
  - { apiGroups: [""], resources: [namespaces], verbs: [get] }
  # Leases, and the pods that run on them.
  - { apiGroups: [""], resources: [configmaps], verbs: [create, get, list, patch, delete] }
  - { apiGroups: [""], resources: [pods], verbs: [create, get, list, watch, patch, delete] }
  - { apiGroups: [""], resources: [pods/log], verbs: [get] }
  # Networks and services.
  - { apiGroups: [""], resources: [services], verbs: [create, get, list, patch, delete] }
  # Each of the following rules is needed only for the feature that it names.
  # Secrets. Levelhead never reads one back.
  - { apiGroups: [""], resources: [secrets], verbs: [create, delete] }
  # The `domains` of services.
  - { apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [create, get, list, patch, delete] }
  # Volumes.
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [create, get, list, patch, delete] }
  # `kubernetes.disruption_budget`.
  - { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [create, get, list, patch, delete] }
  # Pods that heal without a driver, and `[driver] host`.
  - { apiGroups: [apps], resources: [statefulsets], verbs: [create, get, list, patch, delete] }
  # Checking that a Service reaches its Pods.
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list] }
  # The hooks post_start and pre_stop.
  - { apiGroups: [""], resources: [pods/ephemeralcontainers], verbs: [patch] }
  # `levelhead exec` and command probes; network probes and services from outside the cluster.
  - { apiGroups: [""], resources: [pods/exec, pods/portforward], verbs: [create, get] }
  # CPU and memory.
  - { apiGroups: [metrics.k8s.io], resources: [pods], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: levelhead
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: levelhead }
subjects:
  - { kind: ServiceAccount, name: levelhead }
