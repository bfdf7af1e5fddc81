import * as fc from 'fast-check';
import { test } from 'tap';
import { MalformedMessage } from '../../../actors/codec/fields.js';
import {
  checkEntry,
  decodeAnswer,
  decodeQueries,
  encodeCommands,
  encodeOpenSession,
  encodeQueries,
  encodeRefused,
  encodeResults,
  encodeTime,
  readEntry,
  stamp,
} from '../../../actors/rsm/wire.js';

const bytes = fc.uint8Array({ maxLength: 40 });

/** Decodes an entry. */
function told(entry: Uint8Array) {
  const parts: unknown[] = [];
  readEntry(entry, {
    begin: (timeMicros) => parts.push(timeMicros),
    open: () => parts.push('open'),
    batch: (session, first) => parts.push([session, first]) > 0,
    command: (sequence, command) => parts.push([sequence, [...command]]),
  });
  return parts;
}

test("rsm: a command batch survives a round trip, with the leader's timestamp", async (t) => {
  const numbers = fc.integer({ min: 0, max: 2 ** 31 });
  await fc.assert(
    fc.property(
      numbers,
      numbers,
      fc.array(fc.tuple(fc.nat(1000), bytes)),
      (session, first, all) => {
        const commands = all.map(([offset, command]) => [first + offset, command] as const);
        const entry = encodeCommands({ session: session + 1, first, commands });
        stamp(entry, 0, 1_700_000_000_123_456);
        const list = commands.map(([sequence, command]) => [sequence, [...command]]);
        t.same(told(entry), [1_700_000_000_123_456, [session + 1, first], ...list]);
      },
    ),
    { numRuns: 50 },
  );
  t.same(told(encodeOpenSession()), [0, 'open']);
  t.same(told(encodeTime()), [0]);
});

test('rsm: answers and queries are read as they were written', async (t) => {
  const results = fc.array(fc.option(bytes, { nil: undefined }));
  await fc.assert(
    fc.property(results, (list) => {
      const answer = decodeAnswer(encodeResults(list));
      t.equal(answer.status, 'done');
      const read = answer.status === 'done' ? answer.results : [];
      t.same(
        read.map((it) => it && [...it]),
        list.map((it) => it && [...it]),
      );
    }),
    { numRuns: 50 },
  );
  t.same(decodeAnswer(encodeRefused('notLeader', 'n2')), { status: 'notLeader', leader: 'n2' });
  t.same(decodeAnswer(encodeRefused('lost', null)), { status: 'lost', leader: null });
  const queries = [Uint8Array.of(1, 2), Uint8Array.of()];
  t.same(
    decodeQueries(encodeQueries(queries)).map((it) => [...it]),
    [[1, 2], []],
  );
});

test('rsm: any bytes are either decoded or reported as malformed', async (t) => {
  const commands = [[1, Uint8Array.of(1, 2, 3)]] as const;
  const right = encodeCommands({ session: 1, first: 1, commands });
  const cut = fc.nat(right.length).map((length) => right.slice(0, length));
  await fc.assert(
    fc.property(fc.oneof(fc.uint8Array({ maxLength: 60 }), cut), (any) => {
      for (const read of [checkEntry, decodeAnswer, decodeQueries]) {
        try {
          read(any);
        } catch (error) {
          if (!(error instanceof MalformedMessage)) throw error;
        }
      }
    }),
    { numRuns: 500 },
  );
  for (let length = 1; length < right.length; length++) {
    // A cut between two commands leaves a whole batch of fewer.
    if (length === 25) continue;
    t.throws(() => checkEntry(right.slice(0, length)), MalformedMessage, `cut at ${length}`);
  }
});

test('rsm: a sequence number that is too large for a snapshot is rejected', (t) => {
  const first = Number.MAX_SAFE_INTEGER;
  const batch = (offset: number) =>
    encodeCommands({ session: 7, first, commands: [[first + offset, new Uint8Array(1)]] });
  t.doesNotThrow(() => checkEntry(batch(0)));
  t.throws(() => checkEntry(batch(3)), MalformedMessage);
  t.end();
});
