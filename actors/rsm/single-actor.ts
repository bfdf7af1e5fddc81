/**
 * An unreplicated state machine that serves the same clients as a replica, as in lab 2. Its state
 * is in memory only and is lost when the actor ends. It takes the time from its own clock.
 */
import { type Asked, singleMachine } from '../../machines/rsm/single.js';
import { CLUSTER_VERSION } from '../cluster-version.js';
import { MalformedMessage } from '../codec/fields.js';
import { type ActorDefinition, defineActor } from '../define-actor.js';
import type { ActorPorts, Envelope, LoggerPort, RouterPort } from '../ports.js';
import type { Caller } from '../raft/clients.js';
import { Replicated } from './replicated.js';
import { Sessions } from './sessions.js';
import type { StateMachine } from './state-machine.js';
import { checkEntry, decodeQueries, encodeResults, stamp } from './wire.js';

export interface SinglePorts extends ActorPorts {
  readonly state: Replicated;
  /** Unix time in microseconds when the actor's clock was 0. */
  readonly epochMicros: number;
}

/** The ports of a single server, for its host. */
export function singlePorts(
  machine: StateMachine,
  options: { readonly sessionTtlMicros: number; readonly epochMicros: number },
): Pick<SinglePorts, 'state' | 'epochMicros'> {
  // There is no leader to propose these commands, and no older replica to wait for.
  for (const command of machine.upgradeCommands?.(CLUSTER_VERSION) ?? []) {
    machine.apply(command, { index: 0, timeMicros: 0 });
  }
  const state = new Replicated(machine, new Sessions(options.sessionTtlMicros));
  return { state, epochMicros: options.epochMicros };
}

/** Advances the state's time, and expires everything that is due. Returns the new time. */
export function expireUpTo(state: Replicated, nowMicros: number): number {
  const { machine } = state;
  const timeMicros = state.advanceTo(nowMicros);
  while ((machine.dueMicros?.(0) ?? Number.POSITIVE_INFINITY) <= timeMicros) {
    machine.advance?.({ index: state.lastApplied, timeMicros });
  }
  return timeMicros;
}

function read(envelope: Envelope, logger: LoggerPort): Asked | undefined {
  const { kind, from: client, correlation, payload } = envelope;
  const caller: Caller = { client, correlation };
  try {
    if (kind === 'rsmSubmit') {
      checkEntry(payload);
      return { caller, kind: 'commands', bytes: payload };
    }
    if (kind !== 'rsmRead') return undefined;
    decodeQueries(payload);
    return { caller, kind: 'queries', bytes: payload };
  } catch (error) {
    if (!(error instanceof MalformedMessage)) throw error;
    logger.log('warn', `dropped a '${kind}' from '${client}': ${error.message}`);
    return undefined;
  }
}

function reply(router: RouterPort, caller: unknown, payload: Uint8Array): void {
  const { client: to, correlation } = caller as Caller;
  router.send({ to, kind: 'rsmResult', rpc: 'reply', correlation, payload });
}

export const singleActor: ActorDefinition<typeof singleMachine, SinglePorts, unknown> = defineActor<
  typeof singleMachine,
  SinglePorts,
  unknown
>(singleMachine, {
  boot: () => undefined,
  receive: (inputs, { now }, { logger, epochMicros }) => {
    const requests: Asked[] = [];
    for (const input of inputs) {
      const asked = input.type === 'message' ? read(input.envelope, logger) : undefined;
      if (asked !== undefined) requests.push(asked);
    }
    if (requests.length === 0) return [];
    return [{ type: 'asked', timeMicros: epochMicros + now, requests }];
  },
  perform: {
    execute: ({ index, timeMicros, caller, bytes }, { state, router }) => {
      // A copy, because the network may deliver the message twice.
      const entry = bytes.slice();
      stamp(entry, 0, timeMicros);
      reply(router, caller, state.apply(index, entry, true) as Uint8Array);
    },
    read: ({ timeMicros, caller, bytes }, { state, router }) => {
      // With a single clock, a read can advance the state's time directly.
      const time = expireUpTo(state, timeMicros);
      const context = { index: 0, timeMicros: time, nowMicros: time };
      const results = decodeQueries(bytes).map((query) => state.machine.read(query, context));
      reply(router, caller, encodeResults(results));
    },
  },
});
