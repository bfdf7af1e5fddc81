/** Shows the search for bugs in the edited code, and offers the shortest failure. */

import { plural } from '../../../runtime/support/counts.js';
import { LAB_CHECK, TOOL_LIMIT } from '../../labs/lab-world.js';
import { paperRuleOf } from '../../labs/paper-rules.js';
import { type FoundFailure, quickSearch, type SearchProgress } from '../../labs/quick-search.js';
import { BUILT_IN_RAFT } from '../../labs/raft/sim-bed.js';
import { type UserCode, userRaft } from '../../labs/user-raft.js';
import type { Setup } from '../model/player.js';
import { toHash } from '../model/run-hash.js';
import { sentence } from '../model/words.js';
import type { App } from './app.js';
import { button, byId, dialogButtons, h, set, setText } from './dom.js';
import { showMoment } from './moment.js';
import { startWorker } from './page-worker.js';

export interface SearchReport {
  readonly state: 'searching' | 'done' | 'stopped';
  readonly text: string;
  readonly failure?: OfferedFailure;
}

interface OfferedFailure {
  readonly verdict: string;
  readonly reason: string;
  /** The story. */
  readonly lines: readonly string[];
  /** The story for a phone; see `Story`. */
  readonly sentences: readonly string[];
  readonly setup: Setup;
  /** The address of a recording, if the browser cannot repeat the failure. */
  readonly recording?: string;
  /** Replaces the usual text of the button that shows the failure. */
  readonly label?: string;
}

const REPORT_MS = 250;

/** The entry point of the worker. Without code, it searches the built-in Raft. */
export function serveSearch(): void {
  self.onmessage = ({ data: { code } }: MessageEvent<{ code: UserCode | undefined }>) => {
    let reportedMs = 0;
    const raft = code === undefined ? BUILT_IN_RAFT : userRaft(code);
    for (const progress of quickSearch(raft)) {
      if (!progress.isDone && performance.now() - reportedMs < REPORT_MS) continue;
      reportedMs = performance.now();
      self.postMessage(progress);
    }
  };
}

export class SearchBar {
  readonly #passed = h('span', { class: 'passed' }, 'Searching for bugs …');
  readonly #found = h('span', { class: 'found', role: 'status' });
  /** The result has one line, so that it takes no space from the charts. This shows all of it. */
  readonly #more = button('more', () => this.#toggleResult(), {
    'aria-expanded': 'false',
    hidden: true,
  });
  readonly #show: HTMLElement;
  readonly #offers: HTMLElement;
  readonly #element: HTMLElement;
  #failure: OfferedFailure | undefined;

  constructor(app: App) {
    const show = () => this.#failure && openFailure(app, this.#failure);
    this.#show = button('Show the failure', show, { class: 'primary' });
    this.#offers = h(
      'span',
      { class: 'offers', hidden: true },
      this.#show,
      button('Read its story', () => this.#failure && showStory(this.#failure)),
    );
    const attributes = {
      id: 'search',
      class: 'search-bar',
      'aria-label': 'Search for bugs',
      'data-state': 'searching',
    };
    this.#element = h('section', attributes, this.#passed, this.#more, this.#found, this.#offers);
    byId('panes').before(this.#element);
    new ResizeObserver(() => this.#offerMore()).observe(this.#passed);
  }

  draw({ state, text, failure }: SearchReport): void {
    set(this.#element, 'data-state', state);
    setText(this.#passed, text);
    this.#offerMore();
    this.#failure = failure ?? this.#failure;
    if (failure === undefined) return;
    this.#offers.hidden = false;
    setText(this.#found, `${failure.verdict} ${failure.reason}`);
    set(this.#found, 'title', failure.reason);
    if (failure.label !== undefined) setText(this.#show, failure.label);
  }

  #offerMore(): void {
    const { scrollHeight, clientHeight } = this.#passed;
    this.#more.hidden = scrollHeight <= clientHeight && this.#more.ariaExpanded === 'false';
  }

  #toggleResult(): void {
    const isExpanded = this.#passed.classList.toggle('expanded');
    this.#more.ariaExpanded = String(isExpanded);
    setText(this.#more, isExpanded ? 'less' : 'more');
  }
}

/** Searches a Raft in a web worker. Without code, it searches the built-in Raft. */
export function searchRaft(bar: SearchBar, code: UserCode | undefined): void {
  const worker = startWorker('search');
  worker.onmessage = ({ data }: MessageEvent<SearchProgress>) => {
    bar.draw(raftReport(data, code));
    if (data.isDone) worker.terminate();
  };
  worker.onerror = (event) => {
    event.preventDefault();
    worker.terminate();
    const problem = event.message ?? 'the browser did not start a web worker';
    bar.draw({ state: 'stopped', text: `The search has stopped: ${problem}` });
  };
  worker.postMessage({ code });
}

function raftReport(
  { passed, failure, isDone }: SearchProgress,
  code: UserCode | undefined,
): SearchReport {
  const labs = Object.keys(passed).join(', ');
  const runs = Object.values(passed).reduce((sum, it) => sum + it, 0);
  const count = `no violation in ${plural(runs, 'run')}`;
  const state = isDone ? 'done' : 'searching';
  const text = runs === 0 ? '' : `Lab ${labs}: ${count}${isDone ? '.' : ' so far …'}`;
  if (failure === undefined) return { state, text };
  const { invariant, detail } = failure.violation;
  const { headline, lines, sentences, run, scenario } = failure;
  const full = invariant === LAB_CHECK ? detail : `${headline}: ${detail}`;
  // The built-in Raft's picture has other servers than the detail, so a rule's name replaces it.
  const isNamed = code === undefined && paperRuleOf(invariant) !== undefined;
  const reason = sentence(`in a separate test run: ${isNamed ? headline : full}`);
  const setup = { ...run, scenario, isCalm: true };
  return { state, text, failure: { verdict: verdictOf(failure), reason, lines, sentences, setup } };
}

function verdictOf({ lab, test, violation, isStricter }: FoundFailure): string {
  if (violation.invariant === TOOL_LIMIT) return `The search has stopped in ${lab}.`;
  if (isStricter) return `A check that is stricter than the course fails in ${lab}/${test}.`;
  return test === undefined
    ? `The stricter search fails in ${lab}.`
    : `The course’s test ${lab}/${test} fails.`;
}

function openFailure(app: App, { setup, recording }: OfferedFailure): void {
  if (recording !== undefined) {
    window.open(recording);
    return;
  }
  const hash = `${toHash({ setup, driven: undefined })}&show=violation`;
  // The address also closes the election time view. An unchanged address causes no event.
  if (location.hash !== `#${hash}`) location.hash = hash;
  else {
    app.open(setup);
    showMoment(app, hash);
  }
}

function showStory(failure: OfferedFailure): void {
  const dialog: HTMLDialogElement = h(
    'dialog',
    {
      class: 'failure-story',
      'aria-label': 'The story of the failure',
      onclose: () => dialog.remove(),
    },
    h('h2', {}, failure.verdict),
    h('pre', { tabindex: 0 }, failure.lines.join('\n')),
    h('ul', { tabindex: 0 }, ...failure.sentences.map((it) => h('li', {}, it))),
    dialogButtons(button('Close', () => dialog.close(), { class: 'primary' })),
  );
  document.body.append(dialog);
  dialog.showModal();
}
