/** Runs a real Redis on a free port until a test ends. */
import { spawn } from 'node:child_process';
import type { Test } from 'tap';
import { freePorts } from '../../store/bootstrap/fleet.js';
import { WireClient } from './wire-client.js';

export interface Connected {
  readonly port: number;
  readonly client: WireClient;
}

/** Resolves once Redis has loaded the data in the folder, if there is any. */
export async function redisIn(t: Test, folder: string, ...flags: string[]): Promise<Connected> {
  const [port = 0] = await freePorts(1);
  const words = ['--port', `${port}`, '--bind', '127.0.0.1', '--save', '', '--dir', folder];
  const redis = spawn('redis-server', [...words, ...flags], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  t.teardown(() => void redis.kill('SIGKILL'));
  await new Promise<void>((resolve, reject) => {
    let log = '';
    redis.stdout.on('data', (text) => {
      log += text;
      if (log.includes('Ready to accept')) resolve();
    });
    redis.once('close', () => reject(new Error(log)));
  });
  const client = new WireClient(port);
  t.teardown(() => client.close());
  return { port, client };
}
