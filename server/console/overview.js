// The cluster's health, the application's actor types, the load of the last hour, and what each node uses.
import {COLORS, chart} from './chart.js';
import {bytes, bytesInUnitsOf, figures, h, isBinary, millis, number, section, show, span, table} from './dom.js';
import {healthReport} from './health.js';
import {PERIOD, curve, highest, mean, readHistory, sum} from './history.js';
import {loader} from './load.js';
import {store} from './store.js';
import {typeListing} from './virtual.js';

const CHART_GAP = 24;

const percent = (cpu) => `${Math.round(cpu * 100)}%`;
const roundSize = (text) => text.replace(/(\d\d)\.\d|\.0/, '$1');
const roundBytes = (count) => (count === 0 ? '0' : roundSize(bytes(count)));
const memoryIn = (limit, count) => (count === 0 ? '0' : roundSize(bytesInUnitsOf(limit, count)));
const roundMillis = (ms) => `${ms >= 10 || Number.isInteger(ms) ? Math.round(ms) : ms.toFixed(1)} ms`;

// The width of each of `count` charts in this grid.
function chartWidth(grid, count) {
  const columns = getComputedStyle(grid).display === 'flex' ? count : 1;
  return Math.max(240, Math.floor((grid.clientWidth - (columns - 1) * CHART_GAP) / columns));
}

function loadCharts(nodes, width) {
  const line = (name, combine, color) => ({name, points: curve(nodes, combine), color});
  return [
    chart('Actor turns per second', width,
      [line('all', sum('turns_per_second')), line('failed', sum('failed_turns_per_second'), 'failing')], number, 2),
    chart('Key requests per second', width,
      [line('reads', sum('reads_per_second')), line('writes', sum('writes_per_second'))], number, 2),
    chart('Key latency on the slowest node', width, [line('p50', highest('p50_ms')), line('p99', highest('p99_ms'))], roundMillis, 2)];
}

function nodeCharts(nodes, width) {
  const lines = (field) => (nodes.length <= COLORS.length
    ? nodes.map((node) => ({name: node.name, points: curve([node], sum(field))}))
    : [{name: 'average', points: curve(nodes, mean(field))}, {name: 'highest', points: curve(nodes, highest(field))}]);
  // The chart has the units of the table.
  const limit = nodes.find(({capacity}) => capacity)?.capacity.memory_bytes ?? 0;
  return [chart('CPU, of one processor', width, lines('cpu'), percent, 0.1),
    chart('Memory', width, lines('resident_bytes'), (count) => memoryIn(limit, count), 100, isBinary(limit) ? 2 ** 20 : 1e6)];
}

const gauge = (name, used, total, text) => h('span', {class: 'gauge'},
  h('meter', {max: total, value: used, low: 0.8 * total, high: 0.9 * total, optimum: 0, 'aria-label': name}), text);

// A node that has just started has not measured its load yet.
function resources({load, capacity}) {
  if (!load) return ['–', '–', '–'];
  const {processors, memory_bytes: memory, disk_bytes: disk, disk_free_bytes: free} = capacity;
  return [gauge('CPU', load.cpu, processors, `${percent(load.cpu)} of ${percent(processors)}`),
    gauge('Memory', load.resident_bytes, memory, `${memoryIn(memory, load.resident_bytes)} of ${memoryIn(memory, memory)}`),
    Number(disk) > 0 ? gauge('Disk', disk - free, disk, `${roundBytes(free)} free`) : '–'];
}

function nodeRow(node) {
  const name = h('strong', null, node.name);
  if (node.error) return [name, h('span', {class: 'bad'}, node.error), '', '', '', '', '', '', ''];
  return [name, span(node.info.uptime), ...resources(node), node.load ? number(node.load.turns_per_second) : '–',
    number(node.reads.per_second), number(node.writes.per_second), millis(Math.max(node.reads.p99_ms, node.writes.p99_ms))];
}

function backupAge(backup) {
  const age = span(backup.age_ms / 1000);
  return h('span', {id: 'backup', class: backup.late && 'bad'}, backup.has_point ? `${age} old` : `none after ${age}`);
}

const storeFigures = (status) => figures(
  ['Keys (estimated)', number(Number(status.approximate_keys) + Number(status.keyspace_keys))],
  ['Data size', bytes(status.approximate_bytes)],
  Number(status.history_bytes) > 0 && ['Past changes', bytes(status.history_bytes)],
  status.backup && ['Newest backup', backupAge(status.backup)],
  ['Shards serving', `${status.shards_serving} of ${status.shards}`],
  status.split && ['Splitting', h('a', {href: '#placement'}, `${status.shards} of ${status.wanted_shards} shards`)],
  ['Replicas per shard', status.copies_per_shard],
  ['Under-replicated shards', h('span', {id: 'under', class: status.under_replicated_shards > 0 && 'bad'}, status.under_replicated_shards)],
  [status.rebalancing_paused ? 'Moves (paused)' : 'Moves',
    h('a', {href: '#placement'}, `${number(status.moves_active)} running, ${number(status.moves_planned)} planned`)]);

export function overview(place) {
  const top = h('section', {'aria-live': 'polite'});
  const load = h('div', {class: 'charts', id: 'load'});
  const nodeTable = h('div');
  const use = h('div', {class: 'charts'});
  const data = h('div');

  const knownNodes = () => store.nodes?.nodes ?? [];
  function drawNodes() {
    const nodes = knownNodes();
    show(load, loadCharts(nodes, chartWidth(load, 3)));
    show(nodeTable, table(['Node', 'Uptime', 'CPU', 'Memory', 'Disk', '#Turns/s', '#Reads/s', '#Writes/s', '#p99'], nodes.map(nodeRow)));
    show(use, nodeCharts(nodes, chartWidth(use, 2)));
  }
  const history = loader(PERIOD, () => readHistory(knownNodes().filter(({error}) => !error).map(({name}) => name)), drawNodes, load);
  place.append(top, typeListing('Application').element, section(null, 'Load', history.element, load),
    section('nodes', 'Nodes', nodeTable, use), section(null, 'Store', data));
  return (topic) => {
    if (store.status !== null) {
      show(top, healthReport(store.status));
      show(data, storeFigures(store.status));
    }
    if ([undefined, 'nodes', 'size'].includes(topic)) drawNodes();
  };
}
