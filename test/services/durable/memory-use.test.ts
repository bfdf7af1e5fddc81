/** Everything that a user can store in a shard counts toward the memory limit. */
import { test } from 'tap';
import { DurableMachine } from '../../../actors/durable/durable-machine.js';
import {
  ANNOUNCE,
  DELIVER,
  encodeRequest,
  type Operation,
  PLAIN_COMMIT,
  TRACKED_COMMIT,
  WATCH,
} from '../../../actors/durable/protocol.js';

const BYTES = 10_000;
const LARGE = 'x'.repeat(BYTES);
const LEASE = { host: 'watcher 1', leaseMicros: 1_000_000 };
const KEY = 'm/1';

type Apply = <Request>(operation: Operation<Request, unknown>, request: Request) => void;

const commit = { ...PLAIN_COMMIT, host: 'writer 1', key: KEY, expected: 0, record: 'state' };
const messages = [{ shard: 0, key: KEY, body: LARGE }];
const history = { isUpdate: true, steps: [Buffer.from(LARGE)], stepsMax: 1, bytesMax: 2 * BYTES };
const deploy = { machine: 'm', id: '1', version: '', isChange: false, hasMigrate: false };

const WRITES: Readonly<Record<string, (apply: Apply) => void>> = {
  record: (apply) => apply(TRACKED_COMMIT, { ...commit, record: LARGE }),
  key: (apply) => apply(TRACKED_COMMIT, { ...commit, key: `m/${LARGE}` }),
  'idempotency key': (apply) => apply(TRACKED_COMMIT, { ...commit, idempotencyKeys: [LARGE] }),
  history: (apply) => apply(TRACKED_COMMIT, { ...commit, history }),
  outbox: (apply) => apply(TRACKED_COMMIT, { ...commit, messages }),
  inbox: (apply) => {
    apply(TRACKED_COMMIT, commit);
    apply(DELIVER, { from: 1, to: 0, first: 0, messages });
  },
  watch: (apply) => apply(WATCH, { ...LEASE, key: `m/${LARGE}`, isOn: true }),
  notice: (apply) => {
    apply(WATCH, { ...LEASE, key: KEY, isOn: true });
    apply(TRACKED_COMMIT, { ...commit, events: [LARGE] });
  },
  deploy: (apply) => {
    const deploys = [{ ...deploy, shape: LARGE, role: 'running' as const }];
    apply(ANNOUNCE, { ...LEASE, revision: 0, deploys });
  },
};

test('memoryUse counts each kind of stored data, also after a restore', async (t) => {
  for (const [name, write] of Object.entries(WRITES)) {
    const shard = new DurableMachine(0, () => {});
    const context = { index: 0, timeMicros: 0 };
    write((operation, request) => void shard.apply(encodeRequest(operation, request), context));
    const copy = new DurableMachine(0, () => {});
    copy.restore(Buffer.concat([...shard.snapshot()]));
    for (const { heapBytes, bufferBytes } of [shard.memoryUse(), copy.memoryUse()]) {
      t.ok(heapBytes + bufferBytes >= BYTES, name);
    }
  }
});
