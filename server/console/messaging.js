// Subscriptions, durable topics with their consumers' lag, worker pools and state pools. Their data needs other
// permissions than these listings, and is on the pages of topic.js and state_pool.js.
import {alarming, bytes, bytesInUnitsOf, counted, field, h, href, link, mono, number, quiet, searchForm, section, submit, table,
  unreachable} from './dom.js';
import {PACE, STORED_PACE, listing} from './load.js';
import {api, readPages} from './request.js';
import {canMonitor} from './session.js';
import {byCursor, lostBy, retention, storedFrom, topicSize} from './topic.js';

const CONSUMERS = 10;

const byName = (field) => (a, b) => a[field].localeCompare(b[field]);

async function subscriptions(limit) {
  const found = await api('messaging/subscriptions');
  const rows = found.subscriptions.sort(byName('pattern')).slice(0, limit).map((each) =>
    [mono(each.pattern), mono(each.group), mono(each.client), each.node, number(each.delivered), alarming(each.dropped, 'warn'),
      bytes(each.queued_bytes)]);
  return {more: found.subscriptions.length > limit, content: [
    table(['Pattern', 'Queue group', 'Client', 'Node', '#Delivered', '#Dropped', '#Queued'], rows, 'No subscriptions.'),
    rows.length < found.total && quiet(`${number(rows.length)} of ${number(found.total)} shown.`),
    unreachable(found.unreachable_nodes)]};
}

// A row for each of the consumers that lag most. The first one also describes the topic.
function topicRows(topic) {
  const consumers = topic.consumers.sort(byCursor);
  const cells = consumers.slice(0, CONSUMERS).map((each) => [mono(each.name), number(each.next), number(storedFrom(topic, each.next)),
    alarming(lostBy(topic, each), 'bad')]);
  const remark = (text) => cells.push([h('span', {class: 'quiet'}, text), '', '', '']);
  if (consumers.length === 0) remark('none');
  if (consumers.length > CONSUMERS) remark(`and ${counted(consumers.length - CONSUMERS, 'other', 'others')}`);
  const own = [link('topic', topic.topic), number(storedFrom(topic, 0)), topicSize(topic), retention(topic)];
  return cells.map((consumer, i) => [...(i === 0 ? own : ['', '', '', '']), ...consumer]);
}

async function topics(limit) {
  const {items, more} = await readPages('messaging/topics', 'topics', limit);
  const rows = items.sort(byName('topic')).flatMap(topicRows);
  return {more, content: table(['Topic', '#Messages', '#Size', 'Retention', 'Consumer', '#Next', '#Lag', '#Lost'], rows, 'No durable topics.')};
}

async function workerPools(limit) {
  const found = await api('messaging/worker_pools');
  const rows = found.pools.sort(byName('pool')).slice(0, limit).map((each) =>
    [mono(each.pool), h('span', {class: each.workers === 0 && 'warn'}, number(each.workers)), number(each.size),
      number(each.running), number(each.queued), number(each.completed), alarming(each.redelivered, 'warn')]);
  return {more: found.pools.length > limit, content: [
    table(['Pool', '#Workers', '#Size', '#Running', '#Queued', '#Completed', '#Redelivered'], rows, 'No worker pools.'),
    unreachable(found.unreachable_nodes)]};
}

async function statePools(limit) {
  const {items, more} = await readPages('messaging/state_pools', 'pools', limit);
  const rows = items.sort(byName('pool')).map((each) =>
    [link('pool', each.pool), number(each.version), bytesInUnitsOf(each.quota_bytes, each.bytes), bytesInUnitsOf(each.quota_bytes)]);
  return {more, content: table(['Pool', '#Version', '#Size', '#Quota'], rows, 'No state pools.')};
}

const openByName = (user) => section('by-name', 'Find a durable topic or a state pool',
  !canMonitor(user) && quiet('Listing them needs the monitor permission.'),
  searchForm('Name', field('wanted', {required: true}), (name, {value: page}) => href(page, name.trim()),
    submit('Open topic', {value: 'topic'}), submit('Open state pool', {value: 'pool'})));

// Each has its own refreshes, since the stored ones need a quorum.
const listings = () => [
  listing('topics', 'Durable topics', STORED_PACE, topics),
  listing('subscriptions', 'Subscriptions', PACE, subscriptions),
  listing('worker-pools', 'Worker pools', PACE, workerPools),
  listing('state-pools', 'State pools', STORED_PACE, statePools)];

export const messaging = (place, user) => place.append(...(canMonitor(user) ? listings() : []).map(({element}) => element), openByName(user));
