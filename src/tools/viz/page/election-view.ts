/**
 * The election time view, at the address `#elections`. It replaces the visualizer's panes with a
 * form, a plot and a table of curves. The curves remain while the user replays an election.
 */
import { formatCount } from '../../../runtime/support/counts.js';
import {
  CLUSTER,
  Curve,
  ELECTIONS,
  type Experiment,
  electionLink,
  isSameExperiment,
  millisText,
  NUMBER_FIELDS,
  type NumberField,
  namesOf,
  PRESETS,
  paperExperiment,
  problemOf,
  VARIANTS,
} from '../model/election-curve.js';
import { ELECTIONS_HASH } from '../model/shared-moment.js';
import { runFragment, WITH_TOKEN } from './address.js';
import type { App, View } from './app.js';
import { termColour } from './colours.js';
import { button, byId, checkbox, h, set, setText } from './dom.js';
import { ElectionPlot } from './election-plot.js';
import { ElectionWorkers } from './election-workers.js';

const ABOUT =
  `Each curve shows ${formatCount(ELECTIONS)} simulated elections: Conclave’s Raft code runs in ` +
  'virtual time, in your browser. The leader freezes, and the clock runs until every other node ' +
  'follows the new leader.';
const ABOUT_VARIANTS: Readonly<Record<Experiment['variant'], string>> = {
  plain: 'The paper’s algorithm, with random timeouts.',
  conclave: 'Adds pre-vote, check-quorum and staggered timeouts.',
  detector: 'Also probes a silent leader. A cluster does this by default.',
};
const ABOUT_PAPER =
  'Diamonds mark the published values. Ranges of 5 ms or less do not match them: small ' +
  'differences in latency and timers change those results.';
const SHARES = { median: 0.5, mean: undefined, p99: 0.99, max: 1 } as const;
/** The smallest sample that has a p99. */
const P99_ELECTIONS = 100;

export class ElectionView implements View {
  readonly #app: App;
  readonly #toggle = byId('election-time');
  readonly #section = byId('election-view');
  readonly #plot = new ElectionPlot();
  readonly #table = h('tbody');
  readonly #error = h('p', { class: 'wrong', role: 'alert' });
  #rows: CurveRow[] = [];
  #isDrawPending = false;
  readonly #workers = new ElectionWorkers({
    wanted: () => {
      const shown = this.#section.hidden ? [] : this.#shown();
      return shown.map(({ curve }) => curve).filter(({ remaining }) => remaining > 0);
    },
    onProgress: () => this.#drawSoon(),
    onError: (message) => setText(this.#error, `The simulation has stopped: ${message}`),
  });

  constructor(app: App) {
    this.#app = app;
    this.#toggle.addEventListener('click', () => {
      location.hash = this.#section.hidden ? ELECTIONS_HASH : runFragment();
    });
    window.addEventListener('hashchange', () => this.followAddress());
  }

  /** A live system or a trace would be lost by leaving its address. */
  reset(app: App): void {
    this.#toggle.hidden = app.simulated === undefined || WITH_TOKEN.test(location.hash);
  }

  /** Opens or closes the view, as the address says. */
  followAddress(): void {
    const isOpen = location.hash === ELECTIONS_HASH;
    this.#section.hidden = !isOpen;
    document.body.classList.toggle('in-elections', isOpen);
    setText(this.#toggle, isOpen ? 'Visualizer' : 'Elections');
    this.#app.changed();
    if (!isOpen) return;
    this.#app.play(false);
    if (!this.#section.hasChildNodes()) this.#build();
    this.#update();
  }

  #build(): void {
    const presets = Object.entries(PRESETS).map(([label, experiments]) => {
      return button(label, () => {
        for (const row of this.#rows) row.shown.checked = false;
        this.#show(experiments);
      });
    });
    const clear = () => {
      this.#rows = [];
      this.#table.replaceChildren();
      this.#update();
    };
    const form = formOf(this.#error, (experiment) => this.#show([experiment]));
    const paper = [
      h('h3', {}, 'Figure 16 of the Raft paper'),
      h('p', { class: 'presets' }, ...presets),
    ];
    const columns = ['elections', ...Object.keys(SHARES)];
    const head = [
      h('td', {}, button('Clear', clear), ' Times are in ms.'),
      ...columns.map((it) => h('th', {}, it)),
    ];
    const table = h('table', {}, h('thead', {}, h('tr', {}, ...head)), this.#table);
    this.#section.append(
      h('div', { class: 'about' }, h('h2', {}, 'Election time, simulated'), h('p', {}, ABOUT)),
      h('div', { class: 'pane controls' }, form, ...paper, h('small', {}, ABOUT_PAPER)),
      h('div', { class: 'pane results' }, this.#plot.element, table),
    );
    new ResizeObserver(() => this.#drawSoon()).observe(this.#plot.element);
    this.#show([paperExperiment(), CLUSTER]);
  }

  #shown(): CurveRow[] {
    return this.#rows.filter(({ shown }) => shown.checked);
  }

  /** Shows these experiments at the top of the table, and reuses their earlier results. */
  #show(experiments: readonly Experiment[]): void {
    const elements = experiments.map((experiment) => {
      let row = this.#rows.find(({ curve }) => isSameExperiment(curve.experiment, experiment));
      if (row === undefined) {
        row = new CurveRow(new Curve(experiment), () => this.#update());
        this.#rows.push(row);
      }
      row.shown.checked = true;
      return row.element;
    });
    setText(this.#error, '');
    this.#table.prepend(...elements);
    this.#update();
    this.#plot.element.scrollIntoView({ block: 'nearest' });
  }

  #update(): void {
    // A curve keeps its colour while it is shown. Any other takes the first colour that is free.
    for (const row of this.#rows) if (!row.shown.checked) row.colourIndex = 0;
    for (const row of this.#shown().filter((it) => it.colourIndex === 0)) {
      const taken = new Set(this.#rows.map((it) => it.colourIndex));
      while (taken.has(row.colourIndex)) row.colourIndex++;
    }
    this.#workers.schedule();
    this.#drawSoon();
  }

  #drawSoon(): void {
    if (this.#isDrawPending) return;
    this.#isDrawPending = true;
    requestAnimationFrame(() => {
      this.#isDrawPending = false;
      if (this.#section.hidden) return;
      for (const row of this.#rows) row.draw();
      this.#plot.draw(this.#shown());
    });
  }
}

/** A curve's row in the table. Its elements are reused, so that they keep the focus. */
class CurveRow {
  readonly curve: Curve;
  /** A hidden curve pauses. */
  readonly shown = checkbox(true);
  readonly element: HTMLElement;
  /** The argument of `termColour`. It is 0 for a hidden curve. */
  colourIndex = 0;
  readonly #count = h('span');
  readonly #warning = h('small', { class: 'wrong' });
  readonly #values = Object.values(SHARES).map((share) => ({ share, link: h('a', {}, '–') }));

  constructor(curve: Curve, onToggle: () => void) {
    this.curve = curve;
    this.shown.addEventListener('change', onToggle);
    const [title, details] = namesOf(curve.experiment);
    const name = h('span', {}, title, h('small', {}, details), this.#warning);
    const cells = (Object.keys(SHARES) as (keyof typeof SHARES)[]).map((column, at) => {
      const ms = curve.paper?.[column];
      const published = ms !== undefined && h('small', {}, `◇ ${millisText(ms)}`);
      return h('td', {}, this.#values[at]?.link, published);
    });
    const count = h('td', {}, this.#count, curve.paper && h('small', {}, '◇ paper'));
    const label = h('th', { scope: 'row' }, h('label', {}, this.shown, name));
    this.element = h('tr', {}, label, count, ...cells);
  }

  get colour(): string {
    return termColour(this.colourIndex);
  }

  draw(): void {
    const { curve } = this;
    const count = curve.elections.length;
    set(this.element, 'style', `accent-color: ${this.colour}`);
    set(this.element, 'aria-busy', String(this.shown.checked && curve.remaining > 0));
    setText(this.#count, formatCount(count));
    setText(this.#warning, curve.warning);
    for (const { share, link } of this.#values) {
      const election = curve.at(share ?? 1);
      if (election === undefined || (share === SHARES.p99 && count < P99_ELECTIONS)) continue;
      setText(link, millisText(share === undefined ? curve.meanMs : election.ms));
      if (share !== undefined) set(link, 'href', electionLink(curve.experiment, election));
    }
  }
}

function formOf(error: HTMLElement, run: (experiment: Experiment) => void): HTMLElement {
  const usual = paperExperiment();
  const field = (label: string, control: HTMLElement) => h('label', {}, label, control);
  const options = Object.entries(VARIANTS).map(([value, text]) => h('option', { value }, text));
  const help = h('small', {}, ABOUT_VARIANTS.plain);
  const variantOf = () => variant.value as Experiment['variant'];
  const onchange = () => setText(help, ABOUT_VARIANTS[variantOf()]);
  const variant: HTMLSelectElement = h('select', { onchange }, ...options);
  const numbers = (Object.keys(NUMBER_FIELDS) as NumberField[]).map((name) => {
    const { label, unit, min, max, isWhole } = NUMBER_FIELDS[name];
    const step = isWhole ? 1 : 'any';
    const input = h('input', { type: 'number', name, min, max, step, value: usual[name] });
    return { name, input, row: field(unit === '' ? label : `${label}, ${unit}`, input) };
  });
  const shortLogs = checkbox(usual.hasShortLogs);
  const useCluster = (): void => {
    variant.value = CLUSTER.variant;
    for (const { name, input } of numbers) input.valueAsNumber = CLUSTER[name];
    shortLogs.checked = CLUSTER.hasShortLogs;
    onchange();
  };
  const onsubmit = (event: Event): void => {
    event.preventDefault();
    const values = Object.fromEntries(numbers.map((it) => [it.name, it.input.valueAsNumber]));
    const experiment = {
      ...usual,
      ...values,
      variant: variantOf(),
      hasShortLogs: shortLogs.checked,
    };
    const problem = problemOf(experiment);
    for (const { name, input } of numbers) {
      set(input, 'aria-invalid', String(name === problem?.field));
      if (name === problem?.field) input.focus();
    }
    if (problem === undefined) run(experiment);
    else setText(error, problem.text);
  };
  return h(
    'form',
    { novalidate: true, onsubmit },
    h('div', { class: 'wide' }, field('Protocol', variant), help),
    ...numbers.map(({ row }) => row),
    h(
      'label',
      { class: 'wide check' },
      shortLogs,
      'Short logs: a minority cannot win, as in the paper',
    ),
    button('Fill in a cluster’s defaults', useCluster, { class: 'wide' }),
    error,
    h('button', { type: 'submit', class: 'primary wide' }, 'Add curve'),
  );
}
