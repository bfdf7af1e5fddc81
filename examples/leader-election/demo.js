/** Starts three processes of candidate.js, kills their leader, and waits for its successor. */
import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

const dataDir = mkdtempSync(join(tmpdir(), 'election-'));
const events = new EventEmitter();

/** Resolves with the process when it has joined the cluster. */
async function startCandidate(number) {
  const child = spawn(process.execPath, [join(import.meta.dirname, 'candidate.js'), number], {
    env: { ...process.env, DATA_DIR: dataDir },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  process.on('exit', () => child.kill('SIGKILL'));
  child.on('exit', () => {
    if (!child.killed) process.exit(1);
  });
  const lines = createInterface({ input: child.stdout }).on('line', (line) => {
    console.log(line);
    if (line.includes(' leads ')) events.emit('elected', child);
  });
  await once(lines, 'line');
  return child;
}

async function kill(child) {
  if (child.kill('SIGKILL')) await once(child, 'exit');
}

const elected = once(events, 'elected');
const candidates = await Promise.all(['1', '2', '3'].map(startCandidate));
const [leader] = await elected;

console.log('kill -9 the leader');
await Promise.all([once(events, 'elected'), kill(leader)]);

await Promise.all(candidates.map(kill));
rmSync(dataDir, { recursive: true });
