/** Finds two processes of web.js, changes their configuration, and notices when one is killed. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startStore } from 'conclave';
import { Mirror } from './discovery.js';

// This process runs the server, so that the demo needs no `conclave serve --store`.
const [address] = (process.env.PEERS ?? '127.0.0.1:6371').split(',');
const peerPort = Number(address.split(':').at(-1));
const dataDir = mkdtempSync(join(tmpdir(), 'discovery-'));
const store = await startStore({ join: [address], peerPort, dataDir });
const clerk = store.clerk();
const web = await Mirror.open(clerk, 'services/web/');

function startWeb(id) {
  const child = spawn(process.execPath, [join(import.meta.dirname, 'web.js'), id], {
    env: { ...process.env, PEERS: address },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  process.on('exit', () => child.kill('SIGKILL'));
  child.on('exit', () => {
    if (!child.killed) process.exit(1);
  });
  return child;
}

async function callAll() {
  for (const [, url] of [...web.entries].sort()) {
    const response = await fetch(url, { headers: { connection: 'close' } });
    console.log(`  ${await response.text()}`);
  }
}

console.log('start two instances');
const instances = ['web-1', 'web-2'].map(startWeb);
await web.until((entries) => entries.size === 2);
await callAll();

console.log('change config/greeting');
const reconfigured = instances.map((child) => once(child.stdout, 'data'));
await clerk.put('config/greeting', 'Hola');
await Promise.all(reconfigured);
await callAll();

console.log('kill -9 web-1, and wait for its key to expire');
instances[0].kill('SIGKILL');
await web.until((entries) => !entries.has('web-1'));
await callAll();

instances[1].kill();
await store.close();
rmSync(dataDir, { recursive: true });
