/** The operations of `bench store` on etcd's gRPC API. The field numbers are from `rpc.proto`. */
import { GrpcConnection, headersOf, PUT, RANGE } from '../load/grpc-connection.js';
import type { BenchClient, StoredEntry } from './client.js';
import { FieldReader, field } from './protobuf.js';

const TXN = headersOf('KV/Txn');
const WATCH = headersOf('Watch/Watch');
const TXN_FIELD = { compare: 1, success: 2, succeeded: 2, responses: 3 };
const OPERATION = { range: 1, put: 2 };
const COMPARE = { target: 2, key: 3, modRevision: 6 };
const TARGET_MOD_REVISION = 2;
const WATCH_FIELD = { create: 1, id: 2, created: 3, events: 11, entryOfEvent: 2 };
/** A gRPC message starts with a compression flag and its length. */
const HEAD_BYTES = 5;

const putOf = (key: string, value: string): Buffer[] => [field(1, key), field(2, value)];
/** The benchmark's keys are ASCII, so they sort before this end of the range. */
const rangeOf = (prefix: string): Buffer[] => [field(1, prefix), field(2, `${prefix}\x7f`)];
const entriesOf = (range: FieldReader): StoredEntry[] => range.messages(2, entryOf);

function entryOf(fields: FieldReader): StoredEntry {
  return { key: fields.text(1), revision: fields.integer(3), value: fields.text(5) };
}

function messageOf(fields: readonly Buffer[]): Buffer {
  const message = Buffer.concat([Buffer.alloc(HEAD_BYTES), ...fields]);
  message.writeUInt32BE(message.length - HEAD_BYTES, 1);
  return message;
}

/** Returns a function that splits the data of a stream into messages. */
function splitMessages(onMessage: (message: FieldReader) => void): (data: Buffer) => void {
  let rest: Buffer = Buffer.alloc(0);
  return (data) => {
    rest = rest.length === 0 ? data : Buffer.concat([rest, data]);
    while (rest.length >= HEAD_BYTES) {
      const end = HEAD_BYTES + rest.readUInt32BE(1);
      if (end > rest.length) return;
      onMessage(new FieldReader(rest, HEAD_BYTES, end));
      rest = rest.subarray(end);
    }
  };
}

export async function connectEtcd(port: number): Promise<BenchClient> {
  const connection = new GrpcConnection(port);
  const ask = (method: Buffer, fields: readonly Buffer[]) =>
    new Promise<FieldReader>((resolve, reject) => {
      const parts: Buffer[] = [];
      const done = (error?: Error): void =>
        error ? reject(error) : resolve(new FieldReader(Buffer.concat(parts), HEAD_BYTES));
      connection.call(method, messageOf(fields), done, { onData: (data) => parts.push(data) });
    });
  const step = (operation: number, fields: readonly Buffer[]): Buffer =>
    field(TXN_FIELD.success, [field(operation, fields)]);
  // As with a clerk, the handshake ends before the first measured request.
  await ask(RANGE, [field(1, 'ready')]);
  return {
    put: (key, value) => ask(PUT, putOf(key, value)),
    async read(keys) {
      const ranges = keys.map((key) => step(OPERATION.range, [field(1, key)]));
      const decode = (response: FieldReader) => response.messages(OPERATION.range, entriesOf);
      return (await ask(TXN, ranges)).messages(TXN_FIELD.responses, decode).flat(2);
    },
    async commit(entries) {
      const checks = entries.map(({ key, revision }) =>
        field(TXN_FIELD.compare, [
          field(COMPARE.target, TARGET_MOD_REVISION),
          field(COMPARE.key, key),
          field(COMPARE.modRevision, revision),
        ]),
      );
      const puts = entries.map(({ key, value }) => step(OPERATION.put, putOf(key, value)));
      return (await ask(TXN, [...checks, ...puts])).integer(TXN_FIELD.succeeded) === 1;
    },
    list: async (prefix) => entriesOf(await ask(RANGE, rangeOf(prefix))),
    // The watches share one stream, and etcd numbers them from 0.
    watch: (prefix, listeners, onError) =>
      new Promise<void>((resolve) => {
        let created = 0;
        const onData = splitMessages((reply) => {
          const listener = listeners[reply.integer(WATCH_FIELD.id)];
          if (reply.integer(WATCH_FIELD.created) && ++created === listeners.length) resolve();
          reply.messages(WATCH_FIELD.events, (event) =>
            event.messages(WATCH_FIELD.entryOfEvent, (it) => listener?.(entryOf(it).value)),
          );
        });
        const create = messageOf([field(WATCH_FIELD.create, rangeOf(prefix))]);
        const requests = Buffer.concat(listeners.map(() => create));
        const done = (error = new Error('etcd ended a watch')): void => onError(error);
        connection.call(WATCH, requests, done, { onData, staysOpen: true });
      }),
    close: async () => connection.close(),
  };
}
