/** An application's calls on a whole system. `startSystem` and `testSystem` share this code. */
import type { Address } from '../../../../actors/ports.js';
import type { Endpoint } from '../../../runtime/host/endpoint.js';
import type { SystemEvent } from '../../../runtime/host/system-options.js';
import { ConclaveError, messageOf, usage } from '../../../runtime/support/errors.js';
import { checkOptions } from '../../../runtime/support/misspelt.js';
import type { ActorSystem } from '../../../runtime/system/actor-system.js';
import { APPLICATION, memberOf, partitionsOf, type SystemNames } from '../messaging/addresses.js';
import type { CloseOptions, RunningSystem, ThreadsOnly } from '../options.js';
import { SYSTEM_COUNTERS } from '../threads/thread-host.js';
import { HealthMonitor, type Traffic } from './health.js';
import type { Placement } from './placement.js';
import { References } from './references.js';

/** Without `drainMs`, `close` waits this long, and again if it has waited for a promise. */
export const DEFAULT_DRAIN = { ms: 2_000, timesMax: 5 };

/** Runs the named actors and the partitions, and routes their messages. */
export type SystemHost = Pick<ActorSystem, 'endpoint' | 'kill' | 'restart' | 'drain' | 'close'>;

/** A system whose actors may not have started yet. */
export interface HostedSystem {
  readonly system: SystemHost;
  readonly names: SystemNames;
  readonly placements: ReadonlyMap<Address, Placement>;
  readonly monitor: HealthMonitor;
  /** Only on threads; see `Backups`. */
  readonly backups?: { close(): Promise<void> };
  /** Only on a single server; see `SingleServerCallers`. */
  readonly remoteCallers?: { pause(): void; close(): Promise<void> };
  /** Whether the system has the address of this other server. */
  readonly isPeer?: (server: string) => boolean;
  /** See `SYSTEM_COUNTERS`. */
  readonly counters: Int32Array;
}

export interface Application {
  readonly endpoint: Endpoint;
  readonly references: References;
  readonly calls: Omit<RunningSystem, ThreadsOnly>;
  /** Call this when a named actor or a partition has restarted, and can receive messages. */
  onRestart(name: Address): void;
}

export function applicationOf(opened: HostedSystem): Application {
  const { system, names, placements, monitor } = opened;
  const endpoint = system.endpoint(APPLICATION);
  const references = new References(endpoint, names, placements, opened);
  const command = (method: 'kill' | 'restart'): RunningSystem['kill'] => {
    return async (name, options) => {
      if (method === 'restart' && references.closed !== undefined) throw references.closed;
      const { family = '' } = memberOf(String(name)) ?? {};
      if (names.families.has(family)) {
        const message = `cannot ${method} one member; pass the name of its family, '${family}'`;
        const retry = method === 'restart' ? ", or call the member's retry()" : '';
        throw new ConclaveError('NO_SUCH_ACTOR', message + retry);
      }
      const placed = names.families.has(name) ? partitionsOf(name) : [name];
      await Promise.all(placed.map((it) => system[method](it, options)));
      if (method === 'kill') monitor.restartsCancelled(placed);
    };
  };
  let closing: Promise<void> | undefined;
  const close = async (options?: CloseOptions): Promise<void> => {
    closing ??= stop(opened, references, checkedClose(options));
    await closing;
  };
  const calls: Application['calls'] = {
    ...references.all(),
    health: () => monitor.health(names.families, references.caller.repeats),
    kill: command('kill'),
    restart: command('restart'),
    close,
    [Symbol.asyncDispose]: () => close(),
  };
  const onRestart = (name: Address): void => {
    references.caller.repeat(name);
    reportRestart(placements, name);
  };
  return { endpoint, references, calls, onRestart };
}

export function healthMonitorOf(
  network: Traffic,
  placements: HostedSystem['placements'],
  { reliable }: SystemNames,
): HealthMonitor {
  const drivers = [...placements].map(([name, { input }]) => {
    return {
      name,
      counters: input.counts,
      links: input.links,
      isReliable: reliable.has(input.name),
    };
  });
  return new HealthMonitor(network, drivers);
}

/** The senders of a restarted actor or partition need not wait for their next probe. */
function reportRestart(placements: HostedSystem['placements'], name: Address): void {
  const { index = -1 } = placements.get(name)?.input.mailboxes ?? {};
  for (const { reader, input } of placements.values()) {
    if (input.links.outgoingTo[index]) reader.notifyOfRestart(name);
  }
}

/** If the supervisor has given up, the reader rejects all calls until the next restart. */
export function reportExit(
  { reader }: Placement,
  { actor, death, restartInMs }: Extract<SystemEvent, { type: 'exited' }>,
): void {
  const { error: cause } = death;
  const isFinal = death.cause === 'failed' && restartInMs === undefined;
  reader.exited({ error: cause, isFinal });
  const message = `the actor '${actor}' crashed, and will not restart: ${messageOf(cause)}`;
  if (isFinal) reader.end(new ConclaveError('ACTOR_FAILED', message, { cause }));
}

/** A program may pass `close` as a callback, which then gets other arguments. */
export function checkedClose(options: CloseOptions | undefined): CloseOptions {
  if (options?.constructor === Object) {
    checkOptions('close', options, { drainMs: 0, finishPromises: 0 });
  }
  const drainMs = options?.drainMs;
  const finishPromises = options?.finishPromises ?? true;
  if (typeof finishPromises !== 'boolean') throw usage('finishPromises must be true or false');
  if (drainMs === undefined || drainMs === null) return { finishPromises };
  if (typeof drainMs === 'number' && drainMs >= 0) return { drainMs, finishPromises };
  throw usage(`drainMs must be a number of milliseconds, not ${String(drainMs)}`);
}

async function stop(
  opened: HostedSystem,
  references: References,
  { drainMs, finishPromises }: CloseOptions,
): Promise<void> {
  const { system, placements, counters } = opened;
  const closed = new ConclaveError('CLOSED', 'the system is closed');
  references.closed = closed;
  Atomics.store(counters, SYSTEM_COUNTERS.finishesPromises, Number(finishPromises));
  Atomics.store(counters, SYSTEM_COUNTERS.closing, 1);
  const backupsEnded = opened.backups?.close();
  opened.remoteCallers?.pause();
  const waitsAgain = (waits: number): boolean => {
    const hasWaited = Atomics.exchange(counters, SYSTEM_COUNTERS.waitsForPromise, 0) === 1;
    return hasWaited && waits < DEFAULT_DRAIN.timesMax;
  };
  if (drainMs === undefined) await system.drain(DEFAULT_DRAIN.ms, waitsAgain);
  else if (drainMs > 0) await system.drain(drainMs);
  if (opened.remoteCallers !== undefined) await opened.remoteCallers.close();
  await system.close();
  opened.monitor.restartsCancelled(placements.keys());
  await backupsEnded;
  for (const { reader } of placements.values()) {
    await reader.drained;
    reader.end(closed);
  }
}
