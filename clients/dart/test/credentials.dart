import 'dart:async';
import 'dart:io';
import 'dart:isolate';

import 'package:troupe/src/credentials.dart';
import 'package:troupe/troupe.dart';

import 'copies.dart';
import 'fake_node.dart';
import 'harness.dart';
import 'streams.dart';

/// Makes self-signed certificates, and gives the function that names a file beside them.
String Function(String) _certificates(List<String> names) {
  final directory = Directory.systemTemp.createTempSync('troupe-');
  cleanUp(() => directory.delete(recursive: true));
  for (final name in names) {
    final command =
        'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout $name.key -out $name.crt '
        '-subj /CN=$name -addext subjectAltName=IP:127.0.0.1';
    expect(Process.runSync('openssl', command.split(' '), workingDirectory: directory.path).exitCode, 0);
  }
  return (name) => '${directory.path}/$name';
}

/// A node with TLS, a client of it, and the client's token file.
Future<(TroupeClient, FakeNode, File)> _startWithToken({void Function(String)? log}) async {
  final path = _certificates(['node']);
  final node = await FakeNode.start(
    SecurityContext()
      ..useCertificateChain(path('node.crt'))
      ..usePrivateKey(path('node.key')),
  );
  final file = File(path('token'))..writeAsStringSync('first');
  final client = TroupeClient(
    [node.endpoint],
    caFile: path('node.crt'),
    tokenFile: file.path,
    log: (line, [_, _]) => log?.call(line),
  );
  cleanUp(client.close);
  return (client, node, file);
}

Future<Object?> _nextRequest(FakeCall call) async => (await call.frameWith('message')).message('message');

void credentialTests() {
  test('a client takes the credentials of its files to another isolate', () async {
    final (client, node, _) = await _startWithToken();
    await roundTrip(client, node);
    await writeInIsolate(client, node);
    expect(node.tokens, ['first', 'first']);
  });

  test('a client with a SecurityContext cannot be sent to an isolate, and the error names that', () async {
    final client = TroupeClient(['127.0.0.1:1'], tls: SecurityContext());
    final error = await expectThrows<ArgumentError>(() => Isolate.run(client.close));
    expect('$error'.contains('SecurityContext'), true);
  });

  test('a worker moves to a new token once that is accepted, within its size, and its task finishes', () async {
    final (client, node, file) = await _startWithToken();
    final release = Completer<List<int>>();
    final tasks = <Task>[];
    Future<List<int>> handle(Task task) {
      tasks.add(task);
      return release.future;
    }

    final (worker, first) = await opened(client.workerPool('p').work(handle), node);
    file.writeAsStringSync('second');
    (await node.nextCall()).fail(Code.permissionDenied);
    first.send(one('tasks', {'token': '1'}));
    final second = (await node.nextCall())
      ..send({'opened': true})
      ..send(one('tasks', {'token': '2'}));
    expect(await _nextRequest(first), {'drain': true});
    await roundTrip(client, node);
    expect([for (final task in tasks) task.isAbandoned], [false]);

    var closed = false;
    final closing = worker.close().then((_) => closed = true);
    expect(await _nextRequest(second), {'drain': true});
    release.complete([]);
    expect(await _nextRequest(first), one('results', {'token': '1', 'data': ''}));
    expect(await _nextRequest(second), one('results', {'token': '2', 'data': ''}));
    second.end();
    await roundTrip(client, node);
    expect(closed, false);
    first.end();
    await (closing, worker.done).wait;
    expect(node.tokens, ['first', 'second']);
  });

  test('a worker keeps its stream when only the CA changes', () async {
    final logged = Completer<String>();
    final (client, node, file) = await _startWithToken(log: logged.complete);
    final (worker, first) = await opened(client.workerPool('p').work((_) => []), node);
    File('${file.parent.path}/node.crt').writeAsStringSync('\n', mode: FileMode.append);
    // The complaint about this token shows that the worker has read the files.
    file.writeAsStringSync('not valid');
    await logged.future;
    file.writeAsStringSync('second');
    await node.nextCall();
    expect(node.tokens, ['first', 'second']);
    final closing = worker.close();
    first.end();
    await closing;
  });

  test('a draining stream warns if it fails, and only then', () async {
    final logged = <String>[];
    final (client, node, file) = await _startWithToken(log: logged.add);
    final (worker, first) = await opened(client.workerPool('p').work((_) => []), node);
    file.writeAsStringSync('second');
    final second = (await node.nextCall())..send({'opened': true});
    expect(await _nextRequest(first), {'drain': true});
    final closing = worker.close();
    first.fail(Code.unauthenticated);
    second.end();
    await closing;
    expect([for (final line in logged) line.contains('before it was drained')], [true]);
  });

  test('closing a worker does not wait for a stream that has not opened', () async {
    final (client, node, file) = await _startWithToken();
    final (worker, first) = await opened(client.workerPool('p').work((_) => []), node);
    file.writeAsStringSync('second');
    final second = await node.nextCall();
    final closing = worker.close(timeout: deadline * 2);
    expect(await _nextRequest(first), {'drain': true});
    first.end();
    await (closing, worker.done, second.frameWith('cancel')).wait;
  });

  test('a stream resumes with a new token from the file that the environment names, and fails without one', () async {
    final path = _certificates(['node']);
    final node = await FakeNode.start(
      SecurityContext()
        ..useCertificateChain(path('node.crt'))
        ..usePrivateKey(path('node.key')),
    );
    final token = File(path('token'))..writeAsStringSync('\ufefffirst\n');
    final client = TroupeClient.fromEnvironment(
      environment: {
        'TROUPE_ENDPOINT': '${node.endpoint}, ${node.endpoint}',
        'TROUPE_TLS_CA': path('node.crt'),
        'TROUPE_TOKEN_FILE': token.path,
        'TROUPE_TOKEN': 'unused',
      },
      log: quiet,
    );
    cleanUp(client.close);
    final (worker, first) = await opened(client.workerPool('p').work((_) => []), node);
    token.writeAsStringSync('second');
    first.fail(Code.unauthenticated);
    (await node.nextCall())
      ..send({'opened': true})
      ..fail(Code.unauthenticated);
    await expectThrows<AccessException>(() => worker.done);
    expect(node.tokens, ['first', 'second']);
  });

  test('a token from the environment does not replace an explicit certificate', () async {
    final path = _certificates(['own']);
    final environment = {'TROUPE_ENDPOINT': (await FakeNode.start()).endpoint, 'TROUPE_TOKEN_FILE': path('missing')};
    await expectThrows<TroupeException>(() => TroupeClient.fromEnvironment(environment: environment));
    await TroupeClient.fromEnvironment(
      environment: environment,
      certFile: path('own.crt'),
      keyFile: path('own.key'),
    ).close();
  });

  test('a new certificate is used only once its key has come', () async {
    final path = _certificates(['old', 'new']);
    final logged = <String>[];
    final credentials = Credentials(
      files: (ca: null, cert: path('old.crt'), key: path('old.key'), token: null),
      log: (message, [_, _]) => logged.add(message),
    );
    final old = credentials.current();
    File(path('new.crt')).renameSync(path('old.crt'));
    expect([credentials.current(Duration.zero) == old, logged.length], [true, 1]);
    File(path('new.key')).renameSync(path('old.key'));
    expect(credentials.current(Duration.zero).tls == old.tls, false);
  });
}
