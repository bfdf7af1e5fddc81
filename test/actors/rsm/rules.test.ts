/** A replica's rules for backups, backpressure, replay and snapshots, and the single server. */
import { test } from 'tap';
import { ByteReader } from '../../../actors/codec/bytes.js';
import { LogCache, unpackEntries } from '../../../actors/log-cache.js';
import type { Envelope, Input, LoggerPort, RouterPort } from '../../../actors/ports.js';
import { packCommands } from '../../../actors/raft/entries.js';
import {
  type BackupQuery,
  type BackupReply,
  decodeBackupReply,
  decodeCapture,
  encodeBackupQuery,
  highestWatermarks,
  isBackupQuery,
} from '../../../actors/rsm/backup-protocol.js';
import {
  BackupSource,
  IDLE_MICROS_MAX,
  isLastChunk,
  PAUSE_MICROS_MAX,
} from '../../../actors/rsm/backup-source.js';
import { afterReading, NO_TIME_YET } from '../../../actors/rsm/log-time.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { DEFAULT_RSM_OPTIONS, type Pace, Rsm, type RsmHost } from '../../../actors/rsm/rsm.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { encodeShortageReport, type ScarceResource } from '../../../actors/rsm/shortage.js';
import { type SinglePorts, singleActor, singlePorts } from '../../../actors/rsm/single-actor.js';
import { SnapshotRule } from '../../../actors/rsm/snapshot-rule.js';
import type { CopyStage, StateMachine } from '../../../actors/rsm/state-machine.js';
import {
  decodeAnswer,
  encodeCommand,
  encodeQueries,
  encodeResults,
  encodeWallRelation,
} from '../../../actors/rsm/wire.js';
import type { RaftEvent } from '../../../machines/raft/messages.js';
import { singleMachine } from '../../../machines/rsm/single.js';
import { createStepper } from '../../../machines/step.js';
import { withLimitValues } from '../../limit-values.js';
import { namedCommand, RecordingMachine, snapshotBytesOf } from '../recording-machine.js';

const SECOND = 1_000_000;
const ENTRY = encodeCommand([namedCommand('a')]);
const QUERY = encodeQueries([namedCommand('q')]);

function message(kind: Envelope['kind'], payload: Uint8Array, from = 'client'): Input {
  return {
    type: 'message',
    envelope: { from, to: 'a', rpc: 'request', incarnation: 1, kind, correlation: 7, payload },
  };
}

const WRITE = message('rsmSubmit', ENTRY);

/** The test plays Raft, and confirms each read immediately. */
class Replica {
  now = 1;
  canSnapshot = true;
  readonly machine = Object.assign(new RecordingMachine(), { hasShrunk: (): boolean => false });
  readonly mailbox: Input[] = [];
  readonly timers: Input[] = [];
  readonly answers: string[] = [];
  readonly warnings: string[] = [];
  readonly snapshots: number[] = [];
  readonly proposed: Uint8Array[] = [];
  readonly rsm: Rsm;
  readonly #log = new LogCache();
  readonly #ports = {
    logger: { log: (_: string, text: string) => void this.warnings.push(text) },
    timers: {
      set: (timer: string) => void this.timers.push({ type: 'timer', timer }),
      cancel() {},
    },
  };

  constructor(pace: Partial<Pace> = {}, maxRaftState = 1_000_000) {
    const host: RsmHost = {
      log: this.#log,
      complete: (port, event) => this.mailbox.push({ type: 'completed', port, event }),
      snapshot: (index) => this.canSnapshot && this.snapshots.push(index) > 0,
    };
    this.rsm = new Rsm(
      new Replicated(this.machine, new Sessions(SECOND)),
      { ...DEFAULT_RSM_OPTIONS, maxRaftState },
      host,
      { pace: { sliceBytes: 1, wholeBytesMax: 1, ...pace } },
    );
    this.rsm.begin({
      send: ({ payload }) => this.answers.push(decodeAnswer(payload as Uint8Array).status),
    });
  }

  /** Returns the inputs that are left for Raft. */
  turn(inputs = this.mailbox): readonly Input[] {
    const events: RaftEvent[] = [];
    const rest = this.rsm.receive(
      inputs.splice(0),
      { now: this.now, draw: () => 0 },
      this.#ports,
      events,
    );
    for (const event of events) {
      if (event.type === 'propose') this.proposed.push(...unpackEntries(event.entries));
      if (event.type === 'readsRequested') this.rsm.readsConfirmed(event.waiters);
    }
    return rest;
  }

  commit(count: number): this {
    const first = this.#log.lastIndex + 1;
    this.#log.append(first, count, packCommands(Array(count).fill(ENTRY)));
    this.turn([]);
    for (let at = 0; at < count; at++) this.rsm.apply(first + at, 1, ENTRY);
    this.rsm.settle(this.#ports.timers);
    return this;
  }

  lead(): this {
    this.rsm.elected(1);
    this.turn();
    this.rsm.apply(1, 1, null);
    return this;
  }
}

test('replica: a backup pause holds writes until it times out or the term ends', async (t) => {
  const pause = message(
    'rsmRead',
    encodeQueries([encodeBackupQuery({ operation: 'pause', id: 'a' })]),
  );
  const replica = new Replica().lead();
  replica.turn([pause]);
  t.equal(replica.mailbox.length, 1, 'another turn sets the timer');
  t.strictSame(replica.turn(), []);
  t.equal(replica.timers.length, 1);
  const writeTwice = () =>
    withLimitValues({ 'rsm.heldBytes': ENTRY.length }, () => replica.turn([WRITE, WRITE]));
  writeTwice();
  t.strictSame(
    [replica.proposed, replica.answers.splice(0), replica.rsm.waiterCount],
    [[], ['done', 'busy'], 1],
  );
  replica.now += PAUSE_MICROS_MAX;
  t.strictSame(
    [replica.turn(replica.timers), replica.timers, replica.rsm.waiterCount],
    [[], [], 0],
  );
  t.not(replica.proposed.length, 0);
  replica.turn([pause]);
  writeTwice();
  replica.rsm.resigned();
  t.strictSame(replica.answers, ['done', 'busy', 'notLeader']);
  replica.turn(replica.timers);
  t.strictSame(replica.timers, [], 'the pause has ended');
});

test('replica: raw and malformed requests are logged and never reach Raft', async (t) => {
  const replica = new Replica().lead();
  const invalid = [
    message('raftPropose', QUERY),
    message('raftRead', QUERY),
    message('rsmSubmit', QUERY),
    message('rsmRead', Uint8Array.of(9)),
  ];
  t.strictSame(
    [replica.turn(invalid), replica.proposed, replica.answers, replica.warnings.length],
    [[], [], [], 4],
  );
});

test('replica: a shortage is logged once, and marks entries', async (t) => {
  const replica = new Replica().lead();
  const report = (from: string, resource: ScarceResource) =>
    message('rsmShortage', encodeShortageReport({ resource, isSevere: false }), from);
  replica.turn([
    report('x', 'disk'),
    report('x@b', 'disk'),
    report('x@b', 'disk'),
    report('x@c', 'memory'),
  ]);
  t.match(
    replica.warnings.join('\n'),
    /^server 'b' is low on disk.*\nserver 'c' has reached its memory.*$/,
  );
  replica.turn([WRITE]);
  t.not(replica.proposed.at(-1)?.[1], ENTRY[0]);
});

test('replica: a caller whose entry was overwritten learns that it is lost', async (t) => {
  const replica = new Replica();
  for (const term of [2, 3])
    replica.rsm.admitted({
      type: 'admit',
      first: 1,
      term,
      waiters: [{ client: 'c', correlation: term }],
    });
  replica.rsm.apply(1, 4, ENTRY);
  t.strictSame([replica.answers, replica.rsm.waiterCount], [['lost', 'lost'], 0]);
});

test('replica: reads and snapshots wait until a backlog has been applied in slices', async (t) => {
  const replica = new Replica().commit(3);
  replica.turn([message('rsmRead', QUERY)]);
  for (const applied of [1, 2]) {
    replica.rsm.takeSnapshot();
    t.strictSame(
      [replica.machine.history.length, replica.answers, replica.mailbox.length],
      [applied, [], 1],
    );
    replica.turn();
  }
  for (const canSnapshot of [false, true, true]) {
    replica.canSnapshot = canSnapshot;
    replica.rsm.whenCurrent(() => replica.rsm.takeSnapshot());
  }
  t.strictSame([replica.answers, replica.snapshots], [['done'], [3]]);
});

test('replica: only a follower that replays its log at startup pauses between slices', async (t) => {
  const starting = () => new Replica({ yieldsAtStartup: true });
  const pauses = (replica: Replica) => {
    replica.turn();
    return replica.mailbox.length === 0 && replica.timers.length === 1;
  };
  const replica = starting().commit(9);
  t.ok(pauses(replica));
  t.equal(replica.commit(1).mailbox.length, 0, 'a commit does not end the pause');
  replica.rsm.elected(2);
  t.notOk(pauses(replica));
  t.notOk(pauses(starting().commit(1).commit(9)), 'entries that came after the startup');
  t.notOk(pauses(Object.assign(starting().commit(9), { now: 21 * SECOND })));
});

test('replica: a snapshot replaces the backlog, and a large one takes several turns', async (t) => {
  const source = new Replica({ sliceBytes: 9999 }).commit(5);
  const bytes = new Uint8Array(snapshotBytesOf(source.rsm.replicated));
  for (const wholeBytesMax of [bytes.length, bytes.length - 1]) {
    for (const entries of [1, 3]) {
      const replica = new Replica({ wholeBytesMax }).commit(entries);
      replica.rsm.restoreFrom(5, 1, {
        sizeBytes: bytes.length,
        read: (at, length) => bytes.slice(at, at + length),
      });
      t.equal(replica.rsm.isCurrent, wholeBytesMax === bytes.length);
      for (const _ of bytes) replica.turn();
      replica.rsm.takeSnapshot();
      t.strictSame([replica.machine.history, replica.snapshots], [source.machine.history, []]);
    }
  }
});

test('replica: a smaller state or a large log causes a snapshot, unless that is disabled', async (t) => {
  for (const [maxRaftState, hasShrunk, snapshots] of [
    [999, true, [1]],
    [999, false, []],
    [0, false, [1]],
    [-1, true, []],
  ] as const) {
    const replica = new Replica({}, maxRaftState);
    replica.machine.hasShrunk = () => hasShrunk;
    t.strictSame(replica.commit(1).snapshots, snapshots);
  }
  const rule = new SnapshotRule(100);
  rule.applied(60);
  t.strictSame(
    [100, 101, 120, 121].map((logBytes) => rule.isDue(logBytes)),
    [false, true, true, false],
  );
});

function backupOf(...stages: CopyStage[]) {
  const machine = Object.assign(new RecordingMachine(), { versionFloor: 70 });
  const held = stages.map((stage, shard) => ({
    shard,
    stage,
    configuration: 5,
    content: { machine, snapshot: () => machine.snapshot() },
  }));
  const replicated = new Replicated(
    Object.assign(new RecordingMachine(), { heldShards: () => held }),
    new Sessions(1),
  );
  const source = new BackupSource(replicated);
  let nowMicros = 0;
  const ask = (operation: BackupQuery['operation'], number = 0, shard = 0) => {
    const query = encodeBackupQuery({ operation, id: 'a', number, shard });
    return decodeBackupReply(
      source.read(query, { index: 0, timeMicros: 0, nowMicros: ++nowMicros }),
    ) as BackupReply;
  };
  return { machine, replicated, source, ask };
}

test('backup source: a capture has the complete shards, in chunks of one moment', async (t) => {
  const { machine, replicated, source, ask } = backupOf('owned', 'leaving', 'arriving');
  machine.history = ['a', 'bcdefg'];
  replicated.apply(1, encodeWallRelation({ offsetMicros: 2000, lagMicros: 9 }), false);
  replicated.advanceTo(500);
  const token = new ByteReader(ask('pause').body).number();
  ask('pause');
  const reply = ask('capture', token);
  const shards = ['owned', 'leaving'].map((stage, shard) => ({ shard, configuration: 5, stage }));
  t.strictSame(decodeCapture(reply.body), {
    unixMicros: 2500,
    lagMicros: 9,
    versionFloor: 70,
    shards,
  });
  machine.history = [];
  t.strictSame(
    [ask('capture', token), ask('pause').status, source.isPaused],
    [reply, 'gone', false],
  );
  const chunks = withLimitValues({ 'backup.chunkBytes': 4 }, () =>
    [
      [0, 0],
      [0, 1],
      [2, 0],
      [1, 0],
      [1, 0],
      [2, 0],
      [0, 2],
    ].map(([number, shard]) => {
      const { status, body } = ask('chunk', number, shard);
      return status === 'ok' ? `${Buffer.from(body)}${isLastChunk(body) ? 'end' : ''}` : status;
    }),
  );
  t.strictSame(chunks, ['a\nbc', 'a\nbc', 'gone', 'defg', 'defg', '\nend', 'gone']);
});

test('backup source: releasing or stepping down frees pauses and snapshots', async (t) => {
  const { machine, source, ask } = backupOf('owned');
  source.expire(IDLE_MICROS_MAX);
  for (const end of [() => ask('release'), () => source.clear()]) {
    for (const operation of ['pause', 'capture'] as const) {
      ask(operation);
      source.expire(IDLE_MICROS_MAX + 1);
      t.strictSame(
        [source.isActive, ask('keepAlive').status],
        [true, operation === 'pause' ? 'gone' : 'ok'],
      );
      end();
      t.strictSame([source.isActive, machine.openSnapshots], [false, 0]);
    }
  }
  machine.snapshot = () => {
    throw new Error('boom');
  };
  const { status, body } = ask('capture');
  t.strictSame([status, new ByteReader(body).text()], ['failed', 'boom']);
});

test('backup: watermarks are the highest of all groups, and queries need the whole prefix', async (t) => {
  const groups = [
    { unixMicros: 5, lagMicros: Infinity, versionFloor: 1 },
    { unixMicros: 2, lagMicros: 0, versionFloor: 8 },
  ];
  t.strictSame(highestWatermarks(groups), {
    unixMicros: 5,
    lagMicros: Number.MAX_SAFE_INTEGER,
    versionFloor: 8,
  });
  t.notOk(isBackupQuery(encodeBackupQuery({ operation: 'pause', id: '' }).with(7, 0)));
});

test('log time: a clock entry of format 1 counts as downtime only within its limit', async (t) => {
  const before = { timeMicros: 50 * SECOND, offsetMicros: 10 * SECOND };
  for (const [unix, time, offset] of [
    [65, 55, 10],
    [66, 50, 16],
    [59.5, 50, 10],
    [59, 50, 9],
  ] as const) {
    t.strictSame(afterReading(before, unix * SECOND, 5 * SECOND), {
      timeMicros: time * SECOND,
      offsetMicros: offset * SECOND,
    });
  }
  t.strictSame(afterReading({ ...before, timeMicros: NO_TIME_YET }, 77, 0), {
    timeMicros: 77,
    offsetMicros: 0,
  });
});

test('single server: requests run in order at Unix time, and invalid ones are dropped', async (t) => {
  const machine: StateMachine = {
    apply: (_, { index, timeMicros }) => Uint8Array.of(index, timeMicros),
    read: (_, { timeMicros, nowMicros }) => Uint8Array.of(timeMicros, nowMicros),
    snapshot: () => [],
    restore() {},
  };
  const sent: unknown[] = [];
  const levels: string[] = [];
  const router: RouterPort = { send: ({ payload }) => sent.push(payload) };
  const logger: LoggerPort = { log: (level) => levels.push(level) };
  const ports = {
    ...singlePorts(machine, { sessionTtlMicros: SECOND, epochMicros: 100 }),
    router,
    logger,
  } as SinglePorts;
  const stepper = createStepper(singleMachine);
  let [state] = stepper.initial(undefined);
  const invalid: Input[] = [
    message('rsmSubmit', QUERY),
    message('rsmRead', Uint8Array.of(9)),
    message('announce', QUERY),
    { type: 'timer', timer: 'x' },
  ];
  for (const [now, inputs] of [
    [WRITE, WRITE],
    invalid,
    [message('rsmRead', QUERY), WRITE],
  ].entries()) {
    for (const event of singleActor.receive(inputs, { now, draw: () => 0 }, ports)) {
      const [next, effects] = stepper.step(state, event);
      state = next;
      for (const effect of effects) {
        if (effect.type === 'read') singleActor.perform.read(effect, ports);
        else singleActor.perform.execute(effect, ports);
      }
    }
  }
  t.strictSame(
    sent,
    [
      [1, 100],
      [2, 100],
      [102, 102],
      [3, 102],
    ].map((it) => encodeResults([Uint8Array.from(it)])),
  );
  t.strictSame(levels, ['warn', 'warn']);
});
