import { MessageChannel } from 'node:worker_threads';
import { type Test, test } from 'tap';
import type { Envelope } from '../../../actors/ports.js';
import { Registrar } from '../../../src/runtime/host/registrar.js';
import { HELD_FRAMES_MAX, HeldFrames } from '../../../src/runtime/router/held-frames.js';
import { LinkPolicy } from '../../../src/runtime/router/link-policy.js';
import { type LinkSettings, PLAIN_LINK } from '../../../src/runtime/router/link-settings.js';
import { LinkTable } from '../../../src/runtime/router/link-table.js';
import { ThreadRouter } from '../../../src/runtime/router/thread-router.js';

const CAPACITY = 4;
const ALICE = 0;
const BOB = 1;

/** Two threads' routers in one, on a clock that the test moves. */
function makePair(t: Test, heldMax = HELD_FRAMES_MAX) {
  const directory = new Registrar({ capacity: CAPACITY });
  const table = new LinkTable(new SharedArrayBuffer(LinkTable.bytes(CAPACITY)), CAPACITY);
  const clock = { now: 0 };
  let tellArrived = (): void => {};
  const routers = [ALICE, BOB].map((thread) => {
    directory.register(`actor${thread}`);
    directory.place(thread, thread, 1);
    const nameOf = (id: number): string => directory.nameOf(id) ?? '';
    return new ThreadRouter({
      thread,
      directory,
      policy: new LinkPolicy({ table, seed: 5, nameOf }),
      now: () => clock.now,
      arrived: () => tellArrived(),
      wake: () => {},
      heldMax,
    });
  });
  const [alice, bob] = routers as [ThreadRouter, ThreadRouter];
  const { port1, port2 } = new MessageChannel();
  alice.connect(BOB, port1);
  bob.connect(ALICE, port2);
  alice.open();
  bob.open();
  t.teardown(() => alice.close());
  const attach = (id: number, received: number[] = []): number[] => {
    bob.attach(id, {
      deliver: ({ payload }: Envelope) => {
        received.push(payload[0] as number);
        return undefined;
      },
      lost: () => received.push(-1),
    });
    return received;
  };
  const received = attach(BOB);
  const send = (n: number): void => {
    alice.send(ALICE, 1, { to: 'actor1', kind: 'custom', payload: Uint8Array.of(n) });
  };
  const flushed = async (): Promise<void> => {
    const arrived = new Promise<void>((resolve) => {
      tellArrived = resolve;
    });
    alice.flush();
    await arrived;
  };
  /** Lets the time pass in steps of that many µs until nothing is held. */
  const settle = (stepMicros: number): void => {
    while (bob.nextDeadline() !== undefined) {
      clock.now += stepMicros;
      bob.deliverDue(clock.now);
    }
  };
  return { directory, table, clock, alice, bob, attach, received, send, flushed, settle };
}

/** Sends 0 … 199 in one turn, 10 µs apart, over a link of such settings; returns what comes. */
async function travelled(t: Test, settings: Partial<LinkSettings>): Promise<number[]> {
  const { table, clock, received, send, flushed, settle } = makePair(t);
  table.set(ALICE, BOB, { ...PLAIN_LINK, ...settings });
  for (let n = 0; n < 200; n++) {
    send(n);
    clock.now += 10;
  }
  await flushed();
  settle(7);
  return received;
}

const EMPTY = new Uint8Array(0);
const inOrder = Array.from({ length: 200 }, (_, n) => n);
const delay = { kind: 'uniform', minMicros: 0, maxMicros: 500 } as const;

test('router: the messages of one turn stay in order on a delayed link', async (t) => {
  t.same(await travelled(t, { delay }), inOrder);
  const shuffled = await travelled(t, { delay, reorder: true });
  t.not(shuffled.join(), inOrder.join(), 'unless the link reorders');
  t.same(
    [...shuffled].sort((a, b) => a - b),
    inOrder,
  );
});

test('router: a message does not overtake delayed ones after the delay is removed', async (t) => {
  const { table, clock, bob, received, send, flushed, settle } = makePair(t);
  table.set(ALICE, BOB, { ...PLAIN_LINK, delay: { kind: 'constant', micros: 500 } });
  send(1);
  clock.now += 100;
  await flushed();
  table.set(ALICE, BOB, PLAIN_LINK);
  // By the sender's clock the first has arrived; the receiver got it 100 µs later.
  clock.now += 450;
  send(2);
  await flushed();
  t.same(received, [], 'the second waits for the first');
  t.equal(bob.nextDeadline(), 600);
  settle(100);
  t.same(received, [1, 2]);
  // A message that is due but not yet polled also goes first.
  table.set(ALICE, BOB, { ...PLAIN_LINK, delay: { kind: 'constant', micros: 500 } });
  send(3);
  await flushed();
  table.set(ALICE, BOB, PLAIN_LINK);
  clock.now += 5_000;
  send(4);
  await flushed();
  t.same(received, [1, 2, 3, 4]);
});

/** Fills the table, so that the next new name gets the slot of the only gone one. */
function fill(directory: Registrar): void {
  while (directory.size < CAPACITY) directory.claim(`filler${directory.size}`);
}

test("router: a message in flight to a removed name never reaches the slot's next owner", async (t) => {
  const { directory, table, alice, bob, attach, received, send, flushed, settle } = makePair(t);
  const delay = { kind: 'constant', micros: 500 } as const;
  table.set(ALICE, BOB, { ...PLAIN_LINK, delay });
  send(1);
  await flushed();
  const to = 'actor1';
  alice.send(ALICE, 1, { to, kind: 'custom', rpc: 'request', correlation: 7, payload: EMPTY });
  fill(directory);
  directory.release(BOB);
  const heir = directory.claim('heir');
  t.not(heir, BOB);
  directory.place(heir, BOB, 1);
  const inherited = attach(heir);
  table.set(ALICE, heir, PLAIN_LINK);
  t.match(table.counters(ALICE, heir), { sent: 0, delivered: 0 });
  send(2);
  alice.send(ALICE, 1, { to: 'heir', kind: 'custom', payload: Uint8Array.of(3) });
  await flushed();
  t.same(inherited, [3], 'the new name gets its own, and does not wait behind the old’s');
  settle(100);
  t.same([received, inherited], [[], [3]], 'messages for the old name are not delivered');
  t.match(table.counters(ALICE, heir), { sent: 1, delivered: 1, refused: 0, dropped: 0 });
  t.equal(bob.unknownCount, 2, 'both that were on the wire');
  t.equal(alice.unknownCount, 1, 'the one that was sent later');
});

test("router: a message from a removed name is not attributed to the slot's next owner", async (t) => {
  const { directory, table, bob, received, send, flushed, settle } = makePair(t);
  table.set(ALICE, BOB, { ...PLAIN_LINK, delay: { kind: 'constant', micros: 500 } });
  send(1);
  await flushed();
  fill(directory);
  directory.release(ALICE);
  const heir = directory.claim('heir');
  table.set(heir, BOB, PLAIN_LINK);
  settle(100);
  t.same(received, []);
  t.equal(bob.unknownCount, 1);
  t.match(table.counters(heir, BOB), { sent: 0, delivered: 0 });
});

test('router: messages keep their names if a slot is reused during any lookup', async (t) => {
  for (let look = 1; look <= 4; look++) {
    const { directory, alice, bob, send, flushed } = makePair(t);
    fill(directory);
    const seen: unknown[] = [];
    const deliver = ({ from, to }: Envelope): undefined => {
      seen.push([from, to]);
    };
    bob.attach(BOB, { deliver, lost: () => {} });
    send(1);
    const { isCurrent, nameOf } = directory;
    let left = look;
    const after = <T>(answer: T): T => {
      if (--left === 0) {
        directory.release(ALICE);
        directory.claim('heir');
      }
      return answer;
    };
    directory.isCurrent = (id) => after(isCurrent.call(directory, id));
    directory.nameOf = (id) =>
      left > 0 ? after(nameOf.call(directory, id)) : nameOf.call(directory, id);
    await flushed();
    if (seen.length > 0) t.same(seen, [['actor0', 'actor1']], `given away at look ${look}`);
    else t.equal(bob.unknownCount, 1, `given away at look ${look}`);
    alice.close();
  }
});

test("router: drops for a removed name are not counted against the slot's next owner", async (t) => {
  const { directory, table, bob, send, flushed } = makePair(t, 1);
  table.set(ALICE, BOB, { ...PLAIN_LINK, delay: { kind: 'constant', micros: 500 } });
  send(1);
  await flushed();
  send(2);
  fill(directory);
  directory.release(ALICE);
  const heir = directory.claim('heir');
  table.countDelivered(heir, BOB, 1, 'none');
  await flushed();
  t.match(table.counters(heir, BOB), { delivered: 1, refused: 0 });
  t.equal(bob.unknownCount, 1);
});

test("router: a link's random faults do not depend on the slot's previous owner", (t) => {
  const fates = (used: boolean): unknown[] => {
    const directory = new Registrar({ capacity: 2 });
    const table = new LinkTable(new ArrayBuffer(LinkTable.bytes(2)), 2);
    const nameOf = (id: number): string => directory.nameOf(id) ?? '';
    const policy = new LinkPolicy({ table, seed: 5, nameOf });
    const from = directory.claim('a');
    const settings = { ...PLAIN_LINK, dropPpm: 300_000, duplicatePpm: 300_000, delay };
    const draw = (name: string, count: number): unknown[] => {
      const to = directory.claim(name);
      table.set(from, to, settings);
      const drawn = Array.from({ length: count }, (_, n) =>
        policy.fate(from, to, 100, 'none', n * 1_000_000),
      );
      directory.release(to);
      return drawn;
    };
    if (used) draw('somebody', 77);
    return draw('b', 100);
  };
  t.same(fates(true), fates(false));
  t.end();
});

test('router: a full link drops the newest message', (t) => {
  const held = new HeldFrames(2);
  const payload = new Uint8Array(0);
  const frame = (delayMicros: number, isInOrder: boolean) => ({
    from: ALICE,
    to: BOB,
    kind: 'custom' as const,
    rpc: 'none' as const,
    lost: false,
    inOrder: isInOrder,
    incarnation: 1,
    correlation: 0,
    delayMicros,
    message: 0,
    elsewhere: '',
  });
  t.equal(held.admit(frame(50, true), payload, 0), 'held');
  t.equal(held.admit(frame(10, true), payload, 0), 'held');
  t.equal(held.admit(frame(10, true), payload, 0), 'full');
  t.equal(
    held.admit(frame(0, false), payload, 0),
    'now',
    'a message that needs no queue space is delivered',
  );
  t.equal(held.takeDue(49), undefined);
  t.equal(held.takeDue(50)?.header.delayMicros, 50);
  t.equal(held.takeDue(50)?.header.delayMicros, 10, 'in order, also in one instant');
  t.equal(held.admit(frame(10, true), payload, 60), 'held', 'there is capacity again');
  t.end();
});
