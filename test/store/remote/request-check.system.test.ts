import * as fc from 'fast-check';
import { test } from 'tap';
import { createMachine, fromCallback } from 'xstate';
import { clientAddress } from '../../../actors/client-address.js';
import { concatenate } from '../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../actors/codec/fields.js';
import { DurableMachine } from '../../../actors/durable/durable-machine.js';
import {
  COMMIT,
  DELIVER,
  decodeReply,
  encodeRequest,
  LEAVE,
  READ,
  SYNC,
  WATCH,
} from '../../../actors/durable/protocol.js';
import {
  encodeAcquire,
  encodePut,
  encodeRenew,
  encodeWait,
  NOT_A_COMMAND,
  OK,
} from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { SECRET_SESSIONS, Sessions } from '../../../actors/rsm/sessions.js';
import {
  decodeSession,
  encodeCommand,
  encodeCommands,
  encodeOpenSecretSession,
  encodeOpenSession,
  encodeQueries,
  encodeTime,
} from '../../../actors/rsm/wire.js';
import {
  encodeDelete,
  encodeOperate,
  encodeStatusQuery,
} from '../../../actors/shards/group-commands.js';
import type { Hold } from '../../../machines/durable/header.js';
import { DURABLE_CONTENT } from '../../../src/services/durable/durable-content.js';
import { recordOf } from '../../../src/services/durable/record/header.js';
import { KV_CONTENT } from '../../../src/services/kv/kv-content.js';
import { NODE_PORTS } from '../../../src/store/remote/node-ports.js';
import { type CallTarget, checkedPayload } from '../../../src/store/remote/request-check.js';
import { encodeClock } from '../../actors/encoders.js';
import { TestCluster } from '../../services/durable/test-cluster.js';

const address = clientAddress('worker', 'me');
const other = clientAddress('worker', 'other');
const lease = { host: `${address} 1`, leaseMicros: 5 };
const messages = [{ shard: 0, key: 'm/1', body: 'x' }];
const wait = { ticket: 't', address, placeMicros: 5, owner: 'o', ttlMicros: 5 };

function commit(changes: object = {}): Uint8Array {
  return encodeRequest(COMMIT, {
    ...{ ...lease, key: 'm/1', expected: 0, conflicts: 0, record: 'r', state: 's', jobs: 'new' },
    ...{ timerAtMicros: 3, timerInMicros: 2, isFinished: false, idempotencyKeys: ['k'] },
    ...{ consumed: 0, messages, isRefusable: true, events: ['e'], ...changes },
  });
}

const sender = { address, shards: 1, randomSessionId: NODE_PORTS.randomSessionId };

function check(payload: Uint8Array, target: CallTarget = 'unsharded', content = DURABLE_CONTENT) {
  return checkedPayload({ kind: 'rsmSubmit', payload }, target, sender, content.check);
}

const entry = (command: Uint8Array): Uint8Array => encodeCommand([command]);

test('request check: a client cannot administer, impersonate or misroute', async (t) => {
  const refused = {
    'the name of another host': entry(encodeRequest(LEAVE, { host: `${other} 1` })),
    'a name that notifies another address': entry(commit({ host: `${address} x y` })),
    'an endless lease': entry(commit({ leaseMicros: Infinity })),
    'a message to a missing shard': entry(commit({ messages: [{ ...messages[0], shard: 7 }] })),
    'a key without a machine': entry(commit({ key: 'm' })),
    'a fraction of a message': entry(commit({ consumed: 0.5 })),
    'an unknown operation': entry(Uint8Array.of(200)),
    "a server's session": encodeCommands({ session: 1, first: 9, commands: [[9, commit()]] }),
    'a sequence number without a successor': encodeCommands({
      session: SECRET_SESSIONS,
      first: 2 ** 53 - 1,
      commands: [[2 ** 53 - 1, commit()]],
    }),
    'a clock entry': encodeClock(1, 1),
    'a time entry': encodeTime(),
  };
  for (const [name, bytes] of Object.entries(refused)) {
    t.throws(() => check(bytes), MalformedMessage, name);
    t.throws(() => check(entry(encodeOperate(0, bytes)), 'group'), MalformedMessage, name);
  }
  t.throws(() => check(entry(commit()), 'controller'), /for the controller/);
  t.throws(() => check(entry(encodeDelete({ shard: 0, number: 1 })), 'group'), /admin command/);
  t.throws(() => check(entry(encodeOperate(1, entry(commit()))), 'group'), /no shard 1/);
  const foreign = entry(encodeWait('l', { ...wait, address: other }));
  t.throws(() => check(foreign, 'unsharded', KV_CONTENT), /another client/);
  const query = { kind: 'rsmRead', payload: encodeQueries([encodeStatusQuery()]) } as const;
  for (const target of ['group', 'controller'] as const) {
    t.throws(() => checkedPayload(query, target, sender, () => false), /admin query/);
  }
});

test('request check: a client gets a session id that it cannot choose or predict', async (t) => {
  const requests = [encodeOpenSession(), encodeOpenSecretSession(1)];
  const ids = [...requests, ...requests].map((request) => {
    const replica = new Replicated(new KvMachine(), new Sessions(10));
    const reply = replica.apply(1, check(request), true);
    replica.apply(2, encodeTime(), false, 100);
    t.equal(replica.sessionCount, 0, 'the session expires');
    return decodeSession(reply?.subarray(5));
  });
  t.equal(new Set(ids.filter((it) => it >= SECRET_SESSIONS)).size, 4);
});

test('request check: a full server rejects a new write, but not the retry of a stored one', async (t) => {
  const sessions = new Sessions(10);
  const [replica, session] = [new Replicated(new KvMachine(), sessions), sessions.open(0, 1)];
  const put = (sequence: number, isFull: boolean): number | undefined => {
    const commands = [[sequence, encodePut('k', Uint8Array.of(1))]] as const;
    const call = {
      kind: 'rsmSubmit',
      payload: encodeCommands({ session, first: 1, commands }),
    } as const;
    const checked = checkedPayload(call, 'unsharded', sender, KV_CONTENT.check, () => isFull);
    return replica.apply(1, checked, true)?.[5];
  };
  t.same([put(1, false), put(1, true)], [OK, OK]);
  t.same([put(2, true), put(2, false)], [NOT_A_COMMAND, NOT_A_COMMAND]);
});

const CONTENTS = [
  {
    content: DURABLE_CONTENT,
    create: () => new DurableMachine(0, () => {}),
    commands: [
      commit(),
      commit({ expected: 2, consumed: 1, jobs: 'kept' }),
      encodeRequest(WATCH, { ...lease, key: 'm/1', isOn: true }),
      encodeRequest(DELIVER, { from: 0, to: 0, first: 0, messages }),
      encodeRequest(LEAVE, lease),
      encodeRequest(SYNC, {
        ...lease,
        machines: ['m'],
        claimsMax: 9,
        lastNotice: 1,
        delivered: [{ to: 0, next: 1 }],
      }),
    ],
  },
  {
    content: KV_CONTENT,
    create: () => new KvMachine(),
    commands: [
      encodePut('k', Uint8Array.of(1)),
      encodeAcquire('l', 'o', 5),
      encodeRenew('l', 1, 5),
      encodeWait('l', wait),
    ],
  },
];

function snapshotOf(replica: Replicated): Uint8Array {
  const it = replica.snapshot();
  return it instanceof Uint8Array ? it : concatenate([...it]);
}

for (const { content, create, commands } of CONTENTS) {
  test(`request check: no corrupt ${content.name} request crashes or splits replicas`, async (t) => {
    for (const it of commands) t.doesNotThrow(() => check(entry(it), 'unsharded', content));
    const numbers = fc.constantFrom(0, -0, 0.5, 1e300, 2 ** 53 - 1, Infinity, Number.NaN);
    const patch = fc.oneof(
      fc.uint8Array({ maxLength: 2 }),
      numbers.map((it) => new Uint8Array(Float64Array.of(it).buffer)),
    );
    const requests = fc.array(fc.tuple(fc.constantFrom(...commands), fc.nat(), patch), {
      minLength: 20,
    });
    const property = fc.property(requests, (all) => {
      const replica = new Replicated(create(), new Sessions(10));
      return all.every(([command, position, bytes], index) => {
        let payload = entry(command);
        payload.set(bytes, position % (payload.length - bytes.length));
        try {
          payload = check(payload, 'unsharded', content);
        } catch (error) {
          return error instanceof MalformedMessage;
        }
        const restored = new Replicated(create(), new Sessions(10));
        restored.restore(index, snapshotOf(replica));
        for (const it of [replica, restored]) it.apply(index + 1, payload, true, index);
        return Buffer.compare(snapshotOf(replica), snapshotOf(restored)) === 0;
      });
    });
    await fc.assert(property, { numRuns: 200 });
  });
}

test('request check: a corrupt record or message does not crash a worker', async () => {
  const machine = createMachine({ invoke: { src: fromCallback(() => {}) }, after: { 500: {} } });
  const pending = [
    { type: 'timer', number: 1 },
    { type: 'call', encoded: 'x' },
  ] as const;
  const hold = { type: 'backoff', error: 'e', untilMicros: 1 } as Hold;
  const property = fc.property(
    fc.boolean(),
    fc.nat(),
    fc.nat(255),
    async (isHeld, position, byte) => {
      const cluster = new TestCluster();
      const worker = cluster.start(machine);
      const ref = await worker.create('1');
      const read = encodeRequest(READ, { host: '', key: 'm/1' });
      const view = decodeReply(READ, cluster.store.execute(0, 'read', read));
      const record = [
        ...(isHeld ? recordOf({ pending, attempts: 1, hold }, view.record) : view.record),
      ];
      record[position % record.length] = String.fromCharCode(byte);
      const command = commit({ expected: view.version, record: record.join('') });
      try {
        check(entry(command));
      } catch (error) {
        return error instanceof MalformedMessage;
      }
      cluster.store.execute(0, 'once', command);
      await cluster.advance(2_000);
      ref.send({ type: 'any' }).catch(() => {});
      await cluster.advance(2_000);
      return (await worker.create('2')) !== undefined;
    },
  );
  await fc.assert(property, { numRuns: 100 });
});
