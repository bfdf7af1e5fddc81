/** All stories, in menu order. */
import { basics } from './basics.js';
import { type Course, courseOf } from './courses.js';
import {
  disruptive,
  election,
  oneWayPartition,
  splitVote,
  staleRead,
  transferred,
} from './elections.js';
import { figure7 } from './figure-7.js';
import { figure8, figure8Broken, joint, snapshot } from './logs.js';
import { mapReduceLesson, twoAttempts, workerDies } from './mapreduce.js';
import { exactlyOnce, straggler } from './other.js';
import { oldConfiguration, retryAcrossMove, shardingLesson } from './sharding.js';
import { movingShard } from './shards.js';
import type { Story } from './story.js';

export const STORIES: readonly Story[] = [
  basics,
  election,
  splitVote,
  figure7,
  figure8,
  figure8Broken,
  staleRead,
  snapshot,
  joint,
  disruptive,
  oneWayPartition,
  transferred,
  exactlyOnce,
  mapReduceLesson,
  workerDies,
  twoAttempts,
  straggler,
  shardingLesson,
  retryAcrossMove,
  oldConfiguration,
  movingShard,
];

/** Returns the stories of a course. The first is its lesson. */
export function storiesOf(course: Course): readonly Story[] {
  return STORIES.filter(({ setup }) => courseOf(setup) === course);
}
