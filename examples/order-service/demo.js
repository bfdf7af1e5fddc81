/**
 * Kills the order service of server.js during a payment, and starts it again. The new process runs
 * the payment again when the old process's lease has expired, which takes up to 5 s (`leaseMs`).
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

const dataDir = mkdtempSync(join(tmpdir(), 'orders-'));

async function startServer() {
  const child = spawn(process.execPath, [join(import.meta.dirname, 'server.js')], {
    env: { ...process.env, PORT: '0', DATA_DIR: dataDir },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  process.on('exit', () => child.kill('SIGKILL'));
  const [line] = await once(createInterface({ input: child.stdout }), 'line');
  const origin = line.replace('orders: ', '');
  return {
    async call(method, path, headers) {
      const response = await fetch(origin + path, { method, headers });
      console.log(method, path, response.status, await response.text());
    },
    async kill() {
      child.kill('SIGKILL');
      await once(child, 'exit');
    },
  };
}

let server = await startServer();
await server.call('PUT', '/orders/42?cents=1999');
await server.call('PUT', '/orders/43?cents=free');
await server.call('POST', '/orders/42/pay', { 'idempotency-key': 'first-payment' });
await server.kill();
console.log('kill -9, and restart');

server = await startServer();
await server.call('GET', '/orders/42?until=paid');
await server.call('POST', '/orders/42/ship');
await server.call('POST', '/orders/43/pay');
await server.call('GET', '/orders');
await server.kill();
rmSync(dataDir, { recursive: true });
