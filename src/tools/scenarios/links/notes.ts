/** The machine of all actors and members in the scenario `links`. It relays notes. */
import { createMachine, enqueueActions, fromPromise } from 'xstate';
import type { Address } from '../../../../actors/ports.js';
import { memberAddress } from '../../../services/system/messaging/addresses.js';
import { creatingPeer, peer } from '../../../services/system/messaging/peers.js';

export const FAMILY = 'box';
/** These members never finish, and the operator never removes them. */
export const LASTING_MEMBERS = [...'abc'].map((key) => memberAddress(FAMILY, key));
export const TRANSIENT_MEMBERS = [...'xyz'].map((key) => memberAddress(FAMILY, key));

export type NoteType =
  | 'count'
  /** Its step leaves the state as it is. */
  | 'pass'
  /** Its step throws while the code is broken. */
  | 'throw'
  /** These start a promise or a timer, whose step throws while the code is broken. */
  | 'work'
  | 'wait'
  | 'finish'
  /** Their steps are fatal. The host performs that effect (`drivers.ts`). */
  | 'endThread'
  | 'endProcess';

export interface Note {
  readonly type: NoteType;
  /** It is unique in a run. */
  readonly id: number;
  readonly to: Address;
  /** True for a note that is sent as with `member(family, key)`, and not with `peer`. */
  readonly mayCreate: boolean;
  /** The delay of the `sendTo`, or 0. */
  readonly delayMs: number;
  /** The receiver sends these notes. */
  readonly next: readonly Note[];
}

interface NoteContext {
  /** The number of handled notes, apart from those of the type `pass`. */
  readonly count: number;
}

/** An exception that the scenario has caused on purpose. */
export class InjectedError extends Error {}

export function isFatal({ type }: Note): boolean {
  return type === 'endThread' || type === 'endProcess';
}

export function noteMachine(isBroken: () => boolean) {
  const check = (): void => {
    if (isBroken()) throw new InjectedError('the code is broken');
  };
  const relay = enqueueActions<NoteContext, Note, undefined>(({ context, event, enqueue }) => {
    if (event.type === 'throw') check();
    if (event.type !== 'pass') enqueue.assign({ count: context.count + 1 });
    for (const note of event.next) {
      const target = note.mayCreate ? creatingPeer(note.to) : peer(note.to);
      enqueue.sendTo(target, note, note.delayMs > 0 ? { delay: note.delayMs } : {});
    }
  });
  return createMachine({
    id: 'notes',
    types: {} as { context: NoteContext; events: Note },
    context: { count: 0 },
    initial: 'idle',
    states: {
      idle: {},
      working: {
        invoke: {
          id: 'work',
          // The host settles the invoke, and never calls this function.
          src: fromPromise(check as never),
          onDone: { target: 'idle', actions: check },
        },
      },
      waiting: { after: { 20: { target: 'idle', actions: check } } },
      finished: { type: 'final' },
    },
    on: {
      work: { target: '.working', actions: relay },
      wait: { target: '.waiting', actions: relay },
      finish: { target: '.finished', actions: relay },
      '*': { actions: relay },
    },
  });
}
