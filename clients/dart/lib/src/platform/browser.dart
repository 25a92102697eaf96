import 'dart:js_interop';
import 'dart:typed_data';

import '../channel.dart';
import '../wire.dart';
import 'browser_channel.dart';

/// A browser has none. The type lets a program compile that passes one only on other platforms.
typedef SecurityContext = Object;

const isBrowser = true;
const processEnvironment = <String, String>{};
final processName = 'browser ${randomId().substring(0, 8)}';

@JS('console.error')
external void printError(String text);

Channel newChannel(Uri uri, SecurityContext? tls, String? serverName) => BrowserChannel(uri);

Uint8List readCredentialFile(MapEntry<String, String> source, Uint8List? previous) =>
    invalid('a browser has no files; remove ${source.key}, and use wss:// URLs or a token');

SecurityContext? contextOf(List<Uint8List> ca, List<Uint8List> pair) => null;
