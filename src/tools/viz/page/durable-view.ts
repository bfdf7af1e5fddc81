/**
 * The visualizer for durable statecharts: a machine's chart, a list of its instances, and one
 * instance with its context, timers and history. It replaces the panes of a run.
 */
import { plural } from '../../../runtime/support/counts.js';
import { messageOf } from '../../../runtime/support/errors.js';
import {
  countOf,
  FAILED_FILTER,
  type ListedInstance,
  RETRYING_PROMISE_FILTER,
  type ShownInstance,
  type StateCounts,
  SUSPENDED_FILTER,
  type SuspendedState,
} from '../live/durable-protocol.js';
import { button, byId, h, set, setText } from './dom.js';
import { DurableChart } from './durable-chart.js';
import { DurableConnection } from './durable-connection.js';
import { DurablePager } from './durable-pager.js';
import { DurableTimeline, timerText, timeTexts } from './durable-timeline.js';
import { installTheme } from './theme.js';

const POLL_MS = 500;
const NO_COUNTS: StateCounts = {
  total: 0,
  failed: 0,
  suspended: 0,
  retryingPromise: 0,
  states: {},
};
const LIST_TITLES = new Map([
  ['', 'Instances'],
  [FAILED_FILTER, 'Failed instances'],
  [SUSPENDED_FILTER, 'Suspended instances'],
  [RETRYING_PROMISE_FILTER, 'Instances that retry a promise'],
]);
/** The filters that have a button while they select any instance, and the buttons' labels. */
const PROBLEMS = [
  [FAILED_FILTER, 'failed'],
  [SUSPENDED_FILTER, 'suspended'],
  [RETRYING_PROMISE_FILTER, 'retrying a promise'],
] as const;
const UNITS = [
  ['d', 86_400],
  ['h', 3_600],
  ['min', 60],
  ['s', 1],
] as const;

/** Runs a task repeatedly, and never twice at the same time. */
class Poller {
  readonly #task: () => Promise<void>;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isRunning = false;
  #isWanted = false;

  constructor(task: () => Promise<void>) {
    this.#task = task;
  }

  /** Runs the task as soon as possible. */
  refresh(): void {
    clearTimeout(this.#timer);
    this.#isWanted = this.#isRunning;
    if (this.#isRunning) return;
    this.#isRunning = true;
    void (document.hidden ? Promise.resolve() : this.#task()).finally(() => {
      this.#isRunning = false;
      this.#timer = setTimeout(() => this.refresh(), this.#isWanted ? 0 : POLL_MS);
    });
  }
}

export class DurableView {
  readonly #connection: DurableConnection;
  readonly #chart = new DurableChart((path) => this.#filter(path === this.#state ? '' : path));
  readonly #timeline = new DurableTimeline(() => {
    this.#markChart();
  });
  readonly #alert = h('p', { class: 'durable-alert', role: 'alert' });
  readonly #chartTitle = h('h2');
  readonly #listTitle = h('h2');
  readonly #showAll = button('All states', () => this.#filter(''), { hidden: true });
  readonly #problems = PROBLEMS.map(([filter, label]) => {
    const element = button('', () => this.#filter(filter), { class: 'failed', hidden: true });
    return { filter, label, element };
  });
  readonly #list = h('div', { class: 'durable-list' });
  readonly #listNote = h('p', { class: 'empty' });
  readonly #pager = new DurablePager(() => {
    this.#list.scrollTop = 0;
    this.#refresh();
  });
  readonly #search = h('input', { 'aria-label': 'Instance id', placeholder: 'Instance id' });
  readonly #instanceNote = h('p', { class: 'empty' });
  readonly #summary = h('p', { class: 'durable-summary' });
  readonly #retries = h('p', { class: 'durable-retries failed' });
  readonly #timers = h('div', { class: 'durable-timers' });
  readonly #context = h('pre');
  readonly #details = h('div', { class: 'durable-details', tabindex: 0, hidden: true });
  readonly #pollers = [
    new Poller(() => this.#pollChart()),
    new Poller(() => this.#pollList()),
    new Poller(() => this.#pollInstance()),
    new Poller(() => this.#pollHistory()),
  ];
  #machine = '';
  /** The state that filters the list, and the id of the open instance. Each may be empty. */
  #state = '';
  #id = '';
  /** Increases with each selection, so that the replies about an earlier one are ignored. */
  #selection = 0;
  #drawn = '';
  #listed = '';
  #counts = NO_COUNTS;
  #suspended: readonly SuspendedState[] = [];
  #leaves: readonly string[] = [];

  /** `token` is the part of the URL after `#durable=`. */
  constructor(token: string) {
    this.#connection = new DurableConnection(token);
    document.title = 'Conclave: durable statecharts';
    byId('transport').remove();
    document.querySelector('.corner')?.replaceChildren(byId('theme'));
    installTheme(byId('theme'), () => {});
    set(byId('topics'), 'aria-label', 'Machines');
    const onsubmit = (event: Event): void => {
      event.preventDefault();
      this.#open(this.#search.value);
    };
    const form = h(
      'form',
      { class: 'pane-tools', onsubmit },
      this.#search,
      h('button', {}, 'Open'),
    );
    const tools = h(
      'div',
      { class: 'pane-tools' },
      ...this.#problems.map(({ element }) => element),
      this.#showAll,
    );
    const [timers, context] = [h('h3', {}, 'Pending timers'), h('h3', {}, 'Context')];
    this.#details.append(
      this.#summary,
      this.#retries,
      timers,
      this.#timers,
      context,
      this.#context,
    );
    const main = h(
      'main',
      {},
      h(
        'div',
        { class: 'durable-column' },
        pane(
          'Statechart',
          [this.#chartTitle, this.#chart.viewer.tools],
          this.#chart.viewer.element,
        ),
        this.#timeline.element,
      ),
      pane('Instances', [this.#listTitle, tools], this.#list, this.#listNote, this.#pager.element),
      pane('Instance', [h('h2', {}, 'Instance'), form], this.#instanceNote, this.#details),
    );
    document.body.classList.add('durable');
    document.querySelector('main')?.replaceWith(this.#alert, main);
    this.#refresh();
  }

  #refresh(): void {
    this.#selection++;
    for (const poller of this.#pollers) poller.refresh();
  }

  #choose(machine: string): void {
    this.#machine = machine;
    this.#state = '';
    this.#counts = NO_COUNTS;
    this.#pager.reset();
    this.#showList([]);
    for (const it of byId('topics').children) {
      set(it, 'aria-pressed', String(it.textContent === machine));
    }
    this.#open('');
  }

  #filter(state: string): void {
    this.#state = state;
    this.#pager.reset();
    this.#refresh();
  }

  #open(id: string): void {
    this.#id = id;
    this.#search.value = id;
    this.#timeline.show(undefined);
    this.#showInstance(undefined, id === '' ? 'Select an instance, or enter its id.' : 'Loading…');
    this.#refresh();
  }

  async #pollChart(): Promise<void> {
    try {
      if (this.#machine === '') {
        const names = await this.#connection.ask('machines', {});
        byId('topics').append(...names.map((name) => button(name, () => this.#choose(name))));
        this.#choose(names[0] as string);
      }
      const machine = this.#machine;
      const counts = await this.#connection.ask('count', { machine });
      if (machine !== this.#machine) return;
      this.#counts = counts;
      setText(this.#chartTitle, `${machine}: ${plural(counts.total, 'instance')}`);
      for (const { filter, label, element } of this.#problems) {
        const count = countOf(counts, filter);
        setText(element, `${count.toLocaleString('en-US')} ${label}`);
        element.hidden = count === 0;
      }
      const hasSuspended = counts.suspended > 0;
      this.#suspended = hasSuspended ? await this.#connection.ask('suspended', { machine }) : [];
      // The chart comes last, because a machine can be too large to draw.
      if (this.#drawn !== machine) {
        this.#drawn = '';
        this.#chart.viewer.showMessage('');
        this.#chart.draw(await this.#connection.ask('chart', { machine }));
        this.#drawn = machine;
      }
      setText(this.#alert, '');
      if (machine !== this.#machine) return;
      this.#markChart();
    } catch (error) {
      setText(this.#alert, messageOf(error));
    }
  }

  async #pollList(): Promise<void> {
    const [machine, state, selection] = [this.#machine, this.#state, this.#selection];
    if (machine === '') return;
    setText(this.#listTitle, LIST_TITLES.get(state) ?? `Instances in ${state}`);
    this.#showAll.hidden = state === '';
    try {
      const page = await this.#connection.ask('list', {
        machine,
        state,
        cursor: this.#pager.cursor,
      });
      if (selection !== this.#selection) return;
      this.#showList(page.instances);
      const suspended = this.#suspended.find(({ path }) => path === state)?.count ?? 0;
      this.#pager.show(page, countOf(this.#counts, state) + suspended);
      setText(this.#listNote, page.instances.length === 0 ? 'No instances.' : '');
    } catch (error) {
      setText(this.#listNote, messageOf(error));
    }
  }

  /** Rebuilds the rows only after a change, and keeps the keyboard focus on the same instance. */
  #showList(instances: readonly ListedInstance[]): void {
    const listed = JSON.stringify([instances, this.#id]);
    if (listed === this.#listed) return;
    this.#listed = listed;
    const focused = document.activeElement?.getAttribute('data-id');
    const rows = instances.map(({ id, leaves, status, error, retries, createdMs, updatedMs }) => {
      const attributes = { 'data-id': id, 'aria-pressed': String(id === this.#id) };
      const row = button('', () => this.#open(id), attributes);
      const problem = status === 'error' ? 'failed' : status;
      const state = ['failed', 'suspended'].includes(problem)
        ? h('span', { class: 'failed' }, `${problem}${whereText(leaves)}`)
        : h('span', {}, leaves.join(', '));
      row.append(h('b', {}, id), state);
      const note = error || retries[0];
      if (note) row.append(h('small', { title: note }, note));
      const times = timeTexts(createdMs, updatedMs).map((it) => h('time', {}, it));
      row.append(h('div', { class: 'durable-times' }, ...times));
      return row;
    });
    this.#list.replaceChildren(...rows);
    rows.find((row) => row.dataset['id'] === focused)?.focus({ preventScroll: true });
  }

  async #pollInstance(): Promise<void> {
    const [machine, id, selection] = [this.#machine, this.#id, this.#selection];
    if (id === '') return;
    try {
      const instance = await this.#connection.ask('instance', { machine, id });
      if (selection === this.#selection) this.#showInstance(instance, '');
    } catch (error) {
      if (selection === this.#selection) this.#showInstance(undefined, messageOf(error));
    }
  }

  /** The history is a separate query, because it is readable even if the instance fails to load. */
  async #pollHistory(): Promise<void> {
    const [machine, id, selection] = [this.#machine, this.#id, this.#selection];
    if (id === '') return;
    // The pane of the instance reports a missing instance or a lost connection.
    const history = await this.#connection.ask('history', { machine, id }).catch(() => undefined);
    if (selection === this.#selection) this.#timeline.show(history);
  }

  /** A selected step replaces the current state of the instance with the state after that step. */
  #markChart(): void {
    const step = this.#timeline.selected;
    this.#chart.show({
      counts: this.#counts,
      suspended: this.#suspended,
      chosen: this.#state,
      leaves: step?.to ?? this.#leaves,
      taken: step?.arrows ?? [],
    });
  }

  #showInstance(instance: ShownInstance | undefined, note: string): void {
    setText(this.#instanceNote, note);
    this.#details.hidden = instance === undefined;
    this.#leaves = instance?.leaves ?? [];
    this.#markChart();
    if (instance === undefined) return;
    const { id, leaves, status, error, retries, context, timers } = instance;
    const where = whereText(leaves);
    const summary = status === 'error' ? 'has failed' : `is ${status}`;
    setText(this.#summary, `${id} ${summary}${where}${error && `: ${error}`}`);
    this.#summary.classList.toggle('failed', error !== '');
    setText(this.#retries, retries.join('\n'));
    setText(this.#context, context);
    const rows = timers.map(({ event, remainingMs }) => {
      const name = timerText(event);
      return h('p', {}, h('code', {}, name), h('span', {}, remainingText(remainingMs)));
    });
    this.#timers.replaceChildren(...(rows.length > 0 ? rows : ['None.']));
  }
}

function whereText(leaves: readonly string[]): string {
  return leaves.length === 0 ? '' : ` in ${leaves.join(', ')}`;
}

function pane(label: string, head: readonly Node[], ...body: readonly Node[]): HTMLElement {
  const top = h('div', { class: 'pane-head' }, ...head);
  return h('section', { class: 'pane', 'aria-label': label }, top, ...body);
}

/** Formats a delay with its two largest units, such as `in 29 d 23 h`. */
function remainingText(ms: number): string {
  let seconds = Math.ceil(ms / 1000);
  const parts: string[] = [];
  for (const [unit, size] of UNITS) {
    if (seconds >= size || parts.length > 0) parts.push(`${Math.floor(seconds / size)} ${unit}`);
    seconds %= size;
  }
  return parts.length === 0 ? 'due now' : `in ${parts.slice(0, 2).join(' ')}`;
}
