import 'dart:async';

import 'package:troupe/src/wire.dart';
import 'package:troupe/troupe.dart';

import 'fake_node.dart';
import 'harness.dart';

const token = '18446744073709551615';

Future<(T, FakeCall)> opened<T>(Future<T> opening, FakeNode node) async {
  final call = (await node.nextCall())..send({'opened': true});
  return (await opening, call);
}

Json one(String list, Json item) => {
  list: [item],
};

String describe(SubscriptionEvent event) => switch (event) {
  Message(:final topic) => topic,
  Gap(:final dropped) => 'gap $dropped',
};

void streamTests() {
  test('a paused subscription takes nothing, and holds up no other call', () async {
    final (client, a, _) = await startCluster();
    final (subscription, call) = await opened(client.pubsub.subscribe('#'), a);
    final topics = <String>[];
    final listener = subscription.map(describe).listen(topics.add)..pause();
    for (var i = 0; i < 100; i++) {
      call.send(one('messages', {'topic': '$i'}));
    }
    await roundTrip(client, a);
    expect([call.taken, topics.length], [1, 0]);
    listener.resume();
    await roundTrip(client, a);
    expect(topics, [for (var i = 0; i < 100; i++) '$i']);
    expect([for (var i = 0; i < 3; i++) (await call.frameWith('taken')).number('taken')], [1, 64, 101]);
  });

  test('a subscription reconnects with a gap, and ends with an error that is final', () async {
    final (client, a, b) = await startCluster();
    final (subscription, first) = await opened(client.pubsub.subscribe('#', group: 'g'), a);
    final events = <String>[];
    final ended = expectThrows<AccessException>(() => subscription.map(describe).forEach(events.add));
    first
      ..send({
        'gap': {'dropped': '3'},
        ...one('messages', {'topic': 'before'}),
      })
      ..disconnect();
    final second = (await b.nextCall())
      ..send({})
      ..send({'opened': true})
      ..send(one('messages', {'topic': 'after'}))
      ..fail(Code.unauthenticated);
    await ended;
    expect(events, ['gap 3', 'before', 'gap null', 'after']);
    expect(second.request, first.request);
  });

  test('a stream sends heartbeats, and moves on when the node is silent', () async {
    final (client, a, b) = await startCluster();
    final (worker, first) = await opened(client.workerPool('p').work((task) => []), a);
    await first.heartbeat();
    expect((await b.nextCall()).request, first.request);
    await client.close();
    await worker.done;
  });

  test('a handler acknowledges by returning, and rejects by throwing', () async {
    final (client, a, _) = await startCluster();
    final (subscription, call) = await opened(client.pubsub.subscribe('#'), a);
    final handling = subscription.handle((message) {
      if (message.topic == 'bad') {
        throw ApplicationException(Code.aborted, '${message.traceparent} ${message.tracestate}');
      }
    });
    call
      ..send(one('messages', {'topic': 'plain'}))
      ..send(one('messages', {'topic': 'good', 'ack_token': token}))
      ..send(one('messages', {'topic': 'bad', 'ack_token': '2', 'traceparent': 'trace', 'tracestate': 'a=1'}));
    expect((await call.frameWith('message')).message('message'), one('acks', {'token': token}));
    expect((await call.frameWith('message')).message('message'), one('acks', {'token': '2', 'error': 'trace a=1'}));
    final closing = subscription.close();
    await call.frameWith('end');
    call.reply();
    await (closing, handling).wait;
    expect(a.callCount, 1);
  });

  test('cancelling a listener ends its call', () async {
    final (client, a, _) = await startCluster();
    final (subscription, call) = await opened(client.pubsub.subscribe('#'), a);
    final cancelled = subscription.listen(null).cancel();
    await call.frameWith('cancel');
    await cancelled;

    final watch = client.statePool('p').watch([]).listen(null);
    final opening = await a.nextCall();
    await watch.cancel();
    await opening.frameWith('cancel');
  });

  test('a state watch skips heartbeats, and the value that a reconnection repeats', () async {
    final (client, a, b) = await startCluster();
    final values = client.statePool('p').watch(['n']).take(3).map((each) => [each.exists, each.value]).toList();
    (await a.nextCall())
      ..send({'version': '1'})
      ..send({})
      ..send({'version': '2', 'json': '1'})
      ..fail(Code.unavailable);
    (await b.nextCall())
      ..send({'version': '3', 'json': '1'})
      ..send({'version': '4', 'json': 'null'});
    expect(await values, [
      [false, null],
      [true, 1],
      [true, null],
    ]);
  });

  test('a worker drains before it closes', () async {
    final (client, a, _) = await startCluster();
    final release = Completer<List<int>>();
    final (worker, call) = await opened(client.workerPool('p').work((task) => release.future), a);
    call.send(one('tasks', {'token': token}));
    var closed = false;
    final closing = worker.close().then((_) => closed = true);
    await call.frameWith('message');
    await roundTrip(client, a);
    expect(closed, false);
    release.complete([1]);
    expect((await call.frameWith('message')).message('message'), one('results', {'token': token, 'data': 'AQ=='}));
    call.reply();
    await (closing, worker.done).wait;
  });

  test('a worker that a node has drained goes on at the next node', () async {
    final (client, a, b) = await startCluster();
    final (_, first) = await opened(client.workerPool('p').work((_) => []), a);
    first.end();
    final second = (await b.nextCall())
      ..send({'opened': true})
      ..send(one('tasks', {'token': '1'}));
    expect((await second.frameWith('message')).message('message'), one('results', {'token': '1', 'data': ''}));
  });

  test('a result that cannot be sent fails its task, and not the worker', () async {
    final (client, a, _) = await startCluster();
    List<int> handle(Task task) => switch (task.id) {
      'large' => List.filled((1 << 20) + 1, 0),
      'text' => throw StateError('\ud800' * 5000),
      _ => throw const ApplicationException(Code.ok, ''),
    };
    final (_, call) = await opened(client.workerPool('p').work(handle), a);
    for (final (id, code) in [('large', Code.outOfRange), ('text', Code.internal), ('ok', Code.internal)]) {
      call.send(one('tasks', {'id': id, 'token': '1'}));
      final result = (await call.frameWith('message')).message('message')!.list<Fields>('results').single;
      expect([result.number('code'), result.string('error').isEmpty], [code.index, false]);
    }
  });

  test('the errors of parallel futures keep their code and text', () async {
    final (client, a, _) = await startCluster();
    Future<int> bug() => Future.error('bug');
    Future<int> gone() => Future.error(const ApplicationException(Code.notFound, 'gone'));
    Future<List<int>> handle(Task task) => switch (task.id) {
      'list' => [bug(), Future.value(1), gone()].wait,
      _ => (bug(), [gone(), gone()].wait).wait.then((_) => []),
    };
    final (_, call) = await opened(client.workerPool('p').work(handle), a);
    for (final id in ['list', 'record']) {
      call.send(one('tasks', {'id': id, 'token': '1'}));
      final result = (await call.frameWith('message')).message('message')!.list<Fields>('results').single;
      expect([result.number('code'), result.string('error')], [Code.notFound.index, 'bug; gone']);
    }
  });

  test('the result of an abandoned task does not go to the new stream', () async {
    final logged = <String>[];
    final (client, a, b) = await startCluster(log: (message, [_, _]) => logged.add(message));
    final release = Completer<List<int>>();
    final tasks = <Task>[];
    Future<List<int>> handle(Task task) {
      tasks.add(task);
      if (tasks.length == 2) release.complete([]);
      return release.future;
    }

    final (_, first) = await opened(client.workerPool('p').work(handle, size: 2), a);
    first.send(one('tasks', {'token': '1'}));
    await roundTrip(client, a);
    first.disconnect();
    final second = (await b.nextCall())
      ..send({'opened': true})
      ..send(one('tasks', {'token': '2'}));
    expect((await second.frameWith('message')).message('message'), one('results', {'token': '2', 'data': ''}));
    expect([for (final task in tasks) task.isAbandoned], [true, false]);
    expect(RegExp('lost its connection.*connected again').hasMatch(logged.join()), true);
  });

  test('draining unsubscribes at once, and hands over all that was received, also after a failure', () async {
    final traces = <StackTrace?>[];
    final (client, a, _) = await startCluster(log: (_, [_, trace]) => traces.add(trace));
    final (subscription, call) = await opened(client.pubsub.subscribe('#'), a);
    final release = Completer<void>();
    final handled = <String>[];
    final handling = subscription.handle((message) async {
      await release.future;
      await Future<void>.delayed(Duration.zero);
      handled.add(message.topic);
      if (message.topic == 'a') throw StateError('no');
    });
    call.send(one('messages', {'topic': 'a'}));
    await roundTrip(client, a);
    final drained = subscription.drainAndClose();
    await call.frameWith('end');
    call
      ..send(one('messages', {'topic': 'b'}))
      ..reply(one('messages', {'topic': 'c'}));
    await roundTrip(client, a);
    release.complete();
    await drained;
    expect([handled.join(), traces.nonNulls.length], ['abc', 1]);
    await handling;
  });

  test('draining handles no message that it cannot acknowledge', () async {
    final (client, a, _) = await startCluster();
    final (subscription, call) = await opened(client.pubsub.subscribe('#'), a);
    final release = Completer<void>();
    final handled = <String>[];
    final handling = subscription.handle((message) {
      handled.add(message.topic);
      return release.future;
    });
    call
      ..send(one('messages', {'topic': 'a', 'ack_token': '1'}))
      ..send(one('messages', {'topic': 'b', 'ack_token': '2'}));
    await roundTrip(client, a);
    final drained = subscription.drainAndClose();
    release.complete();
    expect((await call.frameWith('message')).message('message'), one('acks', {'token': '1'}));
    await call.frameWith('end');
    call.reply(one('messages', {'topic': 'c'}));
    await (drained, handling).wait;
    expect(handled.join(), 'ac');
  });

  test('closing a subscription lets the running handler acknowledge', () async {
    final (client, a, _) = await startCluster();
    final (subscription, call) = await opened(client.pubsub.subscribe('#'), a);
    final release = Completer<void>();
    final handling = subscription.handle((_) => release.future);
    call.send(one('messages', {'ack_token': '1'}));
    await roundTrip(client, a);
    final closing = subscription.close();
    release.complete();
    expect((await call.frameWith('message')).message('message'), one('acks', {'token': '1'}));
    await call.frameWith('end');
    call.reply();
    await (closing, handling).wait;
  });
}
