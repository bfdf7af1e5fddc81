/**
 * Fuzzes the unreplicated server, which must answer valid requests at once, using its own clock.
 */
import type { Input, Outgoing } from '../../../../../actors/ports.js';
import {
  type SinglePorts,
  singleActor,
  singlePorts,
} from '../../../../../actors/rsm/single-actor.js';
import { encodeCommand, encodeQueries, encodeResults } from '../../../../../actors/rsm/wire.js';
import { singleMachine } from '../../../../../machines/rsm/single.js';
import { createStepper } from '../../../../../machines/step.js';
import { type Fuzzer, type Ground, type Move, SECOND } from '../fuzzer.js';
import { messageOf, Probe } from '../raft/fuzzers/probe.js';
import { EPOCH } from './format-1-time.js';

const STEPPER = createStepper(singleMachine);

export class SingleFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #probe = new Probe();
  readonly #ports: SinglePorts;
  #state = STEPPER.initial(undefined)[0];
  #now = 0;
  #index = 0;

  readonly moves: readonly Move[] = [[1, () => this.#turn()]];

  constructor(ground: Ground) {
    this.#ground = ground;
    const unused = () => ground.did('uses a timer or a disk');
    this.#ports = {
      ...singlePorts(this.#probe, { sessionTtlMicros: SECOND, epochMicros: EPOCH }),
      router: { send: (it: Outgoing) => ground.did('answers', it.to, it.correlation, it.payload) },
      logger: { log: (level) => ground.did(level) },
      timers: { set: unused, cancel: unused },
      storage: { write: unused, forget: unused },
    };
  }

  #turn(): void {
    this.#now += SECOND;
    const inputs = this.#ground.some(4, (at) => this.#input(at));
    const turn = { now: this.#now, draw: () => 0 };
    for (const event of singleActor.receive(inputs, turn, this.#ports)) {
      const [state, effects] = STEPPER.step(this.#state, event);
      this.#state = state;
      this.#ground.expect(effects.length > 0, 'each step has something to do');
      for (const effect of effects) singleActor.perform[effect.type](effect as never, this.#ports);
    }
    for (const [call, it] of this.#probe.calls.splice(0)) {
      this.#ground.did(call, it.timeMicros, 'nowMicros' in it ? it.nowMicros : it.index);
    }
  }

  #input(at: number): Input {
    const ground = this.#ground;
    const kind = ground.oneOf('rsmSubmit', 'rsmRead', 'rsmSubmit', 'rsmRead', 'custom', 'timer');
    if (kind === 'timer') return { type: 'timer', timer: 'any' };
    const [bytes, time] = [[Uint8Array.of(at)], EPOCH + this.#now];
    const payload = kind === 'rsmSubmit' ? encodeCommand(bytes) : encodeQueries(bytes);
    if (kind === 'custom') return messageOf('c', kind, at, payload);
    if (ground.oneIn(6)) {
      ground.owes('warn');
      return messageOf('c', kind, at, payload.subarray(0, -1));
    }
    ground.owes('answers c', at, encodeResults(bytes));
    if (kind === 'rsmRead') ground.owes('read', time, time);
    else ground.owes('apply', time, ++this.#index);
    return messageOf('c', kind, at, payload);
  }
}
