/** The sections of the player's panel that show a session. */
import type { AnyMachineSnapshot } from 'xstate';
import { activePaths, isInside } from '../../../../runtime/chart-model/paths.js';
import type { Step } from '../../play/run.js';
import type { Session } from '../../play/session.js';
import { valueText } from '../../play/value-text.js';
import { button, h } from '../dom.js';

/** An empty section is hidden. */
export function section(title: string, items: readonly HTMLElement[]): HTMLElement {
  const attributes = { role: 'group', 'aria-label': title, hidden: items.length === 0 };
  return h('div', attributes, h('h3', {}, title), h('ul', {}, ...items));
}

export function stateLine({ value, status, output }: AnyMachineSnapshot): string {
  const paths = activePaths(value);
  const leaves = paths.filter((path) => !paths.some((it) => isInside(it, path))).join(', ');
  if (status !== 'done') return leaves;
  return `Done in ${leaves}${output === undefined ? '' : `, with the output ${valueText(output)}`}`;
}

export function contextSection({ records }: Session, address: string): HTMLElement {
  const before = records.at(-2)?.contexts.get(address);
  const items = [...(records.at(-1)?.contexts.get(address) ?? [])].map(([key, text]) => {
    const old = before?.get(key);
    const isChanged = before !== undefined && old !== text;
    const value = h('code', {}, isChanged ? h('ins', {}, text) : text);
    return h(
      'li',
      { class: 'player-field' },
      h('b', {}, key),
      value,
      isChanged && h('del', {}, old),
    );
  });
  return section('Context', items);
}

export function guardSection({ run }: Session, take: (step: Step) => void): HTMLElement {
  const items = [...run.guards.results].map(([name, checked]) => {
    const onchange = (): void => take({ type: 'guard', name, value: !checked });
    const box = h('input', { type: 'checkbox', checked, onchange, 'data-key': `guard ${name}` });
    return h('li', {}, h('label', {}, box, name));
  });
  return section('Guards to choose', items);
}

/** Lists the newest step first. */
export function stepSection({ records }: Session, goTo: (position: number) => void): HTMLElement {
  const items = records.map(({ text, effects, warnings, isAssumed }, at) => {
    const attributes = { title: 'Return to this step', 'data-key': `step ${at}` };
    const link = button(at === 0 ? text : `${at}. ${text}`, () => goTo(at), attributes);
    const mark = isAssumed && h('mark', {}, 'assumed');
    const lines = [...warnings, ...effects].map((it) => h('code', {}, it));
    return h('li', { class: 'player-step' }, link, mark, ...lines);
  });
  return section('Steps and their effects', items.reverse());
}
