/** Starts the server of `conclave serve --system`. It never runs from the bundle of the CLI. */
import { existsSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { PEER_PORT } from '../../runtime/gateway/place.js';
import type { SystemEvent } from '../../runtime/host/system-options.js';
import { messageOf, usage } from '../../runtime/support/errors.js';
import { assertFree } from '../../runtime/support/listening.js';
import { ADMIN_HOST, openAdminPort } from '../../services/redis/admin/admin-port.js';
import { DEFAULT_PORT, type RedisServerOptions } from '../../services/redis/server/serve-redis.js';
import type { Operator } from '../../services/system/cluster/access/operator.js';
import { startSystem } from '../../services/system/index.js';
import type { LogEvent } from '../../store/telemetry/events.js';
import type { Telemetry } from '../../store/telemetry/telemetry.js';
import type { RunningServer } from './serve-server.js';

export async function serveSystem(
  file: string,
  given: RedisServerOptions,
  { isDataTemporary }: { readonly isDataTemporary: boolean },
): Promise<RunningServer> {
  const {
    port = DEFAULT_PORT,
    cluster: _redisCluster,
    host: _healthHost,
    memory: _,
    ...rest
  } = given;
  const { telemetry, ...options } = rest as typeof rest & { readonly telemetry: Telemetry };
  if (!existsSync(file)) throw usage(`there is no file '${file}'; check the path`);
  await assertFree(ADMIN_HOST, port);
  let operator!: Operator;
  const system = await startSystem({
    ...(options.join === undefined && { peerPort: PEER_PORT }),
    telemetry,
    ...(options as object),
    module: pathToFileURL(file),
    isDataTemporary,
    onActorEvent: (event) => {
      const logged = logEventOf(event);
      if (logged !== undefined) telemetry.record(logged);
    },
    onOperator: (it) => {
      operator = it;
    },
  });
  try {
    const admin = await openAdminPort(operator.administer, options.dataDir as string, port);
    const close = (): Promise<void> => system.close().finally(admin.close);
    const addresses = { system: operator.address, admin: admin.address };
    return { addresses, stopped: operator.stopped, close };
  } catch (error) {
    await system.close();
    throw error;
  }
}

function logEventOf(event: SystemEvent): LogEvent | undefined {
  const source = event.actor || 'system';
  if (event.type === 'log') {
    return { event: 'notice', level: event.level, source, message: event.message };
  }
  if (event.type !== 'exited' || event.death.cause !== 'failed') return undefined;
  const { death, restartInMs } = event;
  const next = restartInMs === undefined ? 'will not restart' : `restarts in ${restartInMs} ms`;
  const message = `failed and ${next}: ${messageOf(death.error)}`;
  return { event: 'thread_failed', level: 'error', source, message };
}
