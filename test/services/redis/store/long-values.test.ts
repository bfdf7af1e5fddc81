import * as fc from 'fast-check';
import { test } from 'tap';
import { LIMITS } from '../../../../src/services/redis/store/errors.js';
import { encodePipeline, repliesIn } from '../../../../src/services/redis/store/pipeline.js';
import { RedisMachine } from '../../../../src/services/redis/store/redis-machine.js';
import { decodeReply } from '../../../../src/services/redis/store/reply.js';
import {
  encodeCommand,
  encodePart,
  encodeTransaction,
  encodeUploaded,
} from '../../../../src/services/redis/store/request.js';

const CONTEXT = { index: 1, timeMicros: 1 };
const PART_BYTES = 256 * 1024;
const ID = Uint8Array.of(1, 2, 3);

function partsOf(whole: Uint8Array): Uint8Array[] {
  return Array.from({ length: Math.ceil(whole.length / PART_BYTES) }, (_, at) => {
    const offset = at * PART_BYTES;
    const bytes = whole.subarray(offset, offset + PART_BYTES);
    return encodePart({ id: ID, length: whole.length, offset, bytes });
  });
}

function snapshotOf(machine: RedisMachine): Buffer {
  return Buffer.concat(Array.from(machine.snapshot(), (chunk) => Buffer.from(chunk)));
}

test('long values: keys and values of any length can be sent in parts, and survive a snapshot', async (t) => {
  const lengths = [fc.integer({ min: 1, max: 500_000 }), fc.integer({ min: 1, max: 99 })] as const;
  const property = fc.property(...lengths, fc.boolean(), (more, keyLength, isTransaction) => {
    const value = Buffer.alloc(LIMITS.valueBytes + more, 'seventeen letters');
    const key = Buffer.alloc(keyLength, 'k');
    const set = [Buffer.from('SET'), key];
    const transaction = encodeTransaction({ multi: [[...set, value]], watch: [] }, 0, 0, true);
    const parted = [[2, ID] as const];
    const command = { argv: [...set, new Uint8Array()], random: 0, isWide: true, parted };
    const requests = isTransaction
      ? [...partsOf(transaction), encodeUploaded(ID)]
      : [...partsOf(value), command];
    const machine = new RedisMachine();
    const result = machine.apply(encodePipeline(requests), CONTEXT);
    t.same(decodeReply(repliesIn(result).at(-1) as Uint8Array), isTransaction ? ['OK'] : 'OK');
    const copy = new RedisMachine();
    copy.restore(snapshotOf(machine));
    t.equal(copy.databases.size, 1, 'the parts are gone');
    t.ok(value.equals(copy.keyspace.get(key)?.value ?? ID));
  });
  await fc.assert(property, { numRuns: 12 });
});

/** The first `share` of an upload, as one part. */
function upload(id: number, length: number, share: number): Uint8Array {
  const bytes = Buffer.alloc(Math.ceil(share * length), 'uploaded');
  return encodePart({ id: Uint8Array.of(id), length, offset: 0, bytes });
}

function setFromUpload(id: number): Uint8Array {
  const argv = [Buffer.from('SET'), Buffer.from('a'), new Uint8Array()];
  return encodePipeline([{ argv, random: 0, parted: [[2, Uint8Array.of(id)]] }]);
}

test('replicas agree on every byte, whatever their memory held before', async (t) => {
  const id = fc.constantFrom(1, 2);
  // Records above 16 KiB have their own memory; smaller ones share and reuse it.
  const length = fc.constantFrom(40, 3000, 16_000, 20_000);
  const commands = fc.tuple(fc.constantFrom('a', 'b'), length).chain(([key, size]) => {
    const value = 'v'.repeat(size);
    const lines = [`SET ${key} ${value}`, `APPEND ${key} ${value}`, `SETRANGE ${key} ${size} v`];
    return fc.constantFrom(...lines, `SETBIT ${key} ${8 * size} 1`, `DEL ${key}`, `GET ${key}`);
  });
  const entry = fc.oneof(
    commands.map((line) =>
      encodePipeline([encodeCommand(line.split(' ').map((word) => Buffer.from(word)))]),
    ),
    fc.tuple(id, length, fc.constantFrom(0.1, 1)).map((it) => encodePipeline([upload(...it)])),
    id.map(setFromUpload),
  );
  const property = fc.property(fc.array(entry, { minLength: 10, maxLength: 20 }), (entries) => {
    const [running, restored] = [new RedisMachine(), new RedisMachine()];
    return entries.every((bytes) => {
      // This replica restarts before each entry, and applies it with a snapshot in progress.
      restored.restore(snapshotOf(restored));
      const inProgress = restored.snapshot()[Symbol.iterator]();
      const [a, b] = [running, restored].map((machine) => {
        return Buffer.concat([machine.apply(bytes, CONTEXT), snapshotOf(machine)]);
      });
      inProgress.return?.();
      return a?.equals(b as Buffer);
    });
  });
  await t.resolves(fc.assert(property, { numRuns: 60, seed: 1 }));
});
