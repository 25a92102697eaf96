// How the cluster is, in a sentence; what is wrong, and what to do about it; how much it does.
import {chart} from './chart.js';
import {bytes, counted, h, millis, number, show, span, table} from './dom.js';
import {store} from './store.js';

const SECONDS = 120;

function sentence(status) {
  const nodes = `${status.nodes_alive} of ${counted(status.nodes, 'node', 'nodes')} ` +
    (status.nodes_alive === 1 ? 'is alive' : 'are alive');
  const may = status.nodes_may_fail === 0
    ? 'the cluster cannot tolerate a node failure'
    : `the cluster can tolerate ${counted(status.nodes_may_fail, 'node failure', 'node failures')}`;
  const healthy = status.health === 'HEALTH_OK';
  if (status.shards_serving < status.shards) {
    const some = status.shards_serving > 0;
    return h('p', {class: 'sentence', id: 'sentence'}, h('strong', {class: 'bad'}, some ? 'Partially unavailable. ' : 'Unavailable. '),
      some ? `${status.shards - status.shards_serving} of ${status.shards} shards cannot serve reads or writes. `
        : 'No shard can serve reads or writes. ', `${nodes}.`);
  }
  return h('p', {class: 'sentence', id: 'sentence'},
    h('strong', {class: healthy ? 'good' : 'bad'}, healthy ? 'Healthy. ' : 'Degraded. '), `${nodes}, and ${may}.`);
}

const problem = ({summary, remedy}) =>
  h('li', null, h('strong', null, summary), h('br'), remedy ? `Remedy: ${remedy}.` : '');

function nodeRow(node) {
  if (node.error) return [h('strong', null, node.name), h('span', {class: 'bad'}, node.error), '', '', '', ''];
  return [h('strong', null, node.name), span(node.info.uptime), number(node.reads.per_second), millis(node.reads.p99_ms),
    number(node.writes.per_second), millis(node.writes.p99_ms)];
}

export function overview(place) {
  const top = h('section', {'aria-live': 'polite'});
  const charts = h('div', {class: 'columns'});
  const below = h('section');
  place.append(top, charts, below);
  return () => {
    const {status, nodes, history} = store;
    if (status !== null) {
      show(top, sentence(status), status.problems.length > 0 &&
        h('ul', {class: 'problems', id: 'problems'}, status.problems.map(problem)),
      status.warnings.length > 0 && h('ul', {class: 'problems warnings', id: 'status-warnings'},
        status.warnings.map(({summary, remedy}) => problem({summary: `Warning: ${summary}`, remedy}))));
    }
    const width = Math.max(280, Math.round((charts.clientWidth > 850 ? charts.clientWidth / 2 : charts.clientWidth) - 50));
    const latest = history.slice(-SECONDS);
    const curve = (name, kind, field) => ({name, kind, values: latest.map((point) => point[field])});
    show(charts,
      h('section', null, chart('Requests per second', width, SECONDS,
        [curve('reads', 'first', 'reads'), curve('writes', 'second', 'writes')], number)),
      h('section', null, chart('Request latency', width, SECONDS,
        [curve('p50', 'first', 'p50'), curve('p99', 'second', 'p99')],
        (ms) => `${ms >= 10 || ms === 0 ? Math.round(ms) : ms.toFixed(1)} ms`)));
    if (status === null || nodes === null) return;
    const figure = (name, value) => h('div', null, h('dt', null, name), h('dd', null, value));
    show(below,
      h('dl', {class: 'figures'},
        figure('keys (estimated)', number(status.approximate_keys)),
        figure('data size', bytes(status.approximate_bytes)),
        figure('shards serving', `${status.shards_serving} of ${status.shards}`),
        figure('replicas per shard', status.copies_per_shard),
        figure('under-replicated shards',
          h('span', {id: 'under', class: status.under_replicated_shards > 0 && 'bad'}, status.under_replicated_shards)),
        figure(status.rebalancing_paused ? 'moves (paused)' : 'moves', h('a', {href: '#placement'},
          `${number(status.moves_active)} running, ${number(status.moves_planned)} planned`))),
      h('h3', null, 'Nodes'),
      table(['node', 'uptime', '#reads/s', '#read p99', '#writes/s', '#write p99'], nodes.nodes.map(nodeRow)));
  };
}
