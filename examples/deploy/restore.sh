#!/usr/bin/env bash
# DELETES the volumes of a cluster, and recreates the cluster from a backup. It can be repeated.
# See docs/operating/backup.md#restoring-on-kubernetes.
set -euo pipefail

usage='usage: restore.sh MANIFEST BACKUP'
manifest=${1:?$usage}
backup=${2:?$usage}
start_timeout=${START_TIMEOUT:-10m}

fail() { echo "$1" >&2; exit 1; }

field() { kubectl create --filename "$manifest" --dry-run=client --output "jsonpath={$1}"; }

delete_pod() { kubectl delete pod conclave-restore --ignore-not-found; }

# Starts an idle pod with the servers' image, user, resources and secrets. $1 is the source of its
# data volume. The pod has no label, so that the Services do not select it.
start_pod() {
  delete_pod
  kubectl patch --local --filename - --output json --patch "
    spec:
      affinity: { podAntiAffinity: null }
      terminationGracePeriodSeconds: 1
      volumes: [{ name: data, $1 }]
      containers:
        - name: conclave
          command: [sleep]
          args: [infinity]
          startupProbe: null
          livenessProbe: null
          readinessProbe: null" <<END | kubectl create --filename -
apiVersion: v1
kind: Pod
metadata: { name: conclave-restore }
spec: $pod_spec
END
  kubectl wait pod/conclave-restore --for condition=Ready --timeout "$start_timeout"
}

restore() { kubectl exec --stdin conclave-restore -- conclave restore - "$@" <"$backup"; }

# Check that Kubernetes starts the pod of this manifest, and that its image can read the backup.
trap 'echo "a check has failed: the servers and their volumes are unchanged" >&2' EXIT
[ -f "$backup" ] || fail "$backup must be a regular file, because the script reads it twice"
pod_spec=$(field .spec.template.spec)
claim_spec=$(field '.spec.volumeClaimTemplates[0].spec')
data_flag='"--data(=|",")(/[^"$]+)"'
[[ $pod_spec =~ $data_flag ]] || fail "$manifest must pass an absolute path to --data"
data_dir=${BASH_REMATCH[2]}
start_pod 'emptyDir: {}'
verified=$(restore --verify)
echo "$verified"
content=redis
if [[ $pod_spec = *'"--system'* ]]; then content=system; fi
[[ $verified = *"a backup of '$content'"* ]] || fail "$backup is not a backup of 'conclave serve'"

# Check that the manifest describes the cluster that will be deleted. With --namespace, kubectl
# rejects a manifest that names another namespace.
namespace=$(kubectl get pod conclave-restore --output 'jsonpath={.metadata.namespace}')
names=$(kubectl apply --filename "$manifest" --namespace "$namespace" --dry-run=server -o name)
grep -qx statefulset.apps/conclave <<<"$names" || fail "$manifest has no StatefulSet 'conclave'"

trap 'echo "the restore is incomplete: fix the cause, then run this again" >&2' EXIT
kubectl delete statefulset conclave --cascade=foreground --ignore-not-found
# Select by name, because other volumes, such as one for backups, may have the servers' label.
claims=$(kubectl get pvc --output name)
for claim in $claims; do
  if [[ $claim =~ /data-conclave-[0-9]+$ ]]; then kubectl delete "$claim" --ignore-not-found; fi
done
kubectl create --filename - <<END
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data-conclave-0, labels: { app: conclave } }
spec: $claim_spec
END
start_pod 'persistentVolumeClaim: { claimName: data-conclave-0 }'
restore --data "$data_dir"
delete_pod
kubectl apply --filename "$manifest"
trap - EXIT
