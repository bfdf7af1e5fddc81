/**
 * The script of the HTML report. It draws the operations on one key and shows details for the
 * hovered or focused operation. It is browser JavaScript kept in a string, so that the report is a
 * single file.
 */
import { CHART_SCRIPT } from './chart-script.js';

const STATE_SCRIPT = `
const data = JSON.parse(document.getElementById('data').textContent);
const byId = (id) => document.getElementById(id);
const [CLIENT, CALL, END, WORDS, KIND, CORE] = [0, 1, 2, 3, 4, 5];
  let key, order, places, instants, lanes, rowOf, view, chosen = -1, hovered = -1, coreOnly = false;

/** Assigns operations to rows. A client gets extra rows if its operations overlap. */
function layOut() {
  const ends = key.clients.map(() => []);
  const nextCall = new Map();
  lanes = [];
  key.shownEnd = key.operations.map(() => 0);
  for (let op = key.operations.length - 1; op >= 0; op--) {
    const [client, call, end] = key.operations[op];
    // An open operation is drawn up to its client's next one.
    key.shownEnd[op] = end ?? Math.max(call, nextCall.get(client) ?? key.to);
    nextCall.set(client, call);
  }
  const laneOf = key.operations.map((operation, op) => {
    const own = ends[operation[CLIENT]];
    let lane = own.findIndex((end) => end <= operation[CALL]);
    if (lane < 0) lane = own.length;
    own[lane] = key.shownEnd[op];
    return lane;
  });
  const first = [];
  ends.forEach((own, client) => {
    first[client] = lanes.length;
    for (let lane = 0; lane < Math.max(1, own.length); lane++) lanes.push({ client, lane });
  });
  rowOf = key.operations.map((operation, op) => first[operation[CLIENT]] + laneOf[op]);
}

function chooseKey(index) {
  key = data.keys[index];
  const calls = key.operations.map((operation) => operation[CALL]);
  const ends = key.operations.map((operation) => operation[END] ?? operation[CALL]);
  key.from = calls.reduce((a, b) => Math.min(a, b), Infinity);
  key.to = ends.concat(calls).reduce((a, b) => Math.max(a, b), -Infinity);
  const room = Math.max(1, (key.to - key.from) * 0.02);
  key.from -= room;
  key.to += room;
  layOut();
  byId('order').replaceChildren(...key.orders.map(({ name, steps }, n) =>
    new Option(name + ' (' + steps.length + ')', n)));
  byId('order').disabled = key.orders.length < 2;
  byId('order-label').hidden = key.orders.length === 0;
  const hasCore = key.operations.some((operation) => operation[CORE] === 1);
  byId('core-label').hidden = !hasCore;
  byId('to-failing').hidden = key.failing === null;
  coreOnly = false;
  byId('core').checked = false;
  chooseOrder(0);
  chosen = key.failing ?? -1;
  hovered = -1;
  fit();
  if (key.failing !== null && key.operations.length > 120) goTo(key.failing);
  tell();
}

/** Selects an order, and places each step at the earliest time that the order allows. */
function chooseOrder(index) {
  order = key.orders[index];
  places = new Map();
  instants = [];
  let now = -Infinity;
  for (const [place, [op]] of (order?.steps ?? []).entries()) {
    now = Math.max(now, key.operations[op][CALL]);
    places.set(op, place);
    instants.push(now);
  }
}

function fit() {
  const shown = key.operations.flatMap((operation, op) =>
    !coreOnly || operation[CORE] === 1 ? [operation[CALL], key.shownEnd[op]] : []);
  const from = shown.reduce((a, b) => Math.min(a, b), Infinity);
  const to = shown.reduce((a, b) => Math.max(a, b), -Infinity);
  const room = Math.max(1, (to - from) * 0.03);
  look(from - room, to + room);
}

function look(from, to) {
  const width = Math.min(Math.max(to - from, 4), key.to - key.from);
  const start = Math.min(Math.max(from, key.from), key.to - width);
  view = { from: start, to: start + width };
  draw();
}

function zoom(factor, at = (view.from + view.to) / 2) {
  look(at - (at - view.from) * factor, at + (view.to - at) * factor);
}

function goTo(op) {
  const [, call, end] = key.operations[op];
  const length = Math.max(1, (end ?? key.shownEnd[op]) - call);
  const width = Math.max(12 * length, 4);
  look(call + length / 2 - width / 2, call + length / 2 + width / 2);
}

function choose(op, isFocused) {
  chosen = op;
  hovered = -1;
  const [, call] = key.operations[op];
  const end = key.shownEnd[op];
  if (call > view.to || end < view.from) {
    const width = view.to - view.from;
    look(call - width / 3, call + (2 * width) / 3);
  } else draw();
  if (isFocused) focusChosen();
  tell();
}

/** Formats nanoseconds in a unit that suits the length of the history. */
function time(nanos) {
  const [unit, size] = [['s', 1e9], ['ms', 1e6], ['µs', 1e3], ['ns', 1]]
    .find(([, size]) => key.to - key.from >= 4 * size) ?? ['ns', 1];
  return { unit, size, text: trim(nanos / size, size) + ' ' + unit };
}

/** Formats with nanosecond precision and no trailing zeros. */
function trim(value, size) {
  const digits = value.toFixed(Math.round(Math.log10(size)));
  return digits.includes('.') ? digits.replace(/[.]?0+$/, '') : digits;
}

const ordinal = (n) => n + (n % 100 > 10 && n % 100 < 14 ? 'th' : ['th', 'st', 'nd', 'rd'][n % 10]
  ?? 'th');

function row(list, name, value, className) {
  const term = document.createElement('dt');
  term.textContent = name;
  const detail = document.createElement('dd');
  detail.textContent = value;
  if (className) detail.className = className;
  list.append(term, detail);
}

const stateBefore = (place) => (place === 0 ? key.initial : order.steps[place - 1][1]);

/** Shows the details of the hovered or focused operation, and the order around it. */
function tell() {
  const op = hovered >= 0 ? hovered : chosen;
  const list = document.createElement('dl');
  const operation = key.operations[op];
  byId('details-title').textContent = operation ? operation[WORDS]
    : 'Point at an operation, or choose one with the arrow keys';
  if (operation) {
    const [client, call, end] = operation;
    row(list, 'client', key.clients[client]);
    row(list, 'called', time(call).text);
    const never = 'never: it may take effect at any later time, or not at all';
    row(list, 'returned', end === null ? never
      : time(end).text + ', after ' + time(end - call).text);
    tellPlace(list, op);
  }
  byId('details').replaceChildren(list);
  tellOrder(op);
}

function tellPlace(list, op) {
  const place = places.get(op);
  if (place !== undefined) {
    row(list, 'place', ordinal(place + 1) + ' of ' + order.steps.length + ' in ' + order.name);
    row(list, 'state before', stateBefore(place), 'words');
    row(list, 'state after', order.steps[place][1], 'words');
  } else if (order && op !== key.failing) {
    row(list, 'place', 'not in ' + order.name);
  }
  if (op !== key.failing) return;
  row(list, 'why', 'No order explains this result. All earlier returns are linearizable.');
  row(list, 'state then', (order.steps.at(-1)?.[1] ?? key.initial) + ', after ' + order.name,
    'words');
}

const LISTED = 120;

function tellOrder(op) {
  const list = byId('steps');
  byId('order-title').textContent = order ? order.name[0].toUpperCase() + order.name.slice(1)
    : 'No order: the key was not decided in time';
  if (!order) return list.replaceChildren();
  const around = places.get(op) ?? order.steps.length;
  const first = Math.max(0, Math.min(around - LISTED / 2, order.steps.length - LISTED));
  const items = order.steps.slice(first, first + LISTED).map(([step, state], n) => {
    const item = document.createElement('li');
    const operation = key.operations[step];
    const cells = [first + n + 1, key.clients[operation[CLIENT]], operation[WORDS], '⇒ ' + state];
    for (const [column, text] of cells.entries()) {
      const cell = document.createElement('span');
      cell.className = ['n', 'who', 'words', 'words'][column];
      cell.textContent = text;
      item.append(cell);
    }
    if (step === op) item.className = 'chosen';
    item.onclick = () => choose(step, false);
    return item;
  });
  if (key.failing !== null && first + LISTED >= order.steps.length) {
    const stop = document.createElement('li');
    stop.className = 'stop';
    const operation = key.operations[key.failing];
    stop.textContent = '✗ then ' + operation[WORDS] + ' of ' + key.clients[operation[CLIENT]] +
      ' cannot return';
    items.push(stop);
  }
  list.replaceChildren(...items);
  const mark = list.querySelector('.chosen') ?? (key.failing !== null && list.lastElementChild);
  if (mark) list.scrollTop = mark.offsetTop - list.offsetTop - list.clientHeight / 2;
}
`;

const CONTROL_SCRIPT = `
function neighbour(op, name) {
  const own = key.operations[op];
  const isShown = (operation) => !coreOnly || operation[CORE] === 1;
  const all = key.operations.map((operation, index) => ({ operation, index }))
    .filter(({ operation }) => isShown(operation));
  if (name === 'ArrowLeft' || name === 'ArrowRight') {
    const row = all.filter(({ operation }) => operation[CLIENT] === own[CLIENT]);
    const at = row.findIndex(({ index }) => index === op);
    return row[at + (name === 'ArrowLeft' ? -1 : 1)]?.index ?? op;
  }
  const step = name === 'ArrowUp' ? -1 : 1;
  for (let client = own[CLIENT] + step; key.clients[client] !== undefined; client += step) {
    const row = all.filter(({ operation }) => operation[CLIENT] === client);
    const near = ({ operation }) => Math.abs(operation[CALL] - own[CALL]);
    if (row.length > 0) return row.reduce((a, b) => (near(b) < near(a) ? b : a)).index;
  }
  return op;
}

/** Returns the previous or next operation in the selected order. */
function inOrder(op, step) {
  const place = places.get(op) ?? (step < 0 ? order?.steps.length : -1);
  return order?.steps[place + step]?.[0] ?? op;
}

document.addEventListener('keydown', (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.target instanceof HTMLSelectElement) return;
  const width = view.to - view.from;
  const start = chosen >= 0 ? chosen : 0;
  const actions = {
    '+': () => zoom(1 / 1.6), '=': () => zoom(1 / 1.6), '-': () => zoom(1.6), 0: fit,
    a: () => look(view.from - width / 4, view.to - width / 4),
    d: () => look(view.from + width / 4, view.to + width / 4),
    f: () => { if (key.failing !== null) { goTo(key.failing); choose(key.failing, true); } },
    ',': () => choose(inOrder(start, -1), true), '.': () => choose(inOrder(start, 1), true),
  };
  const isArrow = event.key.startsWith('Arrow') && event.target.closest?.('.op, .plot');
  const action = isArrow ? () => choose(chosen < 0 ? 0 : neighbour(chosen, event.key), true)
    : actions[event.key];
  if (!action) return;
  event.preventDefault();
  action();
});

function listenToPlot() {
  const plot = byId('plot');
  let drag;
  const timeAt = (event) => {
    const box = plot.getBoundingClientRect();
    const share = (event.clientX - box.left - LABELS()) / (box.width - LABELS());
    return view.from + share * (view.to - view.from);
  };
  const opOf = (event) => {
    const found = event.target.closest?.('.op');
    return found ? Number(found.dataset.op) : -1;
  };
  plot.addEventListener('wheel', (event) => {
    const perPixel = (view.to - view.from) / (plot.clientWidth - LABELS());
    const isSideways = event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY);
    if (!isSideways && !event.ctrlKey && !event.metaKey) return;
    event.preventDefault();
    const delta = isSideways ? event.deltaX || event.deltaY : event.deltaY;
    if (isSideways) look(view.from + delta * perPixel, view.to + delta * perPixel);
    else zoom(Math.exp(delta / 300), timeAt(event));
  }, { passive: false });
  plot.addEventListener('pointerdown', (event) => {
    drag = { x: event.clientX, view, moved: false };
  });
  plot.addEventListener('pointermove', (event) => {
    if (drag && event.buttons === 1) {
      const perPixel = (view.to - view.from) / (plot.clientWidth - LABELS());
      const moved = (event.clientX - drag.x) * perPixel;
      drag.moved ||= Math.abs(event.clientX - drag.x) > 4;
      plot.classList.toggle('dragged', drag.moved);
      if (drag.moved) look(drag.view.from - moved, drag.view.to - moved);
      return;
    }
    const op = opOf(event);
    if (op === hovered) return;
    hovered = op;
    draw();
    tell();
  });
  plot.addEventListener('pointerleave', () => {
    if (hovered < 0) return;
    hovered = -1;
    draw();
    tell();
  });
  window.addEventListener('pointerup', (event) => {
    plot.classList.remove('dragged');
    const isClick = drag && !drag.moved;
    drag = undefined;
    const op = isClick ? opOf(event) : -1;
    if (op >= 0) choose(op, true);
  });
  plot.addEventListener('dblclick', (event) => zoom(1 / 2, timeAt(event)));
  plot.addEventListener('focusin', (event) => {
    const op = opOf(event);
    if (op >= 0 && op !== chosen) choose(op, true);
  });
  const overview = byId('overview');
  const jump = (event) => {
    const box = overview.getBoundingClientRect();
    const share = (event.clientX - box.left - LABELS()) / (box.width - LABELS());
    const at = key.from + share * (key.to - key.from);
    const width = view.to - view.from;
    look(at - width / 2, at + width / 2);
  };
  overview.addEventListener('pointerdown', jump);
  overview.addEventListener('pointermove', (event) => { if (event.buttons === 1) jump(event); });
}

const MARKS = { violation: '✗ ', unknown: '? ', linearizable: '✓ ' };
byId('key').replaceChildren(...data.keys.map(({ name, outcome, operations }, n) =>
  new Option(MARKS[outcome] + name + ' (' + operations.length + ')', n)));
byId('key').disabled = data.keys.length < 2;
byId('key').onchange = (event) => chooseKey(Number(event.target.value));
byId('order').onchange = (event) => { chooseOrder(Number(event.target.value)); draw(); tell(); };
byId('core').onchange = (event) => { coreOnly = event.target.checked; fit(); };
byId('in').onclick = () => zoom(1 / 1.6);
byId('out').onclick = () => zoom(1.6);
byId('fit').onclick = fit;
byId('to-failing').onclick = () => { goTo(key.failing); choose(key.failing, true); };
window.addEventListener('resize', () => draw());
listenToPlot();
if (data.keys.length > 0) chooseKey(0);
`;

export const PAGE_SCRIPT = `'use strict';\n${STATE_SCRIPT}${CHART_SCRIPT}${CONTROL_SCRIPT}`;
