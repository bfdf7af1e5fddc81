/** The story pane: a story's text next to its simulation, with the claims checked live. */
import { loadedRaft } from '../model/scenarios.js';
import { momentFrom, storyFrom } from '../model/shared-moment.js';
import { COURSES, type Course, courseOf } from '../stories/courses.js';
import { STORIES, storiesOf } from '../stories/index.js';
import { LEVELS, levelsOf } from '../stories/levels.js';
import { CONCEPTS, type Story } from '../stories/story.js';
import { StoryRun } from '../stories/story-run.js';
import { setAddress } from './address.js';
import type { App, View } from './app.js';
import { button, byId, dialogButtons, h } from './dom.js';
import { openLevel, openLinkedLevel } from './level-view.js';
import { showMoment } from './moment.js';
import { remember, remembered } from './preferences.js';
import { openTopicOf } from './topics-view.js';

const VISITED = 'conclave-visited';
const DIVERGED = 'Your actions or edits changed the run, so it no longer matches the story.';
const MODIFIED = 'You have changed the run. The text describes the original run.';

export class StoryView implements View {
  readonly #pane: HTMLElement;
  readonly #list = h('dialog', { class: 'stories', 'aria-label': 'Stories' });
  readonly #isMotionReduced = matchMedia('(prefers-reduced-motion: reduce)').matches;
  #drawn = '';
  /** Set when the user picked a story with the keyboard, so that its button takes the focus. */
  #takesFocus = false;

  constructor(app: App, pane: HTMLElement, opener: HTMLElement) {
    this.#pane = pane;
    opener.addEventListener('click', () => this.#list.showModal());
    byId('lesson').addEventListener('click', () => this.#openLesson(app));
    const stories = COURSES.flatMap((course) => {
      const items = storiesOf(course).map((story) =>
        menuItem(story, story.source, () => this.open(app, story)),
      );
      return [h('h3', { id: `stories-${course}` }, course), h('ul', {}, ...items)];
    });
    const jumps = COURSES.slice(1).map((course) => {
      return button(`${course} ↓`, () => byId(`stories-${course}`).scrollIntoView());
    });
    const levels = COURSES.flatMap((course) => {
      const items = levelsOf(course).map((level, at) =>
        menuItem(level, `Level ${at + 1}`, () => {
          this.#list.close();
          openLevel(app, level);
        }),
      );
      return [h('h3', {}, course), h('ul', {}, ...items)];
    });
    const levelsHeading = h('h2', { class: 'levels-heading', tabindex: -1 }, 'Find the bug');
    const showLevels = (): void => {
      levelsHeading.focus();
      levelsHeading.scrollIntoView();
    };
    this.#list.append(
      h('h2', {}, 'Stories'),
      h('p', { class: 'about' }, 'Each story runs the real code and checks its own claims.'),
      h('p', { class: 'row' }, ...jumps),
      ...stories,
      levelsHeading,
      h('p', { class: 'about' }, 'Each level has one bug. Cause the faults that expose it.'),
      ...levels,
      dialogButtons(
        button('Find the bug ↓', showLevels),
        button('Close', () => this.#list.close()),
      ),
    );
    document.body.append(this.#list);
    new ResizeObserver(() => this.#reveal()).observe(pane);
  }

  /** Offers the lesson of the open tab to a new visitor, until the next click on the page. */
  offerLesson(app: App): void {
    const course = courseShown(app);
    const visited = course === 'Raft' ? VISITED : `${VISITED}-${course}`;
    if (course === undefined || remembered(visited) !== null) return;
    const offer = button('Take the first lesson', () => this.#openLesson(app), { id: 'offer' });
    app.notify(`New to ${course}?`, { offer, isPersistent: true });
    const dismiss = (): void => {
      remember(visited, 'true');
      // The button has no parent if another notice has replaced the offer.
      offer.parentElement?.classList.remove('shown');
    };
    document.addEventListener('click', dismiss, { once: true, capture: true });
    window.addEventListener('hashchange', dismiss, { once: true });
  }

  #openLesson(app: App): void {
    const [lesson] = storiesOf(courseShown(app) ?? 'Raft');
    if (lesson !== undefined) this.open(app, lesson);
  }

  /** Opens the story or the level in a URL fragment. Returns false if the fragment names none. */
  openNamed(app: App, hash: string): boolean {
    if (openLinkedLevel(app, hash.slice(1))) return true;
    const named = storyFrom(hash.slice(1));
    const story = STORIES.find((it) => it.id === named?.story);
    if (story === undefined) return false;
    if (named?.part === 0 && momentFrom(hash.slice(1)) === undefined) this.open(app, story);
    else {
      app.attempt(() => {
        const run = new StoryRun(story);
        run.playTo(named?.part ?? 0);
        app.openStory(run);
        showMoment(app, hash.slice(1));
      });
    }
    return true;
  }

  open(app: App, story: Story): void {
    // After a mouse click, do not focus the button, so that the playback shortcuts keep working.
    this.#takesFocus = document.activeElement?.matches('button:focus-visible') === true;
    this.#list.close();
    app.attempt(() => {
      app.openStory(new StoryRun(story));
      setAddress(`story=${story.id}`);
      this.#next(app);
    });
  }

  reset(app: App): void {
    this.#drawn = '';
    const isTelling = app.story !== undefined || app.level !== undefined;
    this.#pane.hidden = !isTelling;
    document.body.classList.toggle('telling', isTelling);
    document.body.classList.toggle('in-lesson', app.isLesson);
    document.body.classList.toggle('few-panes', app.story !== undefined && hasMorePanes(app));
    byId('lesson').hidden = isTelling || courseShown(app) === undefined;
  }

  draw({ story }: App): void {
    const named = storyFrom(location.hash.slice(1));
    if (story !== undefined && named?.story === story.story.id && named.part !== story.at) {
      setAddress(`story=${named.story}&part=${story.at}`);
    }
    for (const concept of CONCEPTS) {
      document.body.classList.toggle(`before-${concept}`, story?.hides(concept) === true);
    }
  }

  drawThrottled(app: App): void {
    const { story: run } = app;
    if (run === undefined) return;
    const claims = run.claims();
    const state = [run.isGoing, run.hasDiverged, run.isContradicted, run.isUnmodified];
    const key = JSON.stringify([run.story.id, run.at, state, claims]);
    if (key === this.#drawn) return;
    const isNew = !this.#drawn.startsWith(JSON.stringify([run.story.id, run.at]).slice(0, -1));
    this.#drawn = key;
    const before = this.#pane.querySelector('.beats');
    const wasAt = before?.scrollTop ?? 0;
    const focused = this.#takesFocus || document.activeElement?.closest('.story') === this.#pane;
    const wasOnBack = document.activeElement?.id === 'story-back' && run.at > 0;
    this.#takesFocus = false;
    this.#pane.replaceChildren(...this.#content(app, run, claims));
    if (focused) byId(wasOnBack ? 'story-back' : 'story-next').focus();
    const parts = this.#pane.querySelector('.beats') as HTMLElement;
    if (isNew) this.#reveal();
    else parts.scrollTop = wasAt;
  }

  /** Scrolls to the earliest part from which the current one is in view, so no line is sliced. */
  #reveal(): void {
    const parts = this.#pane.querySelector('.beats');
    const now = parts?.querySelector<HTMLElement>('.now');
    if (parts == null || now == null) return;
    const least = Math.max(0, now.offsetTop + now.offsetHeight - parts.clientHeight);
    const first = [...parts.querySelectorAll<HTMLElement>('.beat')].find(
      (it) => it.offsetTop >= least,
    );
    const top = (first ?? now).offsetTop;
    this.#pane.style.setProperty('--scroll-slack', `${Math.max(0, top - least)}px`);
    parts.scrollTop = top;
  }

  #content(app: App, run: StoryRun, claims: ReturnType<StoryRun['claims']>): HTMLElement[] {
    const { story } = run;
    const parts = story.parts.slice(0, run.at + 1).map(({ say }, at) => {
      const isNow = at === run.at;
      const list = isNow && claims.length > 0 && claimList(claims);
      return h('li', { class: `beat${isNow ? ' now' : ''}` }, h('p', {}, say), list);
    });
    const close = (): void => openTopicOf(app, story.setup);
    const place = `${story.source} · part ${run.at + 1} of ${story.parts.length}`;
    const back = button('Back', () => this.#back(app), { id: 'story-back', disabled: run.at <= 0 });
    return [
      h(
        'div',
        { class: 'pane-head' },
        h('h2', {}, story.title),
        button('×', close, { class: 'close', 'aria-label': 'Close the story' }),
      ),
      h('p', { class: 'source' }, place, hasMorePanes(app) && morePanesButton(app)),
      h('ol', { class: 'beats', tabindex: 0, 'aria-live': 'polite' }, ...parts),
      ...(run.isContradicted ? [h('p', { class: 'diverged', role: 'alert' }, DIVERGED)] : []),
      ...(run.isContradicted || run.isUnmodified ? [] : [h('p', { class: 'source' }, MODIFIED)]),
      h('div', { class: 'story-buttons' }, back, ...this.#forwardButtons(app, run)),
    ];
  }

  #forwardButtons(app: App, run: StoryRun): HTMLElement[] {
    const attributes = { class: 'primary', id: 'story-next' };
    const restart = () => this.open(app, run.story);
    if (run.isGoing) return [button('Skip ahead', () => this.#skip(app), attributes)];
    if (run.hasDiverged) return [button('Restart story', restart, attributes)];
    if (run.hasNext) return [button('Next', () => this.#next(app), attributes)];
    const course = courseOf(run.story.setup);
    const stories = storiesOf(course);
    const next = stories[stories.indexOf(run.story) + 1];
    const [level = LEVELS[0]] = levelsOf(course);
    return [
      button('Restart', restart),
      next === undefined
        ? button('Find the bug', () => openLevel(app, level), attributes)
        : button('Next story', () => this.open(app, next), { ...attributes, title: next.title }),
    ];
  }

  /** Does the same as the Back button, or as the Next or Skip button. */
  turn(app: App, direction: 1 | -1): void {
    const { story: run } = app;
    if (run === undefined) return;
    if (direction < 0) {
      if (run.at > 0) this.#back(app);
    } else if (run.isGoing) this.#skip(app);
    else if (run.hasNext && !run.hasDiverged) this.#next(app);
  }

  #next(app: App): void {
    const { story: run } = app;
    if (run === undefined) return;
    app.attempt(() => {
      run.next();
      app.setSpeed(run.speed);
      if (this.#isMotionReduced) this.#skip(app);
      else app.play(run.isGoing);
    });
  }

  #skip(app: App): void {
    app.attempt(() => {
      app.isPlaying = false;
      app.onStoryProgress(app.story?.skip());
    });
  }

  #back(app: App): void {
    app.isPlaying = false;
    app.attempt(() => app.story?.back());
    app.changed();
  }
}

/** Undefined for a live system, a trace or a user's own Raft, which a lesson would replace. */
function courseShown({ simulated }: App): Course | undefined {
  return simulated && loadedRaft() === undefined ? courseOf(simulated.setup) : undefined;
}

/** True for a story that needs neither the space–time diagram nor the tabs next to the chart. */
function hasMorePanes({ isLesson, picture, simulated }: App): boolean {
  return !isLesson && (picture !== undefined || simulated?.setup.scenario === 'raft-lab');
}

function morePanesButton(app: App): HTMLElement {
  const show = (): void => {
    document.body.classList.remove('few-panes');
    app.changed();
  };
  return button('more panes', show, { class: 'more-panes' });
}

function menuItem(
  { title, about }: Pick<Story, 'title' | 'about'>,
  note: string,
  open: () => void,
): HTMLElement {
  const choice = button('', open, { class: 'story-choice' });
  choice.append(h('b', {}, title), h('span', {}, about), h('small', {}, note));
  return h('li', {}, choice);
}

function claimList(claims: ReturnType<StoryRun['claims']>): HTMLElement {
  const items = claims.map(({ text, isTrue }) => {
    const sign = { class: 'sign', role: 'img', 'aria-label': isTrue ? 'true:' : 'not true now:' };
    return h('li', { class: isTrue ? 'true' : 'open' }, h('span', sign, isTrue ? '✓' : '·'), text);
  });
  return h('ul', { class: 'claims' }, ...items);
}
