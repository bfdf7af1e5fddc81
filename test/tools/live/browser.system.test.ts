import { EventEmitter } from 'node:events';
import { test } from 'tap';
import type { WebSocket } from 'ws';
import { Browser } from '../../../src/tools/live/browser.js';

test('live page: a client that keeps sending and reads no replies is disconnected', (t) => {
  const socket = Object.assign(new EventEmitter(), {
    bufferedAmount: 0,
    readyState: 1,
    send: (text: string) => {
      socket.bufferedAmount += text.length;
    },
    terminate: () => {
      socket.readyState = 3;
      socket.emit('close');
    },
  });
  let isGone = false;
  const browser = new Browser({
    socket: socket as unknown as WebSocket,
    token: 'secret',
    onJoined: () => {},
    onRequest: (id) => browser.send({ type: 'answer', id, isError: false, text: 'x'.repeat(2000) }),
    onGone: () => {
      isGone = true;
    },
  });
  const say = (message: object): void => {
    socket.emit('message', Buffer.from(JSON.stringify(message)), false);
  };
  say({ type: 'token', token: 'secret' });
  const deed = { type: 'heal' };
  for (let id = 0; id < 300_000 && !isGone; id++) say({ type: 'do', id, deed });
  t.ok(isGone);
  t.ok(socket.bufferedAmount < 20 * 1024 * 1024, `${socket.bufferedAmount} bytes`);
  t.end();
});
