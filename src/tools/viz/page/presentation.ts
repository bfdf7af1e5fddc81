/**
 * Says how the views draw and explain the actors of a run. Each describer of `model/describer.ts`
 * has one presentation, so that no view needs to know which kind of system it shows.
 */

import type { Address } from '../../../../actors/ports.js';
import type { Size } from '../../charts/geometry.js';
import type { SimAction } from '../../sim/index.js';
import type { ChartSource } from '../model/chart-events.js';
import { machineScene, type Subject, sceneOf } from '../model/chart-scene.js';
import { type ActorDescriber, BUILT_IN, USER_SYSTEM } from '../model/describer.js';
import { timeOutText } from '../model/next-timers.js';
import { nowText, systemNowText } from '../model/now-text.js';
import type { Playback } from '../model/playback.js';
import type { Recording } from '../model/recording.js';
import { contextData, statusText } from '../model/system-text.js';
import { whyNode } from '../model/why-node.js';
import { ActorCard, cardSizeOf } from './actor-card.js';
import type { App } from './app.js';
import { layoutCards } from './card-layout.js';
import type { Chart } from './chart-drawings.js';
import { builtInChartOf, machineChartOf } from './chart-inputs.js';
import { machineSubjectsOf, subjectOf } from './chart-subject.js';
import { type ClusterLayout, layoutCluster, type Place } from './cluster-layout.js';
import { linkKey } from './link-layer.js';
import { NodeFigure } from './node-figure.js';
import { askSystem } from './system-actions.js';

export type ActorFigure = Pick<NodeFigure, 'element' | 'draw'> &
  Partial<Pick<ActorCard, 'drawState'>>;

export interface Presentation {
  /** The class of the body, which selects the layout of the panes. */
  readonly bodyClass: string;
  /** The label of the pane below the cluster. */
  readonly dataLabel: string;
  /** The examples in the search field of the events. */
  readonly searchExamples: string;
  /** The statistics that the subject does not have. */
  readonly hiddenStats: readonly string[];
  /** The titles of the banner by the name of the violated check. Others get a general title. */
  readonly violationTitles: ReadonlyMap<string, string>;
  /** Whether the State tab opens the context at once. */
  readonly opensContext: boolean;
  /** The playback speed for a new run. Undefined keeps the current one. */
  readonly speed: number | undefined;
  readonly Figure: new (app: App, actor: Address, digit: number, place: Place) => ActorFigure;
  layout(recording: Recording, size: Size): ClusterLayout;
  /** Returns the `linkKey`s of the links that are drawn without a fault, or undefined for all. */
  linksInUse(player: Playback): ReadonlySet<string> | undefined;
  /** Returns at least one subject for the chart pane. */
  chartSubjects(app: App): Subject[];
  readonly sceneOf: typeof sceneOf;
  /** `frame` will hold the drawing. Throws if the source is not valid JSON. */
  chartOf(source: ChartSource, recording: Recording, frame: Element): Chart;
  /** Converts a context to data that JSON can hold. */
  contextData(context: unknown, recording: Recording): unknown;
  readonly nowText: typeof nowText;
  explainActor(player: Playback, actor: Address): string;
  /** Returns the action of the "time out" button. */
  timeoutOf(actor: Address): SimAction;
}

/** Longer than any election timeout. */
const JUMP_MICROS = 10_000_000;

/** A link is in use if one of this many latest messages has taken it. */
const RECENT_MESSAGES = 60;

const PROTOCOLS: Presentation = {
  bodyClass: 'protocols',
  dataLabel: 'Logs',
  searchExamples: 'n3, leader, vote',
  hiddenStats: [],
  violationTitles: new Map(),
  opensContext: false,
  speed: undefined,
  Figure: NodeFigure,
  layout: ({ actors, endpoints }, size) => layoutCluster(actors, endpoints, size),
  linksInUse: () => undefined,
  chartSubjects: (app) => [subjectOf(app)],
  sceneOf,
  chartOf: builtInChartOf,
  contextData: (context) => context,
  nowText,
  explainActor: (player, actor) => whyNode(player, actor, player.time),
  timeoutOf: (actor) => ({ type: 'jump', actor, micros: JUMP_MICROS }),
};

const SYSTEM: Presentation = {
  bodyClass: 'user-system',
  dataLabel: 'Context',
  searchExamples: 'an actor, an event',
  hiddenStats: ['elections', 'commits'],
  violationTitles: new Map([
    ['invariant', 'The invariant is violated.'],
    ['eventually', '“eventually” does not become true.'],
    ['exception', 'Error in the code.'],
  ]),
  opensContext: true,
  speed: 1,
  Figure: ActorCard,
  layout: (recording, size) => {
    return layoutCards(
      [...recording.actors, ...recording.endpoints],
      cardSizeOf(recording, size),
      size,
    );
  },
  linksInUse: ({ recording, position }) => {
    const flights = [...recording.flights.sentBefore(position, RECENT_MESSAGES)];
    return new Set(flights.map(({ from, to }) => linkKey(from, to)));
  },
  chartSubjects: machineSubjectsOf,
  sceneOf: machineScene,
  chartOf: machineChartOf,
  contextData,
  nowText: systemNowText,
  explainActor: (player, actor) => {
    const status = `${actor}: ${statusText(player.recording.stateOf(actor, player.position))}`;
    return timeOutText(player, actor) ?? status;
  },
  timeoutOf: (actor) => askSystem({ type: 'timeout', actor }),
};

const PRESENTATIONS: ReadonlyMap<ActorDescriber, Presentation> = new Map([
  [BUILT_IN, PROTOCOLS],
  [USER_SYSTEM, SYSTEM],
]);

export function presentationOf({ player }: App): Presentation {
  return PRESENTATIONS.get(player.recording.describer) as Presentation;
}
