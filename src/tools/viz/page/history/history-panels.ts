/** Fills the panels of the checker's report: an operation's details, and the order around it. */
import { byId, h } from '../dom.js';
import type { OperationBar } from './key-layout.js';
import type { KeyView } from './key-view.js';

const LISTED_STEPS_MAX = 120;
const NEVER_RETURNED = 'never: it may take effect at any later time, or not at all';

type Detail = readonly [name: string, value: string, className?: string];

export function showDetails(view: KeyView): void {
  const bar = view.current;
  byId('details-title').textContent =
    bar?.words ?? 'Point at an operation, or choose one with the arrow keys';
  const rows = (bar ? [...detailsOf(view, bar)] : []).flatMap(([name, value, className]) => [
    h('dt', {}, name),
    h('dd', { class: className }, value),
  ]);
  byId('details').replaceChildren(h('dl', {}, ...rows));
}

function* detailsOf(view: KeyView, bar: OperationBar): Generator<Detail> {
  const { steps, orderName } = view;
  const { call, end } = bar;
  const stateBefore = (place: number): string => steps[place - 1]?.state ?? view.key.initial;
  yield ['client', view.clientOf(bar)];
  yield ['called', view.formatTime(call)];
  if (end === null) yield ['returned', NEVER_RETURNED];
  else yield ['returned', `${view.formatTime(end)}, after ${view.formatTime(end - call)}`];
  const place = view.placeOf(bar);
  if (place !== undefined) {
    yield ['place', `${ordinal(place + 1)} of ${steps.length} in ${orderName}`];
    yield ['state before', stateBefore(place), 'words'];
    yield ['state after', stateBefore(place + 1), 'words'];
  }
  if (bar === view.failing) {
    yield ['why', 'No order explains this result. All earlier returns are linearizable.'];
    yield ['state then', `${stateBefore(steps.length)}, after ${orderName}`, 'words'];
  } else if (place === undefined && orderName !== undefined) yield ['place', `not in ${orderName}`];
}

function ordinal(n: number): string {
  const isTeen = n % 100 > 10 && n % 100 < 14;
  return n + (isTeen ? 'th' : (['th', 'st', 'nd', 'rd'][n % 10] ?? 'th'));
}

export function showOrder(view: KeyView, onChoose: (bar: OperationBar) => void): void {
  const { steps, failing, orderName = 'no order: the key was not decided in time' } = view;
  byId('order-title').textContent = orderName.charAt(0).toUpperCase() + orderName.slice(1);
  const middle = view.placeOf(view.current) ?? steps.length;
  const first = Math.max(
    0,
    Math.min(middle - LISTED_STEPS_MAX / 2, steps.length - LISTED_STEPS_MAX),
  );
  const items = steps
    .slice(first, first + LISTED_STEPS_MAX)
    .map(({ bar, state }, at) =>
      h(
        'li',
        { class: bar === view.current && 'chosen', onclick: () => onChoose(bar) },
        h('span', { class: 'n' }, String(first + at + 1)),
        h('span', { class: 'who' }, view.clientOf(bar)),
        h('span', { class: 'words' }, bar.words),
        h('span', { class: 'words' }, `⇒ ${state}`),
      ),
    );
  if (failing !== undefined && first + LISTED_STEPS_MAX >= steps.length) {
    const text = `✗ then ${failing.words} of ${view.clientOf(failing)} cannot return`;
    items.push(h('li', { class: 'stop' }, text));
  }
  const list = byId('steps');
  list.replaceChildren(...items);
  const marked = list.querySelector<HTMLElement>('.chosen') ?? (failing && items.at(-1));
  if (marked) list.scrollTop = marked.offsetTop - list.offsetTop - list.clientHeight / 2;
}
