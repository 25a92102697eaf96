// What the page knows of the cluster. The node sends each topic anew when it has changed.

import {ask} from './dom.js';

const TOPICS = ['status', 'members', 'shards', 'placement', 'nodes', 'events'];

export const store = {
  status: null,
  members: null,
  shards: null,
  placement: null,
  nodes: null,
  events: [],
  // For each shard, its reads and writes a second.
  load: new Map(),
  // Why nothing comes in; empty if it does.
  offline: '',
};

// The node sends the shards when they have changed, which is every second while there are calls.
const QUIET = 2500;
let before = null;
function measureShards(map) {
  const now = Date.now();
  const counts = new Map(map.shards.map((shard) => [shard.id, shard]));
  if (before !== null) {
    const seconds = Math.min(now - before.time, QUIET) / 1000;
    for (const [id, shard] of counts) {
      const earlier = before.counts.get(id);
      // Another leader counts its reads from 0.
      const same = earlier && earlier.leader === shard.leader && shard.serving;
      const rate = (field) => (same ? Math.max(0, (shard[field] - earlier[field]) / seconds) : 0);
      store.load.set(id, {reads: rate('reads'), writes: rate('revision')});
    }
  }
  before = {time: now, counts};
}

export const idOf = (event) => `${event.node} ${event.time} ${event.number}`;

function addEvents(events) {
  const known = new Set(store.events.map(idOf));
  store.events.push(...events.filter((event) => !known.has(idOf(event))));
  store.events.sort((a, b) => (a.time < b.time ? -1 : 1));
  store.events.splice(0, store.events.length - 2000);
}

function take(topic, data) {
  if (topic === 'events') return addEvents(data.events);
  store[topic] = data;
  if (topic === 'nodes' && before !== null && Date.now() - before.time > QUIET) store.load.clear();
  if (topic === 'shards') measureShards(data);
}

// Something comes every second from a node that lives. A connection that is dead need not say so.
const SILENCE = 3000;

// Calls `changed` with each topic that has news, and with "offline". A page that nobody sees does not listen: a browser
// allows only a few connections to one node, and other pages need them.
export function follow(changed) {
  let source = null;
  let heard = Date.now();
  const setOffline = (why) => {
    if (store.offline === why) return;
    store.offline = why;
    changed('offline');
  };
  const listen = () => {
    heard = Date.now();
    source = new EventSource('/api/v1/stream');
    for (const topic of TOPICS) {
      source.addEventListener(topic, (message) => {
        heard = Date.now();
        setOffline('');
        take(topic, JSON.parse(message.data));
        changed(topic);
      });
    }
    // What has happened before, or while nobody listened.
    source.addEventListener('open', () => ask('/api/v1/events?page_size=1000').then(({events}) => {
      addEvents(events);
      changed('events');
    }).catch(() => {}));
  };
  const stop = () => {
    source?.close();
    source = null;
  };
  setInterval(() => {
    if (document.hidden) return stop();
    if (source !== null && source.readyState === EventSource.OPEN && Date.now() - heard < SILENCE) return;
    if (source !== null && Date.now() - heard < SILENCE / 4) return;
    if (source !== null) setOffline('This node is unreachable, so the data shown may be stale. Reconnecting…');
    stop();
    listen();
  }, 1000);
  document.addEventListener('visibilitychange', () => {
    if (!document.hidden && source === null) listen();
  });
  listen();
}
