/** See run.mjs. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { RedisStore } from 'connect-redis';
import express from 'express';
import session from 'express-session';
import { createClient } from 'redis';

export const packages = ['connect-redis'];
export const tried = 'Express sessions: create, read, renew, destroy, count';

export default async ({ url, hear }) => {
  const client = await hear(createClient({ url })).connect();
  const store = new RedisStore({ client });
  const app = express();
  const cookie = { maxAge: 60_000 };
  app.use(session({ store, secret: 'x', resave: false, saveUninitialized: false, cookie }));
  app.get('/', ({ session: mine }, response) => {
    mine.visits = (mine.visits ?? 0) + 1;
    response.send(String(mine.visits));
  });
  app.get('/new', (request, response) => request.session.regenerate(() => response.send('new')));
  app.get('/end', (request, response) => request.session.destroy(() => response.send('gone')));
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const get = async (path, headers = {}) => {
    const response = await fetch(`http://127.0.0.1:${server.address().port}${path}`, { headers });
    return { text: await response.text(), cookie: response.headers.get('set-cookie') };
  };
  const first = await get('/');
  const headers = { cookie: first.cookie.split(';')[0] };
  assert.deepEqual([first.text, (await get('/', headers)).text], ['1', '2']);
  const ask = (what) => {
    return new Promise((resolve, reject) => {
      store[what]((error, reply) => (error ? reject(error) : resolve(reply)));
    });
  };
  await Promise.all(Array.from({ length: 150 }, () => get('/')));
  assert.deepEqual([await ask('length'), (await ask('all')).length], [151, 151]);
  await get('/new', headers);
  assert.equal((await get('/', headers)).text, '1');
  await get('/end', headers);
  await ask('clear');
  assert.equal(await ask('length'), 0);
};
