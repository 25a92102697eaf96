import 'dart:io';

import 'package:troupe/src/credentials.dart';
import 'package:troupe/troupe.dart';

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

void credentialTests() {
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
