import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { t as file, test } from 'tap';
import { flagsOfThreads, refusedFlags } from '../../../src/runtime/host/actor-thread-pool.js';
import type { Holdings } from '../../fixtures/leak-rounds.js';

file.setTimeout(0);

const ROUNDS = fileURLToPath(new URL('../../fixtures/leak-rounds.js', import.meta.url));
const BATCHES = 3;
const ROUNDS_IN_BATCH = 8;
const MIB = 1024 * 1024;

test('host: stopped actors and endpoints leak nothing in any thread', async (t) => {
  // Each round: spawn, kill, restart, stop, and ten endpoints that close with a request open.
  const program = ['--expose-gc', ROUNDS, String(BATCHES), String(ROUNDS_IN_BATCH)];
  // Where modules have hooks, as a test runner gives them, Node keeps a port for each thread.
  const args = ['-u', 'NODE_OPTIONS', process.execPath, ...program];
  const { stdout } = await promisify(execFile)('env', args);
  const held = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Holdings);
  t.equal(held.length, BATCHES);
  const [first, last] = [held[0] as Holdings, held.at(-1) as Holdings];
  t.comment(JSON.stringify([first, last]));
  for (const { lives } of held) t.equal(lives, 0, 'no object of an ended incarnation is retained');
  t.equal(last.ports, first.ports, 'ports');
  t.equal(last.peerPorts, first.peerPorts, 'ports of a surviving thread');
  t.equal(last.workers, first.workers, 'workers');
  t.ok(last.threads <= first.threads, 'threads');
  // Compiled code comes and goes: 0.1 MB was measured, and 16 rounds of a leak are a multiple.
  t.ok(last.heapBytes - first.heapBytes < MIB, 'heap');
  t.ok(last.peerHeapBytes - first.peerHeapBytes < MIB, 'heap of a surviving thread');
  t.ok(last.externalBytes - first.externalBytes < MIB / 4, 'memory outside the heap');
  // Memory outside V8: a leak would cost at least 5 MB for each of 32 incarnations.
  t.ok(last.residentBytes - first.residentBytes < 48 * MIB, 'memory of the process');
});

test("host: threads inherit the process's flags, except for loaders and unsupported flags", (t) => {
  const flags = ['--import=a.mjs', '--require', 'b.cjs', '-r', 'c.cjs', '--enable-source-maps'];
  const ofV8 = ['--max-old-space-size=99', '--interpreted-frames-native-stack', '--stack_size=900'];
  const refusal = new Error(`Initiated Worker with invalid execArgv flags: ${ofV8.join(', ')}`);
  const refused = refusedFlags([...flags, ...ofV8], refusal);
  t.same(refused, ofV8);
  t.same(flagsOfThreads([...flags, ...ofV8], new Set(refused)), ['--enable-source-maps']);
  t.equal(flagsOfThreads(['--title', 'shop', ...ofV8]), undefined, 'Node.js hands them on itself');
  t.end();
});
