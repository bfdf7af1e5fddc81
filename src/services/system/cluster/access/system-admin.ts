/** Runs the admin commands of a system. A cluster passes most of them on to its store. */
import { messageOf, usage } from '../../../../runtime/support/errors.js';
import { setImmediate } from '../../../../runtime/support/timers.js';
import type { Store } from '../../../../store/store.js';
import type { ShardedTopology } from '../../../../store/topology/sharded-topology.js';
import { storeAdmin } from '../../../redis/admin/admin-port.js';
import { WITH_WARNINGS } from '../../../redis/admin/admin-request.js';
import { START } from '../../../redis/admin/backup-download.js';
import type { ActorHealth, SystemHealth } from '../../application/health.js';
import type { RunningSystem } from '../../options.js';
import type { Command } from './admin-call.js';

/** The field `system` of the result of `status`. */
export interface SystemStatus extends Pick<SystemHealth, 'isRunning' | 'cluster'> {
  readonly actors: readonly (Omit<ActorHealth, 'lastError'> & {
    readonly name: string;
    readonly isFamily: boolean;
    readonly lastError: string | null;
  })[];
}

/** A backup waits this long for each actor. An operator would rather wait than repeat it. */
const BACKUP_TIMEOUT_MS = 60_000;
const SHARD_VERBS = ['join', 'leave', 'move'];

export function systemAdmin(
  system: RunningSystem,
  store: Store<ShardedTopology> | undefined,
): Command {
  const ofStore = store ? storeAdmin(store) : singleServerAdmin(system);
  return async (words) => {
    const [first = '', operand] = words.slice(words[0] === WITH_WARNINGS ? 1 : 0);
    const verb = first.toLowerCase();
    if (verb === START && operand !== undefined) {
      return JSON.stringify(await system.backup(operand, { timeoutMs: BACKUP_TIMEOUT_MS }));
    }
    if (SHARD_VERBS.includes(verb)) {
      throw usage(`'${verb}' moves shards, and a system has none; see 'conclave admin --help'`);
    }
    if (verb !== 'status') return ofStore(words);
    const status = store && JSON.parse(await ofStore([verb]));
    return JSON.stringify({ ...status, system: statusOf(system.health()) });
  };
}

function singleServerAdmin(system: RunningSystem): Command {
  return async (words) => {
    const verb = words.find((it) => it !== WITH_WARNINGS)?.toLowerCase();
    if (verb === START) {
      throw usage("a single server's backup is a directory, and no stream; give a new directory");
    }
    if (verb !== 'stop') {
      const problem = `'${verb}' needs a cluster, and this system runs on a single server`;
      throw usage(`${problem}; it takes status, backup and stop`);
    }
    // The reply to this command is sent first.
    setImmediate(() => void system.close().catch(() => {}));
    return 'OK';
  };
}

function statusOf({ actors, families, ...whole }: SystemHealth): SystemStatus {
  const rows = Object.entries({ ...actors, ...families }).map(([name, health]) => {
    const lastError = health.lastError ? messageOf(health.lastError) : null;
    return { name, isFamily: Object.hasOwn(families, name), ...health, lastError };
  });
  return { ...whole, actors: rows };
}
