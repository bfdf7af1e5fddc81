import assert from 'node:assert/strict';
import { test } from 'tap';
import { ByteReader, ByteWriter } from '../../../actors/codec/bytes.js';
import { Replicated, SESSION_WINDOW } from '../../../actors/rsm/replicated.js';
import { type Session, Sessions } from '../../../actors/rsm/sessions.js';
import * as wire from '../../../actors/rsm/wire.js';
import type { Prng } from '../../../src/runtime/random/prng.js';
import { checkSeeds, runRandomActions } from '../../seeds.js';
import { namedCommand, RecordingMachine, snapshotBytesOf } from '../recording-machine.js';

const reply = (text: string) => new TextEncoder().encode(text);
const textOf = (bytes: Uint8Array | undefined) => bytes && new TextDecoder().decode(bytes);

function written(sessions: Sessions): Uint8Array {
  const writer = new ByteWriter();
  sessions.write(writer);
  return writer.finish();
}

function readBack(bytes: Uint8Array, ttlMicros = 1000): Sessions {
  const sessions = new Sessions(ttlMicros);
  sessions.read(new ByteReader(bytes));
  return sessions;
}

test('sessions: replies are kept until the client acknowledges them (thesis §6.3)', (t) => {
  const sessions = new Sessions(1000);
  const id = sessions.open(0);
  const session = sessions.use(id, 1, 0) as Session;
  for (const n of [1, 2, 3, 4]) sessions.keep(session, n, reply(`r${n}`));
  t.same(
    [1, 2, 3, 4, 5].map((n) => textOf(sessions.find(session, n))),
    ['r1', 'r2', 'r3', 'r4', undefined],
  );
  sessions.use(id, 4, 1);
  t.equal(session.first, 4);
  t.same(
    [1, 2, 3].map((n) => sessions.find(session, n)),
    [undefined, undefined, undefined],
  );
  t.equal(textOf(sessions.find(session, 4)), 'r4');
  sessions.use(id, 2, 2);
  t.equal(session.first, 4, 'an old retry does not restore dropped replies');
  t.end();
});

test('sessions: an idle session expires by log time', (t) => {
  const sessions = new Sessions(1600);
  const [a, b] = [sessions.open(0), sessions.open(0)];
  sessions.use(a, 1, 1000);
  sessions.expire(1599);
  t.equal(sessions.size, 2);
  sessions.expire(1700);
  t.equal(sessions.use(b, 1, 1700), undefined);
  t.ok(sessions.use(a, 1, 1700));
  t.not(sessions.open(1700), b, 'a number is never given twice');
  t.end();
});

test('sessions: equal tables encode to equal bytes, regardless of their history (S18)', (t) => {
  const first = new Sessions(1000);
  const id = first.open(0);
  const session = first.use(id, 1, 0) as Session;
  for (const n of [1, 3, 2]) first.keep(session, n, reply(`r${n}`));
  const restored = readBack(written(first));
  t.same(written(restored), written(first));
  for (const table of [first, restored]) {
    const same = table.use(id, 2, 5) as Session;
    table.keep(same, 4, reply('r4'));
    t.equal(textOf(table.find(same, 3)), 'r3');
  }
  t.same(written(restored), written(first));
  t.end();
});

const SECOND = 1_000_000;
const TTL_MICROS = 16 * SECOND;
/** A replica looks for expired sessions at this interval of log time. */
const SWEEP_MICROS = TTL_MICROS / 16;

interface ModelSession {
  usedMicros: number;
  first: number;
  readonly replies: Map<number, Uint8Array>;
}

/** The rules of sessions, without the optimizations. Every release must follow them exactly. */
class SessionsModel {
  readonly sessions = new Map<number, ModelSession>();
  readonly executedNames: string[] = [];
  timeMicros = 0;
  #sweepAt = 0;

  advanceTo(timeMicros: number): void {
    this.timeMicros = Math.max(this.timeMicros, timeMicros);
    if (this.timeMicros < this.#sweepAt) return;
    this.#sweepAt = this.timeMicros + SWEEP_MICROS;
    for (const [id, { usedMicros }] of this.sessions) {
      if (this.timeMicros - usedMicros >= TTL_MICROS) this.sessions.delete(id);
    }
  }

  execute(batch: wire.CommandBatch): wire.BatchAnswer {
    const session = this.sessions.get(batch.session);
    if (session === undefined) return { status: 'expired', leader: null };
    session.usedMicros = this.timeMicros;
    session.first = Math.max(session.first, batch.first);
    const results = batch.commands.map(([sequence, command]) => {
      if (sequence < session.first || sequence >= session.first + SESSION_WINDOW) return undefined;
      if (!session.replies.has(sequence)) {
        this.executedNames.push(textOf(command)?.trimEnd() ?? '');
        session.replies.set(sequence, command);
      }
      return session.replies.get(sequence);
    });
    return { status: 'done', results };
  }
}

const emptyReplica = () => new Replicated(new RecordingMachine(), new Sessions(TTL_MICROS));

/**
 * Clients open sessions, pipeline commands, retry them and go silent. One replica is often replaced
 * by a restored snapshot, and a second replica only applies the log. The restored replica must
 * answer like the model, and must have the same snapshot as the second replica.
 */
class SessionsFuzzer {
  readonly #random: Prng;
  readonly #model = new SessionsModel();
  readonly #neverRestored = emptyReplica();
  #replica = emptyReplica();
  /** A replica with an older state, which the next restore must replace completely. */
  #lagging = emptyReplica();
  /** All sessions ever opened, including the expired ones. */
  readonly #ids: number[] = [];
  /** How far a client's commands run ahead of its acknowledgements. */
  readonly #pipelineDepth: number;
  #index = 0;

  constructor(random: Prng) {
    this.#random = random;
    this.#pipelineDepth = random.pick([1, 4, 20, 20, 300]);
  }

  run(): void {
    this.#openSession();
    runRandomActions(this.#random, 80, [
      [2, () => this.#openSession()],
      [30, () => this.#sendBatch()],
      [2, () => this.#apply(wire.encodeTime())],
      [4, () => this.#restore()],
    ]);
    const { executedNames } = this.#replica.machine as RecordingMachine;
    assert.deepEqual(executedNames, this.#model.executedNames);
    assert.deepEqual(snapshotBytesOf(this.#replica), snapshotBytesOf(this.#neverRestored));
  }

  #apply(entry: Uint8Array): wire.BatchAnswer {
    const stepMicros = this.#random.pick([-1, 0, 0, 0, 0.5, 1, 3]) * SECOND;
    const timeMicros = Math.max(1, this.#model.timeMicros + stepMicros);
    wire.stamp(entry, 0, timeMicros);
    this.#model.advanceTo(timeMicros);
    this.#neverRestored.apply(++this.#index, entry, false);
    return wire.decodeAnswer(this.#replica.apply(this.#index, entry, true) as Uint8Array);
  }

  #openSession(): void {
    const isRemote = this.#random.bernoulli(1, 3);
    const answer = this.#apply(
      isRemote ? wire.encodeOpenSecretSession(this.#random.below(3)) : wire.encodeOpenSession(),
    );
    assert.ok(answer.status === 'done');
    const id = wire.decodeSession(answer.results[0]);
    // A remote client's id is random, so only the ids of its live sessions are sure to differ.
    const isTaken = isRemote ? this.#model.sessions.has(id) : this.#ids.includes(id);
    assert.ok(!isTaken, 'a session id is not reused');
    this.#ids.push(id);
    this.#model.sessions.set(id, {
      usedMicros: this.#model.timeMicros,
      first: 1,
      replies: new Map(),
    });
  }

  #sendBatch(): void {
    const random = this.#random;
    const session = random.pick(this.#ids);
    const known = this.#model.sessions.get(session);
    const acknowledged = known?.first ?? 1;
    const executed = [...(known?.replies.keys() ?? [])].filter((it) => it >= acknowledged);
    // A delayed batch has a lower `first` than the session.
    const near = Math.max(1, acknowledged + random.pick([-2, 0, 0, 0, 1, 2, 5]));
    const first = random.bernoulli(1, 5) ? random.pick([near, ...executed]) : near;
    const commands = Array.from({ length: random.below(this.#pipelineDepth + 2) }, (_, at) => {
      const ahead = random.bernoulli(1, 30)
        ? SESSION_WINDOW + random.uniform(-1, 1)
        : random.below(this.#pipelineDepth);
      // Each attempt has its own name, so a reply shows which attempt was executed. Replies of up
      // to 64 bytes are cached in another form than larger replies.
      const command = namedCommand(`${this.#index}.${at}`, random.pick([0, 0, 0, 64, 65]));
      return [first + ahead, command] as const;
    });
    const batch = { session, first, commands };
    const answer = this.#apply(wire.encodeCommands(batch));
    assert.deepEqual(answer, this.#model.execute(batch));
    assert.equal(this.#replica.sessionCount, this.#model.sessions.size, 'live sessions');
  }

  #restore(): void {
    const bytes = new Uint8Array(snapshotBytesOf(this.#replica));
    [this.#replica, this.#lagging] = [this.#lagging, this.#replica];
    if (this.#random.bernoulli(1, 2)) this.#replica.restore(this.#index, bytes);
    else {
      const sink = this.#replica.beginRestore(this.#index);
      const cut = this.#random.below(bytes.length);
      sink.take(bytes.subarray(0, cut));
      sink.take(bytes.subarray(cut));
      sink.end();
    }
    // The host reuses the buffer of a snapshot.
    bytes.fill(0xff);
  }
}

test('sessions: a retried command executes once, also on a restored replica (F7)', (t) => {
  return checkSeeds(t, 40, (random) => new SessionsFuzzer(random).run());
});

test('sessions: a snapshot keeps the replies of a whole window of commands', async (t) => {
  const sessions = new Sessions(1000);
  const id = sessions.open(0);
  const session = sessions.use(id, 1, 0) as Session;
  const sequences = Array.from({ length: SESSION_WINDOW }, (_, at) => at + 1);
  for (const sequence of sequences) sessions.keep(session, sequence, Uint8Array.of(sequence));
  const restored = readBack(written(sessions));
  const same = restored.use(id, 1, 0) as Session;
  t.equal(sequences.filter((it) => restored.find(same, it)?.[0] !== it % 256).length, 0);
});
