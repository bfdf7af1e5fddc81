/** Shorthand constructors for the operations of a history. */
import type { Operation, OperationResult } from '../../../src/tools/checker/public.js';

type Span = readonly [call: number, end: number | null];

function operation(
  client: string,
  op: string,
  [call, end]: Span,
  more: Partial<Operation> & { result: OperationResult },
): Operation {
  return {
    client,
    op,
    key: 'k',
    call,
    return: end,
    ...more,
    result: end === null ? null : more.result,
  };
}

const ok: OperationResult = { ok: true };

export const put = (client: string, value: string, span: Span, result = ok) =>
  operation(client, 'put', span, { value, result });

export const append = (client: string, value: string, span: Span, result = ok) =>
  operation(client, 'append', span, { value, result });

export const remove = (client: string, span: Span) =>
  operation(client, 'delete', span, { result: ok });

export const get = (client: string, value: string | null, span: Span, version?: number) =>
  operation(client, 'get', span, {
    result: { ok: true, value, ...(version === undefined ? {} : { version }) },
  });

export const putIf = (
  client: string,
  { value, version }: { value: string; version: number },
  span: Span,
  result: OperationResult = { ok: true, version: version + 1 },
) => operation(client, 'put-if', span, { value, version, result });

export const acquire = (client: string, token: number | null, span: Span) =>
  operation(client, 'acquire', span, { result: { ok: true, version: token } });

export const release = (client: string, token: number | null, span: Span) =>
  operation(client, 'release', span, { version: token, result: ok });
