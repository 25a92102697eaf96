// What the page knows of the cluster. The node sends each topic anew when it has changed.

import {UNREACHABLE, reportOutage} from './load.js';
import {ask} from './request.js';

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
  // Whether nothing comes in.
  offline: false,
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
// A silent stream is replaced after this time. It doubles with each attempt, so that even the slowest link connects.
const PATIENCE = 10_000;
const MAX_PATIENCE = 80_000;

// Calls `changed` with each topic that has news, and with "offline". A page that nobody sees does not listen: a browser
// allows only a few connections to one node, and other pages need them.
export function follow(changed) {
  let source = null;
  let heard;  // when the stream was opened, or has last sent something
  let flowing;  // whether it has sent anything
  let patience = PATIENCE;
  const setOffline = (offline) => {
    if (store.offline === offline) return;
    store.offline = offline;
    reportOutage('stream', offline ? UNREACHABLE : '');
    changed('offline');
  };
  const stop = () => {
    source?.close();
    source = null;
  };
  const fail = () => {
    stop();
    setOffline(true);
  };
  const listen = () => {
    [heard, flowing] = [Date.now(), false];
    source = new EventSource('/api/v1/stream');
    source.onerror = fail;
    for (const topic of TOPICS) {
      source.addEventListener(topic, (message) => {
        [heard, flowing, patience] = [Date.now(), true, PATIENCE];
        take(topic, JSON.parse(message.data));
        setOffline(false);
        changed(topic);
      });
    }
    // What has happened before, or while nobody listened.
    source.onopen = () => ask('/api/v1/events?page_size=1000').then(({events}) => {
      addEvents(events);
      changed('events');
    }, stop);
  };
  const check = () => {
    if (document.hidden) return stop();
    if (source === null) return listen();
    if (flowing && Date.now() - heard > SILENCE) setOffline(true);
    if (Date.now() - heard < patience) return;
    patience = Math.min(2 * patience, MAX_PATIENCE);
    fail();
  };
  setInterval(check, 1000);
  document.addEventListener('visibilitychange', check);
  listen();
}
