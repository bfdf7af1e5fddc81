# Replaces `kubectl` and `sleep` with a model of a StatefulSet with OnDelete and a disruption
# budget. It prints each pod that stops, with the number of servers that are still up.

hashes=(old old old)
# up, terminating, missing, starting, down, or lost: down, but Kubernetes still reports it as Ready.
states=(up up up)
# The state that a new pod reaches after it has started.
started=up
has_budget=true
observed=old
# Runs between the script's checks and its eviction.
before_eviction() { :; }

sleep() {
  local n
  for n in 0 1 2; do
    case ${states[n]} in
      terminating) states[n]=missing ;;
      missing) states[n]=starting hashes[n]=new ;;
      starting) states[n]=$started ;;
    esac
  done
}

model_eviction() {
  local n up=0 healthy=0
  before_eviction
  for n in 0 1 2; do
    [ "$n" != "$1" ] || continue
    case ${states[n]} in
      up) up=$((up + 1)) healthy=$((healthy + 1)) ;;
      lost) healthy=$((healthy + 1)) ;;
    esac
  done
  if $has_budget && [ "$healthy" -lt 2 ]; then return 1; fi
  states[$1]=terminating
  echo "stopped $1, $up up" >&2
}

kubectl() {
  local n=0
  if [[ $* =~ conclave-([0-9]) ]]; then
    n=${BASH_REMATCH[1]}
    [ "${states[n]}" != missing ] || return 1
  fi
  case $* in
    'get poddisruptionbudget/'*) $has_budget && echo shop ;;
    get*.generation}) echo 2 ;;
    wait*.observedGeneration}=2) observed=new ;;
    get*.updateRevision}) echo "$observed" ;;
    get*.replicas}) echo 3 ;;
    get*.controller-revision-hash}) echo "${hashes[n]}" ;;
    get*.deletionTimestamp}) [ "${states[n]}" != terminating ] || echo now ;;
    exec*/readyz) [ "${states[n]}" = up ] ;;
    'create --raw /api/v1/namespaces/shop/pods/'*/eviction*) model_eviction "$n" ;;
    *) echo "not in the model: kubectl $*" >&2; exit 2 ;;
  esac
}
