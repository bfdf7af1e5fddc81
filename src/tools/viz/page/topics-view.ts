/**
 * The header's tabs: Raft roles, key/value, task lifecycle and shard migration. In the playground,
 * a tab starts a scenario without random faults. For a live system or a trace, a tab shows one part
 * of that system, and the tabs that the system lacks are hidden.
 */

import type { ScenarioRequest } from '../../sim/scenario.js';
import { DEFAULT_SETUP, initialSetup, Player, type Setup } from '../model/player.js';
import { loadedRaft } from '../model/scenarios.js';
import { courseOf, EXAMPLE_JOB, exampleStore, STORE_START_MICROS } from '../stories/courses.js';
import { setAddress } from './address.js';
import { type App, type LiveTab, SPEEDS, type View } from './app.js';
import { button, byId, set } from './dom.js';
import { liveTabOf, liveTabsOf } from './focus.js';

interface Topic {
  /** The tab's name in the page's address. */
  readonly id: string;
  readonly label: string;
  /** Undefined for keys and values, because a live store has a command line instead. */
  readonly liveTab?: LiveTab;
  readonly setup: Setup;
  /** The playback speed at which a user can follow the chart's transitions. */
  readonly speed: number;
  /** The simulated time that is skipped at the start, while the system bootstraps. */
  readonly skipMicros: number;
  /** The keys and values that are put at the start. */
  readonly data?: Readonly<Record<string, string>>;
  /** A request that is pending when playback starts, so that the page has something to show. */
  readonly opening?: ScenarioRequest;
}

/** Enough time for a new client to find the leader and finish a put. */
const PUT_MICROS = 400_000;

const TOPICS: readonly Topic[] = [
  {
    id: 'raft',
    label: 'Raft roles',
    liveTab: 'raft',
    setup: DEFAULT_SETUP,
    speed: SPEEDS.usual,
    skipMicros: 0,
  },
  {
    id: 'key-value',
    label: 'Key/value',
    setup: {
      scenario: 'kv-lab',
      seed: '7',
      nodes: 3,
      isCalm: true,
      settings: { operationsPerMinute: 0 },
    },
    speed: SPEEDS.usual,
    skipMicros: 1_000_000,
    data: { color: 'blue', fruit: 'apple' },
  },
  {
    id: 'tasks',
    label: 'Task lifecycle',
    liveTab: 'job',
    setup: EXAMPLE_JOB,
    speed: 1,
    skipMicros: 0,
  },
  {
    id: 'shards',
    label: 'Shard migration',
    liveTab: 'store',
    setup: exampleStore(3),
    speed: SPEEDS.usual,
    skipMicros: STORE_START_MICROS,
    opening: { type: 'move', shards: [0], gid: 2 },
  },
];

export class TopicsView implements View {
  readonly #buttons: ReadonlyMap<Topic, HTMLElement>;

  /** `onChosen` is called after a tab has opened its run. */
  constructor(app: App, parent: HTMLElement, onChosen: () => void) {
    const buttonOf = (topic: Topic) =>
      button(topic.label, () => {
        choose(app, topic);
        onChosen();
      });
    this.#buttons = new Map(offeredTopics().map((it) => [it, buttonOf(it)]));
    parent.append(...this.#buttons.values());
  }

  /** Sets the speed that suits the scenario, however the run was opened. */
  reset(app: App): void {
    const isJob = app.simulated?.test?.lab === 'mr';
    const scenario = isJob ? 'mapreduce-lab' : app.simulated?.setup.scenario;
    const topic = TOPICS.find(({ setup }) => setup.scenario === scenario);
    if (topic !== undefined && app.story === undefined) app.setSpeed(topic.speed);
  }

  drawThrottled(app: App): void {
    const scenario = app.simulated?.setup.scenario;
    for (const [topic, element] of this.#buttons) {
      const isShown =
        scenario === undefined
          ? liveTabOf(app) === topic.liveTab
          : scenario === topic.setup.scenario;
      set(element, 'aria-pressed', String(isShown && (app.story ?? app.level) === undefined));
      element.hidden =
        scenario === undefined && !liveTabsOf(app).some((it) => it === topic.liveTab);
    }
  }
}

function offeredTopics(): readonly Topic[] {
  if (loadedRaft() === undefined) return TOPICS;
  return [{ ...(TOPICS[0] as Topic), label: 'Your Raft', setup: initialSetup() }];
}

/** Opens the tab in a URL fragment. Returns false if the fragment names none. */
export function openNamedTopic(app: App, hash: string): boolean {
  const topic = offeredTopics().find(({ id }) => hash === `#topic=${id}`);
  if (topic !== undefined) openTopic(app, topic);
  return topic !== undefined;
}

/** Opens the tab that has the subject of a story or a level. */
export function openTopicOf(app: App, setup: Setup): void {
  const topics = offeredTopics();
  const topic = topics.find((it) => courseOf(it.setup) === courseOf(setup)) ?? topics[0];
  choose(app, topic as Topic);
}

function choose(app: App, topic: Topic): void {
  if (app.simulated !== undefined) {
    app.attempt(() => openTopic(app, topic));
    return;
  }
  byId('tab-chart').click();
  if (topic.liveTab !== undefined) app.showLive(topic.liveTab);
}

function openTopic(app: App, { id, setup, skipMicros, data, opening }: Topic): void {
  byId('tab-chart').click();
  const player = new Player(setup);
  app.show(player);
  player.advance(skipMicros);
  for (const [key, value] of Object.entries(data ?? {})) {
    player.act({ type: 'ask', request: { type: 'put', key, value } });
    player.advance(PUT_MICROS);
  }
  if (opening !== undefined) player.act({ type: 'ask', request: opening });
  // Reset the views again, so that they do not announce the replies to the opening requests.
  if (skipMicros > 0) app.show(player);
  setAddress(`topic=${id}`);
  app.play(!matchMedia('(prefers-reduced-motion: reduce)').matches);
}
