/** Searches the edited Raft for bugs in a web worker, and offers the shortest failure. */

import { LAB_CHECK, TOOL_LIMIT } from '../../labs/lab-world.js';
import { type FoundFailure, quickSearch, type SearchProgress } from '../../labs/quick-search.js';
import { BUILT_IN_RAFT } from '../../labs/raft/sim-bed.js';
import { type UserCode, userRaft } from '../../labs/user-raft.js';
import { toHash } from '../model/share.js';
import { sentence } from '../model/words.js';
import type { App } from './app.js';
import { button, byId, dialogButtons, h, set, setText } from './dom.js';
import { showMoment } from './moment.js';
import { startWorker } from './page-worker.js';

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
  readonly #offers: HTMLElement;
  readonly #element: HTMLElement;
  #failure: FoundFailure | undefined;

  constructor(app: App, code: UserCode | undefined) {
    this.#offers = h(
      'span',
      { class: 'offers', hidden: true },
      button('Show the failure', () => this.#failure && openFailure(app, this.#failure), {
        class: 'primary',
      }),
      button('Read its story', () => this.#failure && showStory(this.#failure)),
    );
    const attributes = {
      id: 'search',
      class: 'search-bar',
      'aria-label': 'Search for bugs',
      'data-state': 'searching',
    };
    this.#element = h('section', attributes, this.#passed, this.#found, this.#offers);
    byId('panes').before(this.#element);
    this.#search(code);
  }

  #search(code: UserCode | undefined): void {
    const worker = startWorker('search');
    const end = (problem?: string): void => {
      worker.terminate();
      if (problem === undefined) return;
      set(this.#element, 'data-state', 'stopped');
      setText(this.#passed, `The search has stopped: ${problem}`);
    };
    worker.onmessage = ({ data }: MessageEvent<SearchProgress>) => {
      this.#draw(data);
      if (data.isDone) end();
    };
    worker.onerror = (event) => {
      event.preventDefault();
      end(event.message ?? 'the browser did not start a web worker');
    };
    worker.postMessage({ code });
  }

  #draw({ passed, failure, isDone }: SearchProgress): void {
    const labs = Object.keys(passed).join(', ');
    const runs = Object.values(passed).reduce((sum, it) => sum + it, 0);
    const count = `no violation in ${runs.toLocaleString('en-US')} ${runs === 1 ? 'run' : 'runs'}`;
    set(this.#element, 'data-state', isDone ? 'done' : 'searching');
    setText(this.#passed, runs === 0 ? '' : `Lab ${labs}: ${count}${isDone ? '.' : ' so far …'}`);
    this.#failure = failure;
    this.#offers.hidden = failure === undefined;
    if (failure === undefined) return;
    const { invariant, detail } = failure.violation;
    const reason = sentence(invariant === LAB_CHECK ? detail : `${failure.headline}: ${detail}`);
    setText(this.#found, `${verdictOf(failure)} ${reason}`);
    set(this.#found, 'title', reason);
  }
}

function verdictOf({ lab, test, violation, isStricter }: FoundFailure): string {
  if (violation.invariant === TOOL_LIMIT) return `The search has stopped in ${lab}.`;
  if (isStricter) return `A check that is stricter than the course fails in ${lab}/${test}.`;
  return test === undefined
    ? `The stricter search fails in ${lab}.`
    : `The course’s test ${lab}/${test} fails.`;
}

function openFailure(app: App, { scenario, run }: FoundFailure): void {
  const setup = { ...run, scenario, isCalm: true };
  const hash = `${toHash({ setup, driven: undefined })}&show=violation`;
  // The address also closes the election time view. An unchanged address causes no event.
  if (location.hash !== `#${hash}`) location.hash = hash;
  else {
    app.open(setup);
    showMoment(app, hash);
  }
}

function showStory(failure: FoundFailure): void {
  const dialog: HTMLDialogElement = h(
    'dialog',
    {
      class: 'failure-story',
      'aria-label': 'The story of the failure',
      onclose: () => dialog.remove(),
    },
    h('h2', {}, verdictOf(failure)),
    h('pre', { tabindex: 0 }, failure.lines.join('\n')),
    dialogButtons(button('Close', () => dialog.close(), { class: 'primary' })),
  );
  document.body.append(dialog);
  dialog.showModal();
}
