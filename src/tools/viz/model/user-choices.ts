/**
 * Lets the user pick the options of a stub's `choose`. A stub is synchronous, so the simulator
 * cannot wait inside it. The player therefore undoes a step that had an unanswered question, and
 * repeats that step after the answer.
 */
import type { SimAction } from '../../sim/index.js';
import type { Simulation } from '../../sim/simulation.js';
import { valueText } from '../../system-sim/words.js';

/** The call of a stub, in terms that an edit of the code does not change. */
export interface Asker {
  /** The actor, the member or the child that invokes the stub. */
  readonly caller: string;
  readonly stub: string;
  /** The time of the user's last event for the caller before the invoke's first attempt. */
  readonly cause: number | undefined;
  readonly attempt: number;
}

export interface Question extends Asker {
  readonly options: readonly string[];
  /** The options that the user has already picked for the same step. */
  readonly earlier: readonly string[];
}

/** The choices of one step of the simulator. */
interface StepChoices {
  readonly step: number;
  /** The positions of the options that the user has picked, in the order of the calls. */
  readonly answers: number[];
  readonly picked: string[];
  unanswered?: Question;
}

export function isAnswer(action: SimAction): boolean {
  return action.type === 'ask' && action.request.type === 'choose';
}

/** Adds the question and the option's text to an answer, so that it still fits after an edit. */
export function withQuestion(answer: SimAction, question: Question | undefined): SimAction {
  if (answer.type !== 'ask' || question === undefined) return answer;
  const label = question.options[Number(answer.request['option'])];
  return { ...answer, request: { ...answer.request, question: keyOf(question), label } };
}

/** Returns the position that an earlier answer has among the options now, or -1 if it has none. */
export function optionOf(answer: SimAction, question: Question): number {
  if (answer.type !== 'ask' || answer.request['question'] !== keyOf(question)) return -1;
  const { label, option } = answer.request;
  // Two options can have the same text.
  if (question.options[Number(option)] === label) return Number(option);
  return question.options.indexOf(String(label));
}

function keyOf({ caller, stub, cause, attempt, earlier }: Question): string {
  return JSON.stringify([caller, stub, cause, attempt, earlier]);
}

export class UserChoices {
  readonly #sim: Simulation;
  #current: StepChoices = { step: -1, answers: [], picked: [] };

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  /** The first call of `choose` in the latest step that had no answer. */
  get unanswered(): Question | undefined {
    return this.#current.step === this.#sim.kernel.steps ? this.#current.unanswered : undefined;
  }

  /** An answer applies only to the next step, so it cannot reach an unrelated stub. */
  answer(position: number): void {
    this.#choicesOf(this.#sim.kernel.steps + 1).answers.push(position);
  }

  /** Returns undefined if the user has not answered. The seed then decides. */
  pick(asker: Asker, values: readonly unknown[]): number | undefined {
    if (values.length === 1) return 0;
    const choices = this.#choicesOf(this.#sim.kernel.steps);
    // Quotation marks are needed only to tell a string from another value.
    const areLabels = values.every((it) => typeof it === 'string' && it.trim() !== '');
    const options = values.map((it) => (areLabels ? String(it) : valueText(it)));
    const position = choices.answers.shift();
    const option = options[position ?? -1];
    if (option !== undefined) {
      choices.picked.push(option);
      return position;
    }
    choices.unanswered ??= { ...asker, options, earlier: [...choices.picked] };
    return undefined;
  }

  #choicesOf(step: number): StepChoices {
    if (this.#current.step !== step) this.#current = { step, answers: [], picked: [] };
    return this.#current;
  }
}
