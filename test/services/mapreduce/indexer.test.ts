import { test } from 'tap';
import { reduce } from '../../../src/services/mapreduce/apps/indexer.js';

test('indexer: names are sorted in byte order, and thousands are sorted without encoding', (t) => {
  const names = ['ｚ.md', 'b.md', '😀.md', 'é.md', 'b.md', 'a.md'];
  t.equal(reduce('word', names), '5 a.md,b.md,é.md,ｚ.md,😀.md');
  const { encode } = TextEncoder.prototype;
  let calls = 0;
  t.teardown(() => {
    TextEncoder.prototype.encode = encode;
  });
  TextEncoder.prototype.encode = function (text) {
    calls++;
    return encode.call(this, text);
  };
  const many = Array.from({ length: 20_000 }, (_, i) => `é${(i * 7) % 20_000}.md`);
  t.match(reduce('word', many), /^20000 é0\.md,é1\.md,é10\.md,/);
  t.equal(calls, 0);
  t.end();
});
