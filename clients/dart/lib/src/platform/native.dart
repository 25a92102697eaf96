import 'dart:convert';
import 'dart:io';
import 'dart:typed_data';

import '../channel.dart';
import '../wire.dart';
import 'native_channel.dart';

export 'dart:io' show SecurityContext;

const isBrowser = false;
const _maxFileBytes = 4 << 20;

Map<String, String> get processEnvironment => Platform.environment;

/// Has at most 128 bytes.
String get processName {
  String ascii(String text) => String.fromCharCodes(text.replaceAll(RegExp('[^ -~]'), '?').codeUnits.take(50));
  final program = Platform.script.pathSegments.lastOrNull ?? 'dart';
  return '${ascii(program)} on ${ascii(Platform.localHostname)}, pid $pid';
}

void printError(String text) => stderr.writeln(text);

Channel newChannel(Uri uri, SecurityContext? tls, String? serverName) => NativeChannel(uri, tls, serverName);

/// [source] has the name of the argument, and the path.
Uint8List readCredentialFile(MapEntry<String, String> source, Uint8List? previous) {
  final file = File(source.value);
  try {
    final stat = file.statSync();
    // A pipe can be read only once.
    if (previous != null && stat.type == FileSystemEntityType.pipe) return previous;
    if (stat.size > _maxFileBytes) invalid('${source.key} must be a file of at most $_maxFileBytes bytes');
    return file.readAsBytesSync();
  } on FileSystemException catch (error) {
    // The path may be a secret that was given by mistake.
    invalid('cannot read ${source.key}: ${error.osError?.message}; it must be the path of a file');
  }
}

SecurityContext? contextOf(List<Uint8List> ca, List<Uint8List> pair) {
  if (ca.isEmpty && pair.isEmpty) return null;
  for (final pem in [...ca, ...pair].map(latin1.decode)) {
    final blocks = '-----BEGIN '.allMatches(pem).length;
    if (blocks == 0 || blocks != '-----END '.allMatches(pem).length) invalid('it is not a complete PEM file');
  }
  final context = SecurityContext(withTrustedRoots: ca.isEmpty);
  if (ca case [final pem]) context.setTrustedCertificatesBytes(pem);
  if (pair case [final cert, final key]) {
    context
      ..useCertificateChainBytes(cert)
      ..usePrivateKeyBytes(key);
  }
  return context;
}
