/** A closed-loop load of operations that the senders number together. */

export type Operation = (number: number) => Promise<unknown>;

/** Runs closed-loop senders, which number their operations from 0, while `goesOn` is true. */
export async function drive(
  senders: number,
  goesOn: (number: number) => boolean,
  operation: Operation,
): Promise<void> {
  let next = 0;
  const sender = async (): Promise<void> => {
    while (goesOn(next)) await operation(next++);
  };
  await Promise.all(Array.from({ length: senders }, sender));
}
