/** The parts of `runtime/history/` that are particular to durable statecharts. */
import type { AnyEventObject } from 'xstate';
import type { StoredStep } from '../../../../actors/durable/protocol.js';
import {
  decodeStepBody,
  type HistoryStep,
  jsonReplacer,
} from '../../../runtime/history/history-step.js';
import { addressOf } from './address.js';
import { displayNameOf } from './constants.js';

/**
 * A step that this process has committed, for the option `onStep`.
 *
 * @example
 * const onStep = ({ id, event, to }: CommittedStep) => console.log(id, event, to);
 * const durable = await startDurable({ machines: { order }, onStep, memory: true });
 */
export interface CommittedStep extends Omit<HistoryStep, 'number'> {
  readonly machine: string;
  readonly id: string;
  /** The time of the commit's reply, by this process's clock. */
  readonly time: Date;
  /**
   * The event with all its data, whereas `event` has the form that a history stores. Do not modify
   * it. The field is not enumerable, so a logged step omits it.
   */
  readonly originalEvent: AnyEventObject;
}

export function decodeStep({ number, atMs, body }: StoredStep): HistoryStep {
  return { number, time: new Date(atMs), ...decodeStepBody(body) };
}

/** The text that stands for a constant or an actor, whose fields must stay hidden. */
export function placeholderOf(value: unknown): string | undefined {
  const name = displayNameOf(value);
  if (name !== undefined) return `[constant ${name}]`;
  return addressOf(value) && `[actor ${(value as { id: string }).id}]`;
}

export const readableJson = jsonReplacer(placeholderOf);
