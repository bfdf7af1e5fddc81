/** Redis clients that record their operations for the linearizability checker. */
import type { Operation } from '../../../src/tools/checker/public.js';
import type { Shown, WireClient } from './wire-client.js';

export const nanos = (): number => Math.round(performance.now() * 1e6);

/** A client's request: an operation of the `kv` model, and its Redis command. */
interface Asked {
  readonly op: 'get' | 'put' | 'append' | 'delete';
  readonly key: string;
  readonly value?: string;
  readonly words: readonly string[];
}

function asked(client: number, at: number): Asked {
  const key = `key-${(client * 7 + at * 3) % 4}`;
  const value = `${client}.${at};`;
  switch (at % 5) {
    case 0:
    case 2:
      return { op: 'get', key, words: ['GET', key] };
    case 1:
      return { op: 'put', key, value, words: ['SET', key, value] };
    case 3:
      return { op: 'append', key, value, words: ['APPEND', key, value] };
    default:
      return { op: 'delete', key, words: ['DEL', key] };
  }
}

/** A definite reply, a definite failure, or undefined if the outcome is unknown. */
function resultOf({ op }: Asked, reply: Shown): Operation['result'] | undefined {
  if (reply instanceof Error) {
    if (reply.message.startsWith('TRYAGAIN')) return { ok: false };
    if (reply.message.includes('the outcome is unknown')) return undefined;
    throw reply;
  }
  return op === 'get' ? { ok: true, value: reply } : { ok: true };
}

/** Sends requests one at a time until it is stopped or its connection closes. */
export async function drive(
  client: number,
  wire: WireClient,
  history: Operation[],
  isOver: () => boolean,
  from = 0,
): Promise<number> {
  let at = from;
  for (; !isOver(); at++) {
    const it = asked(client, at);
    const { op, key, value } = it;
    const call = nanos();
    const reply = await wire.ask(...it.words).catch(() => undefined);
    const result = reply === undefined ? undefined : resultOf(it, reply);
    // A client whose outcome is unknown goes on as another: it may still take effect.
    const base = { client: `c${client}.${at}`, op, key, ...(value !== undefined && { value }) };
    if (result === undefined) history.push({ ...base, call, result: null, return: null });
    else history.push({ ...base, call, result, return: nanos() });
    if (reply === undefined) return at + 1;
  }
  return at;
}

export const count = (history: readonly Operation[], isDefinite: boolean): number =>
  history.filter(({ result }) => (result !== null) === isDefinite).length;
