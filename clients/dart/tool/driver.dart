/// The native driver for the conformance scenarios.
library;

import 'dart:convert';
import 'dart:io';

import 'package:troupe/troupe.dart';

import 'commands.dart';

TroupeClient newClient(Command c) => c.json['endpoints'] == null
    ? TroupeClient.fromEnvironment(inOrder: c.inOrder)
    : TroupeClient(
        c.list('endpoints'),
        inOrder: c.inOrder,
        token: c.get('token'),
        tokenFile: c.get('token_file'),
        caFile: c.get('ca'),
        certFile: c.get('cert'),
        keyFile: c.get('key'),
      );

Future<void> main() async {
  stdout.encoding = utf8;
  platform = (newClient: newClient, printLine: stdout.writeln, crash: () => exit(1));
  await stdin.transform(utf8.decoder).transform(const LineSplitter()).forEach(start);
  await connected?.close();
}
