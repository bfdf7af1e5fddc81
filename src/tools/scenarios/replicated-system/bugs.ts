/** The injected bugs of the scenario `replicated-system`, by the guarantee that they break. */

import type { CallerLink } from '../../../services/system/cluster/calls/caller-link.js';
import type { Relay } from '../../../services/system/cluster/calls/relay.js';
import type { DriverLink } from '../../../services/system/cluster/driver-host.js';
import type { StartOutcome } from '../../../services/system/cluster/start-rule.js';
import { ACCEPTED, type Commit } from '../../../services/system/cluster/table/protocol.js';
import { SystemTable } from '../../../services/system/cluster/table/table.js';
import type { TableMemory } from '../../../services/system/cluster/table/table-memory.js';
import { TENURE_CELLS, type Tenure } from '../../../services/system/cluster/tenure.js';
import type { StoredMembers } from '../../../services/system/families/stored-members.js';
import type { CallerTable } from '../../../services/system/messaging/caller-table.js';
import { ROW, rowsOf } from '../../../services/system/storage/link-rows.js';
import { decodeRow } from '../../../services/system/storage/rows.js';

/** The parts of a remote caller that a bug can change. */
interface CallerParts {
  readonly application: { identify(id: number, expiredUpTo: number): void; onSession(): void };
  readonly link: CallerLink;
}

export interface ClusterBug {
  readonly what: string;
  readonly caughtBy: readonly string[];
  readonly Table?: typeof SystemTable;
  /** Whether a driver starts without this record. `owner` names the actor or the family. */
  omits?(owner: string, record: Uint8Array): boolean;
  /** Replaces parts of a driver's link. */
  link?(link: DriverLink): Partial<DriverLink>;
  /** Changes the memory of a server's replica, or the members that a partition has found. */
  onMemory?(memory: TableMemory): void;
  onLoad?(members: StoredMembers): void;
  /** Called just before the relay waits for the commit that confirms a read. */
  onRead?(tenure: Tenure): void;
  /** These three replace methods of a new object. */
  onRelay?(relay: Relay): void;
  onCaller?(caller: CallerParts): void;
  onCallerTable?(table: CallerTable): void;
  /** Replaces the rule that ends a start. */
  startOutcome?(activeVersion: string | undefined): StartOutcome;
}

function rowsOfKind(kind: (typeof ROW)[keyof typeof ROW]): Required<ClusterBug>['omits'] {
  return (owner, record) => rowsOf(kind, [decodeRow(owner, record)]).length > 0;
}

/** The driver sees a constant in one of the tenure's cells. */
function fixedCell(cell: number, value: number): Required<ClusterBug>['link'] {
  const get = (cells: Float64Array, key: string | symbol) =>
    key === `${cell}` ? value : cells[Number(key)];
  return ({ cells }) => ({ cells: new Proxy(cells, { get }) });
}

export const CLUSTER_BUGS: Readonly<Record<string, ClusterBug>> = {
  // An acknowledged step survives, with its messages.
  'hides-fencing': {
    what: "the table drops a replaced server's commit, but reports it as accepted",
    caughtBy: ['S13', 'S16', 'system.committed'],
    Table: class extends SystemTable {
      protected override commit(commit: Commit): typeof ACCEPTED {
        super.commit(commit);
        return ACCEPTED;
      }
    },
  },
  'takeover-omits-packets': {
    what: "a driver starts without the table's unacknowledged messages",
    caughtBy: ['L33', 'S28'],
    omits: rowsOfKind(ROW.packet),
  },
  // An idle member keeps its state and its timers.
  'forgets-unapplied-rows': {
    what: "a driver forgets its rows at their commit, before its server's replica has applied them",
    caughtBy: ['S13', 'S15', 'S16', 'S28'],
    link: ({ replica }) => ({ replica: replica && { ...replica, onCommit: (token) => token } }),
  },
  'starts-from-lagging-replica': {
    what: "the drivers start before their server's replica has applied the earlier commits",
    caughtBy: ['system.atomic', 'S13', 'S15', 'S16', 'S28'],
    onMemory: (memory) => {
      memory.hasReached = ({ epoch, sequence }) => {
        const { position } = memory;
        return position.epoch !== epoch || position.sequence >= sequence;
      };
    },
  },
  'misses-idle-members': {
    what: 'a partition finds only its loaded members, and creates an idle one afresh',
    caughtBy: ['S13', 'S16'],
    onLoad: ({ log }) => {
      log.get = () => undefined;
    },
  },
  'wake-time-omits-timers': {
    what: "a member's row has no wake time for its timer, so an idle member's timer never fires",
    caughtBy: ['L33'],
    onLoad: (members) => {
      const store = members.store.bind(members);
      members.store = (name, record, summary) => {
        return store(name, record, { ...summary, wakeMs: summary.wakeMs && Infinity });
      };
    },
  },
  // A call applies once.
  'takeover-omits-calls': {
    what: 'a driver starts without the numbers of the calls that it has taken',
    caughtBy: ['S15'],
    omits: rowsOfKind(ROW.calls),
  },
  'forgets-replies-early': {
    what: "a driver deletes a stored reply before the caller's server has it",
    caughtBy: ['L8'],
    link: ({ cells }) => {
      const get = (target: Float64Array, key: string | symbol) =>
        Number(key) >= TENURE_CELLS.confirmedMs ? Infinity : target[Number(key)];
      return { cells: new Proxy(cells, { get }) };
    },
  },
  // A remote caller's call applies once and in order, and its reply arrives.
  'takeover-omits-remote-calls': {
    what: "a driver starts without the numbers of the remote callers' calls",
    caughtBy: ['S15'],
    omits: (owner, record) => rowsOf(ROW.calls, [decodeRow(owner, record)]).some((it) => it.name),
  },
  'repeats-after-expiry': {
    what: 'a remote caller whose id has expired repeats its pending calls with the new id',
    caughtBy: ['S15'],
    onCaller: ({ application }) => {
      const identify = application.identify.bind(application);
      application.identify = (id) => identify(id, 0);
    },
  },
  'repeats-newest-first': {
    what: 'a remote caller repeats its pending calls in reverse order',
    caughtBy: ['system.order'],
    onCaller: ({ application, link }) => {
      const onSession = application.onSession.bind(application);
      application.onSession = () => {
        const calls: Parameters<typeof link.call>[0][] = [];
        link.call = (call) => calls.push(call) > 0;
        onSession();
        Reflect.deleteProperty(link, 'call');
        // The oldest call stays first, because a driver asks again for any call that precedes it.
        for (const call of [...calls.slice(0, 1), ...calls.slice(1).reverse()]) link.call(call);
      };
    },
  },
  'forgets-remote-replies-early': {
    what: 'a driver deletes a stored reply before the remote caller has it',
    caughtBy: ['L8'],
    onCallerTable: (table) => {
      table.confirmedMs = () => Infinity;
    },
  },
  'drops-subscriptions': {
    what: 'a subscription of a remote caller ends with its first session',
    caughtBy: ['L8'],
    onCaller: ({ link }) => {
      const ask = link.ask.bind(link);
      link.ask = (driver, question, { answer, fail }) => {
        let first: typeof link.admission;
        const take: typeof answer = (it) => {
          first ??= link.admission;
          if (question.type !== 'watch' || first === link.admission) answer(it);
        };
        return ask(driver, question, { answer: take, fail });
      };
    },
  },
  // A remote caller's id outlasts a failover, is never reused, and leaves nothing behind.
  'loses-caller-ids': {
    what: 'the table does not store the ids of the remote callers',
    caughtBy: ['system.identity'],
    Table: class extends SystemTable {
      protected override commit(commit: Commit): ReturnType<SystemTable['commit']> {
        return super.commit({ ...commit, note: commit.note && { ...commit.note, callers: [] } });
      }
    },
  },
  'reuses-caller-ids': {
    what: 'the ids of remote callers come from a counter that starts again in each epoch',
    caughtBy: ['system.identity'],
    onRelay: ({ callers }) => {
      let last = 0;
      callers.newId = () => --last;
    },
  },
  'never-expires-callers': {
    what: 'the id of a remote caller that has crashed stays forever',
    caughtBy: ['L8'],
    onRelay: ({ callers }) => {
      callers.tick = () => [];
    },
  },
  'keeps-caller-rows': {
    what: 'a driver keeps the numbers of a remote caller that has ended',
    caughtBy: ['L8'],
    onCallerTable: (table) => {
      table.has = () => true;
    },
  },
  // A remote caller has a bounded queue, and no rights of an operator.
  'queues-without-limit': {
    what: 'the relay keeps all snapshots for a remote caller that takes none',
    caughtBy: ['system.queue'],
    onRelay: (relay) => {
      relay.callerBacklogBytesMax = () => Infinity;
    },
  },
  'obeys-callers': {
    what: "the relay runs a remote caller's command",
    caughtBy: ['system.rights'],
    onRelay: (relay) => {
      relay.allows = () => true;
    },
  },
  // Nothing leaves before its commit, and no read is stale.
  'releases-before-commit': {
    what: 'a driver treats a write as committed once it has passed the write on',
    caughtBy: ['system.committed', 'S13'],
    link: ({ loop, write }) => {
      let onCommit: (token: number) => void;
      return {
        onCommit: (listener) => {
          onCommit = listener;
        },
        write: (rows, token) => {
          write(rows, token);
          loop.soon(() => onCommit(token));
        },
      };
    },
  },
  'reads-without-commit': {
    what: 'the active server answers a read without a commit, although it may have been replaced',
    caughtBy: ['S16'],
    onRead: (tenure) => {
      tenure.afterCommit = (done) => {
        Reflect.deleteProperty(tenure, 'afterCommit');
        done();
      };
    },
  },
  // Timers follow the majority's time.
  'trusts-own-clock': {
    what: "a driver takes the time from its machine's clock",
    caughtBy: ['system.time'],
    link: (link) => {
      const offsetMs = link.loop.unixMs() - link.loop.elapsedMs();
      return fixedCell(TENURE_CELLS.unixOffsetMs, offsetMs)(link);
    },
  },
  // A rolling restart stops at a version that does not fit.
  'starts-before-takeover': {
    what: 'the start that gives a version its majority resolves while the old version is active',
    caughtBy: ['system.deploy'],
    startOutcome: (activeVersion) => (activeVersion === undefined ? 'waiting' : 'ready'),
  },
  // Invokes obey the lease and the handover.
  'ignores-lease': {
    what: "a driver runs its invokes until the server's thread stops it",
    caughtBy: ['system.lease'],
    link: fixedCell(TENURE_CELLS.leaseEndMs, 1e9),
  },
  'starts-callbacks-early': {
    what: "a successor starts its callbacks before the earlier server's lease has ended",
    caughtBy: ['system.lease'],
    link: fixedCell(TENURE_CELLS.callbacksFromMs, 0),
  },
  'ignores-handover': {
    what: 'a driver starts promises during a planned handover',
    caughtBy: ['system.handover'],
    link: fixedCell(TENURE_CELLS.isHandingOver, 0),
  },
};
