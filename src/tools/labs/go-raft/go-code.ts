/** A user's Raft in Go, after its build. */
import type { GoProgram } from '../go/go-module.js';

/** The ways in which the course's testers of different years treat a Raft. */
export interface CourseTester {
  /** The names of the tests, as in `RAFT_TESTS`. */
  readonly tests: readonly string[];
  /** 2020: the service reads `applyCh` while `Make` runs. */
  readonly readsDuringMake: boolean;
  /** 2021 and 2022: the service calls `CondInstallSnapshot`. */
  readonly asksBeforeInstall: boolean;
  /** From 2022: a service with snapshots accepts only the next index, also after a restart. */
  readonly checksOrder: boolean;
  /** 2025: after a restart, the tester expects all entries again. */
  readonly expectsReplay: boolean;
  /** Until 2025: the arguments of `Call` must have the handler's type. */
  readonly checksTypes: boolean;
}

export interface GoRaftCode {
  readonly program: GoProgram;
  readonly tester: CourseTester;
}

/** A run in Go costs more than one in JavaScript, so the search has this share of the seeds. */
export const GO_SEARCH_SHARE = 0.4;

/** Pauses disturb the exact schedules that other mistakes need, so only even seeds have them. */
export function hasPauses(seed: number): boolean {
  return seed % 2 === 0;
}
