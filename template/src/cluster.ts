// Runs main.ts as three servers on this machine, and restarts a server that was killed.
//
// For a rolling deploy, start each server yourself, and then restart one at a time from the folder
// of the new version. This is the first of the three servers:
//
//   JOIN=127.0.0.1:3004,127.0.0.1:3005,127.0.0.1:3006 PEER_PORT=3004 SERVER_NAME=shop-1 \
//     PORT=3001 DATA_DIR=cluster-data/1 node ../shop-v2/src/main.ts
import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { SystemHealth } from 'conclave/system';

const KILL = process.platform === 'win32' ? 'taskkill /f /pid' : 'kill -9';

// The servers take HTTP requests on ports 3001 to 3003, and reach each other on 3004 to 3006.
const base = Number(process.env['PORT'] ?? 3000);
const settings = [1, 2, 3].map((number) => ({
  SERVER_NAME: `shop-${number}`,
  PORT: String(base + number),
  PEER_PORT: String(base + 3 + number),
  DATA_DIR: `cluster-data/${number}`,
}));
const JOIN = settings.map(({ PEER_PORT }) => `127.0.0.1:${PEER_PORT}`).join();

const servers = new Map<string, ChildProcess>();
let activePid: number | undefined;
let isStopping = false;

function start(setting: (typeof settings)[number]): void {
  if (isStopping) return;
  const env = { ...process.env, ...setting, JOIN };
  const server = spawn(process.execPath, ['src/main.ts'], { env });
  for (const input of [server.stdout, server.stderr]) {
    createInterface({ input }).on('line', (line) => console.log(`${setting.SERVER_NAME}: ${line}`));
  }
  servers.set(setting.PORT, server);
  server.on('close', (code) => {
    if (isStopping) return;
    // An error at the first start, such as a port that is in use, would only recur.
    if (code === 1 && activePid === undefined) {
      console.error(`${setting.SERVER_NAME} has failed, and will not restart.`);
      process.exitCode = 1;
    } else {
      console.log(`${setting.SERVER_NAME} is down, and restarts in 5 s.`);
      setTimeout(start, 5000, setting).unref();
    }
  });
}

function stop(): void {
  isStopping = true;
  for (const server of servers.values()) server.kill();
}

async function reportIfActive(port: string, { pid }: ChildProcess): Promise<void> {
  const response = await fetch(`http://127.0.0.1:${port}/health`);
  const { cluster } = (await response.json()) as SystemHealth;
  if (!cluster || cluster.server !== cluster.active?.server || pid === activePid) return;
  activePid = pid;
  console.log(`${cluster.server} on port ${port} is active. To kill it: ${KILL} ${pid}`);
}

console.log('Starting three servers, with their data in cluster-data/. Ctrl-C stops them.');
settings.forEach(start);
setInterval(() => {
  if (isStopping) return;
  // A server that is starting or down does not answer.
  for (const [port, server] of servers) reportIfActive(port, server).catch(() => {});
}, 250).unref();
process.on('SIGINT', stop).on('SIGTERM', stop);
