/** Summarizes a step as data, from which `influence.ts` selects the rows of a story. */
import type { AnyMachineSnapshot } from 'xstate';
import type { Observation } from '../../../actors/actor.js';
import type { Effect } from '../../services/system/stepping/stepper.js';
import type { Timer } from '../../services/system/storage/records.js';
import type { Flow } from '../sim/story/diagram.js';
import { EPOCH_MS } from './clock.js';
import { changesOf, childChangesOf, eventText, fullText, statesOf } from './words.js';

/** The effects that a check or a stub can see. */
const OUTSIDE_EFFECTS: readonly Effect['type'][] = ['emit', 'invoke', 'stopInvoke', 'sendToInvoke'];
/** A simulated `Date.now()` in the first days of a run. */
const TIMESTAMP = new RegExp(`${EPOCH_MS / 1e9}\\d{9}`, 'g');

export function flowOf(step: Observation, { isLate }: { isLate: boolean }): Flow {
  const after = step.after as AnyMachineSnapshot;
  const before = (step.before ?? after) as AnyMachineSnapshot;
  const effects = step.effects as readonly Effect[];
  const sent = effects.flatMap((effect) => {
    const { to, event } = effect.type === 'setTimer' ? effect.timer : (effect as Partial<Timer>);
    return to === undefined || event === undefined ? [] : [{ to, event }];
  });
  const outside = effects.map(({ type }) => type).filter((it) => OUTSIDE_EFFECTS.includes(it));
  const ofChildren = childChangesOf(before, after, effects);
  const changes = [...changesOf(before.context, after.context), ...ofChildren];
  const untimed = (it: AnyMachineSnapshot): string =>
    fullText([it.value, it.context], 6).replace(TIMESTAMP, '');
  let change: Flow['change'] = step.before === undefined ? 'start' : 'none';
  if (outside.length + ofChildren.length > 0 || untimed(before) !== untimed(after)) change = 'data';
  else if (changes.length > 0) change = 'time';
  const received = eventText(step.event);
  const messages = sent.map(({ to, event }) => ({ to, event: eventText(event) }));
  const results = [statesOf(before), statesOf(after), isLate, outside];
  const shape = change === 'data' ? withoutNumbers(changes.join()) : change;
  return {
    signature: JSON.stringify([received, results, changes, messages]),
    kind: JSON.stringify([step.event.type, results, shape, sent.map(({ event }) => event.type)]),
    change,
    isLate,
    received,
    sent: messages,
  };
}

/** This also makes lists of numbers equal, whatever their lengths. */
export function withoutNumbers(text: string): string {
  return text.replace(/[\d.…, ]+/g, '');
}
