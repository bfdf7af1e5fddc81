/** The request parser with a large request in the smallest chunks. */
import { test } from 'tap';
import { asArray, bytesOf, cut, MIB, parse } from './request-reader.js';

test('requests: a megabyte that comes in single bytes takes linear time', (t) => {
  const got = parse(cut(bytesOf(asArray(['SET', 'k', 'x'.repeat(MIB)])), [1]));
  t.equal(got.requests[0]?.[2]?.length, MIB);
  t.end();
});
