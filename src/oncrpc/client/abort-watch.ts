type Listener = () => void;

/** The functions to call when each signal is aborted. They share a single event listener on the signal. */
const watched = new WeakMap<AbortSignal, Set<Listener>>();

/**
 * Calls `listener` when `signal` is aborted.
 *
 * A caller may use one signal for thousands of calls. The signal has one listener for all of them, since Node
 * prints a leak warning for more than ten.
 *
 * @returns a function that removes the listener
 */
export function onAbort(signal: AbortSignal, listener: Listener): () => void {
  const listeners = watched.get(signal) ?? watch(signal);
  listeners.add(listener);
  return () => {
    listeners.delete(listener);
    if (listeners.size === 0) unwatch(signal, listeners);
  };
}

function watch(signal: AbortSignal): Set<Listener> {
  const listeners = new Set<Listener>();
  watched.set(signal, listeners);
  signal.addEventListener("abort", notifyAll);
  return listeners;
}

function unwatch(signal: AbortSignal, listeners: Set<Listener>): void {
  if (watched.get(signal) !== listeners) return;
  watched.delete(signal);
  signal.removeEventListener("abort", notifyAll);
}

function notifyAll(event: Event): void {
  const listeners = watched.get(event.target as AbortSignal);
  for (const listener of [...(listeners ?? [])]) listener();
}
