// Follows the changes of the keys with a prefix, through /api/v1/watch. It uses fetch, since an EventSource does not
// tell why it was refused.
import {inUrl} from './bytes.js';
import {delay} from './load.js';

const RETRY = 3000;
// The node sends something every 5 s.
const SILENCE = 15_000;
// Beyond this many events in a second the stream is closed for a while, and the page polls instead.
const MAX_EVENTS = 1000;
const POLLS_WHILE_BUSY = 5;

// Yields the name and the data of each server-sent event. `heard` is called whenever bytes arrive.
async function* eventsIn(response, heard) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    heard();
    const blocks = (rest + part.value).split('\n\n');
    rest = blocks.pop();
    for (const block of blocks) {
      const event = /^event: ([^\n]*)\ndata: ([^\n]*)/.exec(block);
      if (event) yield [event[1], JSON.parse(event[2])];
    }
  }
}

// Reads one stream to its end, and returns the state that follows.
async function listen(prefix, connection, {state, change, reload}) {
  let silence;
  const heard = () => {
    clearTimeout(silence);
    silence = setTimeout(() => connection.abort(), SILENCE);
  };
  try {
    heard();
    const response = await fetch(`/api/v1/watch?keys_only=true&prefix=${inUrl(prefix)}`, {signal: connection.signal});
    if (!response.ok) return 'interrupted';
    let second = {began: 0, events: 0};
    for await (const [name, data] of eventsIn(response, heard)) {
      if (connection.signal.aborted) break;
      if (Date.now() - second.began > 1000) second = {began: Date.now(), events: 0};
      if (++second.events > MAX_EVENTS) return 'busy';
      if (name === 'change') change(data);
      if (name === 'synced') {
        state('live');
        reload();
      }
    }
    return 'interrupted';
  } catch {
    return 'interrupted';
  } finally {
    clearTimeout(silence);
    connection.abort();
  }
}

// Calls `change` with each event, and `reload` whenever some may have been missed. `state` gets 'live', 'busy' or
// 'interrupted'. Returns the function that stops all this.
export function watchKeys(prefix, listener) {
  let connection = null;
  let stopped = false;
  (async () => {
    while (!stopped) {
      connection = new AbortController();
      const state = await listen(prefix, connection, listener);
      if (stopped) return;
      listener.state(state);
      for (let i = 0; i < (state === 'busy' ? POLLS_WHILE_BUSY : 1) && !stopped; ++i) {
        if (state === 'busy') listener.reload();
        await delay(RETRY);
      }
    }
  })();
  return () => {
    stopped = true;
    connection.abort();
  };
}
