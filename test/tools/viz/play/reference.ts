/** Predicts the player's display and buttons with XState's pure `transition` function. */
import {
  type AnyEventObject,
  type AnyMachineSnapshot,
  type AnyStateMachine,
  initialTransition,
  transition,
} from 'xstate';
import { courier } from './machines.js';

export interface Reference {
  readonly root: AnyMachineSnapshot;
  /** `transition` does not run children, so the shop's courier has its own snapshot. */
  readonly child?: AnyMachineSnapshot | undefined;
}

export interface Move {
  readonly label: string;
  readonly payload: object;
  readonly event: AnyEventObject;
  readonly isBlocked?: boolean;
  readonly isForChild?: boolean;
}

const DELAYS: Record<string, string> = { 1000: '1s', timeout: '3s', 5000: '5s', 86400000: '24h' };

export function started(machine: AnyStateMachine, input?: unknown): AnyMachineSnapshot {
  return initialTransition(machine, input)[0];
}

/** The payload of each move has the field `n`. */
export function movesOf({ root, child }: Reference, n: number): Move[] {
  if (root.status !== 'active') return [];
  const payload = { n };
  const types = new Set(root._nodes.flatMap((node) => Object.keys(node.config.on ?? {})));
  const events = [...types].map((label) => {
    const event = { type: label.replace('*', 'turn'), n };
    return { label, payload: event, event, isBlocked: !root.can(event) };
  });
  const delays = root._nodes
    .flatMap((node) => node.after)
    .map(({ delay, eventType: type }) => {
      return { label: `after ${DELAYS[String(delay)]}`, payload, event: { type } };
    });
  const promises = root._nodes.flatMap((node) => node.invoke).filter(({ id }) => id !== 'courier');
  const outcomes = promises.flatMap(({ id, src }) => {
    const name = src === 'charge' ? src : id;
    return [
      {
        label: `resolve ${name}`,
        payload,
        event: { type: `xstate.done.actor.${id}`, output: payload },
      },
      {
        label: `reject ${name}`,
        payload,
        event: { type: `xstate.error.actor.${id}`, error: payload },
      },
    ];
  });
  const ofChild = (child ? movesOf({ root: child }, n) : []).map((it) => {
    return { ...it, label: `${it.label} in courier`, isForChild: true };
  });
  return [...events, ...delays, ...outcomes, ...ofChild];
}

export function after(
  { root, child }: Reference,
  move: Pick<Move, 'event' | 'isForChild'>,
): Reference {
  const next = (it: AnyMachineSnapshot): AnyMachineSnapshot =>
    transition(it.machine, it, move.event)[0];
  if (child && move.isForChild) {
    const moved = next(child);
    const event = { type: 'xstate.done.actor.courier', output: moved.output };
    return moved.status === 'done' ? after({ root }, { event }) : { root, child: moved };
  }
  const moved = next(root);
  return { root: moved, child: moved.children['courier'] && (child ?? started(courier)) };
}
