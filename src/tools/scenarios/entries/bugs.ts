/** Injected bugs for the `entries` scenario. Each changes one production class or request. */
import { concatenate } from '../../../../actors/codec/bytes.js';
import { decode, encode } from '../../../../actors/codec/schema.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import {
  decodeGot,
  decodeHolder,
  encodeGet,
  encodeHolder,
  OK,
} from '../../../../actors/kv/commands.js';
import {
  type ChangesQuery,
  COMMIT,
  type Commit,
  decodeCommit,
  ENTRY_OPERATION,
  type EntryOperation,
  encodeOperation,
  isEntryOperation,
  type KeyRecord,
  type OperationOf,
  PAGE,
  type Page,
} from '../../../../actors/kv/entry-commands.js';
import {
  KvMachine,
  type KvMachineOptions,
  UNIQUE_VERSIONS_FROM,
} from '../../../../actors/kv/kv-machine.js';
import type { ApplyContext, ReadContext } from '../../../../actors/rsm/state-machine.js';
import type { PageCallback } from '../../../services/kv/entries/query.js';
import { ShardFeeds } from '../../../services/kv/entries/shard-feeds.js';
import { WatchHub } from '../../../services/kv/entries/watch-hub.js';
import type { BaseClient } from '../../../store/clients/base-client.js';
import { LOCK, TIME_ZERO } from './plan.js';

export type SendRequest = BaseClient['requestWithin'];

export interface EntriesBug {
  readonly what: string;
  readonly caughtBy: readonly string[];
  readonly machine?: typeof KvMachine;
  readonly hub?: typeof WatchHub;
  /** Wraps the function through which a clerk sends its requests. */
  readonly send?: (send: SendRequest) => SendRequest;
}

function typeOf(bytes: Uint8Array): EntryOperation['type'] | undefined {
  return isEntryOperation(bytes) ? decode(ENTRY_OPERATION, bytes).type : undefined;
}

/** Returns a state machine that replaces some fields in each operation of one type. */
function rewriting<Type extends EntryOperation['type']>(
  type: Type,
  change: (operation: OperationOf<Type>, machine: KvMachine) => Partial<OperationOf<Type>>,
): typeof KvMachine {
  return class extends KvMachine {
    override apply(command: Uint8Array, context: ApplyContext): Uint8Array {
      return super.apply(this.#rewrite(command), context);
    }

    override read(query: Uint8Array, context: ReadContext): Uint8Array | undefined {
      return super.read(this.#rewrite(query), context);
    }

    #rewrite(bytes: Uint8Array): Uint8Array {
      const operation = isEntryOperation(bytes) ? decode(ENTRY_OPERATION, bytes) : undefined;
      if (operation === undefined || operation.type !== type) return bytes;
      return encodeOperation({ ...operation, ...change(operation as OperationOf<Type>, this) });
    }
  };
}

/** Returns a state machine that replaces some fields in the result of each `transaction`. */
function misreporting(change: (commit: Commit) => Partial<Commit>): typeof KvMachine {
  return class extends KvMachine {
    override apply(command: Uint8Array, context: ApplyContext): Uint8Array {
      const result = super.apply(command, context);
      const commit = typeOf(command) === 'transaction' && decodeCommit(result);
      if (!commit) return result;
      return concatenate([Uint8Array.of(OK), encode(COMMIT, { ...commit, ...change(commit) })]);
    }
  };
}

function hubWith(Feeds: typeof ShardFeeds): typeof WatchHub {
  return class extends WatchHub {
    protected override newFeeds(shard: number): ShardFeeds {
      return new Feeds(this, shard);
    }
  };
}

class RevisionReusingMachine extends KvMachine {
  /** By key, and by its version modulo 4. */
  readonly #revisions = new Map<string, number>();

  override read(query: Uint8Array, context: ReadContext): Uint8Array | undefined {
    const result = super.read(query, context);
    if (!isEntryOperation(query) || result?.[0] !== OK) return result;
    const page = decode(PAGE, result.subarray(1));
    const records = page.records.map((record) => {
      const got = record.type === 'entry' && super.read(encodeGet(record.key), context);
      const id = `${record.key} ${got ? (decodeGot(got)?.version ?? 0) % 4 : -record.revision}`;
      return { ...record, revision: getOrAdd(this.#revisions, id, () => record.revision) };
    });
    return concatenate([Uint8Array.of(OK), encode(PAGE, { ...page, records })]);
  }
}

function currentRevision(machine: KvMachine, key: string): number {
  const query = encodeOperation({ type: 'get', keys: [key] });
  const result = machine.read(query, TIME_ZERO) as Uint8Array;
  return decode(PAGE, result.subarray(1)).records[0]?.revision ?? 0;
}

export const ENTRIES_BUGS: Readonly<Record<string, EntriesBug>> = {
  'versions-restart-after-delete': {
    what: 'A key that is created again counts its versions from 1.',
    caughtBy: ['S122'],
    machine: class extends KvMachine {
      override upgradeCommands(): readonly Uint8Array[] {
        return super.upgradeCommands(UNIQUE_VERSIONS_FROM - 1);
      }
    },
  },
  'watch-ignores-gaps': {
    what: 'A watcher uses a push although it has missed the previous one.',
    caughtBy: ['S120'],
    hub: hubWith(
      class extends ShardFeeds {
        override pushed(_after: number, push: Page, prefixes: readonly string[]): void {
          super.pushed(0, push, prefixes);
        }
      },
    ),
  },
  'changed-keys-omits-first': {
    what: 'After a missed push, the list of changed keys lacks the first change.',
    caughtBy: ['S120', 'L22'],
    machine: rewriting('changedKeys', ({ revision }) => ({ revision: revision + 1 })),
  },
  'watch-repeats-change': {
    what: 'A watch resumes at the change of its cursor instead of after it.',
    caughtBy: ['S120'],
    machine: rewriting('changes', ({ position }) => ({
      position: { ...position, revision: Math.max(0, position.revision - 1) },
    })),
  },
  'watch-ignores-silence': {
    what: 'A client does not subscribe again when the pushes of a leader stop.',
    caughtBy: ['L22'],
    hub: class extends WatchHub {
      constructor(...[router, notifications, loop]: ConstructorParameters<typeof WatchHub>) {
        super(router, notifications, Object.assign(loop, { every: () => ({}) }));
      }
    },
  },
  'push-ends-each-change': {
    what: 'A push presents each change of a transaction as a whole transaction.',
    caughtBy: ['S127'],
    machine: class extends KvMachine {
      constructor({ observer, ...options }: KvMachineOptions = {}) {
        const changed = (change: KeyRecord): void => observer?.changed(change, change.revision);
        super({ ...options, ...(observer && { observer: { ...observer, changed } }) });
      }
    },
  },
  'page-ends-each-change': {
    what: 'A watcher that catches up gets pages that do not mark transactions.',
    caughtBy: ['S127'],
    hub: hubWith(
      class extends ShardFeeds {
        protected override fetch(query: ChangesQuery, done: PageCallback): () => void {
          return super.fetch(query.position.history ? { ...query, type: 'changes' } : query, done);
        }
      },
    ),
  },
  'history-too-short': {
    what: 'A shard drops changes long before its change log is full.',
    caughtBy: ['S121'],
    machine: rewriting('startWatch', () => ({ historyBytes: 500 })),
  },
  'revisions-restart': {
    what: 'A key gets one of its earlier revisions again.',
    caughtBy: ['S122'],
    machine: RevisionReusingMachine,
  },
  'list-repeats-key': {
    what: 'A page starts at the previous key instead of after it.',
    caughtBy: ['S123'],
    machine: rewriting('list', ({ nextKey }) => ({ nextKey: nextKey.slice(0, -1) })),
  },
  'list-skips-longer-keys': {
    what: 'A page skips the keys that start with the previous key.',
    caughtBy: ['S123'],
    machine: rewriting('list', ({ nextKey }) => ({ nextKey: nextKey.replace('\0', '\xff') })),
  },
  'atomic-checks-one-key': {
    what: 'A transaction evaluates only its first check.',
    caughtBy: ['S124'],
    machine: rewriting('atomic', ({ checks }) => ({ checks: checks.slice(0, 1) })),
  },
  'atomic-ignores-absence': {
    what: 'A transaction skips the checks that require a missing key.',
    caughtBy: ['S14'],
    machine: rewriting('atomic', ({ checks }) => ({
      checks: checks.filter((it) => it.revision > 0),
    })),
  },
  'atomic-ignores-lock': {
    what: 'A transaction skips its checks of locks and leaderships.',
    caughtBy: ['S128'],
    machine: rewriting('transaction', () => ({ locks: [] })),
  },
  'atomic-accepts-any-holder': {
    what: 'A transaction checks that its lock is held, but not by which token.',
    caughtBy: ['S128'],
    machine: rewriting('transaction', ({ locks }, machine) => {
      const holder = decodeHolder(machine.read(encodeHolder(LOCK), TIME_ZERO) as Uint8Array);
      return { locks: locks.map((lock) => ({ ...lock, token: holder?.token ?? lock.token })) };
    }),
  },
  'atomic-returns-first-revision': {
    what: 'A transaction returns the revision of its first change instead of its last one.',
    caughtBy: ['S14'],
    machine: misreporting(({ puts, revision }) => ({ revision: puts[0]?.revision ?? revision })),
  },
  'atomic-returns-one-revision': {
    what: 'A transaction returns the revision of its last change for each of its puts.',
    caughtBy: ['S14'],
    machine: misreporting(({ puts, revision }) => ({
      puts: puts.map((it) => ({ ...it, revision })),
    })),
  },
  'key-expires-early': {
    what: 'A key expires after 90% of its TTL.',
    caughtBy: ['S95'],
    machine: rewriting('put', ({ ttlMicros }) => ({ ttlMicros: Math.ceil(0.9 * ttlMicros) })),
  },
  'keep-ttl-ignored': {
    what: 'A put with keepTtl removes the TTL.',
    caughtBy: ['S16', 'L23'],
    machine: rewriting('transaction', ({ puts }) => ({
      puts: puts.map((put) => ({ ...put, keepsTtl: false })),
    })),
  },
  'claim-replaces-owner': {
    what: 'keepAlive with ifMissing replaces a key that exists.',
    caughtBy: ['S125'],
    machine: rewriting('transaction', ({ puts }) => (puts[0]?.ttlMicros ? { checks: [] } : {})),
  },
  'idle-keys-stay': {
    what: 'A key expires only when a request reaches its shard.',
    caughtBy: ['L23'],
    machine: class extends KvMachine {
      override dueMicros(): undefined {}
    },
  },
  'renewal-assumed': {
    what: 'An owner counts on a renewal that the store has not confirmed.',
    caughtBy: ['S125'],
    send: (send) => (kind, bytes, timeoutMs, done) => {
      if (typeOf(bytes) !== 'renew') return send(kind, bytes, timeoutMs, done);
      done({ ok: true, result: Uint8Array.of(OK), isRepeated: false });
      return send(kind, bytes, timeoutMs, () => {});
    },
  },
  'renews-later-owner': {
    what: 'A renewal succeeds although another client has written the key since.',
    caughtBy: ['S125'],
    machine: rewriting('renew', ({ key }, machine) => ({
      revision: currentRevision(machine, key),
    })),
  },
  'deletes-later-owner': {
    what: 'An owner deletes its key on close, although another client has written it since.',
    caughtBy: ['S125'],
    machine: rewriting('atomic', ({ puts }) => (puts.length === 0 ? { checks: [] } : {})),
  },
  'atomic-without-session': {
    what: 'A clerk sends a transaction without a session, so a retry executes again.',
    caughtBy: ['S14', 'S15'],
    send: (send) => (kind, bytes, timeoutMs, done) =>
      send(typeOf(bytes) === 'atomic' ? 'plain' : kind, bytes, timeoutMs, done),
  },
  'query-ignores-timeout': {
    what: 'A clerk waits for a page of entries without a timeout.',
    caughtBy: ['S126'],
    send: (send) => (kind, bytes, timeoutMs, done) =>
      send(kind, bytes, kind === 'read' && typeOf(bytes) ? undefined : timeoutMs, done),
  },
  'watch-stays-subscribed': {
    what: 'A watch that has ended keeps its subscription.',
    caughtBy: ['L12'],
    hub: class extends WatchHub {
      override remove(): void {}
    },
  },
};
