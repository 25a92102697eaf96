import 'dart:async';
import 'dart:convert';

import 'package:troupe/src/cluster_binding.dart';
import 'package:troupe/src/credentials.dart';
import 'package:troupe/src/failover.dart';
import 'package:troupe/src/failure.dart';
import 'package:troupe/src/log.dart';
import 'package:troupe/src/node.dart';
import 'package:troupe/src/request_ids.dart';
import 'package:troupe/src/scope.dart';
import 'package:troupe/src/wire.dart';
import 'package:troupe/troupe.dart';

import 'fake_node.dart';
import 'harness.dart';

const brief = CallOptions(timeout: Duration(seconds: 1));
final maxUint64 = BigInt.parse('18446744073709551615');

void callTests() {
  // This is first, because the VM compiles the handshake now. A client with two nodes might leave the first meanwhile.
  test('a client with one endpoint connects', () async {
    final node = await FakeNode.start();
    final client = TroupeClient([node.endpoint], timeout: deadline);
    cleanUp(client.close);
    await roundTrip(client, node);
  });

  test('a background tab, whose timers run once a second, leaves a silent node within four ticks', () async {
    const second = Duration(seconds: 1);
    final (client, a, b) = await startCluster();
    await roundTrip(client, a);
    var ticks = 0;
    final throttled = ZoneSpecification(
      createTimer: (_, parent, zone, delay, action) {
        // dart:io sets a shorter timer when it connects.
        final isTick = delay >= second ~/ 10 && delay < second && b.connectionCount == 0;
        if (isTick) ticks++;
        return parent.createTimer(zone, isTick ? second : delay, action);
      },
    );
    final write = runZoned(() => client.kv.increment('k'), zoneSpecification: throttled);
    (await b.nextCall()).reply({'value': '1'});
    expect(await write, 1);
    if (ticks > 4) throw StateError('it took $ticks ticks');
  });

  test('a write is retried on the next node under its ID, and the next write acknowledges it', () async {
    final (client, a, b) = await startCluster();
    final write = client.kv.increment('k');
    final first = (await a.nextCall())..disconnect();
    final second = (await b.nextCall())..reply({'value': '-9223372036854775808'});
    expect(await write, 1 << 63);
    expect(second.request, first.request);
    final next = client.kv.delete('k');
    final id = ((await b.nextCall())..reply()).request.message('request_id')!;
    expect([await next, id.string('sequence'), id.string('first_unacked')], [false, '2', '2']);
  });

  test('a client moves only to a cluster that replaces its own, also if that says so later', () async {
    final node = await FakeNode.start()
      ..identity = {'cluster': 'real'};
    final client = TroupeClient([node.endpoint], timeout: deadline, log: quiet);
    cleanUp(client.close);
    final read = expectThrows<UnavailableException>(() => client.kv.get('k', options: brief));
    final call = await node.nextCall();
    node.identity = {'cluster': 'new'};
    call.disconnect();
    await read;
    for (final replaces in [null, 'another']) {
      node.identity = {'cluster': 'new', 'replaces': ?replaces};
      final error = await expectThrows<UnavailableException>(() => client.kv.set('k', [], options: brief));
      expect(error.code, Code.unavailable);
      expect(error.message.contains(RegExp('cluster new, .* cluster real; .*restart the client')), true);
    }
    expect(node.callCount, 1);
    node.identity = {'cluster': 'new', 'replaces': 'real'};
    await roundTrip(client, node);
  });

  test('a client stays until every endpoint belongs to the cluster that replaces its own', () async {
    final (a, b) = (Uri.parse('ws://a'), Uri.parse('ws://b'));
    final binding = ClusterBinding(quiet)
      ..addEndpoint(a)
      ..addEndpoint(b);
    bool accepts(Uri endpoint, String cluster, [String? replaces]) =>
        binding.observe(endpoint, (cluster: cluster, replaces: replaces)) == null;
    expect(
      [accepts(a, 'old'), accepts(a, 'new', 'old'), accepts(b, 'new'), accepts(a, 'old')],
      [true, false, true, false],
    );
  });

  test('a device that has slept does not retry a write that the nodes have forgotten', () async {
    final node = Node((await FakeNode.start()).endpoint, Credentials(), ClusterBinding(logToStderr));
    cleanUp(node.close);
    var now = DateTime.now();
    var attempts = 0;
    Future<void> send(Attempt _) async {
      if (++attempts > 1) return;
      now = now.add(const Duration(minutes: 5));
      throw Failure.lost('the connection broke');
    }

    final failover = Failover([node], wallClock: () => now);
    await expectThrows<UnknownOutcomeException>(() => failover.run(Retry.write, deadline, Scope(), send));
    expect(attempts, 1);
  });

  test('a node that holds a call is left, and the call is cancelled there', () async {
    final (client, a, b) = await startCluster();
    final read = client.kv.get('k');
    await (await a.nextCall()).frameWith('cancel');
    (await b.nextCall()).fail(Code.notFound);
    expect(await read, null);
  });

  test('a refusal after a lost reply leaves the outcome unknown, and an answer settles it', () async {
    final (client, a, b) = await startCluster();
    final refused = expectThrows<UnknownOutcomeException>(() => client.kv.set('k', []));
    (await a.nextCall()).disconnect();
    (await b.nextCall()).fail(Code.permissionDenied);
    await refused;
    final answered = expectThrows<ConditionFailedException>(() => client.kv.set('k', []));
    (await b.nextCall()).disconnect();
    (await a.nextCall()).fail(Code.failedPrecondition, 'troupe.kv.v1.KeyState', {
      'exists': true,
      'version': '$maxUint64',
    });
    expect((await answered).currentVersion, maxUint64);
  });

  test('a named actor is called again only if the message was not delivered', () async {
    final (client, a, b) = await startCluster();
    final ask = expectThrows<UnknownOutcomeException>(() => client.actor('named').ask('Add'));
    (await a.nextCall()).failCall(Code.unavailable, 'HOST_UNAVAILABLE', 'NOT_DELIVERED');
    (await b.nextCall()).disconnect();
    await ask;
    expect([a.callCount, b.callCount], [1, 1]);
  });

  test('the retry of a virtual actor is marked, and ends when the node refuses it', () async {
    final (client, a, b) = await startCluster();
    final ask = expectThrows<UnknownOutcomeException>(() => client.actor('type:1').ask('Add'));
    final first = (await a.nextCall())..disconnect();
    final second = (await b.nextCall())..failCall(Code.unknown, 'CONNECTION_LOST', 'MAYBE_DELIVERED');
    expect((await ask).reason, Reason.connectionLost);
    expect([first.request.flag('retry'), second.request.flag('retry'), a.callCount], [false, true, 1]);
  });

  test("a handler's UNAVAILABLE is not retried", () async {
    final (client, a, b) = await startCluster();
    final ask = expectThrows<ApplicationException>(() => client.actor('type:1').ask('Add'));
    (await a.nextCall()).failCall(Code.unavailable, 'APPLICATION', 'DELIVERED');
    expect([(await ask).code, b.callCount], [Code.unavailable, 0]);
  });

  test('64-bit integers and the trace context pass unchanged', () async {
    final (client, a, _) = await startCluster();
    const json = '[18446744073709551615,9223372036854775807,-9223372036854775808,"\\"18446744073709551615",0.5]';
    final values = [maxUint64, ~(1 << 63), 1 << 63, '"$maxUint64', 0.5];
    final ask = client
        .actor('type:1')
        .ask(
          'Echo',
          argument: values,
          options: const CallOptions(traceparent: 'trace'),
        );
    final call = (await a.nextCall())..reply({'json': json});
    expect([call.request.string('json'), call.first.string('traceparent'), await ask], [json, 'trace', values]);
  });

  test('a rejected hello is final, and no call is sent', () async {
    final (client, a, b) = await startCluster();
    a.greeting = {
      'status': {'code': Code.unauthenticated.index, 'message': 'who?'},
    };
    expect((await expectThrows<AccessException>(() => client.kv.set('k', []))).message, 'who?');
    expect([a.callCount, b.connectionCount], [0, 0]);
  });

  test('a write to nodes that never greet is known to have had no effect', () async {
    final (client, a, b) = await startCluster();
    a.greeting = b.greeting = null;
    await expectThrows<UnavailableException>(() => client.kv.set('k', [], options: brief));
  });

  test('only a status detail says that a write was not applied', () async {
    final (client, a, b) = await startCluster();
    final publish = expectThrows<UnknownOutcomeException>(() => client.pubsub.publish('t', []));
    (await a.nextCall()).fail(Code.deadlineExceeded, 'troupe.kv.v1.NotApplied');
    (await b.nextCall()).fail(Code.unavailable);
    await publish;
  });

  test('only an ask with an idempotency key outlasts a minute', () async {
    final (client, a, b) = await startCluster();
    const options = CallOptions(timeout: Duration(minutes: 5));
    final plain = client.actor('a:1').ask('m', options: options);
    expect(((await a.nextCall())..reply()).first.number('timeout_ms') <= 60000, true);
    await plain;
    final keyed = client.actor('a:1').ask('m', idempotencyKey: 'k', options: options);
    (await a.nextCall()).fail(Code.deadlineExceeded);
    expect(((await b.nextCall())..reply()).first.number('timeout_ms') > 120000, true);
    await keyed;
  });

  test('clients spread over their endpoints', () async {
    final nodes = [await FakeNode.start(), await FakeNode.start()];
    for (final node in nodes) {
      node.greeting = {
        'status': {'code': Code.permissionDenied.index},
      };
    }
    while (nodes.any((node) => node.connectionCount == 0)) {
      final client = TroupeClient([nodes.map((node) => node.endpoint).join(',')]);
      await expectThrows<AccessException>(() => client.kv.get('k'));
      await client.close();
    }
  });

  test("a batch's wait and commit depend on the cursor that it saw", () async {
    final (client, a, _) = await startCluster();
    final fetching = client.topic('t').nextBatch('c', wait: const Duration(seconds: 20));
    (await a.nextCall()).reply({'cursor': '5', 'next': '5'});
    final waiting = (await a.nextCall())..reply({'cursor': '1', 'next': '5', 'rewinds': '0'});
    final committing = (await fetching).commit();
    final commit = (await a.nextCall())..reply();
    await committing;
    expect([waiting.request.string('if_cursor'), commit.request.string('if_cursor')], ['5', '1']);
    expect(commit.request.string('if_rewinds'), '0');
  });

  test('a new consumer creates its cursor unless a rival has, and reads from there', () async {
    final (client, a, _) = await startCluster();
    final fetching = client.topic('t').nextBatch('c');
    (await a.nextCall()).reply({'cursor': '0', 'next': '5'});
    final creation = (await a.nextCall())..reply({'cursor': '7'});
    expect([creation.request.string('if_cursor'), creation.request.uint64('next')], ['0', BigInt.zero]);
    (await a.nextCall()).reply({'cursor': '7', 'next': '9'});
    expect((await fetching).next, BigInt.from(9));
  });

  test('a new consumer reads even if its cursor is refused', () async {
    final logged = <String>[];
    final (client, a, _) = await startCluster(log: (line, [_, _]) => logged.add(line));
    final fetching = client.topic('t').nextBatch('c');
    (await a.nextCall()).reply({'cursor': '0', 'next': '5'});
    (await a.nextCall()).fail(Code.outOfRange);
    expect((await fetching).next, BigInt.from(5));
    expect(logged, ['the consumer c of t cannot create its cursor']);
  });

  test('a consumer logs a gap unless it has onGap', () async {
    final reports = <Object>[];
    final (client, a, _) = await startCluster(log: (line, [_, _]) => reports.add(line));
    for (final onGap in [null, reports.add]) {
      final fetching = client.topic('t').nextBatch('c', onGap: onGap);
      (await a.nextCall()).reply({'cursor': '1', 'next': '5', 'skipped': '4'});
      await fetching;
    }
    expect(reports, ['the consumer c of t has missed 4 messages, which retention has deleted', BigInt.from(4)]);
  });

  test('a redirect is not followed', () async {
    final (a, b) = (await FakeNode.start(), await FakeNode.start());
    a.redirectTo = b;
    final client = TroupeClient([a.endpoint]);
    cleanUp(client.close);
    await expectThrows<UnavailableException>(() => client.kv.get('k', options: brief));
    expect([a.connectionCount, b.connectionCount], [0, 0]);
  });

  test('a frame that is not in the protocol breaks the connection', () async {
    for (final frame in [
      '{',
      '[]',
      '{"id": "1"}',
      <int>[1],
    ]) {
      final (client, a, b) = await startCluster();
      final submit = client.workerPool('p').submit([]);
      (await a.nextCall()).sendRaw(frame);
      (await b.nextCall()).reply({
        'results': [
          {'data': 'AQ=='},
        ],
      });
      expect(await submit, [1]);
    }
  });

  test('bad input fails only its own call', () async {
    final (client, a, _) = await startCluster();
    for (final bad in <Object? Function()>[
      () => TroupeClient([]),
      () => TroupeClient(['localhost']),
      () => TroupeClient(['localhost:70000']),
      () => TroupeClient(['ws://${a.endpoint}'], token: 'secret'),
      () => TroupeClient([a.endpoint], token: 'secret\n'),
      () => client.kv.set('k', [256]),
      () => client.kv.set('k', [], ttl: Duration.zero),
      () => client.kv.set('k', List.filled(5 << 20, 0)),
      () => client.kv.get('k', options: const CallOptions(timeout: Duration.zero)),
      () => client.actor('a').ask('m', argument: double.nan),
      () => client.actor('a').ask('m', argument: Object()),
      () => client.pubsub.subscribe('\ud800'),
      () => client.statePool('p').get(List.filled(250000, '')),
      () => client.statePool('p').update([], ifVersion: BigInt.zero),
    ]) {
      await expectThrows<RequestException>(bad);
    }
    final read = client.kv.get('k', options: CallOptions(traceparent: 'x' * 513));
    final call = (await a.nextCall())..reply();
    await read;
    expect([call.first.string('traceparent'), a.callCount, a.connectionCount], ['', 1, 1]);
  });

  test('an update of a topic sends only the limits that are given', () async {
    final (client, a, _) = await startCluster();
    final update = client.topic('t').update(maxAge: Duration.zero);
    final Fields(:json) = ((await a.nextCall())..reply({'max_messages': '5', 'bytes': '0'})).request;
    expect([json['max_age_ms'], json['max_bytes'], a.callCount], ['0', null, 1]);
    expect(await update, (
      maxMessages: BigInt.from(5),
      maxAge: Duration.zero,
      maxBytes: BigInt.zero,
      bytes: BigInt.zero,
    ));
  });

  test('closing fails the calls in progress, and later ones', () async {
    final (client, a, _) = await startCluster();
    final write = expectThrows<UnknownOutcomeException>(() => client.kv.set('k', []));
    final read = expectThrows<ClosedException>(() => client.kv.get('k'));
    await a.nextCall();
    await a.nextCall();
    await client.close();
    await (write, read).wait;
    await expectThrows<ClosedException>(() => client.pubsub.publish('t', []));
    await expectThrows<ClosedException>(() => client.pubsub.subscribe('t'));
  });

  test('one slow write does not push later ones out of the request ID window', () async {
    final ids = RequestIds();
    await ids.use((slow, _) async {
      for (var i = 0; i < 1100; i++) {
        final id = await ids.use((id, _) async => Fields(id));
        expect(id.int64('sequence') - id.int64('first_unacked') < 1024, true);
        if (id.string('client') == slow['client']) expect(id.int64('first_unacked'), 1);
      }
    });
  });

  test('a listing reads ahead from its second page, and repeats a page that failed before it was wanted', () async {
    final (client, a, _) = await startCluster();
    final entries = StreamIterator(client.kv.list(''));
    Future<FakeCall> callFor(String token) async {
      final call = await a.nextCall();
      expect(call.request.string('page_token'), token);
      return call;
    }

    for (final (token, next) in [('', '2'), ('2', '3'), ('3', '')]) {
      final moved = entries.moveNext();
      (await callFor(token)).reply({
        'entries': [
          {'key': base64.encode(utf8.encode('k$token'))},
        ],
        'next_page_token': next,
      });
      expect((await moved, entries.current.key), (true, 'k$token'));
      if (token != '2') continue;
      (await callFor('3')).fail(Code.permissionDenied);
      // The reply to this call shows that the client has seen the failure.
      final later = client.kv.get('k');
      (await a.nextCall()).reply();
      await later;
    }
    expect(await entries.moveNext(), false);
  });

  test('publishes are batched in order, and an invalid one fails alone', () async {
    final (client, a, _) = await startCluster();
    Future<String> publish(String topic) =>
        client.pubsub.publish(topic, utf8.encode('m')).then((_) => 'ok', onError: (_) => 'failed');
    final results = Future.wait(['a', 'b', 'bad', 'c'].map(publish));
    final batches = <String>[];
    while (batches.lastOrNull != 'c') {
      final call = await a.nextCall();
      batches.add(call.request.list<Fields>('messages').map((each) => each.string('topic')).join(' '));
      batches.last.contains('bad') ? call.failCall(Code.invalidArgument, 'MALFORMED', 'NOT_DELIVERED') : call.reply();
    }
    expect(batches, ['a b bad c', 'a b', 'bad c', 'bad', 'c']);
    expect(await results, ['ok', 'ok', 'failed', 'ok']);
  });

  test('appends that start together share a request, and an invalid one fails alone', () async {
    final (client, a, _) = await startCluster();
    Future<String> append(String subjects) => client
        .topic('t')
        .append([for (final each in subjects.split(' ')) NewMessage([], subject: each)])
        .then((sequence) => '$sequence', onError: (_) => 'failed');
    Future<String> answer() async {
      final call = await a.nextCall();
      final subjects = call.request.list<Fields>('messages').map((each) => each.string('subject')).join(' ');
      subjects.contains('bad')
          ? call.failCall(Code.invalidArgument, 'APPLICATION', 'DELIVERED')
          : call.reply({'sequence': '7'});
      return subjects;
    }

    var results = Future.wait(['a b', 'c', 'd'].map(append));
    expect(await answer(), 'a b c d');
    expect(await results, ['7', '9', '10']);

    results = Future.wait(['a', 'bad'].map(append));
    expect([await answer(), await answer(), await answer()], ['a bad', 'a', 'bad']);
    expect(await results, ['7', 'failed']);
  });

  test('appends share no request beyond its limits, or across topics, timeouts and traces', () async {
    final (client, a, _) = await startCluster();
    Future<BigInt> append(String topic, {int count = 1, int bytes = 0, CallOptions? options}) =>
        client.topic(topic).append(List.filled(count, NewMessage(List.filled(bytes, 0))), options: options);
    final results = Future.wait([
      append('many', count: 100),
      append('many'),
      append('large', bytes: 200000),
      append('large', bytes: 200000),
      append('t'),
      append('t', options: CallOptions(timeout: deadline * 2)),
      append('t', options: const CallOptions(traceparent: 'trace')),
      append('t', count: 0),
    ]);
    final counts = <int>[];
    while (counts.length < 8) {
      counts.add(((await a.nextCall())..reply()).request.list<Fields>('messages').length);
    }
    await results;
    expect(counts..sort(), [0, 1, 1, 1, 1, 1, 1, 100]);
  });

  test('a publish that times out in the queue is never sent', () async {
    final (client, a, _) = await startCluster();
    final first = client.pubsub.publish('first', []);
    final held = await a.nextCall();
    await expectThrows<UnavailableException>(() => client.pubsub.publish('late', [], options: brief));
    final last = client.pubsub.publish('last', []);
    held.reply();
    final call = (await a.nextCall())..reply();
    await (first, last).wait;
    expect(call.request.list<Fields>('messages').map((each) => each.string('topic')).toList(), ['last']);
  });
}
