// Subscriptions, durable topics with their consumers' lag, worker pools and state pools. It shows no stored data.
import {ask, bytes, counted, h, number, show, table} from './dom.js';

const PACE = 2000;
// A listing of stored names reads every shard.
const STORED_PACE = 5000;
const ROWS = 50;
const CONSUMERS = 10;

const api = (what, parameters = {}) => ask(`/api/v1/messaging/${what}?${new URLSearchParams(parameters)}`);
const name = (text) => h('span', {class: 'mono'}, text);
const quiet = (text) => h('p', {class: 'quiet'}, text);
const warnAboveZero = (count) => h('span', {class: Number(count) > 0 && 'warn'}, number(count));
const byName = (field) => (a, b) => a[field].localeCompare(b[field]);
const unreachable = (nodes) => nodes.length > 0 && h('p', {class: 'bad'}, `Unreachable: ${nodes.join(', ')}`);

// Reads pages, which may be empty, until they have `limit` items.
async function readPages(what, field, limit) {
  const items = [];
  let token = '';
  do {
    const page = await api(what, {page_token: token});
    items.push(...page[field]);
    token = page.next_page_token;
  } while (token && items.length < limit);
  return {items, more: token !== ''};
}

async function subscriptions(limit) {
  const found = await api('subscriptions');
  const rows = found.subscriptions.sort(byName('pattern')).slice(0, limit).map((each) =>
    [name(each.pattern), name(each.group), name(each.client), each.node, number(each.delivered), warnAboveZero(each.dropped),
      bytes(each.queued_bytes)]);
  return {more: found.subscriptions.length > limit, content: [
    rows.length > 0 ? table(['Pattern', 'Queue group', 'Client', 'Node', '#Delivered', '#Dropped', '#Queued'], rows)
      : quiet('No subscriptions.'),
    rows.length < found.total && quiet(`${number(rows.length)} of ${number(found.total)} shown.`),
    unreachable(found.unreachable_nodes)]};
}

// A row for each of the consumers that lag most. The first one also describes the topic.
function topicRows(topic) {
  const storedFrom = (sequence) => Math.max(0, Number(topic.last) + 1 - Math.max(sequence, topic.first));
  const consumers = topic.consumers.sort((a, b) => a.next - b.next);
  const cells = consumers.slice(0, CONSUMERS).map((each) => [name(each.name), number(each.next), number(storedFrom(each.next))]);
  const remark = (text) => cells.push([h('span', {class: 'quiet'}, text), '', '']);
  if (consumers.length === 0) remark('none');
  if (consumers.length > CONSUMERS) remark(`and ${counted(consumers.length - CONSUMERS, 'other', 'others')}`);
  const own = [name(topic.topic), number(storedFrom(0)), number(topic.max_messages)];
  return cells.map((consumer, i) => [...(i === 0 ? own : ['', '', '']), ...consumer]);
}

async function topics(limit) {
  const {items, more} = await readPages('topics', 'topics', limit);
  const rows = items.sort(byName('topic')).flatMap(topicRows);
  return {more, content: [
    rows.length > 0 ? table(['Topic', '#Messages', '#Limit', 'Consumer', '#Next', '#Lag'], rows) : quiet('No durable topics.')]};
}

async function workerPools(limit) {
  const found = await api('worker_pools');
  const rows = found.pools.sort(byName('pool')).slice(0, limit).map((each) =>
    [name(each.pool), h('span', {class: each.workers === 0 && 'warn'}, number(each.workers)), number(each.size),
      number(each.running), number(each.queued), number(each.completed), warnAboveZero(each.redelivered)]);
  return {more: found.pools.length > limit, content: [
    rows.length > 0 ? table(['Pool', '#Workers', '#Size', '#Running', '#Queued', '#Completed', '#Redelivered'], rows)
      : quiet('No worker pools.'),
    unreachable(found.unreachable_nodes)]};
}

async function statePools(limit) {
  const {items, more} = await readPages('state_pools', 'pools', limit);
  const rows = items.sort(byName('pool')).map((each) =>
    [name(each.pool), number(each.version), bytes(each.bytes), bytes(each.quota_bytes)]);
  return {more, content: [rows.length > 0 ? table(['Pool', '#Version', '#Size', '#Quota'], rows) : quiet('No state pools.')]};
}

// Adds a section, and returns what starts its refreshes. Each has its own, since the stored ones need a quorum.
function listing(place, id, title, read, pace) {
  const body = h('div', null, quiet('Loading…'));
  const button = h('button', {type: 'button', hidden: true}, 'Show more');
  place.append(h('section', {id}, h('h2', null, title), body, button));

  let limit = ROWS;
  let readings = 0;  // only the latest one is shown
  async function refresh() {
    const reading = ++readings;
    const {content, more} = await read(limit).catch((error) => ({content: [h('p', {class: 'bad'}, error.message)]}));
    if (reading !== readings) return;
    show(body, content);
    button.hidden = !more;
  }
  button.addEventListener('click', () => {
    limit += ROWS;
    refresh();
  });

  let polling = false;
  return async () => {
    if (polling) return;
    polling = true;
    for (; place.isConnected; await new Promise((resolve) => setTimeout(resolve, pace))) {
      if (!document.hidden) await refresh();
    }
    polling = false;
  };
}

export function messaging(place) {
  const starts = [
    listing(place, 'subscriptions', 'Subscriptions', subscriptions, PACE),
    listing(place, 'topics', 'Durable topics', topics, STORED_PACE),
    listing(place, 'worker-pools', 'Worker pools', workerPools, PACE),
    listing(place, 'state-pools', 'State pools', statePools, STORED_PACE),
  ];
  return (topic) => {
    if (topic === undefined) starts.forEach((start) => start());
  };
}
