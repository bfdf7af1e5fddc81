# The volume of conclave-0, and a temporary pod that mounts it for `conclave restore`.
# See docs/operating/backup.md#restoring-on-kubernetes.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data-conclave-0, labels: { app: conclave } }
spec: # the same as volumeClaimTemplates in kubernetes.yaml
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 10Gi } }
---
apiVersion: v1
kind: Pod
metadata: { name: conclave-restore } # no label, so that the Services do not select it
spec:
  securityContext: { runAsUser: 1000, fsGroup: 1000 }
  terminationGracePeriodSeconds: 1
  containers:
    - name: restore
      image: registry.example/conclave:0.3.0
      command: [sleep, infinity]
      volumeMounts: [{ name: data, mountPath: /var/lib/conclave }]
  volumes: [{ name: data, persistentVolumeClaim: { claimName: data-conclave-0 } }]
