import assert from 'node:assert/strict';
import { once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { MessageChannel } from 'node:worker_threads';
import * as fc from 'fast-check';
import { test } from 'tap';
import { Registrar } from '../../../src/runtime/host/registrar.js';
import { LinkPolicy } from '../../../src/runtime/router/link-policy.js';
import { LinkTable } from '../../../src/runtime/router/link-table.js';
import { ThreadRouter } from '../../../src/runtime/router/thread-router.js';

const CAPACITY = 2;
const [ALICE, BOB] = [0, 1];

/** A number is the size of a message that Alice sends; the rest is what the hosts do meanwhile. */
const turns = fc.array(
  fc.oneof(
    { weight: 20, arbitrary: fc.nat(200) },
    { weight: 2, arbitrary: fc.constantFrom(1023, 1024, 65_536, 150_000) },
    { weight: 6, arbitrary: fc.constantFrom('flush', 'wait') },
    { weight: 1, arbitrary: fc.constantFrom('connect', 'open') },
  ),
  { maxLength: 120, size: 'max' },
);

function makeRouters(): readonly [ThreadRouter, ThreadRouter] {
  const directory = new Registrar({ capacity: CAPACITY });
  const table = new LinkTable(new SharedArrayBuffer(LinkTable.bytes(CAPACITY)), CAPACITY);
  const nameOf = (id: number): string => directory.nameOf(id) ?? '';
  const routers = [ALICE, BOB].map((thread) => {
    directory.register(`actor${thread}`);
    directory.place(thread, thread, 1);
    const policy = new LinkPolicy({ table, seed: 5, nameOf });
    const hooks = { now: () => 0, arrived: () => {}, wake: () => {} };
    return new ThreadRouter({ thread, directory, policy, ...hooks });
  });
  return routers as [ThreadRouter, ThreadRouter];
}

/** Tells which message it is, and whether it is whole. */
function stamped(place: number, size: number): Uint8Array {
  return new Uint8Array(size + 1).fill(place % 251);
}

test('router: a message within a thread is copied, even if it is a Buffer', (t) => {
  const [alice] = makeRouters();
  const received: string[] = [];
  const deliver = ({ payload }: { readonly payload: Uint8Array }): undefined => {
    received.push(Buffer.from(payload).toString());
  };
  alice.attach(ALICE, { deliver, lost: () => {} });
  for (const payload of [Buffer.from('one'), [Buffer.from('t'), Buffer.from('wo')]]) {
    alice.send(ALICE, 1, { to: 'actor0', kind: 'custom', payload });
    for (const part of [payload].flat()) part.fill('x');
  }
  alice.deliverDue(0);
  t.same(received, ['one', 'two']);
  t.end();
});

test('router: messages sent before a port closed arrive in order, whenever ports are attached', async (t) => {
  await fc.assert(
    fc.property(turns, async (all) => {
      const [alice, bob] = makeRouters();
      const { port1, port2 } = new MessageChannel();
      const received: Uint8Array[] = [];
      const deliver = ({ payload }: { readonly payload: Uint8Array }): undefined => {
        received.push(payload);
      };
      bob.attach(BOB, { deliver, lost: () => {} });
      bob.connect(ALICE, port2);
      const hosts = { connect: () => alice.connect(BOB, port1), open: () => bob.open() };
      const done = new Set<string>();
      const sizes: number[] = [];
      const act = async (turn: number | string): Promise<void> => {
        if (typeof turn === 'number') {
          const payload = stamped(sizes.length, turn);
          alice.send(ALICE, 1, { to: 'actor1', kind: 'custom', payload });
          // The sender uses its memory again.
          payload.fill(255);
          sizes.push(turn);
        } else if (turn === 'flush') alice.flush();
        else if (turn === 'wait') await nextTurn();
        else if (!done.has(turn)) {
          done.add(turn);
          hosts[turn as keyof typeof hosts]();
        }
      };
      for (const turn of [...all, 'connect', 'flush', 'open']) await act(turn);
      const closed = once(port2, 'close');
      alice.close();
      await closed;
      assert.equal(received.length, sizes.length);
      // Later messages must not overwrite the ones already received.
      for (const [place, size] of sizes.entries()) {
        const isSame = Buffer.compare(received[place] as Uint8Array, stamped(place, size)) === 0;
        assert.ok(isSame, `message ${place} of ${size} bytes`);
      }
    }),
    { seed: 1, numRuns: 100 },
  );
  t.end();
});
