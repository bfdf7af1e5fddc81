/**
 * Fuzzes the pipeline leader by playing its followers and disk. Clients overfill the send window,
 * which would be too slow in a cluster run. It uses the `pipeline` scenario's checker.
 */
import type { SnapshotFrom } from 'xstate';
import { pipelineMachine } from '../../../../../machines/pipeline/machine.js';
import type { PipelineEvent } from '../../../../../machines/pipeline/messages.js';
import { createStepper } from '../../../../../machines/step.js';
import { Broken, type Fuzzer, type Ground, type Move } from '../fuzzer.js';
import { checkPipelineStep, WINDOW_ENTRIES } from '../pipeline-steps.js';
import { someBytes } from '../raft/fuzzers/node-peers.js';

const FOLLOWERS = ['b', 'c'];
/** The first epoch began with an empty log. */
const BASES = [[1, 0]] as const;

export class PipelineFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #stepper = createStepper(pipelineMachine);
  #state: SnapshotFrom<typeof pipelineMachine>;

  readonly moves: readonly Move[] = [
    [4, () => this.#propose()],
    [6, () => this.#answer()],
    [2, () => this.#sync()],
    [2, () => this.#step({ type: 'heartbeat' })],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    const lastIndex = ground.oneOf(0, 5, 2 * WINDOW_ENTRIES);
    const group = { id: 'a', leader: 'a', replicas: ['a', ...FOLLOWERS] };
    const input = { ...group, heartbeatMicros: 1, lastIndex, bases: BASES };
    [this.#state] = this.#stepper.initial(input);
    const next = this.#state.context.followers.map(([, it]) => it.nextIndex);
    ground.same(next, [lastIndex + 1, lastIndex + 1], 'what its followers are sent first');
    this.#sync();
  }

  #step(event: PipelineEvent): void {
    const before = this.#state;
    const [after, effects] = this.#stepper.step(before, event);
    this.#state = after;
    const wrong = checkPipelineStep({ now: 0, before, event, after, effects });
    if (wrong !== undefined) throw new Broken(`it ${wrong}`);
  }

  #propose(): void {
    const count = this.#ground.oneOf(1, 3, WINDOW_ENTRIES - 1, WINDOW_ENTRIES);
    this.#step({ type: 'propose', count, entries: someBytes(0), waiters: [] });
  }

  #sync(): void {
    this.#step({ type: 'persisted', upTo: this.#state.context.lastIndex + 1 });
  }

  /** An answer in this epoch or the last; it may say more than is taken to be on its way. */
  #answer(): void {
    const ground = this.#ground;
    const { epoch, lastIndex } = this.#state.context;
    const matchIndex = ground.oneOf(lastIndex, ground.random.uniform(0, lastIndex));
    const head = { from: ground.oneOf(...FOLLOWERS), epoch: epoch - ground.oneOf(0, 0, 1) };
    this.#step({ type: 'appendResult', ...head, matchIndex });
  }
}
