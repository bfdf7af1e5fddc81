/** The metrics of a system. They name actors, families and states, but never a member's key. */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { processClock } from '../../../runtime/host/clock.js';
import type { RejectionReason } from '../../../runtime/support/errors.js';
import type { MemberCounts } from '../../../runtime/trace/samples.js';
import { HISTOGRAM_LENGTH, observe } from '../../../store/telemetry/buckets.js';
import type { AddSample, Collector } from '../../../store/telemetry/metrics.js';
import { ACTOR_COUNTERS } from '../host.js';
import { backlogBytesOf, backlogLimitOf } from '../links/links.js';
import { memberOf } from '../messaging/addresses.js';
import type { Application, HostedSystem } from './application.js';
import type { References } from './references.js';

/** A count that takes longer is abandoned, and the metrics keep its previous result. */
const COUNT_TIMEOUT_MS = 2_000;
const NO_CALLS = { ok: 0, full: 0, absent: 0, ignored: 0, threw: 0, unanswered: 0, invalid: 0 };

interface CallStats {
  readonly outcomes: typeof NO_CALLS;
  readonly durations: Float64Array;
}

export type MeasuredSystem = Pick<HostedSystem, 'placements'> & {
  readonly application: Application;
};

/** Counts and times the calls that this process makes through these references. */
export function callMetrics(references: References): Collector {
  const byActor = new Map<string, CallStats>();
  const statsOf = (address: Address): CallStats =>
    getOrAdd(byActor, memberOf(address)?.family ?? address, () => {
      return { outcomes: { ...NO_CALLS }, durations: new Float64Array(HISTOGRAM_LENGTH) };
    });
  // `rate()` misses the first call of a series that does not start at 0.
  const { actors, families } = references.all();
  for (const name of Object.keys({ ...actors, ...families })) statsOf(name);
  references.observeCall = (name, reply) => {
    const startMicros = processClock.now();
    const end = (outcome: keyof typeof NO_CALLS): void => {
      const { outcomes, durations } = statsOf(name);
      outcomes[outcome]++;
      observe(durations, (processClock.now() - startMicros) / 1e6);
    };
    const fail = (error: { readonly reason?: RejectionReason }): never => {
      end(error.reason ?? 'invalid');
      throw error;
    };
    return reply.then((event) => {
      end('ok');
      return event;
    }, fail);
  };
  return {
    collect: (add) => {
      for (const [actor, { outcomes, durations }] of byActor) {
        for (const [outcome, count] of Object.entries(outcomes)) {
          add('system_calls_total', count, { actor, outcome });
        }
        add('system_call_duration_seconds', durations, { actor });
      }
    },
  };
}

/** The state of the actors. `hosted` returns undefined while another server runs them. */
export function actorMetrics(hosted: () => MeasuredSystem | undefined): Collector {
  const members = new WeakMap<object, MemberCounts>();
  return {
    refresh: () => {
      const families = Object.values(hosted()?.application.calls.families ?? {});
      const count = async (family: (typeof families)[number]): Promise<void> => {
        members.set(family, await family.count({ timeoutMs: COUNT_TIMEOUT_MS }));
      };
      return Promise.allSettled(families.map(count));
    },
    collect: (add) => {
      const system = hosted();
      if (system === undefined) return;
      collectHealth(add, system);
      collectBacklog(add, system);
      for (const [actor, family] of Object.entries(system.application.calls.families)) {
        const { total, failed, states = {} } = members.get(family) ?? {};
        add('system_members', total, { actor });
        add('system_failed_members', failed, { actor });
        for (const [state, count] of Object.entries(states)) {
          add('system_state_members', count, { actor, state });
        }
      }
    },
  };
}

function collectHealth(add: AddSample, { application }: MeasuredSystem): void {
  const { actors, families } = application.calls.health();
  for (const [actor, health] of Object.entries({ ...actors, ...families })) {
    add('system_actor_up', health.status === 'running', { actor });
    add('system_waiting_messages', health.waiting, { actor });
    add('system_dead_letters', health.deadLetters, { actor });
    add('system_retrying_promises', health.retryingPromises, { actor });
    add('system_waiting_promises', health.waitingPromises, { actor });
  }
}

/** It reads shared memory, so it also sees the timers of a thread that is blocked. */
function collectBacklog(add: AddSample, { placements }: MeasuredSystem): void {
  const nowMs = processClock.now() / 1000;
  const inputs = [...placements.values()].map(({ input }) => input);
  for (const [actor, own] of Map.groupBy(inputs, ({ name }) => name)) {
    const dueMs = Math.min(...own.map(({ counts }) => counts[ACTOR_COUNTERS.dueMs] || Infinity));
    add('system_overdue_seconds', Math.max(0, nowMs - dueMs) / 1000, { actor });
  }
  const memory = inputs[0]?.links;
  add('system_backlog_bytes', memory && backlogBytesOf(memory));
  add('system_backlog_limit_bytes', memory && backlogLimitOf(memory));
}
