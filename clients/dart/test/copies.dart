/// Tests of copies of a client, in other isolates or in restored snapshots of the process.
library;

import 'dart:isolate';

import 'package:troupe/src/wire.dart';
import 'package:troupe/troupe.dart';

import 'calls.dart';
import 'fake_node.dart';
import 'harness.dart';

extension on FakeCall {
  Fields get id => request.message('request_id')!;

  void refuseId() => fail(Code.alreadyExists, 'troupe.kv.v1.NotApplied');
}

/// Publishes and writes with a copy of [client], and gives the request ID of the write.
Future<Fields> writeInIsolate(TroupeClient client, FakeNode node) async {
  Future<Fields> answer() async {
    (await node.nextCall()).reply();
    return ((await node.nextCall())..reply()).id;
  }

  return (await Future.wait([_useInIsolate(client), answer()], eagerError: true)).last! as Fields;
}

// A closure takes its whole scope to the isolate, so this one has nothing else in it.
Future<Object?> _useInIsolate(TroupeClient client) => Isolate.run(() async {
  await client.pubsub.publish('t', []);
  return client.kv.set('k', []);
});

void copyTests() {
  test('a client that is sent to an isolate is a new client, whether or not it was used', () async {
    final node = await FakeNode.start();
    final client = TroupeClient([node.endpoint], timeout: deadline);
    cleanUp(client.close);
    final ids = [await writeInIsolate(client, node), await writeInIsolate(client, node)];
    // These calls are still open while the client is copied.
    final set = client.kv.set('k', []);
    final write = await node.nextCall();
    final publish = client.pubsub.publish('t', []);
    final published = await node.nextCall();
    ids.addAll([write.id, await writeInIsolate(client, node), await writeInIsolate(client, node)]);
    write.reply();
    published.reply();
    await Future.wait([set, publish]);
    expect({for (final id in ids) id.string('client')}.length, 5);
  });

  test('each write has its own nonce of 64 bits', () async {
    final (client, a, _) = await startCluster();
    final nonces = <BigInt>{};
    for (var i = 0; i < 64; i++) {
      final write = client.kv.increment('k');
      nonces.add(((await a.nextCall())..reply()).id.uint64('nonce'));
      await write;
    }
    expect([nonces.length, nonces.reduce((a, b) => a | b)], [64, maxUint64]);
  });

  test('writes whose IDs are in use are sent again under one new client ID', () async {
    final (client, a, _) = await startCluster();
    final writes = Future.wait([client.kv.set('k', []), client.actor('type:1').tell('Add')]);
    final (set, tell) = (await a.nextCall(), await a.nextCall());
    set.refuseId();
    final newSet = await a.nextCall();
    tell.failCall(Code.alreadyExists, 'REQUEST_ID_IN_USE', 'NOT_DELIVERED');
    final newTell = await a.nextCall();
    for (final (refused, repeated) in [(set, newSet), (tell, newTell)]) {
      repeated.reply();
      expect({...repeated.request.json, 'request_id': null}, {...refused.request.json, 'request_id': null});
      for (final field in ['client', 'nonce']) {
        expect(repeated.id.string(field) == refused.id.string(field), false);
      }
    }
    await writes;
    expect(newTell.id.string('client'), newSet.id.string('client'));
  });

  test('a write that may have been applied is not sent again when its ID is in use', () async {
    final (client, a, b) = await startCluster();
    final write = expectThrows<UnknownOutcomeException>(() => client.kv.increment('k'));
    (await a.nextCall()).disconnect();
    final retry = (await b.nextCall())..refuseId();
    expect((await write).code, Code.unknown);
    final ask = expectThrows<UnknownOutcomeException>(() => client.actor('type:1').ask('Add'));
    final asked = (await b.nextCall())..failCall(Code.alreadyExists, 'REQUEST_ID_IN_USE', 'MAYBE_DELIVERED');
    expect([(await ask).code, (await ask).reason], [Code.unknown, null]);
    final next = client.kv.delete('k');
    final last = (await b.nextCall())..reply();
    await next;
    expect(
      [
        {
          for (final call in [retry, asked, last]) call.id.string('client'),
        }.length,
        b.callCount,
      ],
      [3, 3],
    );
  });

  test('a write under new IDs keeps its deadline', () async {
    final node = await FakeNode.start();
    final client = TroupeClient([node.endpoint], timeout: deadline);
    cleanUp(client.close);
    Future<void> refuseAll() async {
      while (true) {
        (await node.nextCall()).refuseId();
      }
    }

    refuseAll().ignore();
    final error = await expectThrows<TroupeException>(() => client.kv.set('k', [], options: brief));
    expect([error.code, node.callCount > 1], [Code.deadlineExceeded, true]);
  });

  test('ALREADY_EXISTS for another reason is the result of the call', () async {
    final (client, a, _) = await startCluster();
    final ask = expectThrows<RequestException>(() => client.actor('type:1').ask('Add'));
    (await a.nextCall()).failCall(Code.alreadyExists, 'DUPLICATE', 'NOT_DELIVERED');
    expect([(await ask).reason, a.callCount], [Reason.duplicate, 1]);
  });
}
