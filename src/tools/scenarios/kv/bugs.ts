/** Injected bugs for the key/value scenario. Each replaces a component to test the checkers. */

import { Client } from '../../../../actors/client/client.js';
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { ByteReader } from '../../../../actors/codec/bytes.js';
import { encodePutIf, PUT_IF, WRONG_VERSION } from '../../../../actors/kv/commands.js';
import { ItemTable } from '../../../../actors/kv/item-table.js';
import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import { defineRsmActor, rsmActor } from '../../../../actors/rsm/rsm-actor.js';
import { type Session, Sessions } from '../../../../actors/rsm/sessions.js';
import { type ClockReading, TimeKeeper } from '../../../../actors/rsm/time-keeper.js';
import { Waiters } from '../../../../actors/rsm/waiters.js';
import { encodeCommands, readEntry } from '../../../../actors/rsm/wire.js';
import { createRaftMachine } from '../../../../machines/raft/machine.js';
import { holdsLease, isSettled } from '../../../../machines/raft/reads.js';
import { RAFT_REDUCERS, type RaftReducers } from '../../../../machines/raft/reducers.js';
import { type RaftContext, withLeader } from '../../../../machines/raft/state.js';
import { RAFT_BUGS } from '../raft/bugs/index.js';
import { interceptCalls, type MakeClient, makeClient } from '../sim-client.js';
import { CORRECT_PARTS, type ReplicaParts, WatchedRsm } from './replica.js';

interface InjectedBug {
  readonly what: string;
  /** One of these invariants must catch the bug within 200 seeds. */
  readonly caughtBy: readonly string[];
  /** The workload or fault that triggers the bug. */
  readonly needs?:
    | 'snapshots'
    | 'expiry'
    | 'deposedLeaders'
    | 'lateAnswers'
    | 'clocks'
    | 'leases'
    | 'sleep'
    | 'sessions'
    | 'idleClocks';
  readonly parts?: Partial<ReplicaParts>;
  /** The session table of the states that `RestoreChecker` compares. */
  readonly twinSessions?: typeof Sessions;
  readonly client?: MakeClient;
  readonly reducers?: Partial<RaftReducers>;
}

/** Writes an empty session table to snapshots. */
class UnsavedSessions extends Sessions {
  override write(...[writer]: Parameters<Sessions['write']>): void {
    new Sessions(1).write(writer);
  }
}

/** Restores only the first five replies of each session. */
class TruncatedSessions extends Sessions {
  #isReading = false;

  override read(reader: ByteReader): void {
    this.#isReading = true;
    super.read(reader);
    this.#isReading = false;
  }

  override keep(session: Session, sequence: number, reply: Uint8Array): void {
    if (!this.#isReading || (session.more?.size ?? 0) < 4) super.keep(session, sequence, reply);
  }
}

class NonDeduplicatingSessions extends Sessions {
  override find(): undefined {
    return undefined;
  }
}

class LatestReplySessions extends Sessions {
  readonly #latest = new Map<Session, Uint8Array>();

  override keep(...[session, sequence, reply]: Parameters<Sessions['keep']>): void {
    this.#latest.set(session, reply);
    super.keep(session, sequence, reply);
  }

  override find(...[session, sequence]: Parameters<Sessions['find']>): Uint8Array | undefined {
    const known = super.find(session, sequence);
    return known === undefined ? undefined : this.#latest.get(session);
  }
}

class ForgetfulSessions extends Sessions {
  override use(...args: Parameters<Sessions['use']>): ReturnType<Sessions['use']> {
    const session = super.use(...args);
    if (session !== undefined) session.first = 1;
    return session;
  }
}

class SharedSessions extends Sessions {
  #shared: number | undefined;

  override open(timeMicros: number): number {
    const id = super.open(timeMicros);
    this.#shared ??= id;
    return this.#shared;
  }
}

class IndexWaiters extends Waiters {
  override take(...[index, term]: Parameters<Waiters['take']>): ReturnType<Waiters['take']> {
    const taken = super.take(index, term);
    return taken === null ? null : { ...taken, isOwn: true };
  }

  override takeAll(): ReturnType<Waiters['takeAll']> {
    return [];
  }

  /** Hides the leak, so that only the clients can detect the bug. */
  override get size(): number {
    return 0;
  }
}

class KeptWaiters extends Waiters {
  override takeAll(): ReturnType<Waiters['takeAll']> {
    return [];
  }
}

/** Treats a state that lags behind the commit index as current. */
class AlwaysCurrentRsm extends WatchedRsm {
  override get isCurrent(): boolean {
    return true;
  }
}

class EarlySnapshotRsm extends WatchedRsm {
  override takeSnapshot(): void {
    Object.defineProperty(this, 'isCurrent', { value: true, configurable: true });
    super.takeSnapshot();
    Reflect.deleteProperty(this, 'isCurrent');
  }
}

/** Uses its machine's wall clock as the time, unless the log is ahead of that. */
const wallClockKeeper: NonNullable<ReplicaParts['time']> = (replicated, options, replica) => {
  const keeper = new TimeKeeper(replicated, options);
  keeper.now = () =>
    Math.max(replica.wallClocks?.unixMicrosOf(replica.name) ?? 0, replicated.timeMicros);
  return keeper;
};

/** Ignores the recorded lag for the first 10 s after a restart. */
class LagSkippingKeeper extends TimeKeeper {
  readonly #clock: { startedAt?: number; ageMicros: number };

  constructor(...[replicated, options]: ConstructorParameters<typeof TimeKeeper>) {
    const clock = { ageMicros: 0 };
    const lagMicros = (): number => (clock.ageMicros < 10_000_000 ? 0 : Number.MAX_SAFE_INTEGER);
    const get = (state: object, key: PropertyKey): unknown =>
      key === 'lagMicros' ? lagMicros() : Reflect.get(state, key);
    super(new Proxy<typeof replicated>(replicated, { get }), options);
    this.#clock = clock;
  }

  override beginTurn(now: number, reading?: ClockReading): void {
    this.#clock.startedAt ??= now;
    this.#clock.ageMicros = now - this.#clock.startedAt;
    super.beginTurn(now, reading);
  }
}

/** Trusts its own wall clock when no majority agrees. */
class LoneClockKeeper extends TimeKeeper {
  override beginTurn(now: number, reading?: ClockReading): void {
    const isDisputed = reading?.errorMicros === Number.POSITIVE_INFINITY;
    super.beginTurn(now, isDisputed ? { ...reading, errorMicros: 0 } : reading);
  }
}

/** Overwrites a value that a snapshot in progress has not written yet. */
class OverwritingMachine extends KvMachine {
  override apply(...args: Parameters<KvMachine['apply']>): Uint8Array {
    const { isFrozen } = ItemTable.prototype;
    ItemTable.prototype.isFrozen = () => false;
    try {
      return super.apply(...args);
    } finally {
      ItemTable.prototype.isFrozen = isFrozen;
    }
  }
}

class MergingMachine extends KvMachine {
  override beginRestore(): ReturnType<KvMachine['beginRestore']> {
    const { clear } = ItemTable.prototype;
    ItemTable.prototype.clear = () => {};
    try {
      return super.beginRestore();
    } finally {
      ItemTable.prototype.clear = clear;
    }
  }
}

/** Captures its state when the snapshot is written, instead of when it starts. */
class MovingMachine extends KvMachine {
  override *snapshot(): Generator<Uint8Array> {
    yield new Uint8Array();
    yield new Uint8Array();
    const state = super.snapshot();
    if (state instanceof Uint8Array) yield state;
    else yield* state;
  }
}

class VersionIgnoringMachine extends KvMachine {
  /** Repeats a refused conditional put with the key's current version. */
  override apply(...[command, context]: Parameters<KvMachine['apply']>): Uint8Array {
    const result = super.apply(command, context);
    if (command[0] !== PUT_IF || result[0] !== WRONG_VERSION) return result;
    const reader = new ByteReader(command.subarray(1));
    const key = stringOf(reader.bytes());
    reader.count();
    const version = new ByteReader(result.subarray(1)).count();
    return super.apply(encodePutIf(key, reader.rest(), version), context);
  }
}

/** Gives each command a new sequence number whenever it is sent. */
const renumberingClient: MakeClient = (settings, host) => {
  let sent = 0;
  const renumber = (entry: Uint8Array): Uint8Array => {
    let session = 0;
    const commands: [number, Uint8Array][] = [];
    readEntry(entry, {
      begin: () => {},
      open: () => {},
      batch: (id) => {
        session = id;
        return id !== 0;
      },
      command: (_, bytes) => commands.push([++sent, bytes.slice()]),
    });
    return session === 0 ? entry : encodeCommands({ session, first: 1, commands });
  };
  return new Client(
    settings,
    interceptCalls(host, ({ kind, encode }) =>
      kind === 'rsmRead' ? {} : { encode: () => renumber(encode()) },
    ),
  );
};

/** Assumes that a request without a reply was not executed. */
class SureClient extends Client {
  override giveUp(...[request]: Parameters<Client['giveUp']>): void {
    request.sendCount = 0;
    super.giveUp(request);
  }
}

/** Sends a command again in a new session when its own session has expired. */
class ResubmittingClient extends Client {
  override ask(...[kind, bytes, done]: Parameters<Client['ask']>): ReturnType<Client['ask']> {
    return super.ask(kind, bytes, (outcome) => {
      if (!outcome.ok && outcome.error === 'expired') this.ask(kind, bytes, done);
      else done(outcome);
    });
  }
}

/** Records a small clock step only with the next write. */
class IdleStepKeeper extends TimeKeeper {
  override get hasStaleLag(): boolean {
    return false;
  }
}

/** Computes the lease from a wrong state. The node's real state stays valid for Raft's checker. */
function wrongLease(what: string, distort: (it: RaftContext) => RaftContext): InjectedBug {
  const askReads: RaftReducers['askReads'] = (context, event) => {
    if (!isSettled(context) || !holdsLease(distort(context), event.now)) {
      return RAFT_REDUCERS.askReads(context, event);
    }
    const { waiters } = event;
    return [context, [{ type: 'answerReads', index: context.commitIndex, waiters, by: 'lease' }]];
  };
  return { what, caughtBy: ['S16'], needs: 'leases', reducers: { askReads } };
}

function ofRaft(name: string): Partial<RaftReducers> {
  return RAFT_BUGS[name]?.reducers ?? {};
}

export const KV_BUGS: Readonly<Record<string, InjectedBug>> = {
  'F5-state-off-by-one': {
    what: 'a snapshot is saved with an index that is one too low',
    caughtBy: ['S18'],
    needs: 'snapshots',
    reducers: ofRaft('F5-snapshot-off-by-one'),
  },
  'F6-restore-merges': {
    what: 'restoring a snapshot does not clear the previous state',
    caughtBy: ['S18', 'S15'],
    needs: 'snapshots',
    parts: { machine: () => new MergingMachine() },
  },
  'F7-sessions-not-saved': {
    what: 'snapshots omit the sessions',
    caughtBy: ['S15', 'S18', 'S19'],
    needs: 'snapshots',
    parts: { sessions: (ttl) => new UnsavedSessions(ttl) },
  },
  'F7-replies-truncated': {
    what: 'only five replies of each session survive a snapshot',
    caughtBy: ['S54'],
    twinSessions: TruncatedSessions,
  },
  'F16-snapshot-of-moving-state': {
    what: 'a snapshot includes changes made after its index',
    caughtBy: ['S18'],
    needs: 'snapshots',
    parts: { machine: () => new MovingMachine() },
  },
  'snapshot-while-behind': {
    what: 'a replica takes a snapshot before its state has caught up',
    caughtBy: ['S18'],
    needs: 'snapshots',
    parts: { service: EarlySnapshotRsm },
  },
  'frozen-value-open': {
    what: 'a value is modified in place while a snapshot still needs it',
    caughtBy: ['S18'],
    needs: 'snapshots',
    parts: { machine: () => new OverwritingMachine({ wholeBytesMax: 1, chunkBytes: 1 }) },
  },
  'H1-reads-unconfirmed': {
    what: 'a leader serves reads without confirming its leadership',
    caughtBy: ['S16', 'S35'],
    needs: 'deposedLeaders',
    reducers: ofRaft('H1-read-without-round'),
  },
  'H2-reads-too-early': {
    what: 'a new leader serves reads before it commits an entry of its term',
    caughtBy: ['S16', 'S35'],
    reducers: ofRaft('H2-read-before-first-commit'),
  },
  'H3-old-answers-confirm': {
    what: 'a reply to an earlier heartbeat round confirms a read',
    caughtBy: ['S16', 'S27', 'S34', 'S35'],
    needs: 'lateAnswers',
    reducers: ofRaft('H3-any-answer-confirms'),
  },
  'H6-reads-a-state-behind': {
    what: 'a replica serves reads while it is restoring or lagging',
    caughtBy: ['S16', 'S18'],
    parts: { service: AlwaysCurrentRsm },
  },
  'lease-ignores-drift': wrongLease('a read lease has no margin for clock drift', (it) => {
    return { ...it, options: { ...it.options, clockDriftPpm: 0 } };
  }),
  'lease-survives-transfer': wrongLease('a read lease resumes after an aborted transfer', (it) => {
    return withLeader(it, { transferStarted: it.leader?.transfer != null });
  }),
  'lease-valid-after-sleep': {
    what: 'a leader that was replaced while it slept serves reads from its old lease',
    caughtBy: ['S16'],
    needs: 'sleep',
    reducers: ofRaft('lease-outlasts-sleep'),
  },
  'woken-follower-votes': {
    what: "a woken follower forgets the last heartbeat, and votes within its leader's lease",
    caughtBy: ['S16'],
    needs: 'sleep',
    reducers: {
      wakeUp: (context, event) => RAFT_REDUCERS.wakeUp({ ...context, contactAt: null }, event),
    },
  },
  'expired-command-resent': {
    what: 'a client resends a command in a new session after its session has expired',
    caughtBy: ['S15'],
    needs: 'sessions',
    client: (settings, host) => new ResubmittingClient(settings, host),
  },
  'idle-session-reused': {
    what: 'a client sends queued commands in a session that has been idle for its TTL',
    caughtBy: ['S51'],
    needs: 'sessions',
    client: (settings, host) => new Client({ ...settings, sessionTtlMicros: Infinity }, host),
  },
  'idle-step-not-recorded': {
    what: 'an idle leader does not record a small clock step, so a restart counts it as downtime',
    caughtBy: ['S95'],
    needs: 'idleClocks',
    parts: { time: (state, options) => new IdleStepKeeper(state, options) },
  },
  'downtime-not-counted': {
    what: 'TTLs pause while the store is down',
    caughtBy: ['S46'],
    needs: 'idleClocks',
    parts: { time: (state, options) => new TimeKeeper(state, { ...options, awayMicrosMax: 0 }) },
  },
  'I1-waiter-by-index': {
    what: 'a client gets the result of a different command applied at its index',
    caughtBy: ['S13', 'S14', 'S15', 'S16', 'L12'],
    needs: 'deposedLeaders',
    parts: { waiters: () => new IndexWaiters() },
  },
  'I2-waiters-kept': {
    what: 'a leader that steps down does not notify its waiting clients',
    caughtBy: ['L12'],
    needs: 'deposedLeaders',
    parts: { waiters: () => new KeptWaiters() },
  },
  'I3-new-number-each-time': {
    what: 'a client retries a command with a new sequence number',
    caughtBy: ['S15'],
    client: renumberingClient,
  },
  'I4-copies-executed': {
    what: 'replicas do not deduplicate commands',
    caughtBy: ['S15'],
    parts: { sessions: (ttl) => new NonDeduplicatingSessions(ttl) },
  },
  'I6-wrong-reply': {
    what: "a duplicate gets its session's latest reply instead of its own",
    caughtBy: ['S15'],
    parts: { sessions: (ttl) => new LatestReplySessions(ttl) },
  },
  'I6-stale-executed': {
    what: 'a duplicate is executed again if its saved reply was discarded',
    caughtBy: ['S15'],
    parts: { sessions: (ttl) => new ForgetfulSessions(ttl) },
  },
  'I7-expiry-by-own-clock': {
    what: 'each replica expires sessions by its own clock',
    caughtBy: ['S19', 'S15'],
    needs: 'expiry',
    parts: {
      sessions: (ttl, { clock }) => {
        return new (class extends Sessions {
          override expire(): void {
            super.expire(clock());
          }
        })(ttl);
      },
    },
  },
  'I7-time-stands-still': {
    what: 'after a leader with a fast clock, nothing expires until other clocks catch up',
    caughtBy: ['S46', 'S95', 'L12'],
    needs: 'clocks',
    parts: { time: wallClockKeeper },
  },
  'I7-wrong-clock-counts': {
    what: 'a leader stamps entries with its system clock, even if that clock is wrong',
    caughtBy: ['S95', 'S46'],
    needs: 'clocks',
    parts: { time: wallClockKeeper },
  },
  'lock-ends-early': {
    what: "a restarted leader jumps to the wall clock, although the log's time was behind it",
    caughtBy: ['S95'],
    needs: 'idleClocks',
    parts: { time: (state, options) => new LagSkippingKeeper(state, options) },
  },
  'clock-without-majority': {
    what: 'a leader counts downtime by its own clock when no majority of the clocks agree',
    caughtBy: ['S95'],
    needs: 'clocks',
    parts: { time: (state, options) => new LoneClockKeeper(state, options) },
  },
  'I9-own-clock-decides': {
    what: 'each replica expires locks by its own clock',
    caughtBy: ['S15', 'S18'],
    parts: {
      machine: ({ clock }) => {
        return new (class extends KvMachine {
          override apply(...[command, context]: Parameters<KvMachine['apply']>): Uint8Array {
            return super.apply(command, { ...context, timeMicros: clock() });
          }
        })();
      },
    },
  },
  'I11-shared-session': {
    what: 'all clients get the same session',
    caughtBy: ['S15'],
    parts: { sessions: (ttl) => new SharedSessions(ttl) },
  },
  'I14-unknown-as-failed': {
    what: 'a client reports a command that timed out as not executed',
    caughtBy: ['S14'],
    client: (settings, host) => new SureClient(settings, host),
  },
  'I15-version-not-judged': {
    what: 'replicas do not check the version of a put',
    caughtBy: ['S15'],
    parts: { machine: () => new VersionIgnoringMachine() },
  },
};

/** Returns the components of a run, with the injected bug if there is one. */
export function partsOf(bug: string | undefined) {
  const injected = bug === undefined ? undefined : KV_BUGS[bug];
  const reducers = injected?.reducers;
  return {
    parts: { ...CORRECT_PARTS, ...injected?.parts },
    definition:
      reducers === undefined
        ? rsmActor
        : defineRsmActor(createRaftMachine({ ...RAFT_REDUCERS, ...reducers })),
    TwinSessions: injected?.twinSessions ?? Sessions,
    makeClient: injected?.client ?? makeClient,
  };
}
