import { type Test, test } from 'tap';
import { ByteWriter } from '../../../actors/codec/bytes.js';
import { DurableMachine } from '../../../actors/durable/durable-machine.js';
import {
  COMMIT,
  PLAIN_COMMIT,
  QUEUED_COMMIT,
  TRACKED_COMMIT,
} from '../../../actors/durable/protocol.js';
import * as kv from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import {
  encodeShortageReport,
  REPORT_VALID_MICROS,
  SHORTAGES,
  type Shortage,
  ShortageReports,
} from '../../../actors/rsm/shortage.js';
import type { StateMachine } from '../../../actors/rsm/state-machine.js';
import {
  checkEntry,
  decodeAnswer,
  encodeCommands,
  encodeOpenSession,
  markShortage,
} from '../../../actors/rsm/wire.js';
import { scriptEngine } from '../../../src/services/redis/script-engine.js';
import { RedisMachine } from '../../../src/services/redis/store/redis-machine.js';
import { decodeReply } from '../../../src/services/redis/store/reply.js';
import {
  encodeCommand,
  encodeTrialUnderShortage,
} from '../../../src/services/redis/store/request.js';
import { PlainMachine } from '../../../src/services/replicated/plain-machine.js';

const DISK: Shortage = { resource: 'disk', isSevere: false };
const MEMORY: Shortage = { resource: 'memory', isSevere: false };
const VALUE = Uint8Array.of(1);

function entryOf(sequence: number, command: Uint8Array, shortage?: Shortage): Uint8Array {
  const entry = encodeCommands({ session: 1, first: 1, commands: [[sequence, command]] }).slice();
  if (shortage !== undefined) markShortage(entry, 0, shortage);
  return entry;
}

test('shortage: a retry gets the result of its first copy, whichever copy is marked', async (t) => {
  const state = new Replicated(new KvMachine(), new Sessions(1e9));
  state.apply(1, encodeOpenSession(), false);
  const append = (sequence: number, shortage?: Shortage) => {
    const entry = entryOf(sequence, kv.encodeAppend('k', VALUE, false), shortage);
    const answer = decodeAnswer(state.apply(state.lastApplied + 1, entry, true) as Uint8Array);
    const result = (answer.status === 'done' && answer.results[0]) as Uint8Array;
    return kv.decodeShortageResult(result) ?? kv.decodeWrite(result);
  };
  t.same(append(1), { ok: true, version: 1 });
  t.same(append(1, DISK), { ok: true, version: 1 });
  t.equal(append(2, DISK), 'disk');
  t.equal(append(2), 'disk', 'a refusal is final, so the caller knows that it had no effect');
  t.same(append(3), { ok: true, version: 2 });
});

test("shortage: a marked entry does not reach a user's state machine", async (t) => {
  const machine = new PlainMachine({ apply: () => t.fail('applied'), snapshot() {}, restore() {} });
  const result = machine.apply(VALUE, { index: 1, timeMicros: 1, shortage: DISK });
  t.match(Buffer.from(result).toString('latin1'), /shortage.*disk/s);
});

test('shortage: a client cannot submit a marked entry', async (t) => {
  for (const it of SHORTAGES) t.throws(() => checkEntry(entryOf(1, VALUE, it)), /entry kind/);
});

test('shortage: the worst report counts until its sender withdraws it or is silent', async (t) => {
  const reports = new ShortageReports();
  reports.receive('a', encodeShortageReport(DISK), 0);
  reports.receive('b', encodeShortageReport(MEMORY), 5);
  t.same(reports.worstAt(10), MEMORY);
  reports.receive('b', encodeShortageReport(undefined), 20);
  t.same(reports.worstAt(REPORT_VALID_MICROS - 1), DISK);
  t.equal(reports.worstAt(REPORT_VALID_MICROS), undefined);
});

test('shortage: locks count as memory, equally after a restore, until they end', async (t) => {
  const machine = new KvMachine();
  const apply = (command: Uint8Array, shortage?: Shortage) =>
    machine.apply(command, { index: 1, timeMicros: 1, ...(shortage && { shortage }) });
  const wait = (ticket: string) =>
    kv.encodeWait('l', { ticket, address: 'a', placeMicros: 9, owner: 'o', ttlMicros: 9 });
  apply(kv.encodeAcquire('l', 'o'.repeat(70_000), 5));
  apply(kv.encodeRenew('l', 1, 7));
  for (const ticket of ['first', 'first', 'second']) apply(wait(ticket));
  t.ok(machine.memoryUse().heapBytes > 70_000);
  const restored = new KvMachine();
  restored.restore(machine.snapshot() as Uint8Array);
  t.same(restored.memoryUse(), machine.memoryUse());
  t.equal(kv.decodeShortageResult(apply(wait('third'), MEMORY)), 'memory');
  t.equal(kv.decodeWaited(apply(wait('second'), MEMORY)).isHeld, false, 'a waiter keeps its place');
  apply(kv.encodeLeave('l', 'first'));
  machine.advance({ index: 2, timeMicros: 100 });
  t.equal(machine.memoryUse().heapBytes, new KvMachine().memoryUse().heapBytes);
});

test('shortage: a script may delete, unless the shortage is severe', async (t) => {
  const machine = new RedisMachine({ scripts: { engine: scriptEngine, shard: 0, shards: 1 } });
  const run = (shortage: Shortage | undefined, ...words: string[]) => {
    const request = encodeCommand(words.map((it) => Buffer.from(it)));
    const context = { index: 1, timeMicros: 1, ...(shortage && { shortage }) };
    return decodeReply(machine.applyRequest(request, context));
  };
  const remove = ['EVAL', "return redis.call('DEL', KEYS[1])", '1', 'k'];
  run(undefined, 'SET', 'k', 'v');
  t.match(run({ ...DISK, isSevere: true }, ...remove), { error: /^DISKFULL/ });
  t.match(run(DISK, 'EVAL', "return redis.call('SET', KEYS[1], 1)", '1', 'n'), {
    error: /DISKFULL/,
  });
  t.equal(run(DISK, ...remove), 1);
});

test('shortage: a trial ends at its first write, even if the script catches errors', async (t) => {
  const machine = new RedisMachine({ scripts: { engine: scriptEngine, shard: 0, shards: 1 } });
  const context = { index: 1, timeMicros: 1, nowMicros: 1 };
  const words = (...texts: string[]) => texts.map((it) => Buffer.from(it));
  machine.applyRequest(encodeCommand(words('SET', 'k', 'v')), context);
  const script = "while redis.call('EXISTS', 'k') == 1 do redis.pcall('DEL', 'k') end return 7";
  const argv = words('EVAL', script, '0');
  const at = machine.databases.at.bind(machine.databases);
  let accessCount = 0;
  machine.databases.at = (index) => {
    accessCount++;
    return at(index);
  };
  t.equal(
    machine.readRequest(encodeTrialUnderShortage({ argv, random: 0 }, 'disk'), context),
    null,
  );
  t.ok(accessCount > 0 && accessCount < 10, `the trial accessed the keys ${accessCount} times`);
  t.equal(decodeReply(machine.applyRequest(encodeCommand(argv), context)), 7);
});

/** Applies a command and its replacement to equal machines. Returns the replacement's size. */
function loggedBytes(t: Test, create: () => StateMachine, command: Uint8Array): number {
  const replacement = create().withoutRefusedData?.(command) ?? command;
  const [expected, found] = [command, replacement].map((bytes) => {
    const machine = create();
    const result = machine.apply(bytes, { index: 2, timeMicros: 1, shortage: DISK });
    return [result, [...machine.snapshot()].join()];
  });
  t.same(found, expected);
  return replacement.length;
}

test('shortage: the leader drops the data of refused writes and locks, and no other', async (t) => {
  const owner = 'o'.repeat(40_000);
  const wait = (ticket: string) =>
    kv.encodeWait('l', { ticket, address: 'a', placeMicros: 9, owner, ttlMicros: 9 });
  const create = () => {
    const machine = new KvMachine();
    for (const command of [kv.encodeAcquire('l', owner, 5), wait('queued')]) {
      machine.apply(command, { index: 1, timeMicros: 1 });
    }
    return machine;
  };
  const value = new Uint8Array(1_000);
  const writes = [kv.encodePut('k', value), kv.encodeAppend('k', value, true)];
  for (const refused of [...writes, kv.encodeAcquire('other', owner, 5), wait('new')]) {
    t.equal(loggedBytes(t, create, refused), 5);
  }
  const fitting = kv.encodeAcquire('other', 'o'.repeat(20_000), 5);
  for (const accepted of [
    fitting,
    wait('queued'),
    kv.encodeRelease('l', 1),
    kv.encodeDelete('k'),
  ]) {
    t.equal(loggedBytes(t, create, accepted), accepted.length);
  }
});

test('shortage: the leader drops the data of refused commits, and keeps conflicts', async (t) => {
  const create = () => new DurableMachine(0, () => {});
  const record = 'r'.repeat(1_000);
  const commit = { ...PLAIN_COMMIT, host: 'h', key: 'm/1', record, backlog: '', unixMicros: 0 };
  for (const { code, request } of [COMMIT, TRACKED_COMMIT, QUEUED_COMMIT]) {
    for (const expected of [0, 7]) {
      for (const isRefusable of [true, false]) {
        const writer = new ByteWriter().u8(code);
        request.write(writer, { ...commit, expected, isRefusable, events: [record] });
        t.equal(loggedBytes(t, create, writer.finish()) < 200, isRefusable);
      }
    }
  }
});
