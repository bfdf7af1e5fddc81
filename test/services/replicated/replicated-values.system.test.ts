import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { t as file, test } from 'tap';
import { startReplicated } from '../../../src/services/kv/index.js';
import { RaftCluster } from '../../../src/services/raft/index.js';

file.setTimeout(60_000);

const stateMachine = new URL('../../fixtures/notes.js', import.meta.url);
/** A data directory of version 0.1.0: a snapshot after 172 operations, and 32 more behind it. */
const RELEASED = new URL('../../../../test/fixtures/notes-0.1.0.json.gz', import.meta.url);

/** The operations of that directory. */
function noteOf(i: number): unknown {
  const list = [1, -2, 2.5, 2 ** 40, true];
  const text = 'é€😀';
  switch (i % 4) {
    case 0:
      return { i, text, none: null, missing: undefined, list, deep: { a: { b: [] } } };
    case 1:
      return { i, at: new Date(1_700_000_000_123 + i), big: 2n ** 62n + BigInt(i) };
    case 2:
      return { i, bytes: Uint8Array.of(0, 255, i) };
    default:
      return `note ${i}`;
  }
}

test('replicated: logs and snapshots of version 0.1.0 open, and then accept any value', async (t) => {
  const dataDir = t.testdir();
  const files = JSON.parse(gunzipSync(readFileSync(RELEASED)).toString()) as object;
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(dataDir, name)), { recursive: true });
    writeFileSync(join(dataDir, name), Buffer.from(content, 'base64'));
  }
  const options = { stateMachine, replicas: 1, dataDir };
  let notes = await startReplicated(options);
  t.teardown(() => notes.close());
  const expected = Array.from({ length: 12 }, (_, at) => noteOf(192 + at));
  t.ok(isDeepStrictEqual(await notes.read(null), expected));

  const samples = new Map([['ann', { all: Float64Array.of(1.5, -0), of: new Set([1n]) }]]);
  t.ok(isDeepStrictEqual(await notes.submit(samples), samples), 'as a result');
  t.ok(isDeepStrictEqual(await notes.read(samples), samples), 'as a question');
  t.equal(await notes.submit(undefined), null);
  const refused = {
    code: 'USAGE',
    message: /not serializable: a function cannot be encoded \(at 'run'\)/,
  };
  await t.rejects(notes.submit({ run: () => 1 }), refused);
  await t.rejects(notes.read({ run: () => 1 }), refused);
  await notes.close();
  notes = await startReplicated(options);
  const kept = [...expected.slice(2), samples, undefined];
  t.ok(isDeepStrictEqual(await notes.read(null), kept), 'from the disk');
});

test('raft: a command that is neither text nor bytes is refused, not truncated', async (t) => {
  const raft = await RaftCluster.start({ nodes: 1, memory: true });
  t.teardown(() => raft.close());
  for (const command of [Float64Array.of(1.5), new ArrayBuffer(2), { a: 1 }, 'half \ud83d']) {
    await t.rejects(raft.submit(command as string), { code: 'USAGE' });
  }
});
