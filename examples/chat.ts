/**
 * A chat server with one persistent member for each room. A room survives a restart with its last
 * lines. Connect with `nc 127.0.0.1 7000`, and type your name and a room, as in `ada lobby`.
 *
 *     conclave run examples/chat.ts --data chat-data    # PORT selects another port
 *     conclave sim examples/chat.ts
 *
 * To break it, add `lossy: true` to the system.
 */
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { defineSystem, keyOf, member, sender } from 'conclave/system';
import { assign, emit, enqueueActions, forwardTo, fromCallback, sendTo, setup } from 'xstate';

type Line = { id: number; text: string };
type Post = { type: 'post'; text: string };
type History = { type: 'history'; room: string; lines: Line[] };
type FromSockets = { type: 'say'; room: string; text: string } | { type: 'listening' };

const HISTORY_LINES = 20;
/** While this many posts wait for their rooms, the server drops further ones. */
const PENDING_MAX = 1000;
const lastId = (lines: Line[]): number => lines.at(-1)?.id ?? 0;

const room = setup({
  types: { context: {} as { lines: Line[] }, events: {} as Post },
  actions: {
    append: assign(({ context: { lines }, event: { text } }) => {
      return { lines: [...lines, { id: lastId(lines) + 1, text }].slice(-HISTORY_LINES) };
    }),
    // The reply leaves only when the step is on disk, so a client never sees an unstored line.
    reply: sendTo(sender, ({ context, self }) => {
      return { type: 'history', room: keyOf(self), lines: context.lines };
    }),
  },
}).createMachine({
  id: 'room',
  context: { lines: [] },
  on: { post: { actions: ['append', 'reply'] } },
});

const sockets = fromCallback<History, { port: number }>(({ input, sendBack, receive }) => {
  const clients = new Map<Socket, { name?: string; room?: string; shownId: number }>();
  const listener = createServer((socket) => {
    clients.set(socket, { shownId: 0 });
    socket.on('close', () => clients.delete(socket)).write('Type your name and a room.\n');
    const lines = createInterface({ input: socket }).on('error', () => socket.destroy());
    lines.on('line', (line) => {
      const { name, room } = clients.get(socket) ?? {};
      const wanted = /^(?<name>\w{1,32}) (?<room>\w{1,32})$/.exec(line)?.groups;
      if (room) sendBack({ type: 'say', room, text: `${name}: ${line.slice(0, 500)}` });
      else if (wanted) {
        clients.set(socket, { ...wanted, shownId: 0 });
        sendBack({ type: 'say', room: wanted['room'], text: `${wanted['name']} joins` });
      } else socket.write('Type two words, as in: ada lobby\n');
    });
  }).listen(input.port, '127.0.0.1', () => {
    sendBack({ type: 'listening', port: (listener.address() as AddressInfo).port });
  });
  receive(({ room, lines }) => {
    for (const [socket, client] of clients) {
      if (client.room !== room) continue;
      for (const { id, text } of lines) if (id > client.shownId) socket.write(`${text}\n`);
      client.shownId = Math.max(client.shownId, lastId(lines));
    }
  });
  return () => {
    listener.close();
    for (const socket of clients.keys()) socket.destroy();
  };
});

/** The server and the rooms persist, so each post reaches its room exactly once, and in order. */
const server = setup({
  types: { context: {} as { posted: number; stored: number }, events: {} as FromSockets | History },
  actors: { sockets },
}).createMachine({
  id: 'server',
  context: { posted: 0, stored: 0 },
  invoke: { id: 'sockets', src: 'sockets', input: { port: Number(process.env['PORT'] ?? 7000) } },
  on: {
    listening: { actions: emit(({ event }) => event) },
    say: {
      guard: ({ context }) => context.posted - context.stored < PENDING_MAX,
      actions: enqueueActions(({ context, event: { room, text }, enqueue }) => {
        enqueue.assign({ posted: context.posted + 1 });
        enqueue.sendTo(member('room', room), { type: 'post', text });
      }),
    },
    history: {
      actions: [assign({ stored: ({ context }) => context.stored + 1 }), forwardTo('sockets')],
    },
  },
});

export default defineSystem({
  actors: { server: { machine: server, persist: true } },
  families: { room: { machine: room, persist: true } },
  memory: () => ({ said: 0, shown: [] as History[] }),
  stubs: {
    // The simulated clients say six lines in two rooms, and remember the histories that they get.
    sockets: ({ memory, random, sendBack, receive, after }) => {
      receive((history) => memory.shown.push(history as History));
      const say = (): void => {
        if (memory.said === 6) return;
        sendBack({ type: 'say', room: random() < 0.5 ? 'red' : 'blue', text: `${++memory.said}` });
        after(20 * random(), say);
      };
      after(1, say);
    },
  },
  invariant: (_, { families, memory }) => {
    for (const [name, { context }] of families.room) {
      const numbers = context.lines.map(({ text }) => Number(text));
      const isAscending = numbers.every((it, at) => it > (numbers[at - 1] ?? 0));
      if (!isAscending) return `${name} has repeated or reordered a line: ${numbers}`;
    }
    const lost = memory.shown.find(({ room, lines }) => {
      return lines.some(
        ({ text }, at) => families.room.get(room)?.context.lines[at]?.text !== text,
      );
    });
    return lost ? `${lost.room} has lost a line that a client has seen` : true;
  },
  // Each post that the server has stored reaches its room.
  eventually: ({ server }, { families, memory }) => {
    const stored = [...families.room.values()].flatMap(({ context }) => context.lines);
    return memory.said === 6 && stored.length === server.context.posted;
  },
});
