import { isIPv6 } from 'node:net';
import { test } from 'tap';
import { isLoopback, parsePlace } from '../../../src/runtime/gateway/place.js';

test('gateway: common address formats are parsed', (t) => {
  t.same(parsePlace('b.example:7000'), { host: 'b.example', port: 7000 });
  t.same(parsePlace('b.example'), { host: 'b.example', port: 6370 });
  t.same(parsePlace('[::1]:7000'), { host: '::1', port: 7000 });
  t.same(parsePlace('::1'), { host: '::1', port: 6370 });
  for (const text of ['', ':7000', 'b:', 'b:x', 'b:70000', 'a b:1', 'http://b:1']) {
    t.throws(() => parsePlace(text), { code: 'USAGE' }, text);
  }
  t.end();
});

test('gateway: IPv6 addresses are recognized as in node:net', (t) => {
  const some = ['::', 'fe80::1%eth0', '1:2:3:4:5:6:7:8', '::ffff:1.2.3.4', '1:2'];
  const none = ['1::2::3', '12345::', 'g::1', '::1%', '1:2:3:4:5:6:7:8:9', ':', '::1/', '::1]'];
  for (const text of [...some, ...none]) {
    let host: string | undefined;
    try {
      host = parsePlace(text).host;
    } catch {
      // It is no address at all.
    }
    t.equal(host === text, isIPv6(text), text);
  }
  t.end();
});

test("gateway: only this machine's names and addresses count as local", (t) => {
  for (const host of ['localhost', '127.0.0.1', '127.8.0.1', '::1']) t.ok(isLoopback(host), host);
  for (const host of ['127.example', '10.0.0.1', 'localhost.example', '0.0.0.0', '::']) {
    t.notOk(isLoopback(host), host);
  }
  t.end();
});
