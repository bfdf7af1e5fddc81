/**
 * The visualizer's state and its animation loop. Each frame advances the player and lets the views
 * draw the current moment. The loop stops while nothing changes.
 */

import { messageOf } from '../../../runtime/support/errors.js';
import type { DrivenRun, SimAction } from '../../sim/index.js';
import type { Picture } from '../../sim/pictures.js';
import type { MemberQuery } from '../live/system-requests.js';
import type { Flight } from '../model/flights.js';
import { groupPrefix, isJobActor } from '../model/groups.js';
import type { MarkKind } from '../model/marks.js';
import { Pacing, stepVisibly } from '../model/pacing.js';
import type { Playback } from '../model/playback.js';
import { Player, type Setup } from '../model/player.js';
import { answerAndContinue } from '../model/rerun.js';
import type { Chosen } from '../model/shared-moment.js';
import { readerOf, type SystemReader } from '../model/system-reader.js';
import { isAnswer } from '../model/user-choices.js';
import { checkHistories, type Verdict } from '../model/verdict.js';
import { type Broken, brokenAt } from '../model/violation.js';
import { type Level, LevelPlayer } from '../stories/level.js';
import type { Going, StoryRun } from '../stories/story-run.js';
import { button, byId } from './dom.js';

export type Selection =
  Exclude<Chosen, { type: 'message' }> | { readonly type: 'message'; readonly flight: Flight };

/** On threads, each tab shows one subject: a Raft group, the job, or the store's shards. */
export type LiveTab = 'raft' | 'job' | 'store';

const FIRST_CHOICE = { tab: 'raft', group: '' } as const;

export interface View {
  /** Called in every frame in which something has changed. */
  draw?(app: App): void;
  /** Called at most every `THROTTLE_MS`, for expensive drawing that need not be smooth. */
  drawThrottled?(app: App): void;
  /** Called when a different run is opened. */
  reset?(app: App): void;
  /** Called at once when the selection changes, whereas the next frame may come much later. */
  onSelect?(app: App): void;
}

interface NoticeOptions {
  /** A button for the action that the message suggests. */
  readonly offer?: HTMLElement;
  /** Keeps the message until the next one replaces it. */
  readonly isPersistent?: boolean;
}

/** A notice stays for at least `min`, and a long one for as long as a reader needs. */
const NOTICE_MS = { min: 4_500, perChar: 60, max: 15_000 };
const THROTTLE_MS = 90;
/** A live system's states are sampled about this often. */
const LIVE_THROTTLE_MS = 250;
/** The time budget per frame for `drawThrottled` calls. */
const THROTTLED_BUDGET_MS = 4;
/** If a frame has already taken this long, `drawThrottled` calls wait for the next frame. */
const FULL_FRAME_MS = 9;
/** The time budget per frame for the simulator. */
const SIMULATE_MS = 11;
const FRAME_MS_MAX = 100;
/** A live system is drawn at about half the frame rate, to leave it more CPU time. */
const LIVE_FRAME_MS = 30;

export const SPEEDS = { min: 0.01, max: 100, usual: 0.1 };

export class App {
  /** The run being shown: simulated, live or loaded from a trace. */
  player: Playback;
  /** The open story, if any. Its player is `player`. */
  story: StoryRun | undefined;
  selection: Selection = { type: 'none' };
  /** On threads, the tab and the Raft group that the user chose last. They outlast a selection. */
  liveChoice: { readonly tab: LiveTab; readonly group: string } = FIRST_CHOICE;
  /** The result of the linearizability check, once the user has requested one. */
  verdict: Verdict | undefined;
  /** The states of a user's machines that the playground's search has never reached. */
  unreached: readonly { readonly path: string; readonly actors: readonly string[] }[] = [];
  /** The key of each family's selected member. It outlasts the selection of the family. */
  readonly memberKeys = new Map<string, string>();
  /** The path of the child whose chart is shown, if the shown actor or member has such a child. */
  selectedChild: string | undefined;
  /** The members that a family's chart lists. */
  memberQuery: MemberQuery | undefined;
  /** Undefined unless the run has the states of single members. */
  reader: SystemReader | undefined;
  /** True once the user has applied an action to this run. */
  hasActed = false;
  isPlaying = false;
  speed = SPEEDS.usual;
  readonly #views: View[] = [];
  #pacing = new Pacing();
  #isDirty = true;
  #isThrottledDirty = true;
  #lastFrameMs = 0;
  #lastThrottledMs = 0;
  #drawnMs = 0;
  /** The views whose `drawThrottled` has not run since the last change. */
  #waiting: View[] = [];
  #hasDeferred = false;
  #isLooping = false;
  #statusTimer = 0;
  /** Restores the run as it was before the user's last action in the past. */
  #restore: (() => void) | undefined;
  readonly #status: HTMLElement;

  constructor(player: Playback, status: HTMLElement) {
    this.player = player;
    this.reader = readerOf(player, () => this.changed());
    this.#status = status;
    // Messages go above the playback controls, whose height depends on the window's width.
    const transport = byId('transport');
    new ResizeObserver(() => {
      document.body.style.setProperty('--transport-height', `${transport.offsetHeight}px`);
    }).observe(transport);
  }

  /** The player, if the run is simulated. */
  get simulated(): Player | undefined {
    return this.player instanceof Player ? this.player : undefined;
  }

  /** True while a lesson is open, which hides everything that it has not introduced. */
  get isLesson(): boolean {
    return this.story?.story.isLesson === true;
  }

  /** The data of an example run at the moment shown. Undefined for any other run. */
  get picture(): Picture | undefined {
    return this.player.recording.pictureAt(this.player.position);
  }

  /** The open "find the bug" level, if any. */
  get level(): Level | undefined {
    return this.player instanceof LevelPlayer ? this.player.level : undefined;
  }

  /** The latest invariant violation up to the moment shown. */
  get broken(): Broken | undefined {
    return brokenAt(this.player);
  }

  add(...views: readonly View[]): void {
    this.#views.push(...views);
    for (const view of views) view.reset?.(this);
  }

  /** Opens a new simulated run. */
  open(setup: Setup, driven?: DrivenRun): void {
    this.attempt(() => this.show(new Player(setup, driven)));
  }

  /** Shows an existing playback, such as a live system, a trace or the run of a story. */
  show(player: Playback, story?: StoryRun): void {
    delete document.body.dataset['placeholder'];
    // A notice is about the previous run.
    this.#status.classList.remove('shown');
    this.player = player;
    this.reader = readerOf(player, () => this.changed());
    this.memberKeys.clear();
    this.selectedChild = undefined;
    this.memberQuery = undefined;
    this.story = story;
    this.#restore = undefined;
    this.hasActed = false;
    this.selection = { type: 'none' };
    this.liveChoice = FIRST_CHOICE;
    this.verdict = undefined;
    this.isPlaying = false;
    this.#pacing = new Pacing();
    for (const view of this.#views) view.reset?.(this);
    this.changed();
  }

  openStory(story: StoryRun): void {
    this.show(story.player, story);
    const { shard } = story.story;
    if (shard !== undefined) this.select({ type: 'shard', shard });
  }

  /** Handles the outcome of advancing the story. */
  onStoryProgress(how: Going | undefined): void {
    if (how === 'there' || how === 'lost') this.isPlaying = false;
    this.changed();
  }

  /** Schedules a redraw. */
  changed(): void {
    this.#isDirty = true;
    this.#isThrottledDirty = true;
    if (this.#isLooping) return;
    this.#isLooping = true;
    requestAnimationFrame((now) => this.#frame(now));
  }

  select(selection: Selection): void {
    this.selection = selection;
    this.#lastThrottledMs = 0;
    if (selection.type === 'shard') this.liveChoice = { ...this.liveChoice, tab: 'store' };
    if (selection.type === 'actor' && !isJobActor(selection.actor)) {
      const tab = this.liveChoice.tab === 'store' ? 'store' : 'raft';
      this.liveChoice = { tab, group: groupPrefix(selection.actor) };
    }
    for (const view of this.#views) view.onSelect?.(this);
    this.changed();
  }

  /** Selects the family, and its member with this key or none. */
  selectMember(family: string, key: string | undefined): void {
    if (key === undefined) this.memberKeys.delete(family);
    else this.memberKeys.set(family, key);
    this.select({ type: 'actor', actor: family });
  }

  selectChild(path: string | undefined): void {
    this.selectedChild = path;
    this.changed();
  }

  showLive(tab: LiveTab, group = this.liveChoice.group): void {
    this.liveChoice = { tab, group };
    this.select({ type: 'none' });
  }

  /** The Play button also passes the wait at which a user's system has paused. */
  togglePlay(): void {
    if (!this.isPlaying) this.#pacing.passWait(this.player);
    this.play(!this.isPlaying);
  }

  play(isPlaying: boolean): void {
    const { story } = this;
    const part = story?.at;
    if (isPlaying) this.attempt(() => story?.play());
    if (story !== undefined && story.at !== part) this.setSpeed(story.speed);
    this.isPlaying = isPlaying;
    this.#lastFrameMs = 0;
    this.changed();
  }

  replay(): void {
    this.#pacing.replay(this.player);
    this.play(true);
  }

  /** True if a user's system has paused before a long wait. */
  get isAtWait(): boolean {
    return !this.isPlaying && this.player.isPaced && this.#pacing.stopsAtWait(this.player);
  }

  /** Pauses playback at the given time. */
  seek(time: number): void {
    this.player.seek(time);
    this.play(false);
  }

  /** Pauses playback at the given position. */
  seekPosition(position: number): void {
    this.player.seekPosition(position);
    this.play(false);
  }

  /** Seeks to the end of the run. For a live system, resumes following the present. */
  toEnd(): void {
    this.player.toEnd();
    this.play(this.simulated === undefined && !this.player.isOver);
  }

  setSpeed(speed: number): void {
    this.speed = Math.min(SPEEDS.max, Math.max(SPEEDS.min, speed));
    this.changed();
  }

  /**
   * Applies an action at the moment shown, or tells the user why it is unavailable. A simulation of
   * a user's system then plays on until it waits.
   */
  act(action: SimAction): void {
    const refusal = this.player.refusalOf(
      action.type,
      'actor' in action ? action.actor : undefined,
    );
    if (refusal !== undefined) {
      this.notify(refusal);
      return;
    }
    // The current notice may say that a user's actor is down or paused.
    const isRecovery = action.type === 'restart' || action.type === 'resume';
    if (isRecovery && this.reader !== undefined) this.#status.classList.remove('shown');
    this.attempt(() => {
      const { simulated } = this;
      if (simulated?.isAtEnd === false) {
        this.#restore = this.#checkpoint(simulated);
        this.verdict = undefined;
        const offer = button('Undo', () => this.undo(), { key: 'U' });
        this.notify('The run branches from here.', { offer });
      }
      if (simulated !== undefined && isAnswer(action)) answerAndContinue(simulated, action);
      else this.player.act(action);
      this.hasActed = true;
      this.changed();
      if (!simulated?.isPaced) return;
      this.#pacing.followAction();
      this.play(true);
    });
  }

  undo(): void {
    const restore = this.#restore;
    restore?.();
    this.notify(restore ? 'The previous run is restored.' : 'There is nothing to undo.');
  }

  #checkpoint(player: Player): () => void {
    const { story } = this;
    const { position, time } = player;
    const { driven } = player.session;
    const restoreStory = story?.checkpoint();
    const { selection, selectedChild } = this;
    const memberKeys = [...this.memberKeys];
    const isAsking = player.question !== undefined;
    return () => {
      player.restore(driven);
      // The step of the question is not a part of the run, so the player must try it again.
      if (isAsking) player.stepForward();
      restoreStory?.();
      if (story === undefined) this.show(player);
      else this.openStory(story);
      player.seekMoment(position, time);
      for (const [family, key] of memberKeys) this.memberKeys.set(family, key);
      this.selectChild(selectedChild);
      // A message is an object of the recording that the branch has discarded.
      if (selection.type === 'actor') this.select(selection);
    };
  }

  step(direction: 1 | -1): void {
    this.isPlaying = false;
    const { player } = this;
    const stepOnce = (): boolean => (direction > 0 ? player.stepForward() : player.stepBack());
    const isInSteps = player.recording.describer.timeline === 'steps';
    const hasMoved = isInSteps ? stepVisibly(player, direction) : stepOnce();
    const end = this.story?.isScripted
      ? 'This part ends here. Press Next.'
      : 'There are no more events.';
    const isAsked = direction > 0 && this.simulated?.question !== undefined;
    if (!hasMoved && !isAsked) this.notify(direction > 0 ? end : 'This is the start of the run.');
    this.changed();
  }

  jump(kind: MarkKind, direction: 1 | -1): void {
    this.isPlaying = false;
    const { player } = this;
    const mark = direction > 0 ? player.jumpForward(kind) : player.jumpBack(kind);
    const isOpen = direction > 0 && this.simulated !== undefined && !player.isOver;
    const ahead = this.story?.isScripted ? 'in the rest of this part' : 'in the next two minutes';
    const where = direction < 0 ? 'before' : isOpen ? ahead : 'ahead';
    this.notify(mark?.text ?? `There is no ${kind} ${where}.`);
    this.changed();
  }

  /** Checks the whole client history for linearizability, even if an earlier moment is shown. */
  checkHistories(): void {
    const { histories } = this.player;
    if (histories === undefined) return;
    this.verdict = checkHistories(histories);
    const { text, first } = this.verdict;
    this.notify(text);
    if (first?.return != null) this.seek(first.return / 1000);
    this.changed();
  }

  /** Shows a message in the status line for a few seconds. Screen readers announce it. */
  notify(text: string, { offer, isPersistent = false }: NoticeOptions = {}): void {
    this.#status.replaceChildren(text, offer ?? '');
    this.#status.classList.add('shown');
    window.clearTimeout(this.#statusTimer);
    if (isPersistent) return;
    const { min, perChar, max } = NOTICE_MS;
    const shownMs = Math.min(max, Math.max(min, perChar * text.length));
    this.#statusTimer = window.setTimeout(() => this.#status.classList.remove('shown'), shownMs);
  }

  attempt(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.notify(messageOf(error));
    }
  }

  #frame(now: number): void {
    if (this.simulated === undefined && now - this.#drawnMs < LIVE_FRAME_MS) {
      requestAnimationFrame((next) => this.#frame(next));
      return;
    }
    this.#drawnMs = now;
    const startedMs = performance.now();
    if (this.isPlaying) this.#advance(now);
    if (this.#isDirty) {
      this.#isDirty = false;
      for (const view of this.#views) view.draw?.(this);
    }
    const isFull = performance.now() - startedMs > FULL_FRAME_MS;
    this.#hasDeferred = isFull && !this.#hasDeferred;
    if (!this.#hasDeferred) this.#drawThrottled(now);
    const isWaiting = this.#isThrottledDirty || this.#waiting.length > 0;
    this.#isLooping = this.isPlaying || this.#isDirty || isWaiting;
    if (this.#isLooping) requestAnimationFrame((next) => this.#frame(next));
  }

  /**
   * Spreads `drawThrottled` calls over frames: at least one per frame, and more if time allows. A
   * live system changes so fast that its panes agree only if they are drawn in the same frame.
   */
  #drawThrottled(now: number): void {
    const isLive = this.simulated === undefined && this.isPlaying && !this.player.isPaced;
    const intervalMs = isLive ? LIVE_THROTTLE_MS : THROTTLE_MS;
    const isDue = this.#waiting.length === 0 && now - this.#lastThrottledMs >= intervalMs;
    if (this.#isThrottledDirty && isDue) {
      this.#isThrottledDirty = false;
      this.#lastThrottledMs = now;
      this.#waiting = this.#views.filter((view) => view.drawThrottled !== undefined);
    }
    const deadlineMs = isLive ? Infinity : performance.now() + THROTTLED_BUDGET_MS;
    do this.#waiting.shift()?.drawThrottled?.(this);
    while (this.#waiting.length > 0 && performance.now() < deadlineMs);
  }

  #advance(now: number): void {
    const passedMs = this.#lastFrameMs === 0 ? 0 : Math.min(FRAME_MS_MAX, now - this.#lastFrameMs);
    this.#lastFrameMs = now;
    if (passedMs === 0) return;
    const { player } = this;
    const before = player.time;
    const startedMs = performance.now();
    const isLate = () => performance.now() - startedMs > SIMULATE_MS;
    const micros = Math.max(1, passedMs * 1000 * this.speed);
    player.speed = this.speed;
    this.attempt(() => {
      if (this.story?.isScripted) this.onStoryProgress(this.story.advance(micros, isLate));
      else if (player.isPaced)
        this.isPlaying = this.#pacing.advance(player, passedMs * this.speed, isLate);
      else player.advance(micros, isLate);
    });
    this.#isDirty = true;
    this.#isThrottledDirty = true;
    if (!player.isOver || !player.isAtEnd || player.time > before) return;
    this.isPlaying = false;
    // `runEndView` explains the end of a simulated run.
    if (this.simulated === undefined) this.notify('This is the end of the trace.');
  }
}
