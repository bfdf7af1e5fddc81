/** Untyped machines for tables of cases, jobs that a test controls, and faults of one request. */
import { setImmediate } from 'node:timers/promises';
import * as xstate from 'xstate';
import { READ, shardOf, type View } from '../../../actors/durable/protocol.js';
import { idempotencyKeyOf, isShutdown, type Migrate } from '../../../src/entry/durable.js';
import type { HostPorts } from '../../../src/services/durable/ports.js';
import type { TestCluster, TestProcess } from './test-cluster.js';

// biome-ignore lint/suspicious/noExplicitAny: these machines are written as in JavaScript.
export type Untyped = any;
export const untyped: Record<keyof typeof xstate, Untyped> = xstate;

export const LEASE_MS = 5_000;
export const HEARTBEAT_MS = 1_000;
export const ROLLBACK_MS = 8 * LEASE_MS;
export const GO = { type: 'go' };
/** The options for a migration that changes only the version. */
export const KEEP = { migrate: { m: ((it) => it) as Migrate } };

/** An action that appends the event's output, error message or type to `context.notes`. */
export const note = untyped.assign({
  notes: ({ context, event }: Untyped) => {
    return [...(context.notes ?? []), event.output ?? event.error?.message ?? event.type];
  },
});

export async function notesOf(process: TestProcess, id = '1'): Promise<unknown[]> {
  return (await process.get(id).getSnapshot()).context.notes ?? [];
}

export function fail(): never {
  throw new Error('a bug');
}

/** Resolves with `ok`, or with the code of the call's error. */
export function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'ok',
    ({ code }) => code,
  );
}

export function errorCodes({ errors }: TestCluster): string[] {
  return errors.map(({ code }) => code);
}

/** Reads an instance without a host, which would take its overdue steps first. */
export function storedView({ store }: TestCluster, id = '1'): View {
  const key = `m/${id}`;
  return store.ask(shardOf(key, store.shards), READ, { host: '', key });
}

/** Starts a process, and waits until it has announced its deploy. */
export async function deploy(
  cluster: TestCluster,
  ...given: Parameters<TestCluster['start']>
): Promise<TestProcess> {
  const process = cluster.start(...given);
  await cluster.advance();
  return process;
}

/** Commits an event that no machine handles, so that the process's deploy keeps the instance. */
export async function touch(process: TestProcess, id = '1'): Promise<void> {
  await process.get(id).send({ type: 'touch' });
}

/** The process warnings that `run` emits. */
export async function warningsOf(run: () => unknown): Promise<string[]> {
  const messages: string[] = [];
  const listener = ({ message }: Error): void => void messages.push(message);
  await setImmediate();
  process.on('warning', listener);
  run();
  await setImmediate();
  process.off('warning', listener);
  return messages;
}

/** A promise and a callback that log their life cycle. The functions control the latest run. */
export class Jobs {
  readonly log: string[] = [];
  readonly runs: { readonly key: string; readonly input: unknown }[] = [];
  resolve: (output: unknown) => void = fail;
  reject: (error: unknown) => void = fail;
  sendBack: (event: xstate.AnyEventObject) => void = fail;

  readonly promise = xstate.fromPromise(({ self, input, signal }) => {
    this.log.push('run');
    this.runs.push({ key: idempotencyKeyOf(self), input });
    signal.addEventListener('abort', () =>
      this.log.push(isShutdown(signal) ? 'shutdown' : 'abort'),
    );
    return new Promise((resolve, reject) => Object.assign(this, { resolve, reject }));
  });

  readonly callback = xstate.fromCallback(({ self, input, receive, sendBack }) => {
    this.log.push('start');
    this.runs.push({ key: idempotencyKeyOf(self), input });
    this.sendBack = sendBack;
    receive(({ type }) => this.log.push(type));
    return () => void this.log.push('stop');
  });
}

/** Fails the selected requests with an unknown outcome, before or after the shard executes them. */
export function loseRequests(
  { backend: { host } }: TestProcess,
  lost: 'request' | 'reply',
  isSelected: (code: number) => boolean,
): void {
  const request: HostPorts['request'] = host.ports.request;
  host.ports.request = (shard, kind, bytes, done) => {
    const expire = (): void => done({ ok: false, error: 'expired', isUnknown: true });
    if (!isSelected(bytes[0] as number)) request(shard, kind, bytes, done);
    else if (lost === 'reply') request(shard, kind, bytes, expire);
    else queueMicrotask(expire);
  };
}
