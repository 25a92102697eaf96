import 'dart:convert';
import 'dart:math';
import 'dart:typed_data';

import 'errors.dart';

typedef Json = Map<String, Object?>;

/// A message from a node, in protobuf's JSON form, which omits fields that have their default value.
extension type const Fields(Json json) {
  static const empty = Fields({});

  bool flag(String name) => json[name] == true;
  int number(String name) => json[name] as int? ?? 0;
  String string(String name) => json[name] as String? ?? '';
  String? optionalString(String name) => string(name).isEmpty ? null : string(name);
  Uint8List bytes(String name) => base64.decode(string(name));
  int int64(String name) => int.parse('${json[name] ?? 0}');
  BigInt uint64(String name) => BigInt.parse('${json[name] ?? 0}');
  Fields? message(String name) => json[name] as Fields?;
  List<T> list<T>(String name) => (json[name] as List<Object?>? ?? const []).cast<T>();
}

Never invalid(String message) => throw RequestException(Code.invalidArgument, message);

String encodeBytes(List<int> bytes) {
  if (bytes is! Uint8List && bytes.any((byte) => byte < 0 || byte > 255)) {
    invalid('bytes must be from 0 to 255; encode text with utf8.encode');
  }
  return base64.encode(bytes);
}

/// Rounds up, because 0 often means "never" or "the default".
int milliseconds(String name, Duration duration) {
  if (duration.isNegative) invalid('$name must not be negative, and is $duration');
  return duration.inMilliseconds + (duration.inMicroseconds % 1000 == 0 ? 0 : 1);
}

final _random = Random.secure();

/// 16 random bytes, as base64.
String randomId() => base64.encode([for (var i = 0; i < 16; i++) _random.nextInt(256)]);

// dart:convert has no integers from 2^63 on, so a BigInt passes through it as a string with this prefix.
final _mark = randomId();
final _markedInteger = RegExp('"${RegExp.escape(_mark)}(-?\\d+)"');
final _manyDigits = RegExp(r'\d{19}');
final _stringOrNumber = RegExp(r'"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*');

/// Encodes a user's value, which may contain a [BigInt] or an object with a `toJson` method.
String encodeValue(Object? value) {
  try {
    // ignore: avoid_dynamic_calls
    final text = jsonEncode(value, toEncodable: (dynamic item) => item is BigInt ? '$_mark$item' : item.toJson());
    return text.replaceAllMapped(_markedInteger, (match) => match[1]!);
  } on JsonUnsupportedObjectError catch (error) {
    invalid('the value cannot be written as JSON: $error');
  }
}

/// Decodes a user's value. The empty text is null, and an integer from 2^63 to 2^64 - 1 a [BigInt].
Object? decodeValue(String text) {
  if (text.isEmpty) return null;
  if (!text.contains(_manyDigits)) return jsonDecode(text);
  final marked = text.replaceAllMapped(_stringOrNumber, (match) {
    final token = match[0]!;
    final integer = token.length <= 20 ? BigInt.tryParse(token) : null;
    return integer != null && !integer.isNegative && integer.bitLength == 64 ? '"$_mark$token"' : token;
  });
  return jsonDecode(
    marked,
    reviver: (_, item) => item is String && item.startsWith(_mark) ? BigInt.parse(item.substring(_mark.length)) : item,
  );
}
