/** The order of the steps in rolling-update.sh, with shell functions as `kubectl` and `sleep`. */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { test } from 'tap';

const SCRIPT = new URL('../../../examples/deploy/rolling-update.sh', import.meta.url);

/** Returns the steps up to the first eviction, for two outdated pods. */
function stepsWith(duringSleep: string): string {
  const program = `
    ready=true
    sleep() { echo "sleep $1" >&2; ${duringSleep}; }
    kubectl() {
      case "$*" in
        exec*) echo check >&2; $ready ;;
        create*) echo evict >&2; exit ;;
        *replicas* | *updateRevision*) echo 2 ;;
      esac
    }
    CHECKS_MAX=1 source "$0"`;
  return spawnSync('bash', ['-c', program, fileURLToPath(SCRIPT)], { encoding: 'utf8' }).stderr;
}

test('rolling update: clients get time for their spares once the pods are ready', async (t) => {
  t.equal(stepsWith('true'), 'check\nsleep 30\ncheck\nevict\n');
  t.notMatch(stepsWith('ready=false'), /evict/, 'a pod that fails meanwhile stops the eviction');
});
