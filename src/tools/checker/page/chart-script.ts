/** The drawing code of the HTML report's script. It creates elements only for what is in view. */

export const CHART_SCRIPT = `
const ROW = 26;
const AXIS = 26;
/** With more operations in view, bars have no labels and cannot be focused. */
const DETAILED_MAX = 1200;
const LABELS = () => (window.innerWidth < 700 ? 56 : 96);
const SVG = 'http://www.w3.org/2000/svg';

function make(name, attributes, ...children) {
  const element = document.createElementNS(SVG, name);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

function draw() {
  const width = byId('chart').clientWidth;
  const scale = (width - LABELS()) / (view.to - view.from);
  const x = (at) => LABELS() + (at - view.from) * scale;
  drawAxis(width, x);
  drawPlot(width, x);
  drawOverview(width);
}

/** Returns axis ticks at a step of 1, 2 or 5 times a power of ten. */
function ticks(count) {
  const rough = (view.to - view.from) / count;
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = Math.max(1, power * [1, 2, 5, 10].find((factor) => factor * power >= rough));
  const found = [];
  for (let at = Math.ceil(view.from / step) * step; at <= view.to; at += step) found.push(at);
  return found.filter((at) => at >= 0);
}

function drawAxis(width, x) {
  const parts = ticks(Math.max(2, Math.floor((width - LABELS()) / 110))).flatMap((at) => [
    make('path', { d: 'M' + x(at) + ' ' + (AXIS - 6) + 'v6' }),
    // Keep the last label inside the right edge.
    make('text', { x: Math.min(x(at), width - 4 * time(at).text.length), y: AXIS - 10,
      'text-anchor': 'middle' }, time(at).text),
  ]);
  const axis = byId('axis');
  axis.setAttribute('height', AXIS);
  axis.replaceChildren(...parts);
}

function drawPlot(width, x) {
  const plot = byId('plot');
  const height = lanes.length * ROW + 8;
  const hadFocus = plot.contains(document.activeElement);
  plot.setAttribute('height', height);
  const rows = lanes.map(({ client, lane }, index) => {
    const attributes = { x: 0, y: index * ROW + 4, width, height: ROW };
    return client % 2 === 0 ? make('rect', { class: 'row', ...attributes }) : make('g', {});
  });
  const names = lanes.map(({ client, lane }, index) =>
    make('text', { class: 'client', x: 10, y: index * ROW + 21 },
      lane > 0 ? '' : clipName(key.clients[client])));
  const shown = [];
  for (const [op, operation] of key.operations.entries()) {
    if (operation[CALL] > view.to || key.shownEnd[op] < view.from) continue;
    if (coreOnly && operation[CORE] === 0) continue;
    shown.push(op);
  }
  const clip = make('svg', { x: LABELS(), y: 0, width: Math.max(1, width - LABELS()), height });
  const inner = make('g', { transform: 'translate(' + -LABELS() + ' 0)' });
  clip.append(inner);
  const isDetailed = shown.length <= DETAILED_MAX;
  if (isDetailed) inner.append(...shown.map((op) => bar(op, x)), ...points(shown, x));
  else inner.append(...shapes(shown, x));
  if (key.failing !== null) inner.append(...failingInstant(height, x));
  plot.replaceChildren(...rows, ...names, clip);
  if (hadFocus) focusChosen();
}

const clipName = (name) => {
  const room = LABELS() < 90 ? 6 : 12;
  return name.length <= room ? name : name.slice(0, room - 1) + '…';
};

function edges(op, x) {
  const left = x(key.operations[op][CALL]);
  return [left, Math.max(left + 3, x(key.shownEnd[op]))];
}

function bar(op, x) {
  const operation = key.operations[op];
  const [client, call, end, words, kind, isInCore] = operation;
  const [left, right] = edges(op, x);
  const isFailing = op === key.failing;
  const isRest = isInCore === 0 && !places.has(op) && key.failing !== null;
  const isOutside = !coreOnly && byId('dim').checked && isRest;
  const classes = ['op', kind, end === null && 'open', isFailing && 'failing',
    isOutside && 'outside', op === (hovered >= 0 ? hovered : chosen) && 'chosen'];
  const isEntry = chosen < 0 ? op === 0 : op === chosen;
  const label = key.clients[client] + ': ' + words + ', ' + time(call).text + ' to ' +
    (end === null ? 'unknown' : time(end).text) + (isFailing ? ', no order explains it' : '');
  const group = make('g', { class: classes.filter(Boolean).join(' '), 'data-op': op,
    tabindex: isEntry ? 0 : -1, role: 'img', 'aria-label': label },
    make('rect', { x: left, y: rowOf[op] * ROW + 7, width: right - left, height: ROW - 6 }));
  const start = Math.max(left, LABELS()) + 6;
  const room = Math.floor((right - start - 3) / 7.2);
  const text = (isFailing ? '✗ ' : '') + words;
  if (room >= 3) {
    const fitting = text.length <= room ? text : text.slice(0, room - 1) + '…';
    group.append(make('text', { x: start, y: rowOf[op] * ROW + 21 }, fitting));
  }
  return group;
}

/** Draws many operations cheaply, as one path per kind. */
function shapes(shown, x) {
  const paths = { read: '', write: '', remove: '' };
  for (const op of shown) {
    const [left, right] = edges(op, x);
    paths[key.operations[op][KIND]] +=
      'M' + left.toFixed(1) + ' ' + (rowOf[op] * ROW + 7) + 'H' + right.toFixed(1) + 'v20H' +
      left.toFixed(1) + 'z';
  }
  return Object.entries(paths).map(([kind, d]) =>
    make('path', { d, style: 'fill:var(--' + kind + ');stroke:var(--' + kind + '-edge)' }));
}

/** Draws the linearization point of each visible operation in the selected order. */
function points(shown, x) {
  if (!order) return [];
  const at = shown.map((op) => places.get(op)).filter((place) => place !== undefined);
  if (at.length === 0) return [];
  const [first, last] = [Math.min(...at), Math.max(...at)];
  const now = places.get(hovered >= 0 ? hovered : chosen) ?? Infinity;
  const spot = (place) => {
    const op = order.steps[place][0];
    const [left, right] = edges(op, x);
    return [Math.min(Math.max(x(instants[place]), left + 2), right - 2), rowOf[op] * ROW + 17];
  };
  let path = '';
  const dots = [];
  const inView = new Set(at);
  for (let place = first; place <= last; place++) {
    const [px, py] = spot(place);
    path += (path === '' ? 'M' : 'L') + px.toFixed(1) + ' ' + py;
    if (!inView.has(place)) continue;
    const side = place <= now ? 'before' : 'after';
    dots.push(make('circle', { class: 'point ' + side, cx: px, cy: py + 7, r: 3.5 }));
  }
  return [make('path', { class: 'order', d: path, transform: 'translate(0 7)' }), ...dots];
}

/** Draws a line at the return of the failing operation. */
function failingInstant(height, x) {
  const at = key.operations[key.failing][END];
  if (at === null || at < view.from || at > view.to) return [];
  return [make('path', { class: 'instant', d: 'M' + x(at) + ' 0V' + height })];
}

function drawOverview(width) {
  const overview = byId('overview');
  const height = 34;
  overview.setAttribute('height', height);
  const span = key.to - key.from;
  const x = (at) => LABELS() + ((at - key.from) / span) * (width - LABELS());
  const buckets = new Array(Math.max(1, Math.floor((width - LABELS()) / 3))).fill(0);
  for (const [op, operation] of key.operations.entries()) {
    const place = (at) => Math.min(buckets.length - 1,
      Math.max(0, Math.floor(((at - key.from) / span) * buckets.length)));
    const end = operation[END] ?? operation[CALL];
    for (let bucket = place(operation[CALL]); bucket <= place(end); bucket++) buckets[bucket]++;
  }
  const highest = Math.max(1, ...buckets);
  let d = '';
  buckets.forEach((count, bucket) => {
    const tall = (count / highest) * (height - 8);
    if (count === 0) return;
    d += 'M' + (LABELS() + bucket * 3) + ' ' + height + 'v' + -tall + 'h2v' + tall + 'z';
  });
  const parts = [
    make('text', { class: 'client', x: 10, y: 21 }, 'all'),
    make('path', { class: 'density', d }),
    make('rect', { class: 'window', x: x(view.from), y: 1, height: height - 2,
      width: Math.max(2, x(view.to) - x(view.from)) }),
  ];
  if (key.failing !== null) {
    const at = x(key.operations[key.failing][END] ?? key.operations[key.failing][CALL]);
    parts.push(make('path', { class: 'mark', d: 'M' + at + ' 0V' + height }));
  }
  overview.replaceChildren(...parts);
}

function focusChosen() {
  byId('plot').querySelector('[data-op="' + (chosen < 0 ? 0 : chosen) + '"]')?.focus();
}
`;
