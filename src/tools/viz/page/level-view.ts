/** Shows a "find the bug" level in the story pane: its hint, and after a violation its answer. */
import { type Course, courseOf } from '../stories/courses.js';
import { type Answer, type Level, LevelPlayer } from '../stories/level.js';
import { LEVELS, levelFromHash, levelHash, levelsOf } from '../stories/levels.js';
import { setAddress } from './address.js';
import type { App, View } from './app.js';
import { button, h } from './dom.js';
import { showMoment } from './moment.js';
import { openTopicOf } from './topics-view.js';

const GOALS: Readonly<Record<Course, string>> = {
  Raft:
    'These nodes have one bug. Cause faults until they violate an invariant: a rule that Raft ' +
    'must never break.',
  MapReduce: 'This job has one bug. Cause a fault that makes its totals wrong.',
  sharding: 'This store has one bug. Write and move shards until a cart is wrong.',
};
const WHILE_PAUSED = 'Press Play when you are ready. You can also act while the run is paused.';
const OTHER_CAUSE =
  'Your actions violate an invariant even without this level’s bug. If you have edited the code, ' +
  'undo the edit.';
const AFTER_LAST =
  'That was the last level. To write a bug of your own, run “npm run playground” in a clone of ' +
  'Conclave, and edit a file in machines/.';

export function openLevel(app: App, level: Level): void {
  app.attempt(() => {
    app.show(new LevelPlayer(level));
    setAddress(levelHash(level));
    // On a phone, the user has scrolled past the hint to reach the toolbar.
    scrollTo(0, 0);
  });
}

/** Opens the level in a URL fragment. Returns false if the fragment names no known level. */
export function openLinkedLevel(app: App, hash: string): boolean {
  const player = levelFromHash(hash);
  if (player === undefined) return false;
  app.show(player);
  showMoment(app, hash);
  return true;
}

export class LevelView implements View {
  readonly #pane: HTMLElement;
  #drawn: 'nothing' | 'running' | 'violated' = 'nothing';

  constructor(pane: HTMLElement) {
    this.#pane = pane;
  }

  reset(app: App): void {
    this.#drawn = 'nothing';
    document.body.classList.toggle('in-level', app.level !== undefined);
  }

  draw(app: App): void {
    const { player } = app;
    if (!(player instanceof LevelPlayer)) return;
    const { level, session } = player;
    // The answer stays while the user steps back to see how the violation came about.
    const shown = session.violations.length > 0 ? 'violated' : 'running';
    if (shown === this.#drawn) return;
    this.#drawn = shown;
    const course = courseOf(level.setup);
    const levels = levelsOf(course);
    const place = `level ${levels.indexOf(level) + 1} of ${levels.length}`;
    const next = LEVELS[LEVELS.indexOf(level) + 1];
    const isSolved = player.isSolved();
    const body = isSolved ? answerOf(level.answer) : hintOf(level);
    if (isSolved && next === undefined) body.push(h('p', {}, AFTER_LAST));
    if (shown === 'violated' && !isSolved) body.unshift(h('p', { class: 'diverged' }, OTHER_CAUSE));
    const attributes = { class: isSolved && 'primary' };
    const close = (): void => openTopicOf(app, level.setup);
    const forward =
      next === undefined
        ? button('Finish', close, attributes)
        : button('Next level', () => openLevel(app, next), attributes);
    const hadFocus = this.#pane.contains(document.activeElement);
    this.#pane.replaceChildren(
      h(
        'div',
        { class: 'pane-head' },
        h('h2', {}, level.title),
        button('×', close, { class: 'close', 'aria-label': 'Close the level' }),
      ),
      h('p', { class: 'source' }, `Find the bug in ${course} · ${place}`),
      h('div', { class: 'level', tabindex: 0 }, ...body),
      h(
        'div',
        { class: 'story-buttons' },
        button('Start over', () => openLevel(app, level)),
        forward,
      ),
    );
    if (hadFocus) this.#pane.querySelector<HTMLElement>('.level')?.focus();
  }
}

function hintOf({ about, hint, steps, setup }: Level): HTMLElement[] {
  const items = steps.map((step) => h('li', {}, step));
  return [
    h('p', { class: 'level-note' }, `${GOALS[courseOf(setup)]} ${WHILE_PAUSED}`),
    h('p', {}, h('b', {}, 'Symptom. '), about),
    h('p', {}, h('b', {}, 'Hint. '), hint),
    h('details', {}, h('summary', {}, 'Stuck? Show the steps'), h('ol', {}, ...items)),
  ];
}

function answerOf({ file, right, wrong, why }: Answer): HTMLElement[] {
  return [
    h('h3', {}, '✓ You found the bug'),
    h('p', { class: 'level-line wrong' }, h('b', {}, 'Wrong'), marked(wrong, right)),
    h('p', { class: 'level-line right' }, h('b', {}, `Right, in ${file}`), marked(right, wrong)),
    h('p', {}, why),
  ];
}

/** Renders a line of code, and highlights the tokens in which it differs from `other`. */
function marked(line: string, other: string): HTMLElement {
  const tokensOf = (text: string): readonly string[] => text.match(/\w+|\W/g) ?? [];
  const own = tokensOf(line);
  const theirs = tokensOf(other);
  const start = own.findIndex((token, at) => token !== theirs[at]);
  const end = own.findLastIndex((token, at) => token !== theirs.at(at - own.length)) + 1;
  const text = (from: number, to?: number): string => own.slice(from, to).join('');
  return h('code', {}, text(0, start), h('mark', {}, text(start, end)), text(Math.max(start, end)));
}
