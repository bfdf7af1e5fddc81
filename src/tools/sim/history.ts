/** Client histories of a simulated run, in the format that `conclave check` reads. */

/**
 * One client operation. `call` and `return` are nanoseconds of virtual time since the run began.
 *
 * @example
 * const put: HistoryOperation = {
 *   client: 'c1', op: 'put', key: 'k', value: 'v', result: { ok: true }, call: 0, return: 2000,
 * };
 */
export interface HistoryOperation {
  readonly client: string;
  readonly op: string;
  readonly key: string;
  readonly value?: string | null;
  readonly version?: number | null;
  readonly result: {
    readonly ok: boolean;
    readonly value?: string | null;
    readonly version?: number;
    readonly error?: string;
  } | null;
  readonly call: number;
  /** Null if the outcome is unknown. */
  readonly return: number | null;
}

/**
 * The histories of a run, keyed by the name of the model that checks them.
 *
 * @example
 * const histories: Histories = simulate({ scenario: 'kv', seed: 1 }).histories ?? {};
 * console.log(histories['kv']?.length);
 */
export type Histories = Readonly<Record<string, readonly HistoryOperation[]>>;
