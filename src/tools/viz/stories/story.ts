/**
 * A story is a guided tour: a simulated run, the actions applied to it, and claims about what
 * happens. The visualizer checks the claims against the run and shows them next to the text. A test
 * checks them too, so a story that no longer matches its run fails.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { SimAction } from '../../sim/index.js';
import type { Setup } from '../model/player.js';
import type { Claim } from './claims.js';

/** Applies `act`, runs until all `until` claims hold, then runs for another `forMicros`. */
export interface Step {
  readonly act?: readonly SimAction[];
  readonly until?: readonly Claim[];
  readonly forMicros?: Micros;
}

/** The concepts that the visualizer can hide until a lesson has introduced them. */
export const CONCEPTS = [
  ...(['roles', 'elections', 'terms', 'logs', 'commits'] as const),
  ...(['maps', 'pairs', 'reduces', 'totals'] as const),
  ...(['clients', 'moves', 'freezing'] as const),
  'chart',
] as const;
export type Concept = (typeof CONCEPTS)[number];

/** One part of a story. It is a single step, unless it lists several in `steps`. */
export interface StoryPart extends Step {
  /** The text shown to the user. */
  readonly say: string;
  /** In a lesson, the concept that is visible from this part on. */
  readonly introduces?: Concept;
  readonly steps?: readonly Step[];
  /** The playback speed as a multiple of real time. Default: that of the story. */
  readonly speed?: number;
  /** The claims that must hold at the end. Default: the `until` claims of the last step. */
  readonly claims?: readonly Claim[];
}

export interface Story {
  readonly id: string;
  readonly title: string;
  /** The paper and section that the story illustrates. */
  readonly source: string;
  /** A one-sentence summary for the menu. */
  readonly about: string;
  readonly setup: Setup;
  /** The simulated time that is skipped before the first part. */
  readonly startMicros?: Micros;
  /** The playback speed of the parts that set none. Default 0.1. */
  readonly speed?: number;
  /** The shard that is selected when the story opens. */
  readonly shard?: number;
  /** A lesson shows only its data, and the concepts of its parts so far. */
  readonly isLesson?: boolean;
  readonly parts: readonly StoryPart[];
}

/** A step fails if its `until` claims do not hold within this much simulated time. */
export const STEP_MICROS_MAX = 60_000_000;

export function claimsOf(part: StoryPart | undefined): readonly Claim[] {
  return part?.claims ?? (part?.steps?.at(-1) ?? part)?.until ?? [];
}
