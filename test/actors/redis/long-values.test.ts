import fc from 'fast-check';
import { test } from 'tap';
import { LIMITS } from '../../../actors/redis/errors.js';
import { encodePipeline, PipelineMachine, repliesIn } from '../../../actors/redis/pipeline.js';
import { RedisMachine } from '../../../actors/redis/redis-machine.js';
import { decodeReply } from '../../../actors/redis/reply.js';
import { encodePart, encodeTransaction, encodeUploaded } from '../../../actors/redis/request.js';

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

test('long values: any length of value and key comes in parts, and through a snapshot', (t) => {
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
    const result = new PipelineMachine(machine).apply(encodePipeline(requests), CONTEXT);
    t.same(decodeReply(repliesIn(result).at(-1) as Uint8Array), isTransaction ? ['OK'] : 'OK');
    const copy = new RedisMachine();
    copy.restore(Buffer.concat(Array.from(machine.snapshot(), (chunk) => Buffer.from(chunk))));
    t.equal(copy.databases.size, 1, 'the parts are gone');
    t.ok(value.equals(copy.keyspace.get(key)?.value ?? ID));
  });
  fc.assert(property, { numRuns: 12 });
  t.end();
});
