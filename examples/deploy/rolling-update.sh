#!/usr/bin/env bash
# Replaces the outdated pods of kubernetes.yaml one at a time. It is safe to interrupt and repeat.
# See docs/operating/upgrade.md#rolling-update-on-kubernetes.
set -euo pipefail

# Give up after this many checks without an eviction.
checks_max=${CHECKS_MAX:-120}
check_interval_seconds=${CHECK_INTERVAL_SECONDS:-5}
# Remote clients with a lease need this long to replace their spare connections after a restart.
settle_seconds=${SETTLE_SECONDS:-30}

field() { kubectl get "$1" --output "jsonpath={$2}"; }

# Asks the server itself, because a pod on a failed node stays Ready for most of a minute.
is_ready() {
  kubectl exec "$1" -- node --eval "
    setTimeout(() => process.exit(1), 5000);
    http
      .get('http://127.0.0.1:6390/readyz', (res) => process.exit(res.statusCode === 200 ? 0 : 1))
      .on('error', () => process.exit(1));"
}

others_are_ready() {
  local other
  for other in "${pods[@]}"; do
    [ "$other" = "$1" ] || is_ready "$other" || { echo "waiting for $other"; return 1; }
  done
}

# This also waits before the first eviction, because an interrupted run may just have evicted a pod.
others_have_settled() {
  others_are_ready "$1" || return 1
  [ "$settle_seconds" != 0 ] || return 0
  echo "giving clients $settle_seconds s to reconnect before $1 stops"
  sleep "$settle_seconds" || exit
  others_are_ready "$1"
}

# Unlike `kubectl delete`, an eviction is refused if it would exceed the disruption budget.
evict() {
  kubectl create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" -f - >/dev/null \
    <<<'{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"'"$1"'"}}'
}

# This fails if the budget is missing, in which case Kubernetes would allow every eviction.
namespace=$(field poddisruptionbudget/conclave .metadata.namespace)

# The status names the previous revision until the controller has seen the new manifest.
generation=$(field statefulset/conclave .metadata.generation)
kubectl wait statefulset/conclave --for "jsonpath={.status.observedGeneration}=$generation"
revision=$(field statefulset/conclave .status.updateRevision)
replicas=$(field statefulset/conclave .spec.replicas)
pods=()
for ((n = 0; n < replicas; n++)); do pods+=("conclave-$n"); done

for ((checks = 0; checks < checks_max; checks++)); do
  updated=0
  # An outdated pod need not be ready itself, so that a broken update can be rolled back.
  for pod in "${pods[@]}"; do
    # In the other order, an evicted pod and its replacement could look like one outdated pod.
    terminating=$(field "pod/$pod" .metadata.deletionTimestamp) || continue
    current=$(field "pod/$pod" .metadata.labels.controller-revision-hash) || continue
    if [ -n "$terminating" ]; then
      continue
    elif [ "$current" = "$revision" ]; then
      if is_ready "$pod"; then updated=$((updated + 1)); fi
    elif others_have_settled "$pod" && evict "$pod"; then
      echo "evicted $pod"
      checks=0
      break
    fi
  done
  if [ "$updated" -eq "$replicas" ]; then
    echo 'all pods are updated and ready'
    exit 0
  fi
  sleep "$check_interval_seconds"
done
echo "the update has stalled: check 'kubectl get pods' and their logs, then run this again" >&2
exit 1
