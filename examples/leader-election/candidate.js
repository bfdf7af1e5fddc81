/**
 * One of three processes that elect a leader. Each process runs a replica of the store, so there is
 * no other service, and any two of them can hold an election. Run these in three terminals:
 *
 *     node candidate.js 1
 *     node candidate.js 2
 *     node candidate.js 3
 *
 * On three machines, list their addresses in PEERS, and add the option `certs`.
 */
import { once } from 'node:events';
import { join } from 'node:path';
import { startStore } from 'conclave';

const { PEERS = '127.0.0.1:6371,127.0.0.1:6372,127.0.0.1:6373', DATA_DIR = 'data' } = process.env;
const peers = PEERS.split(',');
const number = Number(process.argv[2]);
const address = peers[number - 1];
if (address === undefined) {
  console.error(`usage: node candidate.js NUMBER, from 1 to ${peers.length}`);
  process.exit(2);
}

const name = `candidate-${number}`;
const peerPort = Number(address.split(':').at(-1));
const store = await startStore({ join: peers, peerPort, dataDir: join(DATA_DIR, name) });
const election = store.clerk().election('scheduler');
console.log(`${name} is ready`);

for (;;) {
  // If the leader crashes, the next candidate takes over after `ttlMs`.
  const { token, signal } = await election.campaign({ value: name, ttlMs: 3000 });
  console.log(`${name} leads with token ${token}`);

  // Start the leader's work here, and stop it when `signal` aborts. A paused process can notice
  // that late, so send `token` with each write. The receiver must refuse a token that is lower
  // than the highest one that it has seen.
  if (!signal.aborted) await once(signal, 'abort');
  console.log(`${name} lost its leadership`);
}
