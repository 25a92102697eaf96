/// The part of the browser's driver that runs in the page. clients/typescript/conformance/driver-browser.ts opens it.
library;

import 'dart:async';
import 'dart:js_interop';

import 'package:troupe/troupe.dart';

import 'commands.dart';

@JS()
external set startCommand(JSFunction value);
@JS()
external void printLine(String line);
@JS()
external void exitProcess();

TroupeClient newClient(Command c) {
  final scheme = c.json['ca'] == null ? 'ws' : 'wss';
  final urls = [for (final endpoint in c.list<String>('endpoints')) '$scheme://$endpoint'];
  return TroupeClient(urls, inOrder: c.inOrder, token: c.get('token'));
}

Future<void> crash() {
  exitProcess();
  return Completer<void>().future;
}

void main() {
  void print(String line) => printLine(line);
  platform = (newClient: newClient, printLine: print, crash: crash);
  startCommand = start.toJS;
}
