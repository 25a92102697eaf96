// One durable topic: its consumers, feeds and a page of its messages, or the single one in `record`. The page begins at
// `from`, or shows the newest messages. It reads by sequence number and as no consumer, so it moves no cursor.
import {fromBase64} from './bytes.js';
import {alarming, bytes, bytesInUnitsOf, counted, dateTime, field, figures, h, heading, href, link, mono, number, pager, period,
  searchForm, submit, table} from './dom.js';
import {larger, positionOf, sequenceAt} from './gaps.js';
import {STORED_PACE, dataSection, listing, loader} from './load.js';
import {api} from './request.js';
import {valueBlock, valuePreview} from './value.js';

const RECORDS = 20n;

const messagingLink = () => h('a', {href: '#messaging'}, 'Messaging');

export const byCursor = (a, b) => Number(BigInt(a.next) - BigInt(b.next));
export const topicSize = (info) => (info.bytes === undefined ? '–' : bytesInUnitsOf(info.max_bytes, info.bytes));

const recordsBetween = (info, begin, end) => larger(0n, positionOf(info, BigInt(end)) - positionOf(info, BigInt(begin)));

// The number of stored records from this sequence number on.
export const storedFrom = (info, sequence) =>
  recordsBetween(info, larger(BigInt(sequence), BigInt(info.first)), BigInt(info.last) + 1n);

// The number of records that retention deleted before the consumer had read them.
export const lostBy = (info, consumer) => recordsBetween(info, consumer.next, info.first);

// Whichever limit is reached first deletes the oldest messages.
export function retention(info) {
  const limits = [counted(info.max_messages, 'message', 'messages')];
  if (Number(info.max_age_ms) > 0) limits.push(period(info.max_age_ms));
  if (Number(info.max_bytes) > 0) limits.push(bytesInUnitsOf(info.max_bytes));
  return limits.join(', ');
}

function parseSequence(text) {
  if (!/^[1-9]\d*$/.test(text)) throw new Error('A sequence number is a whole number from 1 on.');
  return BigInt(text);
}

function consumerTable(info, limit) {
  const row = (consumer) => [
    mono(consumer.name),
    h('a', {href: href('topic', info.topic, {from: consumer.next})}, number(consumer.next)),
    number(storedFrom(info, consumer.next)),
    alarming(lostBy(info, consumer), 'bad'),
    number(consumer.rewinds),
  ];
  const slowest = info.consumers.sort(byCursor).slice(0, limit);
  return table(['Consumer', '#Next', '#Lag', '#Lost', '#Rewinds'], slowest.map(row), 'No consumers.');
}

// All feeds are shown, since a topic has at most 100.
function feedTable(info) {
  const row = ({name, feed}) => [mono(name), link('type', feed.actor_type), feed.method ? mono(feed.method) : 'starts a run',
    feed.paused ? h('span', {class: 'warn'}, `paused: ${feed.paused}`) : 'running'];
  const rows = info.consumers.filter(({feed}) => feed).map(row);
  return rows.length > 0 && h('div', {id: 'feeds'}, h('h3', null, 'Feeds'), table(['Consumer', 'Actor type', 'Method', 'State'], rows));
}

// A response is limited in bytes, so a page of large records takes several.
async function readRecords(name, from, last) {
  const records = [];
  let next = from;
  while (records.length < RECORDS && next <= last) {
    const missing = Number(RECORDS) - records.length;
    const page = await api('messaging/records', {topic: name, from: next, max_messages: missing});
    if (page.messages.length === 0) break;
    records.push(...page.messages);
    next = BigInt(page.next);
  }
  return records;
}

function recordRow(name, record) {
  const data = fromBase64(record.data);
  return [
    h('a', {href: href('topic', name, {record: record.sequence})}, number(record.sequence)),
    dateTime(record.time_ms),
    record.subject && mono(record.subject),
    bytes(data.length),
    valuePreview(data),
  ];
}

// `wanted` is null for the newest records.
async function recordPage(name, wanted) {
  const info = await api('messaging/topic', {topic: name});
  const [first, last] = [BigInt(info.first), BigInt(info.last)];
  const pageBefore = (sequence) => larger(first, sequenceAt(info, positionOf(info, sequence) - RECORDS));
  const from = wanted === null ? pageBefore(last + 1n) : parseSequence(wanted);
  const records = await readRecords(name, from, last);
  const newest = wanted !== null && href('topic', name);
  if (records.length === 0) {
    return pager(last < first ? 'No messages are stored.' : `No messages from ${number(from)} on.`, {Newest: newest});
  }

  const [begin, end] = [BigInt(records[0].sequence), BigInt(records.at(-1).sequence)];
  const pageAt = (sequence) => href('topic', name, {from: sequence});
  return [
    recordsBetween(info, from, begin) > 0n && h('p', {class: 'warn'}, `The messages before ${number(begin)} have been deleted.`),
    table(['#Sequence', 'Time', 'Subject', '#Size', 'Data'], records.map((record) => recordRow(name, record))),
    pager(`Messages ${number(begin)} to ${number(end)}`, {
      Oldest: begin > first && pageAt(first),
      Older: begin > first && pageAt(pageBefore(begin)),
      Newer: end < last && pageAt(end + 1n),
      Newest: newest,
    }),
  ];
}

async function singleRecord(name, sequence) {
  const page = await api('messaging/records', {topic: name, from: parseSequence(sequence), max_messages: 1});
  // The node skips ahead to the oldest record that it has, which must not pass for this one.
  if (page.skipped !== '0') throw new Error('This message has been deleted.');
  if (page.messages.length === 0) throw new Error('This message does not exist yet.');
  const [record] = page.messages;
  if (record.sequence !== sequence) throw new Error('No message has this number, which a restore or a recovery has skipped.');
  return [
    figures(['Time', dateTime(record.time_ms)], record.subject && ['Subject', mono(record.subject)]),
    valueBlock(fromBase64(record.data), `message-${sequence}.bin`),
  ];
}

export function topic(place, user, name, query) {
  if (query.has('record')) {
    const sequence = query.get('record');
    const titles = [messagingLink(), link('topic', name), `Message ${sequence}`];
    return place.append(dataSection('record', titles, () => singleRecord(name, sequence)));
  }
  const summary = loader(STORED_PACE, async () => {
    const info = await api('messaging/topic', {topic: name});
    return figures(['Messages', number(storedFrom(info, 0))], ['Size', topicSize(info)], ['Retention', retention(info)]);
  });
  // The consumers and the messages need different permissions, so each section fails on its own.
  const consumers = listing('consumers', 'Consumers', STORED_PACE, async (limit) => {
    const info = await api('messaging/topic', {topic: name});
    return {content: [consumerTable(info, limit), feedTable(info)], more: info.consumers.length > limit};
  }).element;
  const from = query.get('from');
  const records = dataSection('records', ['Messages'], () => recordPage(name, from),
    searchForm('From sequence number', field('from', {value: from, inputmode: 'numeric', pattern: '[1-9][0-9]*'}),
      (text) => href('topic', name, text ? {from: text} : {}), submit('Go')));
  // The messages that the address asks for must not be below a long list of consumers.
  place.append(h('section', {id: 'summary'}, heading(messagingLink(), name), summary.element), ...(from ? [records, consumers] : [consumers, records]));
}
