/** Runs the production `Client` in the simulator, behind an endpoint of its own. */
import { Client } from '../../../actors/client/client.js';
import type { Call, ClientHost, ClientSettings } from '../../../actors/client/host.js';
import type { Envelope } from '../../../actors/ports.js';
import type { Endpoint, Simulation } from '../sim/simulation.js';

export type MakeClient = (settings: ClientSettings, host: ClientHost) => Client;

export const makeClient: MakeClient = (settings, host) => new Client(settings, host);

export interface SimClientOptions {
  readonly settings: ClientSettings;
  /** The fixed timeout of a call. */
  readonly requestMicros: number;
  /** Default: `makeClient`. Injected bugs and checkers wrap the client or its host. */
  readonly makeClient?: MakeClient;
  /** The delay before a flush; default 0. */
  readonly flushMicros?: () => number;
  /** Receives the messages that are not replies. */
  readonly onMessage?: (envelope: Envelope) => void;
}

export function connectClient(
  sim: Simulation,
  name: string,
  options: SimClientOptions,
): { readonly client: Client; readonly endpoint: Endpoint } {
  const { settings, requestMicros: timeoutMicros, flushMicros = () => 0 } = options;
  const calls = new Map<number, Call>();
  let count = 0;
  const take = (correlation: number): Call | undefined => {
    const call = calls.get(correlation);
    calls.delete(correlation);
    return call;
  };
  const endpoint = sim.endpoint(name, (input) => {
    if (input.type === 'noReply') take(input.correlation)?.noReply();
    if (input.type !== 'message') return;
    const { rpc, correlation, from, payload } = input.envelope;
    if (rpc === 'reply') take(correlation)?.answered(from, payload);
    else options.onMessage?.(input.envelope);
  });
  const client: Client = (options.makeClient ?? makeClient)(settings, {
    now: () => sim.now,
    send: (call) => {
      const { to, kind } = call;
      const [correlation, payload] = [++count, call.encode()];
      calls.set(correlation, call);
      endpoint.send({ to, kind, rpc: 'request', correlation, payload, timeoutMicros });
    },
    setTimer: simTimers(sim),
    wantFlush: () => sim.after(flushMicros(), () => client.flush()),
  });
  return { client, endpoint };
}

export function simTimers(sim: Simulation): ClientHost['setTimer'] {
  const timers = new Map<() => void, object>();
  return (delayMicros, fire) => {
    const timer = {};
    timers.set(fire, timer);
    sim.after(delayMicros, () => {
      if (timers.get(fire) === timer && timers.delete(fire)) fire();
    });
  };
}

/** Returns a host that passes on each call with the changes that `change` returns. */
export function interceptCalls(
  host: ClientHost,
  change: (call: Call) => Partial<Call>,
): ClientHost {
  return { ...host, send: (call) => host.send({ ...call, ...change(call) }) };
}
