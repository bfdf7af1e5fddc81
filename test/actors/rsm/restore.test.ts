import * as fc from 'fast-check';
import { test } from 'tap';
import { ByteReader, concatenate } from '../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../actors/codec/fields.js';
import { encodeAcquire, encodePut } from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { Replicated, restoredHead } from '../../../actors/rsm/replicated.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../actors/rsm/state-machine.js';
import { encodeCommands, encodeOpenSession, stamp } from '../../../actors/rsm/wire.js';

const TTL = 1_000_000;

function made(machine: StateMachine = new KvMachine()): Replicated {
  return new Replicated(machine, new Sessions(TTL));
}

function bytesOf(replicated: Replicated): Uint8Array {
  const state = replicated.snapshot();
  return state instanceof Uint8Array ? state : concatenate([...state]);
}

/** Keys with values of these sizes, a lock, and two sessions with a reply each. */
function filled(sizes: readonly number[]): Replicated {
  const replicated = made();
  let index = 0;
  const apply = (entry: Uint8Array): void => {
    stamp(entry, 0, 1000 * ++index);
    replicated.apply(index, entry, false);
  };
  apply(encodeOpenSession());
  apply(encodeOpenSession());
  const lock = encodeAcquire('lock', 'me', 5000);
  apply(encodeCommands({ session: 1, first: 1, commands: [[1, lock]] }));
  const puts = sizes.map((size, at) => encodePut(`k${at}`, new Uint8Array(size).fill(at)));
  const commands = puts.map((put, at) => [at + 1, put] as const);
  apply(encodeCommands({ session: 2, first: 1, commands }));
  return replicated;
}

test('rsm: a snapshot restores the same state wherever its chunks are split', async (t) => {
  const sizes = fc.array(fc.nat(60), { maxLength: 12 });
  const cuts = fc.array(fc.integer({ min: 1, max: 90 }), { minLength: 1, maxLength: 20 });
  await fc.assert(
    fc.property(sizes, cuts, fc.boolean(), (values, lengths, isWhole) => {
      const bytes = bytesOf(filled(values));
      const machine = new KvMachine();
      const copy = made(isWhole ? atOnce(machine) : machine);
      // One that was begun before does not matter.
      copy.beginRestore(3).take(bytes.slice(0, bytes.byteLength / 2));
      const sink = copy.beginRestore(7);
      for (let at = 0, turn = 0; at < bytes.byteLength; turn++) {
        const length = lengths[turn % lengths.length] as number;
        sink.take(bytes.subarray(at, at + length));
        at += length;
      }
      sink.end();
      t.same(bytesOf(copy), bytes);
      t.equal(copy.lastApplied, 7);
    }),
    { numRuns: 100 },
  );
});

/** A machine that cannot be restored in pieces. */
function atOnce(machine: KvMachine): StateMachine {
  return {
    apply: (command, context) => machine.apply(command, context),
    read: (query, context) => machine.read(query, context),
    snapshot: () => machine.snapshot(),
    restore: (bytes) => machine.restore(bytes),
  };
}

test('rsm: a snapshot without its end is refused', (t) => {
  const bytes = bytesOf(filled([10, 20]));
  for (const length of [0, 5, 30, bytes.byteLength - 1]) {
    const sink = made().beginRestore(7);
    sink.take(bytes.subarray(0, length));
    t.throws(() => sink.end(), MalformedMessage, `${length} of ${bytes.byteLength} bytes`);
  }
  t.end();
});

test('rsm: later snapshots keep the version floor of a restore', (t) => {
  const [restored, machine] = [made(), new KvMachine()];
  restored.restore(1, concatenate([restoredHead(2 ** 50), bytesOf(filled([10]))]));
  const sink = made(machine).beginRestore(1);
  for (const byte of bytesOf(restored)) sink.take(Uint8Array.of(byte));
  sink.end();
  const put = encodePut('new', new Uint8Array());
  const reply = machine.apply(put, { index: 2, timeMicros: 0 });
  t.equal(new ByteReader(reply.subarray(1)).number(), 2 ** 50 + 1);
  t.end();
});
