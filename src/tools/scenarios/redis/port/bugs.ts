/** Injected bugs for the Redis front end. Each wraps or replaces a component. */

import type { Request } from '../../../../../actors/client/request.js';
import { ByteWriter } from '../../../../../actors/codec/bytes.js';
import type { Done, Outcome, RequestKind } from '../../../../../actors/rsm/requests.js';
import type { Whole } from '../../../../../actors/rsm/state-machine.js';
import type { ClientSocket } from '../../../../services/redis/clients/client-socket.js';
import { OrderedReply } from '../../../../services/redis/clients/deferred-reply.js';
import { Execution } from '../../../../services/redis/dispatch/execution.js';
import type { ClientServices } from '../../../../services/redis/port/port-services.js';
import type { Store, StoreClient } from '../../../../services/redis/requests/store.js';
import {
  IN_PORTIONS,
  pipelinedBytes,
  repliesIn,
} from '../../../../services/redis/store/pipeline.js';
import type { CallingEndpoint } from '../../../../store/clients/rsm-endpoint.js';
import { WatchedGroup } from '../../shards/replica.js';
import type { SimThread } from '../../sim-thread.js';
import type { PortParts } from './port-process.js';

interface InjectedBug {
  readonly what: string;
  /** One of these invariants must catch the bug within 200 seeds. */
  readonly caughtBy: readonly string[];
  readonly parts: Partial<PortParts>;
}

/** Sends a request with the caller's original timeout. */
type Ask = (shard: number, kind: RequestKind, bytes: Uint8Array, done: Done) => Request;

/** Routes a client's requests through `wrong`. */
function interceptRequests(
  correct: StoreClient,
  wrong: (ask: Ask, ...asked: Parameters<Ask>) => Request,
): StoreClient {
  return {
    ask: (kind, bytes, done, shard = 0, limit) => {
      const ask: Ask = (to, ...asked) => correct.ask(...asked, to, limit);
      return wrong(ask, shard, kind, bytes, done);
    },
    giveUp: (given) => correct.giveUp(given),
    pending: correct.pending,
  };
}

function askAgainAnew(correct: StoreClient): StoreClient {
  return interceptRequests(correct, (ask, shard, kind, bytes, done) => {
    return ask(shard, kind, bytes, (outcome) => {
      if (outcome.ok || !outcome.isUnknown || outcome.error !== 'timeout') done(outcome);
      else ask(shard, kind, bytes, done);
    });
  });
}

/** Swaps the replies of two shards that arrive at about the same time. */
function mixParts(correct: StoreClient, thread: SimThread): StoreClient {
  let first: { readonly shard: number; readonly outcome: Outcome; readonly done: Done } | undefined;
  return interceptRequests(correct, (ask, shard, kind, bytes, done) => {
    return ask(shard, kind, bytes, (outcome) => {
      if (first === undefined || first.shard === shard) {
        const own = { shard, outcome, done };
        if (first !== undefined) {
          done(outcome);
          return;
        }
        first = own;
        thread.after(1, () => {
          if (first !== own) return;
          first = undefined;
          done(outcome);
        });
        return;
      }
      const other = first;
      first = undefined;
      other.done(outcome);
      done(other.outcome);
    });
  });
}

/** Drops the replies to all pending requests when one request times out. */
function giveUpAll(correct: StoreClient): StoreClient {
  const open = new Set<object>();
  return interceptRequests(correct, (ask, shard, kind, bytes, done) => {
    const own = {};
    open.add(own);
    return ask(shard, kind, bytes, (outcome) => {
      if (!open.delete(own)) return;
      if (!outcome.ok && outcome.error === 'timeout') open.clear();
      done(outcome);
    });
  });
}

/** Answers a read with a cached reply that is up to 300 ms old. */
function answerFromMemory(correct: StoreClient, thread: SimThread): StoreClient {
  const known = new Map<string, { readonly atMs: number; readonly outcome: Outcome }>();
  return interceptRequests(correct, (ask, shard, kind, bytes, done) => {
    const query = `${shard} ${bytes.join()}`;
    const before = known.get(query);
    const isFresh = before !== undefined && thread.elapsedMs() - before.atMs < 300;
    return ask(shard, kind, bytes, (outcome) => {
      if (kind === 'read' && outcome.ok) known.set(query, { atMs: thread.elapsedMs(), outcome });
      done(kind === 'read' && isFresh ? before.outcome : outcome);
    });
  });
}

const MARK_BYTES = pipelinedBytes(IN_PORTIONS);

/** Executes a partly answered batch again from its start. */
function beginPortionsAnew(correct: StoreClient): StoreClient {
  const answered = new Map<string, { readonly whole: Uint8Array; readonly count: number }>();
  return interceptRequests(correct, (ask, shard, kind, bytes, done) => {
    const before = kind === 'read' ? undefined : answered.get(bytes.join());
    const whole = before?.whole ?? bytes;
    // Without the `IN_PORTIONS` marker, the whole batch is executed.
    const asked = before === undefined ? bytes : whole.subarray(MARK_BYTES);
    return ask(shard, kind, asked, (outcome) => {
      if (!outcome.ok || kind === 'read') {
        done(outcome);
        return;
      }
      const all = repliesIn(outcome.result);
      const replies = all.slice(before?.count ?? 0);
      const requests = repliesIn(bytes);
      if (replies.length === 0) done(outcome);
      else {
        // The first request is the marker.
        const rest = packed([IN_PORTIONS, ...requests.slice(1 + replies.length)]);
        answered.set(rest.join(), { whole, count: all.length });
        done({ ...outcome, result: packed(replies) });
      }
    });
  });
}

function packed(parts: readonly Uint8Array[]): Uint8Array {
  const writer = new ByteWriter();
  for (const part of parts) writer.bytes(part);
  return writer.finish();
}

/** Matches each reply to the oldest pending request to that node. */
function matchByOrder(correct: CallingEndpoint): CallingEndpoint {
  type Waiter = Parameters<CallingEndpoint['call']>[1];
  const open = new Map<string, Waiter[]>();
  return {
    call: (request, waiter) => {
      const key = `${request.to} ${request.kind}`;
      const waiters = open.get(key) ?? [];
      open.set(key, waiters);
      waiters.push(waiter);
      correct.call(request, {
        resolve: (reply) => waiters.shift()?.resolve(reply),
        reject: (error) => waiters.shift()?.reject(error),
      });
    },
    close: () => correct.close(),
    nodeDied: (node) => correct.nodeDied(node),
    get openCount() {
      return correct.openCount;
    },
  };
}

function denyUnknown(correct: StoreClient): StoreClient {
  return interceptRequests(correct, (ask, shard, kind, bytes, done) => {
    return ask(shard, kind, bytes, (it) => done(it.ok ? it : { ...it, isUnknown: false }));
  });
}

/** Delivers each reply of shard 1 twice. */
function answerTwice(correct: StoreClient): StoreClient {
  return interceptRequests(correct, (ask, shard, kind, bytes, done) => {
    return ask(shard, kind, bytes, (outcome) => {
      done(outcome);
      if (shard === 1) done(outcome);
    });
  });
}

/** Remembers only the last of the connections that wait for capacity. */
function forgetWaiters(store: Store): Store {
  const { backpressure } = store;
  const whenFree = backpressure.whenFree.bind(backpressure);
  let last: (() => void) | undefined;
  backpressure.whenFree = (resume) => {
    const isWaiting = last !== undefined;
    last = resume;
    if (isWaiting) return;
    whenFree(() => {
      const only = last;
      last = undefined;
      only?.();
    });
  };
  return store;
}

class StickyWatchExecution extends Execution<ClientServices> {
  override execute(
    ...[client, spec, argv]: Parameters<Execution<ClientServices>['execute']>
  ): ReturnType<Execution<ClientServices>['execute']> {
    const { watched } = client;
    const step = super.execute(client, spec, argv);
    if (spec?.name === 'exec') client.watched = watched;
    return step;
  }
}

class EarlyPublishExecution extends Execution<ClientServices> {
  override execute(
    ...[client, spec, argv]: Parameters<Execution<ClientServices>['execute']>
  ): ReturnType<Execution<ClientServices>['execute']> {
    const step = super.execute(client, spec, argv);
    return spec?.name === 'publish' && step instanceof OrderedReply ? step.make() : step;
  }
}

/** Runs multi-shard commands even on shards that are being copied to another group. */
class MoveIgnoringGroup extends WatchedGroup {
  constructor(...args: ConstructorParameters<typeof WatchedGroup>) {
    super(...args);
    this.times.wholeAt = (): Whole | undefined => {
      const machines = this.slots.flatMap(({ serving }) => serving ?? []);
      return machines.length === this.slots.length ? machines : undefined;
    };
  }
}

type On = (event: string, listener: (chunk: Uint8Array) => void) => unknown;

/** Wraps a socket to change the events that it emits. */
function interceptEvents(correct: ClientSocket, on: (correct: On) => On): ClientSocket {
  const own = on((event, listener) => correct.on(event as 'data', listener));
  return new Proxy(correct, {
    get: (_, name) => {
      if (name === 'on') return own;
      const value = Reflect.get(correct, name, correct) as unknown;
      return typeof value === 'function' ? value.bind(correct) : value;
    },
  });
}

export const PORT_BUGS: Readonly<Record<string, InjectedBug>> = {
  'J16-changed-while-copied': {
    what: 'a multi-shard command executes while one of its shards is being moved',
    caughtBy: ['S22', 'S13', 'S14', 'S15'],
    parts: { group: MoveIgnoringGroup },
  },
  'publish-before-write': {
    what: "PUBLISH does not wait for the client's earlier writes",
    caughtBy: ['S97'],
    parts: { execution: EarlyPublishExecution },
  },
  'P1-asked-anew': {
    what: 'a request that timed out is retried with a new sequence number',
    caughtBy: ['S14', 'S15'],
    parts: { shards: askAgainAnew },
  },
  'P2-matched-by-order': {
    what: "a node's replies are matched to requests by order instead of by id",
    caughtBy: ['S13', 'S14', 'S15', 'L8', 'S28'],
    parts: { endpoint: matchByOrder },
  },
  'P3-parts-mixed': {
    what: 'the replies of two shards are swapped',
    caughtBy: ['S13', 'S14', 'S15', 'S28'],
    parts: { shards: mixParts },
  },
  'P4-all-given-up': {
    what: 'abandoning one request leaves other requests without a reply',
    caughtBy: ['L8'],
    parts: { shards: giveUpAll },
  },
  'P5-unknown-is-definite': {
    what: 'a command with an unknown outcome is reported as not executed',
    caughtBy: ['S14', 'S15'],
    parts: { shards: denyUnknown },
  },
  'P6-over-too-early': {
    what: 'a batch of commands completes before all of its shards have replied',
    caughtBy: ['S13', 'S14', 'S15', 'S28', 'L8'],
    parts: { shards: answerTwice },
  },
  'P7-watched-for-ever': {
    what: "a client's keys stay watched after EXEC",
    caughtBy: ['S14'],
    parts: { execution: StickyWatchExecution },
  },
  'P8-not-numbered': {
    what: 'writes have no sequence numbers, so the store cannot deduplicate them',
    caughtBy: ['S14', 'S15'],
    parts: {
      shards: (correct) => {
        return interceptRequests(correct, (ask, shard, kind, bytes, done) => {
          return ask(shard, kind === 'once' ? 'plain' : kind, bytes, done);
        });
      },
    },
  },
  'P9-from-memory': {
    what: 'a read is answered from a cache of recent replies',
    caughtBy: ['S13', 'S14'],
    parts: { shards: answerFromMemory },
  },
  'P10-portions-anew': {
    what: 'a partly answered command is executed again from the start',
    caughtBy: ['S13', 'S14', 'S15'],
    parts: { shards: beginPortionsAnew },
  },
  'P11-one-has-room': {
    what: 'only one of the connections blocked by store backpressure resumes',
    caughtBy: ['L8'],
    parts: { store: forgetWaiters },
  },
  'P12-deaf-to-drain': {
    what: 'a connection blocked by a full socket does not resume when it drains',
    caughtBy: ['L8'],
    parts: {
      socket: (correct) => {
        return interceptEvents(
          correct,
          (on) => (event, listener) => event !== 'drain' && on(event, listener),
        );
      },
    },
  },
  'P13-end-is-close': {
    what: 'a client that half-closes its connection gets no more replies',
    caughtBy: ['L8'],
    parts: {
      socket: (correct) => {
        return interceptEvents(correct, (on) => (event, listener) => {
          return on(event, event === 'end' ? () => void correct.destroy() : listener);
        });
      },
    },
  },
  'P14-lone-line-feed': {
    what: 'a line feed that arrives in its own chunk is lost',
    caughtBy: ['S14', 'L8'],
    parts: {
      socket: (correct) => {
        return interceptEvents(correct, (on) => (event, listener) => {
          return on(event, (chunk) => {
            if (event !== 'data' || chunk.byteLength > 1 || chunk[0] !== 0x0a) listener(chunk);
          });
        });
      },
    },
  },
};
