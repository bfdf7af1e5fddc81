/** Injected bugs for the `redis` scenario. Each replaces the state machine with a faulty one. */

import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { concatenate } from '../../../../actors/codec/bytes.js';
import type { RestoreSink } from '../../../../actors/raft/backlog.js';
import { closing } from '../../../../actors/rsm/closing.js';
import type { StateMachine } from '../../../../actors/rsm/state-machine.js';
import {
  decodeRequest,
  encodeCommand,
  encodePart,
  encodeTransaction,
} from '../../../services/redis/store/request.js';
import type { Scripts } from '../../../services/redis/store/scripts/evaluate.js';
import type { ReplicaContext } from '../kv/replica.js';
import { SingleRequestMachine } from './single-request-machine.js';

interface InjectedBug {
  readonly what: string;
  /** One of these invariants must catch the bug within 200 seeds. */
  readonly caughtBy: readonly string[];
  readonly needsSnapshots?: boolean;
  /** The reference machine has the bug too, so only the clients can detect it. */
  readonly isCommon?: boolean;
  readonly machine: (replica: Pick<ReplicaContext, 'clock'>) => StateMachine;
}

/** Tiny chunks let the state change a lot during a snapshot. Sessions outlast any clock jump. */
export const SMALL = { chunkBytes: 60, sessionTtlMs: 1_000_000_000_000 } as const;

export function correctMachine(): SingleRequestMachine {
  return new SingleRequestMachine(SMALL);
}

export function machineWithScripts(scripts: Scripts): SingleRequestMachine {
  return new SingleRequestMachine({ ...SMALL, scripts });
}

class MergingMachine extends SingleRequestMachine {
  override restore(bytes: Uint8Array): void {
    this.databases.load(bytes);
  }

  override beginRestore(): RestoreSink {
    const pieces: Uint8Array[] = [];
    const take = (bytes: Uint8Array) => void pieces.push(bytes);
    return { take, end: () => this.restore(concatenate(pieces)) };
  }
}

/** Captures its state when the snapshot is written, instead of when it starts. */
class MovingMachine extends SingleRequestMachine {
  override *snapshot(): Generator<Uint8Array> {
    yield new Uint8Array();
    yield new Uint8Array();
    yield* super.snapshot();
  }
}

class WatchIgnoringMachine extends SingleRequestMachine {
  override apply(...[bytes, context]: Parameters<SingleRequestMachine['apply']>): Uint8Array {
    const request = decodeRequest(bytes);
    if (!('multi' in request)) return super.apply(bytes, context);
    return super.apply(encodeTransaction({ ...request, watch: [] }), context);
  }
}

export type RedisBugs = Readonly<Record<string, InjectedBug>>;

export const REDIS_BUGS: RedisBugs = {
  'F6-keys-merged': {
    what: 'restoring a snapshot does not clear the previous keys',
    caughtBy: ['S18', 'S19'],
    needsSnapshots: true,
    machine: () => new MergingMachine(SMALL),
  },
  'F7-numbered-not-saved': {
    what: 'snapshots omit the deduplication state of CONCLAVE.SESSION',
    caughtBy: ['S18', 'S19', 'S15'],
    needsSnapshots: true,
    machine: () => {
      return new (class extends SingleRequestMachine {
        override snapshot(): Iterable<Uint8Array> {
          this.keyspace.sessions.freeze = () => closing([].values(), () => {});
          return super.snapshot();
        }
      })(SMALL);
    },
  },
  'F16-keys-move-on': {
    what: 'a snapshot includes key changes made after its index',
    caughtBy: ['S18'],
    needsSnapshots: true,
    machine: () => new MovingMachine(SMALL),
  },
  'I4-numbered-executed-again': {
    what: 'a duplicate of a numbered command is executed again',
    caughtBy: ['S15'],
    isCommon: true,
    machine: () => {
      return new (class extends SingleRequestMachine {
        override apply(...given: Parameters<SingleRequestMachine['apply']>): Uint8Array {
          this.keyspace.sessions.find = () => undefined;
          return super.apply(...given);
        }
      })(SMALL);
    },
  },
  'I9-expiry-by-own-clock': {
    what: 'each replica expires keys by its own clock',
    caughtBy: ['S19', 'S18'],
    machine: ({ clock }) => {
      return new (class extends SingleRequestMachine {
        override apply(
          ...[command, context]: Parameters<SingleRequestMachine['apply']>
        ): Uint8Array {
          return super.apply(command, { ...context, timeMicros: clock() });
        }
      })(SMALL);
    },
  },
  'I15-watch-not-judged': {
    what: 'a transaction executes although a watched key has changed',
    caughtBy: ['S14', 'S15'],
    isCommon: true,
    machine: () => new WatchIgnoringMachine(SMALL),
  },
  'I15-deletion-not-watched': {
    what: 'a watched key that is created and deleted again counts as unchanged',
    caughtBy: ['S14'],
    isCommon: true,
    machine: () => {
      return new (class extends SingleRequestMachine {
        override apply(...given: Parameters<SingleRequestMachine['apply']>): Uint8Array {
          const request = decodeRequest(given[0]);
          if (!('multi' in request)) return super.apply(...given);
          const watch = request.watch.filter(([key, version]) => {
            return version >= 0 || this.keyspace.get(key) !== undefined;
          });
          return super.apply(encodeTransaction({ ...request, watch }), given[1]);
        }
      })(SMALL);
    },
  },
  'value-part-misplaced': {
    what: 'every part of a large value is written at the start of the value',
    caughtBy: ['S14'],
    isCommon: true,
    machine: () => {
      return new (class extends SingleRequestMachine {
        override apply(...given: Parameters<SingleRequestMachine['apply']>): Uint8Array {
          const request = decodeRequest(given[0]);
          if (!('part' in request)) return super.apply(...given);
          return super.apply(encodePart({ ...request.part, offset: 0 }), given[1]);
        }
      })(SMALL);
    },
  },
};

/** Bugs that show only where replicas run scripts. */
export function scriptBugs(scripts: Scripts): RedisBugs {
  return {
    'script-seeded-by-replica': {
      what: "each replica seeds a script's math.random from its own clock",
      caughtBy: ['S19'],
      machine: ({ clock }) => {
        return new (class extends SingleRequestMachine {
          override apply(...given: Parameters<SingleRequestMachine['apply']>): Uint8Array {
            const request = decodeRequest(given[0]);
            const isScript =
              'argv' in request && stringOf(request.argv[0] as Uint8Array) === 'EVAL';
            if (!isScript) return super.apply(...given);
            return super.apply(encodeCommand(request.argv, clock() >>> 0), given[1]);
          }
        })({ ...SMALL, scripts });
      },
    },
  };
}
