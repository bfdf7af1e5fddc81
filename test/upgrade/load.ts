/** Redis clients that keep working during an upgrade, and record a history for the checker. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { OperationResult, RecordedOperation } from '../../src/tools/checker/public.js';
import { asArray, type Shown, WireClient } from '../services/redis/wire-client.js';

const KEYS = 24;
const PACE_MS = 40;
const RECONNECT_MS = 100;
const COMPARE_AND_SET =
  "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end " +
  "redis.call('SET', KEYS[1], ARGV[2]) return 1";

/** What a client asks for, and how a reply turns into a part of the history. */
interface Step {
  readonly op: string;
  readonly value?: unknown;
  readonly commands: readonly (readonly string[])[];
  readonly outcome?: (reply: Shown) => Partial<RecordedOperation>;
}

export class Load {
  readonly history: RecordedOperation[] = [];
  /** The number of successful operations through each server. */
  readonly counts = new Map<string, number>();
  readonly #clients: Promise<void>[];
  readonly #lastRead = new Map<string, string>();
  #turn = 0;
  #isStopped = false;

  /** Runs two clients for each server. `portOf` returns 0 while the server does not serve. */
  constructor(servers: readonly string[], portOf: (server: string) => number) {
    this.#clients = [...servers, ...servers].map((it) => this.#run(it, () => portOf(it)));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#clients);
  }

  async #run(server: string, port: () => number): Promise<void> {
    for (; !this.#isStopped; await sleep(RECONNECT_MS)) {
      if (port() === 0) continue;
      const wire = new WireClient(port());
      const client = `${server}-${this.#turn++}`;
      let isOk = await wire.ask('PING').then(
        (reply) => reply === 'PONG',
        () => false,
      );
      for (; isOk && !this.#isStopped; await sleep(PACE_MS)) {
        isOk = await this.#operate(client, wire);
        if (isOk) this.counts.set(server, (this.counts.get(server) ?? 0) + 1);
      }
      wire.close();
    }
  }

  /** Returns false if the outcome is unknown. The caller then continues as a new client. */
  async #operate(client: string, wire: WireClient): Promise<boolean> {
    const key = `key-${this.#turn % KEYS}`;
    const { op, value, commands, outcome } = this.#nextStep(key);
    const asked = { client, op, key, value, call: process.hrtime.bigint() };
    wire.send(Buffer.concat(commands.map(asArray)));
    let reply: Shown = null;
    for (const _ of commands) reply = await wire.reply().catch((error: Error) => error);
    if ([reply].flat().some((it) => it instanceof Error)) {
      if (op !== 'get') this.history.push({ ...asked, result: null, return: null });
      return false;
    }
    const result: OperationResult = { ok: true };
    this.history.push({ ...asked, result, return: process.hrtime.bigint(), ...outcome?.(reply) });
    return true;
  }

  /** Each key gets the steps in this order, so that the script usually finds what was read. */
  #nextStep(key: string): Step {
    const value = `${this.#turn++};`;
    const old = this.#lastRead.get(key) ?? '';
    const steps: readonly Step[] = [
      { op: 'put', value, commands: [['SET', key, value, 'EX', '3600']] },
      {
        op: 'get',
        commands: [['GET', key]],
        outcome: (reply) => {
          this.#lastRead.set(key, String(reply));
          return { result: { ok: true, value: reply } };
        },
      },
      {
        op: 'cas',
        value: [old, value],
        commands: [['EVAL', COMPARE_AND_SET, '1', key, old, value]],
        outcome: (reply) => ({ result: { ok: reply === 1 } }),
      },
      { op: 'append', value, commands: [['APPEND', key, value]] },
      {
        op: 'append',
        value,
        commands: [['MULTI'], ['GET', key], ['APPEND', key, value], ['EXEC']],
        outcome: (reply) => {
          const [before] = reply as readonly (string | null)[];
          return { op: 'cas', value: [before, (before ?? '') + value] };
        },
      },
    ];
    return steps[Math.floor(this.#turn / KEYS + (this.#turn % KEYS)) % steps.length] as Step;
  }
}
