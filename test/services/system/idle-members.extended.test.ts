/** Packed rows on real threads, and a single server near the end of its memory. */
import { once } from 'node:events';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { test } from 'tap';
import { TableMemory } from '../../../src/services/system/cluster/table/table-memory.js';
import { startSystem } from '../../../src/services/system/index.js';
import { encodeRow, NO_VALUE, rowIn } from '../../../src/services/system/storage/rows.js';
import { projectWith } from '../../tools/cli/user-project.js';

const SOURCES = new URL('../../../src/services/system/', import.meta.url);
/** Each value has one byte throughout. The other rows make the slots and the buffer move. */
const WRITER = `import { parentPort } from 'node:worker_threads';
import { TableMemory } from '${SOURCES}cluster/table/table-memory.js';
import { encodeRow } from '${SOURCES}storage/rows.js';
const memory = TableMemory.create(1, 2 ** 32);
const set = (key, value) => memory.write('f', [Buffer.concat(encodeRow('f', [key, value]))]);
for (let count = 0; count < 100_000; count++) {
  set('f#' + (count % 4), new Uint8Array(1 + ((count * 7919) % 3000)).fill(count));
  set('f#other' + (count % 30_011), new Uint8Array(count % 3 === 0 ? 0 : count % 200));
  if (count === 4) parentPort.postMessage(memory.arena.buffer);
}
memory.position = { epoch: 1, sequence: 0 };`;

test('packed rows: a reader on another thread sees only whole versions of a row', async (t) => {
  const worker = new Worker(join(projectWith(t, { 'writer.mjs': WRITER }), 'writer.mjs'));
  t.teardown(() => worker.terminate());
  const memory = TableMemory.open((await once(worker, 'message'))[0]);
  let reads = 0;
  while (memory.position.epoch < 1) {
    const [key] = encodeRow('f', [`f#${reads++ % 4}`, NO_VALUE]) as [Uint8Array];
    const record = memory.rowsOf('f')?.tables.member.get(key, key.length);
    const [, value] = rowIn('f', record as Uint8Array);
    if (value.length === 0 || value.some((it) => it !== value[0])) t.fail(`read ${reads} is torn`);
  }
  t.pass(`${reads} reads`);
});

const MODULE = `import { defineSystem } from 'conclave/system';
import { assign, createMachine, fromCallback } from 'xstate';
const machine = createMachine({
  context: { text: '' },
  initial: 'idle',
  on: { write: { actions: assign({ text: () => 'x'.repeat(50_000) }) }, hold: '.holding' },
  states: {
    idle: {},
    holding: {
      entry: assign({ text: () => 'x'.repeat(100_000) }),
      invoke: { src: fromCallback(() => {}) },
    },
  },
});
export default defineSystem({ families: { note: { machine, persist: true } } });`;

const LIMITS = {
  'its stored members reach maxMemory': ['write', { maxMemory: 2 * 2 ** 20 }],
  'members with invokes fill its heap': [
    'hold',
    { threads: 1, limits: { maxOldGenerationSizeMb: 256 } },
  ],
} as const;

for (const [claim, [type, options]] of Object.entries(LIMITS)) {
  test(`a single server rejects calls as full when ${claim}`, async (t) => {
    const folder = projectWith(t, { 'notes.mjs': MODULE });
    const paths = { module: join(folder, 'notes.mjs'), dataDir: join(folder, 'data') };
    await using system = await startSystem({ ...paths, ...options });
    const notes = system.families['note'] as NonNullable<(typeof system.families)[string]>;
    const accepted: string[] = [];
    let count = 0;
    const fill = async (): Promise<unknown> => {
      for (;;) {
        const key = `${count++}`;
        const error = await notes
          .get(key)
          .send({ type }, { timeoutMs: Infinity })
          .catch((it) => it);
        if (error instanceof Error) return error;
        accepted.push(key);
      }
    };
    const errors = await Promise.all(Array.from({ length: 16 }, fill));
    t.has(errors[0], { code: 'MEMORY_FULL', reason: 'full' });
    t.equal((await notes.count()).total, accepted.length);
    while (accepted.length > 0) {
      await Promise.all(accepted.splice(0, 1000).map((key) => notes.remove(key)));
    }
    await t.resolves(notes.get('again').send({ type }));
  });
}
