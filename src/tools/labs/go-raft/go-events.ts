/** The events of `shims/main` and of the Persister, and the causes of a Go server's steps. */
import type { Envelope, Micros, Outgoing } from '../../../../actors/ports.js';
import type { Printed } from '../go/go-process.js';
import { RPC_DECODERS } from '../go/go-rpc.js';
import type { Command } from '../own/interface.js';
import type { Cause, StartResult } from '../own/own-server.js';

export interface GoDisk {
  state: Uint8Array;
  snapshot: Uint8Array;
}

/** `GetState` has no index. */
const answer = (id: number, term: number, isLeader: boolean, index = 0) => {
  return { type: 'answer', id, result: { index, term, isLeader } } as const;
};

export const DECODERS = {
  ...RPC_DECODERS,
  state: answer,
  started: answer,
  save: (state: Uint8Array, snapshot: Uint8Array) => ({ type: 'save', state, snapshot }) as const,
  apply: (index: number, command: Command) => ({ type: 'apply', index, command }) as const,
  install: (index: number, snapshot: Uint8Array) => ({ type: 'install', index, snapshot }) as const,
  paused: (site: string) => ({ type: 'paused', site }) as const,
  snapshotDue: (index: number, bytes: number) => ({ type: 'snapshotDue', index, bytes }) as const,
};

export type GoEvent = ReturnType<(typeof DECODERS)[keyof typeof DECODERS]> | Printed;

/**
 * Lets the last call to each peer overtake the others. Native Go runs the newest goroutine first,
 * so under `go test` one reply usually commits a whole burst of commands. In the order of sending,
 * each reply would commit one, and a leader that announces each commit would fail `Count`. Calls
 * are only delayed, so none moves before a `persist`.
 */
export function lastCallFirst(events: readonly GoEvent[]): GoEvent[] {
  const calls = events.filter((it) => it.type === 'call');
  const lastTo = new Map(calls.map((it) => [it.peer, it]));
  const overtaken = new Set<GoEvent>(calls.filter((it) => it !== lastTo.get(it.peer)));
  return [...events.filter((it) => !overtaken.has(it)), ...overtaken];
}

/** An event after the RPC layer has turned calls and replies into messages. */
export type GoEffect =
  | Exclude<GoEvent, { type: 'call' | 'reply' }>
  | { readonly type: 'send'; readonly message: Outgoing & { readonly payload: Uint8Array } };

/**
 * A call of the tester. It may return in a later step, because it may wait for a lock. One
 * goroutine calls `Start` for all the commands, and each gets its own answer.
 */
export type TesterCall = (
  | { readonly kind: 'getState' }
  | { readonly kind: 'start'; readonly commands: readonly Command[] }
) & { readonly answer: (result: StartResult) => void };

/** The end of a goroutine's pause. */
export interface Resume {
  readonly kind: 'resume';
  readonly id: number;
  /** Such as `before Lock at raft.go:12 in Start`. */
  readonly site: string;
  readonly pausedAt: Micros;
  /** True if the goroutine has only yielded to the paused ones. */
  readonly isYield?: boolean;
}

export type GoCause =
  | Resume
  | Extract<Cause, { kind: 'boot' }>
  | TesterCall
  | { readonly kind: 'message'; readonly envelope: Envelope }
  | { readonly kind: 'lost'; readonly rpc: string; readonly to: string }
  | { readonly kind: 'wake' }
  | { readonly kind: 'snapshot'; readonly index: number };
