/** Iterators with a cleanup callback. */

export interface ClosingIterator<T, Next = undefined> extends IterableIterator<T, unknown, Next> {
  /**
   * Ends the iteration and runs the cleanup. Unlike a generator's `finally` block, the cleanup runs
   * even if the iteration has not started.
   */
  return(): IteratorResult<T, unknown>;
}

/** Wraps an iterator. `end` is called once, when the iterator finishes or is abandoned. */
export function closing<T, Next = undefined>(
  iterator: Iterator<T, unknown, Next>,
  end: () => void,
): ClosingIterator<T, Next> {
  let isOver = false;
  const close = (): void => {
    if (isOver) return;
    isOver = true;
    end();
  };
  const closed: ClosingIterator<T, Next> = {
    next: (...given) => {
      const result = iterator.next(...given);
      if (result.done === true) close();
      return result;
    },
    return: () => {
      iterator.return?.();
      close();
      return { done: true, value: undefined };
    },
    [Symbol.iterator]: () => closed,
  };
  return closed;
}
