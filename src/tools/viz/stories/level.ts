/**
 * A "find the bug" level is a run with one injected bug, which stays harmless until the user causes
 * the right faults. The level is solved when that bug violates an invariant.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { DrivenRun, SimAction } from '../../sim/index.js';
import { Player, type Setup } from '../model/player.js';
import { repeatableRun, rerun } from '../model/rerun.js';
import { MILLI, timeOut } from './phrases.js';

export interface Level {
  /** The name in links. Like the title and the hint, it must not give the bug away. */
  readonly id: string;
  readonly title: string;
  /** A one-sentence summary for the menu. */
  readonly about: string;
  readonly setup: Setup;
  /** The actions that prepare the cluster, after n1 has become its leader. */
  readonly opening: readonly SimAction[];
  /** For a level that is not about Raft: the time to skip, instead of electing n1. */
  readonly startMicros?: Micros;
  readonly hint: string;
  /** One solution in terms of the page's controls. The user must ask to see it. */
  readonly steps: readonly string[];
  readonly answer: Answer;
}

/** The bug as a change to one line. Tests check both lines against the source. */
export interface Answer {
  readonly file: string;
  /** The line as it is in the file. */
  readonly right: string;
  /** A replacement for that line that causes the same violation as the injected bug. */
  readonly wrong: string;
  /** What the wrong line does, and why that is harmful. */
  readonly why: string;
}

/** Enough time for an election, or for a commit. */
const SETTLE_MICROS = 300 * MILLI;

export class LevelPlayer extends Player {
  readonly level: Level;

  /** Plays the level's opening, or replays `driven`, which includes the opening. */
  constructor(level: Level, driven?: DrivenRun) {
    super(level.setup, driven);
    this.level = level;
    if (driven !== undefined) return;
    if (level.startMicros !== undefined) {
      this.advance(level.startMicros);
      return;
    }
    for (const actions of [[timeOut('n1')], level.opening]) {
      for (const action of actions) this.act(action);
      this.advance(SETTLE_MICROS);
    }
  }

  /**
   * True if the run has a violation that the same actions do not cause without the level's bug. A
   * user's edit can cause a violation too. The check repeats the whole run.
   */
  isSolved(): boolean {
    if (this.session.violations.length === 0) return false;
    const { bug: _, ...setup } = this.setup;
    const control = new Player(setup);
    rerun(control, repeatableRun(this));
    // The bug can shift the timing slightly, so the other cause may take effect a little later.
    control.advance(SETTLE_MICROS);
    return control.session.violations.length === 0;
  }

  /** The usual title would name the bug. */
  override get title(): string {
    return 'find the bug';
  }
}
