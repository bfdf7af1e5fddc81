/** The health of a system, from the last report of its active server. */
import type { ActorHealth, SystemHealth } from '../../application/health.js';
import { reportedError } from '../../application/inspection.js';
import type { SystemDefinition } from '../../define.js';
import type { HealthReport } from './messages.js';

const NO_COUNTS = {
  waiting: 0,
  outgoing: 0,
  deadLetters: 0,
  dropped: 0,
  ignored: 0,
  retryingPromises: 0,
  waitingPromises: 0,
  exceptions: 0,
};

/** `report` is undefined while no server is known to be active. */
export function reportedHealth(
  definition: SystemDefinition,
  report: HealthReport | undefined,
  { isClosed }: { readonly isClosed: boolean },
): SystemHealth {
  const healthOf = (name: string): [string, ActorHealth] => {
    // The active version may lack an actor of this one.
    const status = report === undefined && !isClosed ? 'restarting' : 'stopped';
    const health = report?.[name] ?? { status, ...NO_COUNTS, lastError: undefined };
    return [name, { ...health, lastError: health.lastError && reportedError(health.lastError) }];
  };
  return {
    isRunning: report !== undefined && Object.values(report).every((it) => it.status === 'running'),
    actors: Object.fromEntries(Object.keys(definition.actors).map(healthOf)),
    families: Object.fromEntries(Object.keys(definition.families ?? {}).map(healthOf)),
  };
}
