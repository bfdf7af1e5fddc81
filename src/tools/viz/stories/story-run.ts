/**
 * Plays a story part by part. Going forward runs the simulation. Going back moves to an earlier
 * position in the recording. Until the story ends or the user injects a fault, only the story's
 * script runs the simulation, so no playback control can change the run.
 */

import type { Micros } from '../../../../actors/ports.js';
import type { TraceEvent } from '../../../runtime/trace/record.js';
import type { SimAction } from '../../sim/index.js';
import { Player, type Setup } from '../model/player.js';
import type { Claim } from './claims.js';
import {
  type Concept,
  claimsOf,
  STEP_MICROS_MAX,
  type Step,
  type Story,
  type StoryPart,
} from './story.js';

const DEFAULT_SPEED = 0.1;

export type Going = 'going' | 'there' | 'lost';

/** The positions at which a finished part began and ended, and its end time. */
interface PlayedPart {
  readonly since: number;
  readonly end: number;
  readonly time: Micros;
  /** The part's last event. An action in the past removes it from the recording. */
  readonly last: TraceEvent | undefined;
}

/** A player whose steps and jumps follow the script, and stop at the end of the current part. */
class ScriptedPlayer extends Player {
  readonly #run: StoryRun;

  constructor(setup: Setup, run: StoryRun) {
    super(setup);
    this.#run = run;
  }

  protected override extend(): boolean {
    if (!this.#run.isScripted) return super.extend();
    if (!this.#run.isGoing) return false;
    const { position, time } = this;
    this.toEnd();
    this.#run.advance(Math.max(1, (this.nextAt ?? this.time + STEP_MICROS_MAX) - this.time));
    this.seekMoment(position, time);
    // A jump must also stop at the end of the last part, where the script gives up control.
    return this.#run.isGoing;
  }
}

export class StoryRun {
  readonly story: Story;
  readonly player: Player;
  #played: (PlayedPart | undefined)[] = [];
  /** The actions that the story itself has applied. */
  #acted: SimAction[] = [];
  /** The index of the current part, or -1 before the first. */
  #at = -1;
  #since = 0;
  /** The index of the running step, or undefined if no step is running. */
  #step: number | undefined;
  #startedAt: Micros = 0;
  /** When the step ends. Undefined until its `until` claims hold. */
  #endsAt: Micros | undefined;

  constructor(story: Story) {
    this.story = story;
    this.player = new ScriptedPlayer(story.setup, this);
    if (story.startMicros !== undefined) this.player.advance(story.startMicros);
  }

  /** The index of the current part, or -1 before the first. */
  get at(): number {
    return this.#at;
  }

  get part(): StoryPart | undefined {
    return this.story.parts[this.#at];
  }

  /** The playback speed of the current part. */
  get speed(): number {
    return this.part?.speed ?? this.story.speed ?? DEFAULT_SPEED;
  }

  get isGoing(): boolean {
    return this.#step !== undefined;
  }

  /** True if the current part ended with a false claim, because the user has changed the run. */
  get hasDiverged(): boolean {
    return this.#at >= 0 && !this.isGoing && this.#finished === undefined;
  }

  /** True if the run has diverged, or if the user has made a finished part's claim false. */
  get isContradicted(): boolean {
    if (this.hasDiverged) return true;
    return !this.isGoing && !this.isUnmodified && this.claims().some(({ isTrue }) => !isTrue);
  }

  /** True if playback must go through `advance`, because the script has more to do. */
  get isScripted(): boolean {
    return this.isGoing || (this.hasNext && this.isUnmodified && !this.hasDiverged);
  }

  get hasNext(): boolean {
    return this.#at + 1 < this.story.parts.length;
  }

  /** True if the user has not applied any actions to the story's run. */
  get isUnmodified(): boolean {
    const { actions } = this.player.session;
    if (actions.length !== this.#acted.length) return false;
    return actions.every(({ action }, at) => action === this.#acted[at]);
  }

  /** True if the concept appears only in a later part. */
  hides(concept: Concept): boolean {
    return this.story.parts.some(({ introduces }, at) => introduces === concept && at > this.#at);
  }

  /** Plays all parts up to the given one without animation. */
  playTo(part: number): void {
    while (this.hasNext && this.#at < part) {
      this.next();
      if (this.isGoing && this.skip() === 'lost') return;
    }
  }

  /** Returns the claims of the current part, and whether each holds. */
  claims(): readonly { readonly text: string; readonly isTrue: boolean }[] {
    const isPlayed = this.player.position <= (this.#finished?.end ?? -1);
    return claimsOf(this.part).map((claim) => ({
      text: claim.text,
      // The claims of a finished part stay true while the user looks at an earlier moment.
      isTrue: isPlayed || this.#holds(claim),
    }));
  }

  /** Starts the next part, or seeks to its end if it has already been played. */
  next(): void {
    if (this.isGoing || !this.hasNext) return;
    this.#at++;
    const played = this.#finished;
    if (played !== undefined) {
      this.#show(played);
      return;
    }
    const { player } = this;
    player.toEnd();
    this.#since = player.recording.length;
    this.#begin(0);
  }

  /** Call when playback starts. At the end of a part, it continues with the next part. */
  play(): void {
    const { position, time } = this.player;
    while (this.isScripted && !this.isGoing && time >= (this.#finished?.time ?? 0)) {
      this.next();
      if (!this.isGoing) this.player.seekMoment(position, time);
    }
  }

  /** Returns a function that restores the story's progress, once the run itself is restored. */
  checkpoint(): () => void {
    const { recording } = this.player;
    const played = this.#played.map((it) =>
      it && it.last === recording.events[it.end - 1] ? it : undefined,
    );
    const acted = [...this.#acted];
    const saved = {
      at: this.#at,
      since: this.#since,
      step: this.#step,
      startedAt: this.#startedAt,
      endsAt: this.#endsAt,
    };
    return () => {
      // The restored run has new objects for its events.
      this.#played = played.map((it) => it && { ...it, last: recording.events[it.end - 1] });
      this.#acted = acted;
      this.#at = saved.at;
      this.#since = saved.since;
      this.#step = saved.step;
      this.#startedAt = saved.startedAt;
      this.#endsAt = saved.endsAt;
    };
  }

  /** Seeks to the end of the previous part. The run itself is unchanged. */
  back(): void {
    if (this.isGoing) this.skip();
    if (this.#at < 0) return;
    this.#at--;
    const played = this.#finished;
    if (played === undefined) this.player.seekPosition(0);
    else this.#show(played);
  }

  /** Advances by `micros` of simulated time, stopping at the end of the part. */
  advance(micros: Micros, isLate?: () => boolean): Going {
    const { player } = this;
    const until = player.time + micros;
    // After a rewind, replay the recording. The script must check and act only at its end.
    const finished = this.#finished;
    if (until < (finished?.time ?? player.endTime)) {
      player.seek(until);
      return 'going';
    }
    if (finished === undefined) player.toEnd();
    else this.#show(finished);
    while (this.isGoing) {
      if (this.#endsAt === undefined) {
        player.advance(Math.max(0, until - player.time), isLate, () => this.#isStepConditionMet());
        if (!this.#isStepConditionMet()) {
          const isLost = player.isOver || player.time - this.#startedAt > STEP_MICROS_MAX;
          return isLost ? this.#end() : 'going';
        }
        this.#endsAt = player.time + (this.#now?.forMicros ?? 0);
      }
      const left = this.#endsAt - player.time;
      if (left > 0) player.advance(Math.min(left, Math.max(0, until - player.time)), isLate);
      if (player.time < this.#endsAt) return player.isOver ? this.#end() : 'going';
      if (this.#begin((this.#step ?? 0) + 1)) continue;
      return this.#end();
    }
    return 'there';
  }

  /** Runs to the end of the part without animation. */
  skip(): Going {
    let going: Going = 'going';
    while (going === 'going') going = this.advance(1_000_000);
    return going;
  }

  /** The current part, if it has been played to its end in this branch of the run. */
  get #finished(): PlayedPart | undefined {
    const played = this.#played[this.#at];
    if (played === undefined) return undefined;
    return played.last === this.player.recording.events[played.end - 1] ? played : undefined;
  }

  get #steps(): readonly Step[] {
    return this.part?.steps ?? [this.part ?? {}];
  }

  get #now(): Step | undefined {
    return this.#step === undefined ? undefined : this.#steps[this.#step];
  }

  /** Starts a step. Returns false if the part has no such step. */
  #begin(step: number): boolean {
    const begun = this.#steps[step];
    if (begun === undefined) return false;
    this.#step = step;
    this.#startedAt = this.player.time;
    this.#endsAt = undefined;
    for (const action of begun.act ?? []) {
      this.player.act(action);
      this.#acted.push(action);
    }
    return true;
  }

  #end(): Going {
    const { player } = this;
    const isOver = this.#step === this.#steps.length - 1 && this.#endsAt !== undefined;
    this.#step = undefined;
    const isTrue = claimsOf(this.part).every((claim) => this.#holds(claim));
    if (!isOver || !isTrue) return 'lost';
    const { position: end, time, recording } = player;
    this.#played[this.#at] = { since: this.#since, end, time, last: recording.events[end - 1] };
    return 'there';
  }

  #isStepConditionMet(): boolean {
    return (this.#now?.until ?? []).every((claim) => this.#holds(claim));
  }

  #holds(claim: Claim): boolean {
    return claim.holds(this.player, this.#since);
  }

  #show({ since, end, time }: PlayedPart): void {
    this.#since = since;
    this.player.seekMoment(end, time);
  }
}
