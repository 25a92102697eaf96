// Subscriptions, durable topics with their consumers' lag, worker pools and state pools. It shows no stored data.
import {alarming, api, bytes, bytesInUnitsOf, counted, h, mono, number, period, quiet, table, unreachable} from './dom.js';
import {PACE, STORED_PACE, listing, pageOf, readPages} from './listing.js';

const CONSUMERS = 10;

const byName = (field) => (a, b) => a[field].localeCompare(b[field]);

async function subscriptions(limit) {
  const found = await api('messaging/subscriptions');
  const rows = found.subscriptions.sort(byName('pattern')).slice(0, limit).map((each) =>
    [mono(each.pattern), mono(each.group), mono(each.client), each.node, number(each.delivered), alarming(each.dropped, 'warn'),
      bytes(each.queued_bytes)]);
  return {more: found.subscriptions.length > limit, content: [
    rows.length > 0 ? table(['Pattern', 'Queue group', 'Client', 'Node', '#Delivered', '#Dropped', '#Queued'], rows)
      : quiet('No subscriptions.'),
    rows.length < found.total && quiet(`${number(rows.length)} of ${number(found.total)} shown.`),
    unreachable(found.unreachable_nodes)]};
}

// Whichever limit is reached first deletes the oldest messages.
const retention = (topic) => [counted(topic.max_messages, 'message', 'messages'), Number(topic.max_age_ms) > 0 && period(topic.max_age_ms),
  Number(topic.max_bytes) > 0 && bytesInUnitsOf(topic.max_bytes)].filter(Boolean).join(', ');

// A row for each of the consumers that lag most. The first one also describes the topic.
function topicRows(topic) {
  const storedFrom = (sequence) => {
    const count = BigInt(topic.last) + 1n - BigInt(BigInt(sequence) > BigInt(topic.first) ? sequence : topic.first);
    return count > 0n ? count : 0n;
  };
  const consumers = topic.consumers.sort((a, b) => a.next - b.next);
  const cells = consumers.slice(0, CONSUMERS).map((each) => [mono(each.name), number(each.next), number(storedFrom(each.next))]);
  const remark = (text) => cells.push([h('span', {class: 'quiet'}, text), '', '']);
  if (consumers.length === 0) remark('none');
  if (consumers.length > CONSUMERS) remark(`and ${counted(consumers.length - CONSUMERS, 'other', 'others')}`);
  const own = [mono(topic.topic), number(storedFrom(0)), topic.bytes === undefined ? '–' : bytesInUnitsOf(topic.max_bytes, topic.bytes), retention(topic)];
  return cells.map((consumer, i) => [...(i === 0 ? own : ['', '', '', '']), ...consumer]);
}

async function topics(limit) {
  const {items, more} = await readPages('messaging/topics', 'topics', limit);
  const rows = items.sort(byName('topic')).flatMap(topicRows);
  return {more, content: [
    rows.length > 0 ? table(['Topic', '#Messages', '#Size', 'Retention', 'Consumer', '#Next', '#Lag'], rows) : quiet('No durable topics.')]};
}

async function workerPools(limit) {
  const found = await api('messaging/worker_pools');
  const rows = found.pools.sort(byName('pool')).slice(0, limit).map((each) =>
    [mono(each.pool), h('span', {class: each.workers === 0 && 'warn'}, number(each.workers)), number(each.size),
      number(each.running), number(each.queued), number(each.completed), alarming(each.redelivered, 'warn')]);
  return {more: found.pools.length > limit, content: [
    rows.length > 0 ? table(['Pool', '#Workers', '#Size', '#Running', '#Queued', '#Completed', '#Redelivered'], rows)
      : quiet('No worker pools.'),
    unreachable(found.unreachable_nodes)]};
}

async function statePools(limit) {
  const {items, more} = await readPages('messaging/state_pools', 'pools', limit);
  const rows = items.sort(byName('pool')).map((each) =>
    [mono(each.pool), number(each.version), bytesInUnitsOf(each.quota_bytes, each.bytes), bytesInUnitsOf(each.quota_bytes)]);
  return {more, content: [rows.length > 0 ? table(['Pool', '#Version', '#Size', '#Quota'], rows) : quiet('No state pools.')]};
}

// Each has its own refreshes, since the stored ones need a quorum.
export const messaging = (place) => pageOf(place,
  listing('topics', 'Durable topics', STORED_PACE, topics),
  listing('subscriptions', 'Subscriptions', PACE, subscriptions),
  listing('worker-pools', 'Worker pools', PACE, workerPools),
  listing('state-pools', 'State pools', STORED_PACE, statePools));
