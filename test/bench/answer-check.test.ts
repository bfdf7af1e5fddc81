import { Duplex } from 'node:stream';
import { test } from 'tap';
import { checkAnswers } from '../../bench/peers/answer-check.js';
import { Refusal, RequestParser } from '../../src/services/redis/protocol/request-parser.js';
import { FAULTS, faulty } from '../services/redis/differential/faulty-link.js';

/** So much of Redis as is asked here. */
class TinyServer extends Duplex {
  readonly #parser = new RequestParser();
  readonly #values = new Map<string, string>();

  override _read(): void {}

  override _write(chunk: Buffer, _: BufferEncoding, done: () => void): void {
    this.#parser.push(chunk);
    for (let found = this.#parser.next(); found !== undefined; found = this.#parser.next()) {
      if (found instanceof Refusal) throw new Error(found.message);
      const [, key, value] = found.map((word) => Buffer.from(word).toString('latin1'));
      const known = this.#values.get(key as string) ?? '';
      if (value !== undefined) this.#values.set(key as string, value);
      this.push(value === undefined ? `$${known.length}\r\n${known}\r\n` : '+OK\r\n');
    }
    done();
  }
}

const server = { open: () => Promise.resolve(new TinyServer()) };

test('bench: the reply check counts correct replies and fails on a wrong one', async (t) => {
  t.equal(await checkAnswers(await server.open(), 2, new AbortController().signal), 200);
  for (const fault of FAULTS) {
    const socket = await faulty(server, fault).open();
    await t.rejects(checkAnswers(socket, 1, AbortSignal.abort()), { message: /answer/ }, fault);
  }
});
